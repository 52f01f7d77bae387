/**
 * Keeps changes of replicas out of a handover, during which the task stands still. Kafka Streams
 * applies an assignment as a whole, and one thread restores all of a member's tasks. `refine.ts`
 * defines the terms.
 */

import type { Member } from '../model/member.ts';
import { subtractTasks, unionTasks } from '../model/task-list.ts';
import type { TaskList, TasksByRole } from '../model/tasks.ts';
import type { DecisionBuilder } from '../state/decision-builder.ts';

/** The time that a client needs to promote a caught-up replica, with a margin. */
const PROMOTION_MS = 1_000;

/** Returns the tasks that a member should reconcile to now, or undefined if it should wait. */
export function isolateHandover(
  builder: DecisionBuilder,
  member: Member,
  target: TasksByRole,
): TasksByRole | undefined {
  const { state, assigned, memberEpoch } = member;
  const { connection, tasksChangedAtMs = Number.NaN } = builder.transientOf(member.memberId);
  // Only the connections of Java clients are recorded.
  if (state !== 'stable' || connection === undefined) return target;
  if (subtractTasks(target.active, assigned.active).length > 0) return target;
  const [replicas, targetReplicas] = [replicasOf(assigned), replicasOf(target)];
  if (subtractTasks(assigned.active, target.active).length > 0) {
    // A holder confirms a revocation only after it has closed every store that it loses.
    const dropped = subtractTasks(assigned.standby, targetReplicas);
    if (dropped.length === 0) return target;
    const { active, standby, warmup } = target;
    return { active, standby: unionTasks(standby, dropped), warmup };
  }
  // A new replica's first request waits behind a pending fetch, and the promotion waits with it.
  const isPromoting =
    Math.abs(builder.context.nowMs - tasksChangedAtMs) < PROMOTION_MS &&
    memberEpoch < builder.group.assignmentEpoch &&
    assigned.active.some(({ assignmentEpochs }) => assignmentEpochs.includes(memberEpoch));
  return isPromoting && subtractTasks(targetReplicas, replicas).length > 0 ? undefined : target;
}

function replicasOf({ standby, warmup }: Pick<TasksByRole, 'standby' | 'warmup'>): TaskList {
  return unionTasks(standby, warmup);
}
