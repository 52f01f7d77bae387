/**
 * Protects a task that changes between active and replica on one stream thread. Kafka Streams
 * initializes it only after the poll that applied the assignment. Another assignment in that poll
 * closes the task, which discards its in-memory stores.
 */

import type { Member } from '../model/member.ts';
import { isJavaClient } from '../model/presence.ts';
import { areDisjoint, sameTasksByRole } from '../model/task-list.ts';
import type { TasksByRole } from '../model/tasks.ts';
import { isWithin, OPENING_MS } from '../model/timing.ts';
import type { DecisionBuilder } from '../state/decision-builder.ts';
import type { HandoverView } from './view.ts';

/** Whether a replica is promoted, or an active task is demoted. */
export function changesRole(before: TasksByRole, after: TasksByRole): boolean {
  const promotes = ({ standby, warmup }: TasksByRole, { active }: TasksByRole): boolean =>
    !areDisjoint(standby, active) || !areDisjoint(warmup, active);
  return promotes(before, after) || promotes(after, before);
}

/**
 * Returns the time until which a member may be initializing a task whose role has changed, unless it
 * has passed. A busy thread applies the change late, so its acknowledgement is awaited first, for at
 * most the session timeout.
 */
export function roleChangeEndMs(
  { transient, context: { nowMs, settings } }: HandoverView,
  memberId: string,
): number | undefined {
  const state = transient.members.get(memberId);
  if (state?.roleChange === undefined || !isJavaClient(state)) return undefined;
  const waitMs = state.roleChange === 'applied' ? OPENING_MS : settings.sessionTimeoutMs;
  const { tasksChangedAtMs = Number.NaN } = state;
  return isWithin(waitMs, tasksChangedAtMs, nowMs) ? tasksChangedAtMs + waitMs : undefined;
}

/**
 * Records that a member has acknowledged a role change. Pending changes are not stored, so after the
 * group is loaded they are recovered by comparing the member's owned and assigned tasks.
 */
export function trackRoleChange(
  builder: DecisionBuilder,
  { memberId, assigned }: Member,
  owned: TasksByRole,
): void {
  const state = builder.transientOf(memberId);
  const { roleChange, tasksChangedAtMs } = state;
  const { behaviour, nowMs } = builder.context;
  if (!isJavaClient(state) || !behaviour.usesPlacementRules) return;
  if (roleChange === 'sent' && sameTasksByRole(owned, assigned))
    builder.updateMemberTransient(memberId, { roleChange: 'applied', tasksChangedAtMs: nowMs });
  else if (tasksChangedAtMs === undefined && changesRole(owned, assigned))
    builder.updateMemberTransient(memberId, { roleChange: 'sent', tasksChangedAtMs: nowMs });
}
