import type { MemberIdentity, RemovalReason } from '../../machines/explain/events.ts';
import { configuredClientId, STREAM_THREAD } from '../../machines/model/stream-thread.ts';
import { isRecurring } from './repeated-failures.ts';
import { ThreadReplacements } from './thread-replacements.ts';

const WINDOW_MS = 600_000;
const FAILURES_MIN = 3;
/** If no instance has kept running, the removals can also be a deployment, a rollback and a retry. */
const FAILURES_WITHOUT_SURVIVOR_MIN = 5;
/** Kubernetes waits at most five minutes before it restarts a container, which then has to fail again. */
const QUIET_MAX_MS = 420_000;
const INSTANCES_MAX = 50;
const THREADS_MAX = 16;
const FAILURES_MAX = 20;
/** Replaced threads have different numbers, so they share a count under this key. */
const REPLACEMENTS = 'replacements';
/** Counts the removals of any threads that went at different times. A classic thread fails without a leave. */
const ANY_THREAD = 'any';
/** The last heartbeats of threads that die together are closer than this. */
const TOGETHER_MS = 20_000;
const UUID = /[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}/g;

type Thread = Pick<MemberIdentity, 'memberId' | 'processId' | 'clientId'>;

/** The members of the group after a change. */
export type Roster = {
  members(): Iterable<Thread>;
  hasProcess(processId: string): boolean;
};

export type FailingInstance = {
  /** The member that was last removed, or that last replaced a thread. */
  readonly member: MemberIdentity;
  readonly symptom: 'removals' | 'replacedThreads';
  readonly failures: number;
  readonly sinceMs: number;
  /** Whether another instance has run throughout the latest failures. */
  readonly hasSurvivor: boolean;
  /** Whether a member belongs to one of its failed runs, or may belong to the next. */
  readonly includes: (member: Thread) => boolean;
};

type Failure = {
  readonly atMs: number;
  /** When the member was last heard. */
  readonly seenAtMs: number;
};

type Instance = {
  readonly member: MemberIdentity;
  /** The last sign of life of its latest failed run. */
  readonly seenAtMs: number;
  readonly processIds: readonly string[];
  /** By thread number, so that the threads of one run count once. */
  readonly failures: Map<string, readonly Failure[]>;
  /** When the oldest member of another instance joined, as of the latest failure. */
  readonly survivorSinceMs: number;
};

/**
 * Finds the instances of one group that keep failing, under either protocol and whatever their tasks.
 *
 * A client that is closed without a leave looks like one that has crashed. A deployment restarts
 * every instance, however, so an instance is suspect if it keeps going away while another one stays.
 */
export class InstanceFailures {
  /** Lacks the members that joined before the observation began. */
  readonly #joinedAtMs = new Map<string, number>();
  #replacements: ThreadReplacements | undefined;
  /** The instance with the latest failure is first. */
  #instances: readonly Instance[] = [];

  get size(): number {
    return this.#instances.length + (this.#replacements?.size ?? 0);
  }

  joined(member: MemberIdentity, atMs: number, roster: Roster): void {
    this.#joinedAtMs.set(member.memberId, atMs);
    if (this.#replacements?.isReplacement(member, atMs))
      this.#count(this.#ofProcess(member), member, REPLACEMENTS, { atMs, seenAtMs: atMs }, roster);
  }

  removed(member: MemberIdentity, reason: RemovalReason, times: Failure, roster: Roster): void {
    const joinedAtMs = this.#joinTimeOf(member);
    this.forget(member.memberId);
    // A fenced member is alive, and may only have missed a response.
    if (reason === 'fenced') return;
    if (reason === 'left') {
      this.#replacements ??= new ThreadReplacements();
      this.#replacements.left(member, joinedAtMs, times.atMs, !roster.hasProcess(member.processId));
      return;
    }
    const known = this.#ofProcess(member) ?? this.#predecessorOf(member, joinedAtMs);
    const thread = STREAM_THREAD.exec(member.clientId)?.[1];
    const previous = known?.failures.get(ANY_THREAD)?.at(-1);
    if (previous === undefined || times.seenAtMs - previous.seenAtMs > TOGETHER_MS)
      this.#count(known, member, ANY_THREAD, times, roster);
    if (thread !== undefined)
      this.#count(this.#ofProcess(member) ?? known, member, thread, times, roster);
  }

  /** Drops a member whose removal was announced. */
  forget(memberId: string): void {
    this.#joinedAtMs.delete(memberId);
  }

  /**
   * Returns the instances that are still failing at their usual rate.
   *
   * @param isExcused Whether the failure of a member that was last heard then has another cause.
   */
  find(nowMs: number, isExcused = (_seenAtMs: number) => false): readonly FailingInstance[] {
    return this.#instances.flatMap((instance) => {
      const includes = (member: Thread) =>
        instance.processIds.includes(member.processId) ||
        (instance.processIds.length > 1 && mayFollow(instance, member, this.#joinTimeOf(member)));
      const found = judge(instance, nowMs, isExcused);
      return found === undefined ? [] : { ...found, includes };
    });
  }

  #joinTimeOf({ memberId }: Thread): number {
    return this.#joinedAtMs.get(memberId) ?? Number.NEGATIVE_INFINITY;
  }

