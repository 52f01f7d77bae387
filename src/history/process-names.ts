import type { Member } from '../../machines/model/member.ts';
import { STREAM_THREAD } from '../../machines/model/stream-thread.ts';

const UUID = /^[0-9a-f-]{36}$/;
const ID_PREFIX_LENGTH = 8;

type Counts = Map<string, number>;

/**
 * `parts` counts the members' names without their thread numbers. `stems` also omits the numbers that
 * other clients give their members, as in `worker-1` and `worker-2`.
 */
type MixedProcess = { readonly parts: Counts; readonly stems: Counts };
/** Most processes have only one name part, so they avoid the memory cost of the two maps. */
type Process = { readonly part: string; readonly members: number } | MixedProcess;

/**
 * Names each process after what its members' names have in common. Processes with the same name are
 * told apart by the start of their ids.
 */
export class ProcessNames {
  readonly #processes = new Map<string, Process>();
  /** The number of processes with each name. */
  readonly #counts: Counts = new Map();

  has(processId: string): boolean {
    return this.#processes.has(processId);
  }

  /** Returns a process's display name. A process without one is shown by the start of its id. */
  nameOf(processId: string): string {
    const name = commonName(this.#processes.get(processId));
    if (name === undefined) return shortProcessId(processId);
    return this.#counts.get(name) === 1 ? name : withProcessId(name, processId);
  }

  /** Whether another process has the same name, apart from the start of its id. */
  hasNamesake(processId: string): boolean {
    const name = commonName(this.#processes.get(processId));
    return name !== undefined && this.#counts.get(name) !== 1;
  }

  /** Adds a member to its process or, if `delta` is -1, removes it. */
  count(
    processId: string,
    { instanceId, clientId }: Pick<Member, 'instanceId' | 'clientId'>,
    memberName: string,
    delta: 1 | -1,
  ): void {
    // Only Kafka Streams appends a thread number to the configured instance id.
    const isStaticThread = instanceId !== null && STREAM_THREAD.test(clientId);
    const part = memberName.replace(isStaticThread ? /-\d+$/ : /-t\d+$/, '');
    const before = this.#processes.get(processId);
    addCount(this.#counts, commonName(before), -1);
    const after = withPart(before, part, delta);
    addCount(this.#counts, commonName(after), 1);
    if (after === undefined) this.#processes.delete(processId);
    else this.#processes.set(processId, after);
  }
}

/** Adds the start of a process id to a name, before any thread number: `svc#3f2a9c1b-t1`. */
export function withProcessId(name: string, processId: string): string {
  return name.replace(/(?:-t\d+)?$/, (thread) => `#${shortProcessId(processId)}${thread}`);
}

function shortProcessId(processId: string): string {
  return UUID.test(processId) ? processId.slice(0, ID_PREFIX_LENGTH) : processId;
}

/** Returns undefined if the process has no members left. */
function withPart(before: Process | undefined, part: string, delta: 1 | -1): Process | undefined {
  if (before === undefined) return { part, members: delta };
  if ('parts' in before) return addPart(before, part, delta);
  if (before.part === part)
    return before.members + delta === 0 ? undefined : { part, members: before.members + delta };
  const mixed = { parts: new Map(), stems: new Map() };
  addPart(mixed, before.part, before.members);
  return addPart(mixed, part, delta);
}

function addPart(entry: MixedProcess, part: string, delta: number): MixedProcess | undefined {
  addCount(entry.parts, part, delta);
  addCount(entry.stems, part.replace(/-\d+$/, ''), delta);
  return entry.parts.size === 0 ? undefined : entry;
}

function commonName(entry: Process | undefined): string | undefined {
  if (entry === undefined || 'part' in entry) return entry?.part || undefined;
  const names = entry.parts.size === 1 ? entry.parts : entry.stems;
  const [name] = names.size === 1 ? names.keys() : [];
  return name || undefined;
}

/** Keeps only the names that are in use. */
export function addCount(counts: Counts, name: string | undefined, delta: number): void {
  if (name === undefined) return;
  const count = (counts.get(name) ?? 0) + delta;
  if (count === 0) counts.delete(name);
  else counts.set(name, count);
}
