/**
 * Recognizes the documented gaps that slow polls and high write rates cause. Each method returns an exception only if the
 * run has shown its cause, so that any other violation still fails.
 */

import { hasTask } from '../../../machines/model/task-list.ts';
import { ROLES, type Role } from '../../../machines/model/tasks.ts';
import { frozenAssignment } from '../../../machines/warmup/intermediate.ts';
import type { ExceptionId } from '../../support/exceptions.ts';
import type { Cluster } from './cluster.ts';
import { type Process, STALE_LAG, type StreamThread, statefulTasks } from './stream-thread.ts';

/** A standby that a plan has dropped although its slow thread still had it open, and why. */
type DroppedStandby = {
  readonly process: Process;
  readonly gap: ExceptionId;
  /** Identifies the copy, so that the note does not apply to one that the process opens later. */
  readonly opensAtMs: number | undefined;
  /** The last tick at which the process had that copy open. */
  lastSeenAtMs: number;
};

function opensAtMs({ threads }: Process, task: number): number | undefined {
  return threads.find(({ tasks }) => tasks.has(task))?.tasks.get(task)?.opensAtMs;
}

export class BacklogGaps {
  readonly #cluster: Cluster;
  /** The longest time for the records of one poll, or 0 without a backlog. */
  readonly #pollMs: number;
  #plannedAtMs: number | undefined;
  /** The true lags of each process when the current plan was made, by task. */
  #plannedLags: ReadonlyMap<Process, readonly number[]> = new Map();
  /** By task. */
  readonly #dropped = new Map<number, DroppedStandby>();

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
    this.#pollMs = cluster.scenario.pollIntervalMaxMs ?? 0;
  }

  /** Must be called after every tick. */
  notePlan(): void {
    const cluster = this.#cluster;
    for (const [task, dropped] of this.#dropped) {
      const current = opensAtMs(dropped.process, task);
      if (current !== undefined && current === dropped.opensAtMs)
        dropped.lastSeenAtMs = cluster.nowMs;
    }
    const { frozenAtMs } = cluster.coordinator.entry.transient.intermediate ?? {};
    if (this.#pollMs === 0 || frozenAtMs === this.#plannedAtMs) return;
    this.#plannedAtMs = frozenAtMs;
    const lagsOf = (process: Process) =>
      cluster.scenario.changelogs.map((_, task) => cluster.lagOn(process, task));
    this.#plannedLags = new Map(cluster.processes.map((process) => [process, lagsOf(process)]));
    // A process that is planned for the task again has a new copy, whose loss needs its own cause.
    for (const [task, { process, gap }] of this.#dropped)
      if (gap === 'deadOwner' && process.threads.some((thread) => this.#isPlanned(thread, task)))
        this.#dropped.delete(task);
    for (const thread of this.#threads) {
      const { standby = [] } = cluster.group?.members.get(thread.memberId)?.assigned ?? {};
      for (const task of statefulTasks(standby)) {
        const end = cluster.changelogs.lagOf(task, undefined);
        if (this.#isPlanned(thread, task)) continue;
        if (2 * Number(thread.reportedOffsetOf(task) ?? 0) < end)
          this.noteDropped(task, thread.process, 'unreportedStandby');
        else if (this.#hasDeadOwner(task) && this.#isReplaced(task, thread.process))
          this.noteDropped(task, thread.process, 'deadOwner');
      }
    }
  }

  noteDropped(task: number, process: Process, gap: ExceptionId): void {
    this.#dropped.set(task, {
      process,
      gap,
      opensAtMs: opensAtMs(process, task),
      lastSeenAtMs: this.#cluster.nowMs,
    });
  }

  /** Whether a receiver's copy was caught up when the current plan granted it the task. */
  wasCaughtUpAtGrant(receiver: StreamThread | undefined, task: number): boolean {
    const lag = receiver && this.#plannedLags.get(receiver.process)?.[task];
    return lag !== undefined && lag <= STALE_LAG;
  }

  /**
   * Whether a copy that was caught up at its grant can have got this lag before the holder revoked the
   * task. That takes up to two polls, if the holder has just revoked another task.
   */
  isWithinTwoPolls(task: number, lag: number): boolean {
    const changelog = this.#cluster.scenario.changelogs[task];
    if (changelog === undefined) throw new Error(`The scenario has no task ${task}`);
    return lag <= STALE_LAG + (changelog.recordsPerSecond * 2 * this.#pollMs) / 1000;
  }

  /**
   * Explains a task without an owner by an earlier assignment that its next owner has recently applied.
   * If that was a revocation, the thread has the records of two polls. Three such steps are the most.
   */
  explainUnowned(task: number, sinceMs: number, slackMs: number): ExceptionId | undefined {
    const { group, nowMs } = this.#cluster;
    const isBusy = (thread: StreamThread) => {
      const { active = [] } = group?.members.get(thread.memberId)?.assigned ?? {};
      const isNext = hasTask(active, '0', task) || this.#isPlanned(thread, task, ['active']);
      return isNext && thread.appliedAtMs > nowMs - 2 * this.#pollMs - slackMs;
    };
    const isBounded = this.#pollMs > 0 && nowMs - sinceMs <= 6 * this.#pollMs + slackMs;
    return isBounded && this.#threads.some(isBusy) ? 'busyReceiver' : undefined;
  }

  /** Explains a second copy on a process by a replica that is no longer assigned to its thread. */
  explainSecondCopy(task: number, process: Process): ExceptionId | undefined {
    const isOutdated = ({ tasks, memberId, isReconciled }: StreamThread) => {
      const { assigned } = this.#cluster.group?.members.get(memberId) ?? {};
      const isReplica = tasks.has(task) && tasks.get(task)?.role !== 'active';
      const isAssigned = ROLES.some((role) => hasTask(assigned?.[role] ?? [], '0', task));
      return isReplica && !isAssigned && !isReconciled;
    };
    return this.#pollMs > 0 && process.threads.some(isOutdated) ? 'outdatedReplica' : undefined;
  }

  /**
   * Explains the lack of a caught-up copy on a process that had one.
   *
   * @param sinceMs When the copy was first missed.
   */
  explainLostCopy(task: number, process: Process, sinceMs: number): ExceptionId | undefined {
    const { threads } = process;
    const host = threads.find(({ tasks }) => (tasks.get(task)?.opensAtMs ?? Infinity) < sinceMs);
    if (host !== undefined) {
      const isBehind = this.#cluster.lagOn(process, task) > STALE_LAG;
      return isBehind && this.isCrowded(host) ? 'crowdedReplica' : undefined;
    }
    if (this.#pollMs === 0) return undefined;
    const dropped = this.#dropped.get(task);
    // A copy that was closed before the loss began did not cause that loss.
    const isCause = dropped?.process === process && dropped.lastSeenAtMs >= sinceMs;
    if (isCause && this.#dropped.delete(task)) return dropped.gap;
    return threads.some((thread) => this.#isPlanned(thread, task)) ? 'reopenedStandby' : undefined;
  }

  /** Whether a thread restores more than two tasks. Only standbys, which have no limit, may cause that. */
  isCrowded({ tasks, owned, process }: StreamThread): boolean {
    const lagging = [...tasks].filter(([task]) => this.#cluster.lagOn(process, task) > 0);
    const hasStandby = lagging.some(([task]) => statefulTasks(owned.standby).includes(task));
    return this.#cluster.scenario.usesWholeRate === true && lagging.length > 2 && hasStandby;
  }

  /** Whether the member that has a task as active has stopped, and has yet to be removed. */
  #hasDeadOwner(task: number): boolean {
    const { group, threads } = this.#cluster;
    return [...threads.values()].some(
      ({ hasStopped, memberId }) =>
        hasStopped && hasTask(group?.members.get(memberId)?.assigned.active ?? [], '0', task),
    );
  }

  /** Whether another process has a caught-up copy of a task, and is planned to keep it. */
  #isReplaced(task: number, process: Process): boolean {
    return this.#threads.some(
      (thread) =>
        thread.process !== process &&
        this.#isPlanned(thread, task) &&
        this.#cluster.lagOn(thread.process, task) <= STALE_LAG,
    );
  }

  get #threads(): readonly StreamThread[] {
    return this.#cluster.processes.flatMap(({ threads }) => threads);
  }

  #isPlanned({ memberId }: StreamThread, task: number, roles: readonly Role[] = ROLES): boolean {
    const { group, transient } = this.#cluster.coordinator.entry;
    const frozen = group && frozenAssignment({ group, transient });
    const planned = frozen?.refinement.slices.get(memberId) ?? group?.targets.get(memberId);
    return roles.some((role) => hasTask(planned?.[role] ?? [], '0', task));
  }
}
