/**
 * Finds the application instances of one group that keep failing, under either protocol.
 *
 * A client that is closed without a leave request looks like one that has crashed, so a count of removals
 * would also blame deployments. But a deployment restarts every instance. An instance is therefore
 * reported if it keeps going away while another instance keeps running.
 *
 * - A *run* of an instance lasts from one start to the next. Its runs share a process id only if the
 *   instance keeps its state directory. Otherwise they are linked by client id and host.
 * - A *failure* is the removal of a member that neither left nor was fenced, or the replacement of a
 *   stream thread (`thread-replacements.ts`).
 * - A *series* is a list of failures that are counted together. An instance has one series for each thread
 *   number, one for removals of any thread, and one for replacements. Any series can cause a report.
 * - A *survivor* is a member of another instance that has stayed throughout the last three failures.
 *
 * For example, instance A has four threads and keeps crashing, so they are all removed at 45 s, 145 s
 * and 245 s. These are three failures within ten minutes, not twelve. If instance B has run all along,
 * A is reported from 245 s on. Without a survivor, a report would take five failures. The failures are
 * 100 s apart, so the report ends at 445 s unless A fails again (`repeated-failures.ts`).
 */

import type { MemberIdentity, RemovalReason } from '../../machines/explain/events.ts';
import {
  configuredClientId,
  PROCESS_UUID,
  STREAM_THREAD,
} from '../../machines/model/stream-thread.ts';
import { isRecurring } from './repeated-failures.ts';
import { ThreadReplacements } from './thread-replacements.ts';

const WINDOW_MS = 600_000;
const FAILURES_MIN = 3;
/** More failures are needed without a survivor, because three could be a deployment, a rollback and a retry. */
const FAILURES_WITHOUT_SURVIVOR_MIN = 5;
/**
 * A report ends at most this long after the last failure. Kubernetes waits up to five minutes before it
 * restarts a container, and the container then needs some time to fail again.
 */
const QUIET_MAX_MS = 420_000;
const INSTANCES_MAX = 50;
const THREADS_MAX = 16;
const FAILURES_MAX = 20;
/**
 * The key of the series of replaced threads. They share a series because each replacement has a
 * different thread number than the thread it replaces.
 */
const REPLACEMENTS = 'replacements';
/**
 * The key of the series of removals of any thread. A failed thread of a classic group sends no leave
 * request, so its replacements show only as removals with changing thread numbers.
 */
const ANY_THREAD = 'any';
/** Threads that were last heard within this time of each other count as one failure in `ANY_THREAD`. */
const TOGETHER_MS = 20_000;
const UUID = new RegExp(PROCESS_UUID, 'g');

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
  /** Whether a member belongs to a failed run of this instance, or may belong to its next run. */
  readonly includes: (member: Thread) => boolean;
};

type Failure = {
  /** When the failure was noticed. */
  readonly atMs: number;
  /** When the member was last heard. */
  readonly seenAtMs: number;
};

type Instance = {
  readonly member: MemberIdentity;
  /** When the member of the latest failure was last heard. */
  readonly seenAtMs: number;
  readonly processIds: readonly string[];
  /** Each series, under its thread number, `ANY_THREAD` or `REPLACEMENTS`. */
  readonly failures: Map<string, readonly Failure[]>;
  /** When the oldest member of another instance joined, as of the latest failure. */
  readonly survivorSinceMs: number;
};

export class InstanceFailures {
  /** The join times by member id. A member that joined before Headgate observed the group has none. */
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
    // Fencing is not a failure: the member is alive, and may only have missed a response.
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

  /** Forgets a removed member without counting a failure, for example after a drain. */
  forget(memberId: string): void {
    this.#joinedAtMs.delete(memberId);
  }

  /**
   * Returns the instances that are still failing at their usual rate.
   *
   * @param isExcused Given when a failed member was last heard, returns whether something else explains
   * the failure, such as an outage of the brokers. Excused failures are not counted.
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
   * Finds the instance of a member whose process id is new, as it is after a start with an empty state
   * directory. Instances may share a client id, so the previous run must have ended before the member joined.
   */
  #predecessorOf(member: MemberIdentity, joinedAtMs: number): Instance | undefined {
    // A default client id changes with the process id, so runs with default client ids are matched
    // by host instead.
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
    // While an instance is reported as failing, keep even the failures that are older than
    // `WINDOW_MS`. Otherwise a growing delay between restarts would leave too few failures in the
    // window, and the report would end although the instance is still failing.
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

/** Returns the part of a client id that survives a restart. A default client id contains the process id. */
function lastingName({ clientId }: Thread): string {
  return configuredClientId(clientId).replace(UUID, '');
}

/** Describes the first series of the instance that has enough failures and is still recurring. */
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
    // The period is the longer of the last two intervals. It is at least the time that the first of these
    // failures took to be noticed, because the next failure may take as long.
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
