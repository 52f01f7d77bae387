/**
 * A Java client sends its task lists only if they differ from those that it sent last. If it applies an
 * assignment and then returns to the reported one between two heartbeats, it reports neither.
 */

import { isOverdue } from '../handover/receivers.ts';
import type { Member } from '../model/member.ts';
import { isJavaClient } from '../model/presence.ts';
import { sameTasksByRole, subtractTasks, unionTasks } from '../model/task-list.ts';
import { ROLES, type TaskList, type TasksByRole } from '../model/tasks.ts';
import type { DecisionBuilder } from '../state/decision-builder.ts';

/**
 * Returns the member's last report if that equals its assignment, and a new one is overdue. The thread
 * could also be blocked, and open a withdrawn replica later, so this never releases an active task.
 */
export function standingReport(builder: DecisionBuilder, member: Member): TasksByRole | undefined {
  const state = builder.transientOf(member.memberId);
  const { lastReport, unacknowledgedSinceMs } = state;
  if (lastReport === undefined || unacknowledgedSinceMs === undefined) return undefined;
  const { context } = builder;
  const stands =
    context.behaviour.toleratesLateRequests &&
    isJavaClient(state) &&
    member.pendingRevocation.active.length === 0 &&
    sameTasksByRole(lastReport, member.assigned) &&
    isOverdue(context, unacknowledgedSinceMs, context.settings.heartbeatIntervalMs);
  return stands ? lastReport : undefined;
}

/**
 * Returns what a member has reported last, as of a heartbeat that leaves its assignment unacknowledged.
 * A report of unknown tasks is not kept, so that a client cannot fill the memory.
 */
export function lastReportOf(
  builder: DecisionBuilder,
  { memberId, assigned, pendingRevocation }: Member,
  owned: TasksByRole | undefined,
): TasksByRole | undefined {
  const { acknowledged, lastReport } = builder.transientOf(memberId);
  if (owned === undefined) return acknowledged ? assigned : lastReport;
  const subtopologies = builder.transient.configured?.subtopologies ?? [];
  const unheld = ROLES.flatMap((role) => [
    assigned[role],
    pendingRevocation[role],
  ]).reduce<TaskList>(
    (tasks, held) => subtractTasks(tasks, held),
    ROLES.map((role) => owned[role]).reduce(unionTasks),
  );
  const isKnown = unheld.every(({ subtopologyId, partitions }) => {
    const taskCount =
      subtopologies.find((one) => one.subtopologyId === subtopologyId)?.taskCount ?? 0;
    return partitions.every((partition) => partition >= 0 && partition < taskCount);
  });
  return isKnown ? owned : undefined;
}
