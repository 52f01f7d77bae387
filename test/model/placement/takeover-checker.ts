import { unionTasks } from '../../../machines/model/task-list.ts';
import { NO_TASKS, type TaskList } from '../../../machines/model/tasks.ts';
import { type Cluster, TAKEOVER_INTERVAL_MS } from './cluster.ts';
import type { PromiseChecker } from './promise-checker.ts';
import { STALE_LAG, type StreamThread, statefulTasks, TICK_MS } from './stream-thread.ts';

const OVERDUE_MS = 2 * TAKEOVER_INTERVAL_MS;
const CHECK_INTERVAL_MS = 500;
/** A check also counts a disturbance that ended this long ago. */
const AFTERMATH_MS = 2000;
/** The time in which the heirs are asked for their offsets and report them, and a check sees those. */
const EVIDENCE_MS = 3000;
/** Three measurements of the changelogs span at least this time. */
const SAMPLED_MS = 4000;

/** The members that have one process id. */
type Members = readonly StreamThread[];

/**
 * Checks both sides of promise 1 for a group with a takeover timeout, against what the processes have
 * sent and restored. Of the coordinator's state, it reads only who is a member.
 */
export class TakeoverChecker {
  /** The running threads that were rightly removed, until their excuse has been counted. */
  readonly removed = new Set<StreamThread>();
  /** By member id, the longest takeover timeout that its removals for silence can have given its process. */
  readonly #doubledTimeoutsMs = new Map<string, number>();
  readonly #cluster: Cluster;
  readonly #promises: PromiseChecker;
  readonly #timeoutMs: number;
  /** When most processes had last been overdue for so long that a check must have seen it. */
  #majoritySeenAtMs = 0;
  /** When most processes were last overdue at all. */
  #majorityAtMs = 0;
  /** By process id, since when only the timeout has stood in the way of a removal. */
  #removableSinceMs = new Map<string, number>();

  constructor(cluster: Cluster, promises: PromiseChecker) {
    this.#cluster = cluster;
    this.#promises = promises;
    this.#timeoutMs = cluster.coordinator.settings.takeoverTimeoutMs;
    cluster.onTakeover = (threads) => this.#checkRemovals(threads);
  }

