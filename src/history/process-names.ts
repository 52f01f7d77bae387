import type { Member } from '../../machines/model/member.ts';

/** Kafka Streams appends this suffix to the configured client id for each thread. */
export const STREAM_THREAD = /-StreamThread-(\d+)-consumer$/;
const UUID = /^[0-9a-f-]{36}$/;
const ID_PREFIX_LENGTH = 8;

/** `parts` has one element for each member: its name without the thread number. */
type Process = { readonly parts: readonly string[]; readonly name: string | undefined };

/**
 * Names each process after what its members' names have in common. Processes with the same name are
 * told apart by the start of their ids.
 */
export class ProcessNames {
  readonly #processes = new Map<string, Process>();
  /** The number of processes with each name. */
  readonly #counts = new Map<string, number>();

  has(processId: string): boolean {
    return this.#processes.has(processId);
  }

  /** Returns a process's display name. A process without one is shown by the start of its id. */
  nameOf(processId: string): string {
    const name = this.#processes.get(processId)?.name;
    const shortId = UUID.test(processId) ? processId.slice(0, ID_PREFIX_LENGTH) : processId;
    if (name === undefined) return shortId;
    return this.#counts.get(name) === 1 ? name : `${name}#${shortId}`;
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
    const entry = this.#processes.get(processId) ?? { parts: [], name: undefined };
    const parts =
      delta === 1 ? [...entry.parts, part] : entry.parts.toSpliced(entry.parts.indexOf(part), 1);
    const name = commonName(parts);
    this.#countName(entry.name, -1);
    this.#countName(name, 1);
    if (parts.length === 0) this.#processes.delete(processId);
    else this.#processes.set(processId, { parts, name });
  }

  #countName(name: string | undefined, delta: 1 | -1): void {
    if (name === undefined) return;
    const count = (this.#counts.get(name) ?? 0) + delta;
    if (count === 0) this.#counts.delete(name);
    else this.#counts.set(name, count);
  }
}

/** Other clients number their members themselves, as in `worker-1` and `worker-2`. */
function commonName(parts: readonly string[]): string | undefined {
  const [first = ''] = parts;
  if (parts.every((part) => part === first)) return first || undefined;
  const stemOf = (part: string) => part.replace(/-\d+$/, '');
  const stem = stemOf(first);
  return stem !== '' && parts.every((part) => stemOf(part) === stem) ? stem : undefined;
}
