import { taskKey } from '../../../machines/model/task-list.ts';
import { type ExceptionId, type Excuses, excuse } from '../../support/exceptions.ts';
import { BacklogGaps } from './backlog-gaps.ts';
import type { Cluster, Revocation } from './cluster.ts';
import { WARMUP_WAIT_MAX_MS } from './cluster.ts';
import {
  ACCEPTABLE_LAG,
  type Process,
  STALE_LAG,
  type StreamThread,
  TICK_MS,
} from './stream-thread.ts';
import { TakeoverChecker } from './takeover-checker.ts';

/** The longest handover: the assignor, the old owner and the new owner each take one heartbeat. */
export const HANDOVER_MS = 17_000;
/** The longest pause of a task in a scale-out or a drain. It consists of heartbeats on the short interval. */
const PLANNED_PAUSE_MS = 1500;
/** A member that has been silent for this long has visibly missed a heartbeat. */
const MISSED_HEARTBEAT_MS = 12_000;
/** A member that is restoring a task reports the end of that within this time. */
const REPORT_DELAY_MS = 5000 + 2 * TICK_MS;

const LAG_SAMPLE_MS = 5000;

/** A running task that the coordinator has revoked, and that runs nowhere yet. */
type Move = Revocation & {
  /** Whether the receiver's last report gave no current end offset for the task. */
  readonly lacksCurrentEnd: boolean;
  readonly wasCaughtUpAtGrant: boolean;
  stoppedAtMs?: number;
  openedBy?: StreamThread;
};

/**
 * Checks the promises of docs/guarantees.md against the true state of the processes and changelogs.
 * Every violation that an exception excuses is counted.
 */
