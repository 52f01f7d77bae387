/** Applies a member's holds to its slice. `refine.ts` defines the terms. */

import { unreachable } from '../model/errors.ts';
import type { Group } from '../model/group.ts';
import type { Hold, HoldReason } from '../model/handover.ts';
import type { Member } from '../model/member.ts';
import { selectTasks, subtractTasks, taskKey, unionTasks } from '../model/task-list.ts';
import type { TasksByRole } from '../model/tasks.ts';
import type { DecisionBuilder } from '../state/decision-builder.ts';
import { advanceEpoch, frozenAssignment } from '../warmup/intermediate.ts';
import { canRunUnownedTask } from './task-holds.ts';

const KEPT_TEXTS: Partial<Record<HoldReason, string>> = {
  brokersUnreachable: 'keeps tasks until Headgate reaches the brokers',
  placeholderFailed: 'keeps tasks until the placeholder has joined',
  receiverSilent: 'keeps tasks while their next owners are busy or silent',
};

/**
 * Returns the tasks that a member may reconcile to now, or undefined if it must stay in its epoch. The
 * member goes ahead without the held revocations if another task is standing still because of it.
 */
export function permittedTasks(
  group: Group,
  member: Member,
  slice: TasksByRole,
  holds: readonly Hold[],
): TasksByRole | undefined {
  const [first] = holds;
  if (first === undefined) return slice;
  // A revocation is confirmed without delay, because its task stands still until then.
  const isRevoking = member.state === 'unrevokedTasks';
  switch (first.reason) {
    case 'epochUnconfirmed':
    case 'promotionPending':
      return undefined;
    case 'roleChangePending':
      return isRevoking ? member.assigned : undefined;
    case 'standbysLater': {
      const standby = unionTasks(slice.standby, first.tasks);
      return { active: slice.active, standby, warmup: slice.warmup };
    }
    // `holdsOf` never returns the first two, which the refiner applies to the slice itself.
    case 'transactionOpen':
    case 'epochPending':
    case 'brokersUnreachable':
    case 'placeholderFailed':
    case 'targetDue':
    case 'receiverSilent':
    case 'demotionDeferred':
    case 'taskUnacknowledged': {
      if (holds.some(({ reason }) => reason === 'taskUnacknowledged')) return undefined;
      if (!isRevoking && !delaysUnownedTask(group, member, slice)) return undefined;
      const held = holds.map(({ tasks }) => tasks).reduce(unionTasks);
      return {
        active: unionTasks(slice.active, held),
        standby: subtractTasks(slice.standby, held),
        warmup: subtractTasks(slice.warmup, held),
      };
    }
    default:
      return unreachable(first.reason);
  }
}

/** Whether the member could run a task that has no owner, or has a replica of one that it must drop. */
function delaysUnownedTask(group: Group, member: Member, slice: TasksByRole): boolean {
  const { standby, warmup } = member.assigned;
  const kept = [slice.active, slice.standby, slice.warmup].reduce(unionTasks);
  const blocking = selectTasks(
    subtractTasks(unionTasks(standby, warmup), kept),
    (id, partition) => !group.holders.active.has(taskKey(id, partition)),
  );
  return blocking.length > 0 || canRunUnownedTask(group, member, slice);
}

/**
 * Repeats the plan in a new epoch, because a member has reached the current one with tasks that it
 * has yet to revoke or receive. A member that is reconciled would never do so, even after a failover.
 */
export function repeatPlan(
  builder: DecisionBuilder,
  memberId: string,
  holds: readonly Hold[],
): void {
  const frozen = frozenAssignment(builder);
  // If a new target is due, its epoch serves the same purpose.
  if (frozen === undefined || builder.group.assignmentEpoch < builder.group.groupEpoch) return;
  const text =
    holds.map(({ reason }) => KEPT_TEXTS[reason]).find((kept) => kept !== undefined) ??
    'gets the rest of its assignment once it has opened its tasks';
  advanceEpoch(builder, `${memberId} ${text}`);
  const { assignmentEpoch } = builder.group;
  builder.updateTransient({ intermediate: { ...frozen, assignmentEpoch } });
}