  /** @throws If a silent process stays although standbys could take over. */
  check(): void {
    const { nowMs, disturbedAtMs } = this.#cluster;
    const processes = byProcess(this.#members());
    const isMajority = (silenceMs: number): boolean =>
      2 * [...processes.values()].filter((all) => nowMs - acceptedAtMs(all) >= silenceMs).length >
      processes.size;
    // The next tick's check precedes its heartbeats.
    if (isMajority(OVERDUE_MS - TICK_MS)) this.#majorityAtMs = nowMs;
    if (isMajority(OVERDUE_MS + CHECK_INTERVAL_MS)) this.#majoritySeenAtMs = nowMs;
    const calmSinceMs = Math.max(disturbedAtMs, this.#majorityAtMs) + AFTERMATH_MS;
    const previous = this.#removableSinceMs;
    this.#removableSinceMs = new Map();
    for (const [processId, members] of processes) {
      const heardAtMs = acceptedAtMs(members);
      if (nowMs - heardAtMs < TAKEOVER_INTERVAL_MS) continue;
      if (nowMs - heardAtMs === this.#timeoutMs + CHECK_INTERVAL_MS && heardAtMs < calmSinceMs)
        this.#promises.coverage.exemptions++;
      if (heardAtMs < calmSinceMs || !this.#isReplaceable(members)) continue;
      const sinceMs = previous.get(processId) ?? nowMs;
      this.#removableSinceMs.set(processId, sinceMs);
      const timeoutMs = this.#longestTimeoutOf(members);
      if (timeoutMs > this.#timeoutMs && !previous.has(processId))
        this.#promises.coverage.doubledTimeouts++;
      const dueAtMs = Math.max(arrivedAtMs(members) + timeoutMs, sinceMs + EVIDENCE_MS);
      if (nowMs > dueAtMs + CHECK_INTERVAL_MS)
        throw new Error(`Promise 1: ${processId} was not removed after the takeover timeout`);
    }
  }

  #checkRemovals(threads: Members): void {
    for (const [processId, members] of byProcess(threads)) {
      const objection = this.#findObjection(processId, members);
      if (objection !== undefined)
        throw new Error(`Promise 1: ${processId} was removed although ${objection}`);
      this.#promises.coverage.takeovers++;
      const doubledMs = 2 * this.#longestTimeoutOf(members);
      for (const { memberId } of members) this.#doubledTimeoutsMs.set(memberId, doubledMs);
    }
    for (const thread of threads) if (!thread.hasStopped) this.removed.add(thread);
  }

  /** The real timeout can be shorter, because a doubling expires, and a load of the group forgets it. */
  #longestTimeoutOf(members: Members): number {
    return Math.max(
      ...members.map(({ memberId }) => this.#doubledTimeoutsMs.get(memberId) ?? this.#timeoutMs),
    );
  }

  #findObjection(processId: string, members: Members): string | undefined {
    const cluster = this.#cluster;
    const { nowMs, disturbedAtMs, scenario } = cluster;
    const others = byProcess(this.#members());
    if (others.has(processId)) return 'another of its members stays';
    if (nowMs - arrivedAtMs(members) < this.#timeoutMs) return 'it was not silent for the timeout';
    const { coverage } = this.#promises;
    const calmSinceMs = Math.max(disturbedAtMs, this.#majoritySeenAtMs);
    if (acceptedAtMs(members) < calmSinceMs) {
      const doubt = this.#findDoubt(members, calmSinceMs);
      if (doubt !== undefined) return `it has not been heard since a disturbance, and ${doubt}`;
      coverage.takeoversAfterDisturbance++;
    }
    const active = activeTasksOf(members);
    let lacksStandby =
      active.length > 0 && active.every((entry) => statefulTasks([entry]).length === 0);
    // A lost response may have changed the tasks.
    if (
      lacksStandby &&
      !scenario.isStandbyOptional &&
      !members.some(({ hasLostConnection }) => hasLostConnection)
    )
      return 'its tasks are all stateless';
    const heirs = [...others.values()].filter((all) => nowMs - acceptedAtMs(all) < OVERDUE_MS);
    for (const task of statefulTasks(active)) {
      const replicas = heirs.flat().filter((heir) => mayHaveReplica(heir, task));
      // A thread that has just stopped has dropped its in-memory stores, which nobody can know yet.
      const isCaughtUp = ({ process, hasStopped }: StreamThread): boolean =>
        hasStopped || cluster.lagOn(process, task) <= STALE_LAG;
      if (replicas.some(isCaughtUp)) continue;
      if (scenario.isStandbyOptional) {
        lacksStandby = true;
        continue;
      }
      const isMisled = replicas.some(({ process }) => process.stalledUntilMs > nowMs - OVERDUE_MS);
      if (scenario.isGateway || !isMisled) return `task 0_${task} has no caught-up standby`;
      this.#promises.excuse('standalone');
    }
    if (lacksStandby) coverage.takeoversWithoutStandby++;
    return undefined;
  }

  /** Returns why the changelogs cannot have shown that a process has failed, if they cannot. */
  #findDoubt(members: Members, calmSinceMs: number): string | undefined {
    const { nowMs, scenario, threads } = this.#cluster;
    const writes = ({ wroteAtMs }: StreamThread): boolean => nowMs - wroteAtMs < SAMPLED_MS;
    if (!scenario.isGateway) return 'nobody can measure its changelogs';
    if (nowMs - calmSinceMs < this.#timeoutMs) return 'it had no time to reconnect';
    if (members.some(writes)) return 'it still writes';
    return [...threads.values()].some(writes) ? undefined : 'no other process writes';
  }

  /** Whether nothing casts doubt on a process's silence, and each of its stateful tasks has an heir. */
  #isReplaceable(members: Members): boolean {
    if (members.some(({ hasLostConnection }) => hasLostConnection)) return false;
    const active = activeTasksOf(members);
    const stateful = active.flatMap((entry) => statefulTasks([entry]));
    if (stateful.length === 0) return active.length === 0;
    const others = this.#members().filter((thread) => !members.includes(thread));
    return stateful.every((task) => others.some((thread) => this.#isEvidentHeir(thread, task)));
  }

  /** Whether a punctual thread has a current replica, and can show that. */
  #isEvidentHeir(thread: StreamThread, task: number): boolean {
    const cluster = this.#cluster;
    const { nowMs, scenario } = cluster;
    const { process, tasks, accepted } = thread;
    const open = tasks.get(task);
    if (open === undefined || open.role === 'active' || nowMs < open.opensAtMs) return false;
    if (nowMs - accepted.atMs > TAKEOVER_INTERVAL_MS || nowMs < process.slowUntilMs) return false;
    // A standalone coordinator needs the replica's own end offset, which a restoration suspends.
    const isMeasurable =
      scenario.isGateway ||
      (!open.knownEnds.includes(undefined) &&
        [...tasks.values()].every((other) => other.role !== 'active' || other.runningSinceMs));
    return isMeasurable && cluster.lagOn(process, task) <= 1000;
  }

  #members(): Members {
    const { group, threads } = this.#cluster;
    return Array.from(group?.members.keys() ?? []).flatMap((id) => threads.get(id) ?? []);
  }
}

function byProcess(threads: Members): Map<string, Members> {
  const processes = new Map<string, Members>();
  for (const thread of threads) {
    const { processId } = thread.process;
    processes.set(processId, [...(processes.get(processId) ?? []), thread]);
  }
  return processes;
}

/** A member still has a revoked task until it has acknowledged the revocation. */
function activeTasksOf(members: Members): TaskList {
  return members
    .flatMap(({ lastExchange: { owned, received } }) => [owned.active, received.active])
    .reduce<TaskList>(unionTasks, NO_TASKS);
}

function acceptedAtMs(members: Members): number {
  return Math.max(...members.map(({ accepted }) => accepted.atMs));
}

function arrivedAtMs(members: Members): number {
  return Math.max(...members.map((thread) => thread.arrivedAtMs));
}

/** The response that assigned a replica may have been lost. */
function mayHaveReplica({ lastExchange, hasLostConnection }: StreamThread, task: number): boolean {
  const { standby, warmup } = lastExchange.received;
  return (
    hasLostConnection || [standby, warmup].some((tasks) => statefulTasks(tasks).includes(task))
  );
}
