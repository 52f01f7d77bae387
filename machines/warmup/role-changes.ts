/**
 * Protects a task that changes between active and replica on one stream thread. Kafka Streams
 * initializes it only after the poll that applied the assignment. Another assignment in that poll
 * closes the task, which discards its in-memory stores.
 */

import type { Member } from '../model/member.ts';
import { areDisjoint, sameTasksByRole } from '../model/task-list.ts';
import type { TasksByRole } from '../model/tasks.ts';
import type { DecisionBuilder } from '../state/decision-builder.ts';

/** The time in which a thread returns from its poll. The default of `poll.ms` is 100. */
const OPENING_MS = 500;

/** Whether a replica is promoted, or an active task is demoted. */
export function changesRole(before: TasksByRole, after: TasksByRole): boolean {
  const promotes = ({ standby, warmup }: TasksByRole, { active }: TasksByRole): boolean =>
    !areDisjoint(standby, active) || !areDisjoint(warmup, active);
  return promotes(before, after) || promotes(after, before);
}

/**
 * Whether a member may have yet to initialize a task whose role has changed. A busy thread applies
 * the change late, so its acknowledgement is awaited first, for at most the session timeout.
 */
export function isOpeningTask(builder: DecisionBuilder, memberId: string): boolean {
  const { nowMs, settings } = builder.context;
  const { connection, roleChange, tasksChangedAtMs = Number.NaN } = builder.transientOf(memberId);
  // Only the connections of Java clients are recorded.
  if (roleChange === undefined || connection === undefined) return false;
  const waitMs = roleChange === 'applied' ? OPENING_MS : settings.sessionTimeoutMs;
  return Math.abs(nowMs - tasksChangedAtMs) < waitMs;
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
  const { connection, roleChange, tasksChangedAtMs } = builder.transientOf(memberId);
  const { behaviour, nowMs } = builder.context;
  if (connection === undefined || !behaviour.placement.tracksLag) return;
  if (roleChange === 'sent' && sameTasksByRole(owned, assigned))
    builder.updateMemberTransient(memberId, { roleChange: 'applied', tasksChangedAtMs: nowMs });
  else if (tasksChangedAtMs === undefined && changesRole(owned, assigned))
    builder.updateMemberTransient(memberId, { roleChange: 'sent', tasksChangedAtMs: nowMs });
}
