import type { GroupView } from '../../../../actors/group-coordinator.ts';
import { STATIC_LEAVE_EPOCH } from '../../../../machines/model/ids.ts';
import { isWithin } from '../../../../machines/model/timing.ts';
import type { DecisionContext } from '../../../../machines/state/decision.ts';
import { usesProgress } from '../../../../machines/warmup/pace.ts';
import {
  isConclusive,
  type Restoration,
  readRestorations,
  reportDueMs,
} from '../../../history/restoration-report.ts';
import type { Work } from '../../../lib/time-slicer.ts';

export type ReportContext = GroupView & Pick<DecisionContext, 'behaviour' | 'settings' | 'nowMs'>;

export type RestorationReport = Restoration & { readonly memberId: string };

/** Returns the active tasks that are being restored. */
export function* restoringTasks({
  group,
  transient,
}: GroupView): Work<ReadonlyMap<string, RestorationReport>> {
  const restoring = new Map<string, RestorationReport>();
  for (const member of group.members.values()) {
    const { memberId } = member;
    for (const [task, restoration] of readRestorations(transient.members.get(memberId), member))
      restoring.set(task, { ...restoration, memberId });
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
 * Whether a report alone shows that its task does not run. Any other report counts only if the
 * task's records wait too.
 *
 * @param movedAtMs When the task was assigned or first seen restoring, if that is known.
 */
export function showsPause(
  report: RestorationReport,
  movedAtMs: number | undefined,
  context: ReportContext,
): boolean {
  const { group, transient, settings, nowMs } = context;
  const dueMs = reportDueMs(settings, usesProgress(context));
  const changedAtMs = transient.members.get(report.memberId)?.tasksChangedAtMs;
  const isNew = [changedAtMs, movedAtMs ?? changedAtMs].every((atMs) =>
    isWithin(dueMs, atMs, nowMs),
  );
  return isConclusive(report, group.members.get(report.memberId), isNew, settings);
}
