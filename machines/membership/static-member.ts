/** Static membership: leaving temporarily, rejoining, and replacement by a new member id. */

import { JOIN_EPOCH, STATIC_LEAVE_EPOCH } from '../model/ids.ts';
import type { Member } from '../model/member.ts';
import { withEpoch, withoutEpochs } from '../model/task-list.ts';
import { NO_HELD_TASKS, NO_TASKS_BY_ROLE } from '../model/tasks.ts';
import type { DecisionBuilder } from '../state/decision-builder.ts';
import { assignmentOf, metadataOf } from '../state/member-fields.ts';
import { extensionTombstones, memberTombstones } from '../state/tombstones.ts';
import { renameInIntermediate } from '../warmup/intermediate.ts';
import { forgetMember } from './forget-member.ts';

/** Whether a static member has left with epoch -2. It keeps its tasks until its session expires. */
export function hasTemporarilyLeft(member: Member): boolean {
  return member.memberEpoch === STATIC_LEAVE_EPOCH;
}

/**
 * Records a temporary leave. The member keeps its assigned tasks and releases those pending
 * revocation. The tasks' assignment epochs are reset to 0, so that its offset commits are accepted
 * after it restarts. The group epoch and timers do not change: the member must return within the
 * remainder of its session.
 */
export function leaveTemporarily(builder: DecisionBuilder, member: Member): void {
  const { memberId, previousMemberEpoch, state, assigned } = member;
  builder.write({
    type: 'currentAssignment',
    groupId: builder.group.groupId,
    memberId,
    value: {
      memberEpoch: STATIC_LEAVE_EPOCH,
      previousMemberEpoch,
      state,
      assigned: { ...assigned, active: withEpoch(withoutEpochs(assigned.active), 0) },
      pendingRevocation: NO_HELD_TASKS,
    },
  });
}

/** Returns the member with its tasks unchanged and its epochs reset for a join. */
export function resumeStaticMember(member: Member): Member {
  return { ...member, memberEpoch: JOIN_EPOCH, previousMemberEpoch: JOIN_EPOCH };
}

/**
 * Replaces a static member that is classic or has temporarily left. The new member inherits its
 * metadata, state, target and tasks, so the group epoch does not change.
 *
 * @returns The new member, at epoch 0.
 */
export function replaceMember(builder: DecisionBuilder, holder: Member, memberId: string): Member {
  const { groupId } = builder.group;
  const target = builder.group.targets.get(holder.memberId) ?? NO_TASKS_BY_ROLE;
  const member: Member = { ...resumeStaticMember(holder), memberId };
  for (const record of extensionTombstones(builder.group, holder.memberId)) builder.write(record);
  for (const record of memberTombstones(groupId, holder.memberId)) builder.write(record);
  builder.write({ type: 'memberMetadata', groupId, memberId, value: metadataOf(member) });
  builder.write({ type: 'targetMember', groupId, memberId, value: target });
  builder.write({ type: 'currentAssignment', groupId, memberId, value: assignmentOf(member) });
  forgetMember(builder, holder.memberId);
  renameInIntermediate(builder, holder.memberId, memberId);
  builder.explain(`${memberId} replaced ${holder.memberId} as instance ${holder.instanceId}`);
  return builder.member(memberId);
}
