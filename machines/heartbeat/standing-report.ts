/**
 * A Java client sends its task lists only if they differ from those that it sent last. If it applies an
 * assignment and then returns to the reported one between two heartbeats, it reports neither.
 */

import { isOverdue } from '../handover/receivers.ts';
import type { Member } from '../model/member.ts';
import { isJavaClient } from '../model/presence.ts';
import { isSubset, sameTasksByRole, unionTasks } from '../model/task-list.ts';
import { ROLES, type TasksByRole } from '../model/tasks.ts';
import type { MemberTransientState } from '../model/transient-state.ts';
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
 * A report of tasks that the member did not hold is not kept, so that a client cannot fill the memory.
 */
export function lastReportOf(
  { acknowledged, lastReport }: MemberTransientState,
  { assigned, pendingRevocation }: Member,
  owned: TasksByRole | undefined,
): TasksByRole | undefined {
  if (owned === undefined) return acknowledged ? assigned : lastReport;
  const held = ROLES.flatMap((role) => [assigned[role], pendingRevocation[role]]).reduce(
    unionTasks,
  );
  return ROLES.every((role) => isSubset(owned[role], held)) ? owned : undefined;
}
