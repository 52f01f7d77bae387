import type { DecisionBuilder } from '../state/decision-builder.ts';
import { bumpGroupEpoch } from '../state/group-epoch.ts';
import { memberTombstones } from '../state/tombstones.ts';
import { forgetMember } from './forget-member.ts';

/**
 * Deletes the member and bumps the group epoch. The assignor runs on a later heartbeat. An empty
 * group has nothing to assign, so its assignment epoch advances immediately.
 */
export function removeMember(builder: DecisionBuilder, memberId: string, reason: string): void {
  const { behaviour } = builder.context;
  const member = builder.member(memberId);
  const { groupId } = builder.group;
  for (const record of memberTombstones(groupId, memberId)) builder.write(record);
  bumpGroupEpoch(builder, [reason]);
  const { group } = builder;
  const isEmpty = group.members.size === 0;
  if (isEmpty) {
    builder.write({
      type: 'targetMetadata',
      groupId,
      value: { assignmentEpoch: group.groupEpoch, assignmentTimestampMs: 0 },
    });
  }
  forgetMember(builder, memberId);
  if (isEmpty) builder.updateTransient({ shutdownRequestedBy: undefined });
  if (member.userEndpoint !== null && behaviour.mergeEndpoints) {
    builder.updateTransient({ endpointEpoch: builder.transient.endpointEpoch + 1 });
  }
}