export class PromiseChecker {
  /** Shows that the promises were put to the test. */
  readonly coverage = {
    handovers: 0,
    drainHandovers: 0,
    threadMoves: 0,
    takeovers: 0,
    takeoversAfterDisturbance: 0,
    takeoversWithoutStandby: 0,
    /** The silences in which a process was allowed more time, because it had returned from a removal. */
    doubledTimeouts: 0,
    exemptions: 0,
  };
  readonly excuses: Excuses = {};
  /** When each task last went to a copy that a standalone coordinator took for caught up. */
  readonly misjudgedAtMs = new Map<number, number>();
  /** When each task last went to a copy that had fallen behind since its grant. */
  readonly #fellBehindAtMs = new Map<number, number>();
  readonly backlogGaps: BacklogGaps;
  readonly #cluster: Cluster;
  /** The true lags of each process, by sample and task. */
  readonly #lags: ReadonlyMap<Process, readonly number[]>[] = [];
  readonly #moves = new Map<number, Move>();
  readonly #members = new Set<StreamThread>();
  readonly #rivals = new Set<StreamThread>();
  readonly #takeovers: TakeoverChecker | undefined;

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
    this.backlogGaps = new BacklogGaps(cluster);
    if (cluster.scenario.takeoverTimeoutMs !== undefined)
      this.#takeovers = new TakeoverChecker(cluster, this);
  }

  /** @throws If a promise is broken. */
  check(): void {
    this.#sampleLags();
    this.backlogGaps.notePlan();
    this.#checkMembers();
    this.#takeovers?.check();
    this.#checkOwners();
    for (const revocation of this.#cluster.revocations.splice(0)) this.#checkReceiver(revocation);
    for (const [task, move] of this.#moves) this.#checkMove(task, move);
  }

  excuse(id: ExceptionId): void {
    excuse(this.excuses, id);
  }

  /** Whether a replica was stalled, or was outpaced by its changelog, in the wait that ended then. */
  isStuck(process: Process, task: number, endMs: number, gainMax = STALE_LAG): boolean {
    const [first, last] = this.#lagsInWait(process, task, endMs);
    const isOutpaced = last > STALE_LAG && first - last <= gainMax;
    return isOutpaced || process.stalledUntilMs > endMs - WARMUP_WAIT_MAX_MS;
  }

  /** Whether a task that last ran at this time is moving to a copy that has fallen behind since its grant. */
  hasFallenBehind(task: number, ranAtMs: number): boolean {
    const { wasCaughtUpAtGrant, to, stoppedAtMs } = this.#moves.get(task) ?? {};
    if (wasCaughtUpAtGrant && to !== undefined && stoppedAtMs !== undefined)
      return to.tasks.has(task) && this.#cluster.lagOn(to.process, task) > STALE_LAG;
    return (this.#fellBehindAtMs.get(task) ?? -1) >= ranAtMs;
  }

  /** Returns the true lags at the start and at the end of a wait that has timed out. */
  #lagsInWait(process: Process, task: number, endMs: number): readonly [number, number] {
    const lagAt = (atMs: number) =>
      this.#lags[Math.floor(atMs / LAG_SAMPLE_MS)]?.get(process)?.[task] ?? 0;
    return [lagAt(endMs - WARMUP_WAIT_MAX_MS), lagAt(endMs)];
  }

  #sampleLags(): void {
    const cluster = this.#cluster;
    const lagsOf = (process: Process) =>
      cluster.scenario.changelogs.map((_, task) => cluster.lagOn(process, task));
    this.#lags[Math.floor(cluster.nowMs / LAG_SAMPLE_MS)] ??= new Map(
      cluster.processes.map((process) => [process, lagsOf(process)]),
    );
  }

  /** Promise 1: a live member stays in the group, and a dead one is removed on time. */
  #checkMembers(): void {
    const cluster = this.#cluster;
    const { group, nowMs, loadedAtMs } = cluster;
    const { sessionTimeoutMs, disconnectTimeoutMs, isDisconnectTimeoutSet } =
      cluster.coordinator.settings;
    for (const thread of cluster.threads.values()) {
      const { memberId, heardAtMs, arrivedAtMs, hasStopped, hasClosedConnection } = thread;
      if (group?.members.has(memberId) === true) {
        this.#members.add(thread);
        if (nowMs > Math.max(arrivedAtMs, loadedAtMs) + sessionTimeoutMs + TICK_MS)
          throw new Error(`Promise 1: ${memberId} was not removed after its session timeout`);
      } else if (this.#members.delete(thread) && !hasStopped) {
        const silenceMs = nowMs - heardAtMs;
        const mayDisconnect = isDisconnectTimeoutSet || thread.activeKeys.length === 0;
        if (this.#takeovers?.removed.delete(thread)) this.excuse('takeoverTimeout');
        else if (silenceMs >= sessionTimeoutMs || thread.lastSilenceMs >= sessionTimeoutMs)
          this.excuse('sessionTimeout');
        else if (mayDisconnect && hasClosedConnection && silenceMs >= disconnectTimeoutMs)
          this.excuse('disconnectTimeout');
        else throw new Error(`Promise 1: the live member ${memberId} was removed`);
      }
    }
  }

  /** Promises 2 and 3: a task has one owner, and no status stops it there. */
  #checkOwners(): void {
    const owners = new Map<string, StreamThread>();
    for (const { threads } of this.#cluster.processes) {
      for (const thread of threads) {
        if (thread.isDelayed && thread.isReconciled && thread.activeKeys.length > 0)
          throw new Error(`Promise 3: ASSIGNMENT_DELAYED stops the tasks of ${thread.memberId}`);
        for (const key of thread.activeKeys) {
          const other = owners.get(key);
          owners.set(key, thread);
          if (other === undefined) continue;
          const removed = [thread, other].find((owner) => !this.#members.has(owner));
          if (removed === undefined)
            throw new Error(`Promise 2: task ${key} has two active owners`);
          if (!this.#rivals.has(removed)) this.excuse('removedMemberRuns');
          this.#rivals.add(removed);
        }
      }
    }
  }

  /** Promise 4: a running task is revoked only for a receiver that is alive, as far as it can be known. */
  #checkReceiver(revocation: Revocation): void {
    const { subtopologyId, partition, from, to, atMs, epochAtMs, isDrain } = revocation;
    const { changelogs, scenario } = this.#cluster;
    const open = subtopologyId === '0' ? from.tasks.get(partition) : undefined;
    // A task that moves on before it has started counts as running, and begins another move.
    if (open !== undefined && this.#moves.get(partition)?.openedBy !== from) {
      const { runningSinceMs = Number.POSITIVE_INFINITY, restoredRecords } = open;
      const isReportDue =
        restoredRecords > ACCEPTABLE_LAG && runningSinceMs > epochAtMs - REPORT_DELAY_MS;
      // The move was planned for a task that was not running.
      if (runningSinceMs > atMs || isReportDue) return;
    }
    const downAtMs = to?.downAtMs ?? Number.POSITIVE_INFINITY;
    const isKnown = isDrain || to?.hasClosedConnection === true;
    if (downAtMs < (isKnown ? epochAtMs : epochAtMs - MISSED_HEARTBEAT_MS)) {
      const key = taskKey(subtopologyId, partition);
      throw new Error(`Promise 4: task ${key} was revoked for ${to?.memberId}, which is down`);
    }
    // The coordinator cannot tell false offsets from true ones.
    if (open === undefined || scenario.family === 'lies') return;
    const end = changelogs.partitionsOf(partition).reduce((sum, log) => sum + log.end, 0);
    const lacksCurrentEnd =
      // The move was planned while the receiver reported nothing new.
      (to?.process.stalledUntilMs ?? 0) > epochAtMs - REPORT_DELAY_MS ||
      Math.abs(end - Number(to?.reportedEndOf(partition) ?? 0)) > ACCEPTABLE_LAG;
    const wasCaughtUpAtGrant = this.backlogGaps.wasCaughtUpAtGrant(to, partition);
    this.#moves.set(partition, { ...revocation, lacksCurrentEnd, wasCaughtUpAtGrant });
  }

  /** Promises 3 to 5: a revoked task continues on a caught-up copy, and barely pauses. */
  #checkMove(task: number, move: Move): void {
    const cluster = this.#cluster;
    const { nowMs, scenario, changelogs } = cluster;
    const { from, to, isDrain, epochAtMs } = move;
    if (move.stoppedAtMs === undefined && from.tasks.get(task)?.role === 'active') return;
    move.stoppedAtMs ??= nowMs - TICK_MS;
    const owner = cluster.ownerOf(task);
    const open = owner?.tasks.get(task);
    if (owner === undefined || open === undefined) return;
    const isInterrupted = [from, to, owner].some(
      (thread) => (thread?.faultyAtMs ?? 0) > epochAtMs - MISSED_HEARTBEAT_MS,
    );
    const lag = changelogs.lagOf(task, open.positions);
    const isThreadMove = from !== owner && from.process === owner.process;
    if (move.openedBy === undefined) {
      move.openedBy = owner;
      this.coverage[isThreadMove ? 'threadMoves' : isDrain ? 'drainHandovers' : 'handovers']++;
      const hasTimedOut = (cluster.timedOutAtMs.get(task) ?? 0) >= epochAtMs;
      const isTakenForIdle = !scenario.isGateway && (cluster.idleAtMs.get(task) ?? 0) >= epochAtMs;
      const exception = hasTimedOut
        ? this.#explainTimeout(move, owner)
        : lag > (isTakenForIdle ? ACCEPTABLE_LAG : STALE_LAG)
          ? this.#explainLag(move, owner, lag)
          : null;
      const place = `${owner.memberId}, lag ${lag}`;
      if (exception === undefined && hasTimedOut)
        throw new Error(
          `Promise 5: task 0_${task} waited for a replica that was not stalled (${place})`,
        );
      if (exception === undefined) {
        const kind = isDrain ? 'was drained' : 'moved';
        throw new Error(
          `Promise 4: task 0_${task} ${kind} to a copy that is not caught up (${place})`,
        );
      }
      if (exception !== null) {
        this.excuse(exception);
        if (exception === 'grantedTaskFellBehind') this.#fellBehindAtMs.set(task, nowMs);
        if (exception === 'standalone') this.misjudgedAtMs.set(task, nowMs);
        this.#moves.delete(task);
        return;
      }
    }
    if (open.runningSinceMs === undefined) return;
    this.#moves.delete(task);
    const pauseMs = nowMs - move.stoppedAtMs;
    // The promises name no time, so the limit applies only where nothing else happens.
    const isCalm = scenario.family === 'planned' && !isInterrupted;
    // No replica can prepare a move within a process, so the new thread has to open the store.
    const limitMs = PLANNED_PAUSE_MS + (isThreadMove ? 2 * TICK_MS : 0);
    if (!isCalm || pauseMs <= limitMs) return;
    if (changelogs.lagOf(task, undefined) <= ACCEPTABLE_LAG) return;
    if (owner !== to) this.excuse('redirectedHandover');
    // The thread first restores a task that it was given too early.
    else if ([...this.misjudgedAtMs.values()].some((atMs) => atMs >= epochAtMs))
      this.excuse('standalone');
    else throw new Error(`Task 0_${task} paused for ${pauseMs} ms in a planned handover`);
  }

  #explainTimeout(move: Move, owner: StreamThread): ExceptionId | undefined {
    const { partition, from, to, epochAtMs, isDrain } = move;
    const { process } = to ?? owner;
    const isStalled = this.isStuck(process, partition, epochAtMs);
    const hasNoDetour =
      from.process === to?.process &&
      this.#cluster.processes.every(
        (process) =>
          process === from.process ||
          this.#cluster.drainState(process) !== 'notDraining' ||
          process.startedAtMs >= epochAtMs,
      );
    if (!isDrain && (isStalled || hasNoDetour)) return 'warmupTimeout';
    const [first, last] = this.#lagsInWait(process, partition, epochAtMs);
    const isCrowded = this.backlogGaps.isCrowded(to ?? owner);
    if (!isDrain && isCrowded && first - last <= ACCEPTABLE_LAG) return 'crowdedReplica';
    return this.#cluster.scenario.isGateway || from.process === to?.process
      ? undefined
      : 'standalone';
  }

  #explainLag(
    { partition, from, to, epochAtMs, lacksCurrentEnd, wasCaughtUpAtGrant }: Move,
    owner: StreamThread,
    lag: number,
  ): ExceptionId | undefined {
    const hasFailed = (to?.faultyAtMs ?? 0) > epochAtMs - MISSED_HEARTBEAT_MS;
    // The move ended with the failure, and what follows is a takeover.
    if (hasFailed && owner !== to) return 'receiverFailed';
    const hasStayedOpen = (owner.tasks.get(partition)?.opensAtMs ?? Infinity) <= epochAtMs;
    const isShared = owner.tasks.size > 1;
    if (wasCaughtUpAtGrant && owner === to && hasStayedOpen && isShared)
      return this.backlogGaps.isWithinTwoPolls(partition, lag)
        ? 'grantedTaskFellBehind'
        : undefined;
    const drainsToo = to !== undefined && this.#cluster.drainState(to.process) !== 'notDraining';
    if (wasCaughtUpAtGrant && owner !== to && drainsToo) return 'receiverBeganToDrain';
    const isMisled = lacksCurrentEnd && owner === to && from.process !== owner.process;
    return isMisled && !this.#cluster.scenario.isGateway ? 'standalone' : undefined;
  }
}
