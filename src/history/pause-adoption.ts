import type { GroupView } from '../../actors/group-coordinator.ts';
import { hasTemporarilyLeft } from '../../machines/membership/static-member.ts';
import { isWithin } from '../../machines/model/timing.ts';
import { type Account, addGap, type PausedTask } from './pause-account.ts';
import {
  isConclusive,
  type PauseContext,
  readRestorations,
  reportDueMs,
} from './restoration-report.ts';

/** The tasks that a member is restoring, and the time of the report that first showed it. */
export type RestoringTasks = {
  readonly memberId: string;
  readonly tasks: readonly string[];
  readonly atMs: number;
  readonly tasksChangedAtMs: number | undefined;
};

/**
 * Finds and dates the pauses that begin without a release. `PauseTracker` sees no release before a
 * group's start, before its load, or when a store is rebuilt in place, so it *adopts* any task that a
 * report shows as restoring. For example, a stopped application gets its tasks at 0 s, and reports at
 * 5 s that it restores them. Their pauses are dated back to 0 s, and added to the start's rebalance.
 */
export class PauseAdoption {
  /** The time of each member's earliest report of a restoration that has yet to be judged. */
  readonly #reports = new Map<string, number>();
  /** The group's load or the first assignment of its start. No task was seen running before it. */
  #origin: { readonly atMs: number; readonly isLoad: boolean } | 'awaited' | undefined;
  /** The latest rebalance that has ended. The first reports of its tasks usually come later. */
  #previous: { readonly account: Account; readonly endedAtMs: number } | undefined;
  /** The end of each task's latest pause. Its next one begins no earlier, so no time is counted twice. */
  readonly #closedAtMs = new Map<string, number>();

  constructor(loadedAtMs: number | undefined) {
    if (loadedAtMs !== undefined) this.#origin = { atMs: loadedAtMs, isLoad: true };
  }

  get hasReports(): boolean {
    return this.#reports.size > 0;
  }

  reported(memberId: string, atMs: number): void {
    if (!this.#reports.has(memberId)) this.#reports.set(memberId, atMs);
  }

  groupStarted(): void {
    this.#origin = 'awaited';
  }

  groupStopped(): void {
    this.#closedAtMs.clear();
  }

  tasksAssigned(atMs: number): void {
    if (this.#origin === 'awaited') this.#origin = { atMs, isLoad: false };
  }

  rebalanceEnded(account: Account, endedAtMs: number): void {
    this.#previous = { account, endedAtMs };
  }

  pauseClosed({ task, countedUntilMs }: PausedTask): void {
    this.#closedAtMs.set(task, Math.max(this.#closedAtMs.get(task) ?? 0, countedUntilMs));
  }

  /** Judges the noted reports, and returns the tasks that they show as restoring, apart from `unowned`. */
  takeRestoring(
    { group, transient }: GroupView,
    unowned: ReadonlyMap<string, unknown>,
    nowMs: number,
    { settings, hasPromptReports }: PauseContext,
  ): RestoringTasks[] {
    const dueMs = reportDueMs(settings, hasPromptReports);
    const restoring: RestoringTasks[] = [];
    for (const [memberId, atMs] of this.#reports) {
      const [member, state] = [group.members.get(memberId), transient.members.get(memberId)];
      const isNew = isWithin(dueMs, state?.tasksChangedAtMs, nowMs);
      const reported = member && !hasTemporarilyLeft(member) ? readRestorations(state, member) : [];
      const restorations = [...reported].filter(([task]) => !unowned.has(task));
      const tasks = restorations
        .filter(([, restoration]) => isConclusive(restoration, member, isNew, settings))
        .map(([task]) => task);
      // A client does not repeat an unchanged report, so the same one is judged again later.
      const mayBecomeConclusive = isNew && tasks.length < restorations.length;
      const isUncommitted = (state?.reportedAtMs ?? 0) < atMs && isWithin(dueMs, atMs, nowMs);
      if (!mayBecomeConclusive && !isUncommitted) this.#reports.delete(memberId);
      restoring.push({ memberId, tasks, atMs, tasksChangedAtMs: state?.tasksChangedAtMs });
    }
    return restoring;
  }

  /**
   * Returns a new pause for each task, dated back to when its restoration must have begun.
   *
   * After an application's start, the pause counts from the first assignment. After a restart or
   * failover of Headgate, it counts from the load of the group, because the previous instance has counted
   * the time before. Any other pause counts from the last change of the owner's tasks if that was recent,
   * or else from the report.
   *
   * @param chooseAccount Gets the previous rebalance's account if that rebalance assigned the tasks.
   */
  datePauses(
    { tasks, atMs, tasksChangedAtMs }: RestoringTasks,
    chooseAccount: (previous: Account | undefined) => Account,
    { settings, hasPromptReports }: PauseContext,
  ): PausedTask[] {
    const dueMs = reportDueMs(settings, hasPromptReports);
    // After a start a client has every store to open, and after a load it has to reconnect first.
    const isRecent = (sinceMs: number | undefined): boolean =>
      isWithin(dueMs + settings.taskOffsetIntervalMs, sinceMs, atMs);
    const origin =
      this.#origin !== 'awaited' && isRecent(this.#origin?.atMs) ? this.#origin : undefined;
    const changedAtMs = isWithin(dueMs, tasksChangedAtMs, atMs) ? tasksChangedAtMs : undefined;
    const followsPrevious =
      (origin ?? changedAtMs) !== undefined && isRecent(this.#previous?.endedAtMs);
    const account = chooseAccount(followsPrevious ? this.#previous?.account : undefined);
    return tasks.map((task) => {
      const since = account.endedTasks.has(task) ? undefined : origin;
      const startMs = Math.max(
        this.#closedAtMs.get(task) ?? 0,
        Math.min(atMs, since?.atMs ?? changedAtMs ?? atMs),
      );
      const followsLoad = since?.isLoad === true;
      if (followsLoad) addGap(account, 'unobserved');
      return { account, task, startMs, countedUntilMs: startMs, isEstimate: true, followsLoad };
    });
  }
}
