import type { GroupView } from '../../../../actors/group-coordinator.ts';
import { STATIC_LEAVE_EPOCH } from '../../../../machines/model/ids.ts';
import {
  indexedOffsets,
  lagBetween,
  NOT_STARTED,
  offsetsByTask,
} from '../../../../machines/model/lag.ts';
import { hasTask } from '../../../../machines/model/task-list.ts';
import { flooredIntervalMs, INTERVALS, isWithin } from '../../../../machines/model/timing.ts';
import type { DecisionContext } from '../../../../machines/state/decision.ts';
import { usesProgress } from '../../../../machines/warmup/pace.ts';
import type { Work } from '../../../lib/time-slicer.ts';

export type ReportContext = GroupView & Pick<DecisionContext, 'behaviour' | 'settings' | 'nowMs'>;

export type RestorationReport = {
  readonly memberId: string;
  /** False if the report has only the task's end offset. */
  readonly hasOffset: boolean;
  /** The sum of the offsets that have been restored. */
  readonly offset: number;
  /** The changelog records that remain, if known. */
  readonly records: number | undefined;
};

/**
 * Returns the active tasks that are being restored. A client stops reporting a task's end offset once
 * the task runs. An end offset that has been reached may be left over from the task's time as a standby.
 */
export function* restoringTasks({
  group,
  transient,
}: GroupView): Work<ReadonlyMap<string, RestorationReport>> {
  const restoring = new Map<string, RestorationReport>();
  for (const { memberId, assigned } of group.members.values()) {
    const { taskOffsets = [], taskEndOffsets = [] } = transient.members.get(memberId) ?? {};
    const isActive = (subtopologyId: string, partition: number) =>
      hasTask(assigned.active, subtopologyId, partition);
    for (const [task, end] of offsetsByTask(taskEndOffsets, isActive)) {
      const reported = indexedOffsets(taskOffsets).get(task);
      const lag = lagBetween(reported, end);
      const offset = reported === NOT_STARTED ? 0 : Number(reported ?? 0);
      const report = { memberId, hasOffset: reported !== undefined, offset };
      if (lag === undefined) restoring.set(task, { ...report, records: undefined });
      else if (lag > 0n) restoring.set(task, { ...report, records: Number(lag) });
    }
    yield;
  }
  return restoring;
}

/** Like `restoringTasks`, without the last reports of static members that have stopped. */
export function* ongoingRestorations(
  view: GroupView,
): Work<ReadonlyMap<string, RestorationReport>> {
  const hasLeft = (memberId: string): boolean =>
    view.group.members.get(memberId)?.memberEpoch === STATIC_LEAVE_EPOCH;
  const reports = yield* restoringTasks(view);
  return new Map([...reports].filter(([, { memberId }]) => !hasLeft(memberId)));
}

/**
 * Whether a report alone shows that its task does not run. Two kinds of report can be left over from
 * before the task ran, so they count only if its records wait too:
 *
 * - The report has only an end offset. Different threads of the client update the two lists.
 * - The report shows no large lag, and the task has just been assigned. A standby that trailed by 50
 *   records runs at once when it is promoted, but keeps that lag until its member reports again.
 *
 * @param movedAtMs When the task was assigned or first seen restoring, if that is known.
 */
export function isConclusive(
  { memberId, hasOffset, records = 0 }: RestorationReport,
  movedAtMs: number | undefined,
  context: ReportContext,
): boolean {
  const { group, transient, settings, nowMs } = context;
  // A classic member reports only when it joins.
  if (!hasOffset || group.members.get(memberId)?.classic !== undefined) return false;
  if (records > settings.acceptableRecoveryLag) return true;
  const reportDueMs =
    INTERVALS.report * flooredIntervalMs(settings) +
    (usesProgress(context) ? 0 : settings.taskOffsetIntervalMs);
  const changedAtMs = transient.members.get(memberId)?.tasksChangedAtMs;
  return ![changedAtMs, movedAtMs ?? changedAtMs].every((atMs) =>
    isWithin(reportDueMs, atMs, nowMs),
  );
}
