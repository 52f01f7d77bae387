/** Stores the offsets that a member reports. `refine.ts` defines the terms. */

import { isLagAcceptable, lagBetween, offsetsByTask } from '../model/lag.ts';
import type { Member } from '../model/member.ts';
import { countTasks, hasTask } from '../model/task-list.ts';
import type { MemberTransientState } from '../model/transient-state.ts';
import type { DecisionBuilder } from '../state/decision-builder.ts';
import { invalidateRefinement } from './cached-refinement.ts';
import { sumRestoringLags } from './reports.ts';

type Reporter = Pick<Member, 'assigned'> &
  Pick<MemberTransientState, 'taskOffsets' | 'taskEndOffsets'>;

/** Stores a report, and what later heartbeats need to know about it in constant time. */
export function recordReport(
  builder: DecisionBuilder,
  memberId: string,
  report: Partial<MemberTransientState>,
): void {
  const { settings, behaviour } = builder.context;
  const { acceptableRecoveryLag } = settings;
  const { assigned, classic } = builder.member(memberId);
  const stored = builder.transientOf(memberId);
  const { taskOffsets = stored.taskOffsets, taskEndOffsets = stored.taskEndOffsets } = report;
  const reporter = { assigned, taskOffsets, taskEndOffsets };
  const hasLaggingTask =
    behaviour.usesPlacementRules &&
    (hasLaggingReplica(reporter, acceptableRecoveryLag) || hasUnfinishedRestoration(reporter));
  builder.updateMemberTransient(memberId, { ...report, hasLaggingTask });
  const isRestoring =
    behaviour.usesPlacementRules &&
    classic === undefined &&
    sumRestoringLags(reporter, acceptableRecoveryLag) > 0n;
  const { restoringMembers } = builder.transient;
  if (isRestoring !== restoringMembers.has(memberId)) {
    builder.updateTransient({
      restoringMembers: isRestoring
        ? restoringMembers.set(memberId, true)
        : restoringMembers.delete(memberId),
    });
  }
  invalidateRefinement(builder);
}

/**
 * Whether the report fails to show an acceptable lag for one of the member's replicas. An unknown
 * end offset counts too, because a replica that has yet to start looks like one of an empty changelog.
 */
function hasLaggingReplica(
  { assigned: { standby, warmup }, taskOffsets, taskEndOffsets }: Reporter,
  acceptableRecoveryLag: bigint,
): boolean {
  const replicaCount = countTasks(standby) + countTasks(warmup);
  if (replicaCount === 0) return false;
  const isReplica = (subtopologyId: string, partition: number): boolean =>
    hasTask(standby, subtopologyId, partition) || hasTask(warmup, subtopologyId, partition);
  const offsets = offsetsByTask(taskOffsets, isReplica);
  const ends = offsetsByTask(taskEndOffsets, isReplica);
  for (const [task, end] of ends) {
    if (!isLagAcceptable(lagBetween(offsets.get(task), end), acceptableRecoveryLag)) return true;
  }
  return ends.size < replicaCount;
}

/**
 * Whether the report shows an active task with any records left to restore. The acceptable lag does
 * not apply, or the end of a restoration would be reported up to a regular interval late.
 */
function hasUnfinishedRestoration({ assigned, taskOffsets, taskEndOffsets }: Reporter): boolean {
  const isActive = (subtopologyId: string, partition: number): boolean =>
    hasTask(assigned.active, subtopologyId, partition);
  const ends = offsetsByTask(taskEndOffsets, isActive);
  if (ends.size === 0) return false;
  const offsets = offsetsByTask(taskOffsets, isActive);
  return [...ends].some(([task, end]) => !isLagAcceptable(lagBetween(offsets.get(task), end), 0n));
}
