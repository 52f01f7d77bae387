/** Sends a holder's heartbeat to the handover machine of each active task that leaves it. */

import { isDrainingReceiverBusy } from '../assignment/assignment-run.ts';
import { assignableTasks } from '../assignment/reconcile.ts';
import { handoverTransition, taskHoldReason } from '../charts/handover-machine.ts';
import type { Group } from '../model/group.ts';
import type { Hold } from '../model/handover.ts';
import { JOIN_EPOCH } from '../model/ids.ts';
import type { Member } from '../model/member.ts';
import {
  appendTask,
  forEachTask,
  hasTask,
  type MutableTaskList,
  subtractTasks,
  taskKey,
} from '../model/task-list.ts';
import type { TasksByRole } from '../model/tasks.ts';
import { isSilent, receiverOf } from './receivers.ts';
import type { HandoverView, HeartbeatFacts } from './view.ts';

/**
 * Returns a hold for each guard that passes and each member that it waits for.
 *
 * - `brokersUnreachable`, `placeholderFailed`: the gateway would hold back the grant, so the task would
 *   stand still until the placeholder has rejoined. A task without a receiver needs no grant.
 * - `targetDue`: the next target may lack the receiver, or leave the task where it is. If that target
 *   is itself waiting for handovers, those to remaining members go ahead, unless their holder also has a
 *   task for a departed member. The holder may then keep them all until the target's wait times out.
 * - `receiverSilent`: the task would stand still until the receiver's thread polls, or its session ends.
 * - `demotionDeferred`: a demotion delays a Java member's next assignment, which would prolong the pause
 *   of a task without an owner that the member can take over.
 * - `taskUnacknowledged`: a busy stream thread applies an assignment even if a later one has overtaken it,
 *   and reports its older tasks until then. Such a report would count as the revocation of a task that
 *   the thread is about to open.
 */
export function taskHolds(view: HandoverView, member: Member, facts: HeartbeatFacts): Hold[] {
  const { group, transient, context } = view;
  const { slice, owned, isJavaClient, isJoin } = facts;
  const leaving = subtractTasks(member.assigned.active, slice.active);
  const isProtected = protectsHandovers(view, member);
  const isChecked = isProtected && leaving.length > 0;
  const mustAcknowledge = context.behaviour.toleratesLateRequests && isJavaClient && !isJoin;
  if (!isChecked && !(mustAcknowledge && leaving.length > 0)) return [];
  const hasNewTarget = isChecked && group.assignmentEpoch < group.groupEpoch;
  const targetWaits =
    hasNewTarget && isDrainingReceiverBusy(group, transient, context.settings, context.nowMs);
  const defersDemotions = isChecked && isJavaClient && canRunUnownedTask(group, member, slice);
  const grantObstacle = isChecked ? context.grantObstacle?.(group.groupId) : undefined;
  const acknowledged = transient.members.get(member.memberId)?.acknowledged ?? true;
  const holds = new Map<string, Hold & { readonly tasks: MutableTaskList }>();
  forEachTask(leaving, (id, partition) => {
    const receiver = isChecked ? receiverOf(view, taskKey(id, partition)) : undefined;
    const { guard, actions } = handoverTransition('granted', {
      type: 'HOLDER_HEARTBEAT',
      grantObstacle: receiver && grantObstacle,
      isTargetDue: hasNewTarget && (receiver === undefined || !targetWaits),
      isReceiverSilent: receiver !== undefined && isSilent(view, receiver, id),
      isDemotionDeferred: defersDemotions && hasTask(slice.standby, id, partition),
      isUnacknowledged:
        mustAcknowledge && !(owned ? hasTask(owned.active, id, partition) : acknowledged),
    });
    if (actions.includes('revokeTask')) return;
    const reason = taskHoldReason(guard);
    const awaited = reason === 'receiverSilent' ? receiver : member;
    const memberId =
      reason === 'targetDue' || reason === grantObstacle ? undefined : awaited?.memberId;
    const key = `${reason} ${memberId}`;
    const hold = holds.get(key) ?? { reason, tasks: [], memberId, untilMs: undefined };
    appendTask(hold.tasks, id, partition);
    holds.set(key, hold);
  });
  return [...holds.values()];
}

/** A classic member changes its tasks in a rebalance, and one that is joining must leave epoch 0. */
export function protectsHandovers({ context }: HandoverView, member: Member): boolean {
  const runsTasks = member.classic === undefined && member.memberEpoch !== JOIN_EPOCH;
  return runsTasks && context.behaviour.usesPlacementRules;
}

export function canRunUnownedTask({ holders }: Group, member: Member, slice: TasksByRole): boolean {
  const missing = subtractTasks(slice.active, member.assigned.active);
  return assignableTasks(holders, member, missing).length > 0;
}
