/** Static membership: leaving temporarily, and rejoining. */

import { JOIN_EPOCH, STATIC_LEAVE_EPOCH } from '../model/ids.ts';
import type { Member } from '../model/member.ts';
import { withEpoch, withoutEpochs } from '../model/task-list.ts';
import { NO_HELD_TASKS } from '../model/tasks.ts';
import type { DecisionBuilder } from '../state/decision-builder.ts';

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