  #ofProcess({ processId }: Thread): Instance | undefined {
    return this.#instances.find(({ processIds }) => processIds.includes(processId));
  }

  /**
   * An instance without a state directory has a new process id in each run. Instances may share a
   * client id, so a run continues only one that had ended before it began.
   */
  #predecessorOf(member: MemberIdentity, joinedAtMs: number): Instance | undefined {
    // A default client id says nothing about the instance, so only the host does.
    const isAlike = ({ clientId, clientHost }: MemberIdentity) =>
      clientHost === member.clientHost ||
      configuredClientId(clientId) === configuredClientId(member.clientId);
    return this.#instances.find(
      (instance) => mayFollow(instance, member, joinedAtMs) && isAlike(instance.member),
    );
  }

  #count(
    known: Instance | undefined,
    member: MemberIdentity,
    key: string,
    { atMs, seenAtMs }: Failure,
    roster: Roster,
  ): void {
    const failures = known?.failures ?? new Map<string, readonly Failure[]>();
    if (key !== REPLACEMENTS && !failures.has(key) && failures.size >= THREADS_MAX) return;
    // A growing back-off between restarts must not end a warning.
    const isReported = known !== undefined && judge(known, atMs) !== undefined;
    const earlier = (failures.get(key) ?? []).filter(
      (failure) => isReported || atMs - failure.atMs <= WINDOW_MS,
    );
    failures.set(key, [...earlier, { atMs, seenAtMs }].slice(-FAILURES_MAX));
    const processIds = [...new Set(known?.processIds).add(member.processId)].slice(-FAILURES_MAX);
    const survivorSinceMs =
      earlier.length + 1 >= FAILURES_MIN
        ? this.#oldestJoinMs(roster, processIds)
        : (known?.survivorSinceMs ?? Number.POSITIVE_INFINITY);
    const others = this.#instances.filter(
      (instance) => instance !== known && atMs - instance.seenAtMs <= 2 * WINDOW_MS,
    );
    const latest = { member, seenAtMs, processIds, failures, survivorSinceMs };
    this.#instances = [latest, ...others.slice(0, INSTANCES_MAX - 1)];
  }

  #oldestJoinMs(roster: Roster, exceptProcessIds: readonly string[]): number {
    let oldestMs = Number.POSITIVE_INFINITY;
    for (const member of roster.members()) {
      if (!exceptProcessIds.includes(member.processId))
        oldestMs = Math.min(oldestMs, this.#joinTimeOf(member));
    }
    return oldestMs;
  }
}

function mayFollow(instance: Instance, member: Thread, joinedAtMs: number): boolean {
  return instance.seenAtMs <= joinedAtMs && lastingName(instance.member) === lastingName(member);
}

/** The default client id contains the process id. */
function lastingName({ clientId }: Thread): string {
  return configuredClientId(clientId).replace(UUID, '');
}

function judge(
  instance: Instance,
  nowMs: number,
  isExcused = (_seenAtMs: number) => false,
): Omit<FailingInstance, 'includes'> | undefined {
  const { member, survivorSinceMs } = instance;
  for (const [key, all] of instance.failures) {
    const counted = all.filter(({ seenAtMs }) => !isExcused(seenAtMs));
    const [first, second, last] = counted.slice(-FAILURES_MIN);
    if (first === undefined || second === undefined || last === undefined) continue;
    const hasSurvivor = survivorSinceMs <= first.seenAtMs;
    if (!hasSurvivor && counted.length < FAILURES_WITHOUT_SURVIVOR_MIN) continue;
    // The next failure may take as long to be noticed as an earlier one did.
    const periodMs = Math.max(
      first.atMs - first.seenAtMs,
      second.atMs - first.atMs,
      last.atMs - second.atMs,
    );
    if (nowMs - last.atMs > QUIET_MAX_MS) continue;
    if (!isRecurring({ atMs: last.atMs, periodMs }, nowMs)) continue;
    const symptom = key === REPLACEMENTS ? 'replacedThreads' : 'removals';
    const sinceMs = (counted[0] ?? first).seenAtMs;
    return { member, symptom, failures: counted.length, sinceMs, hasSurvivor };
  }
  return undefined;
}
