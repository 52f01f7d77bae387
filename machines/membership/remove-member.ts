import { memberActions, type RemovalEvent } from '../charts/member-machine.ts';
import type { DecisionBuilder } from '../state/decision-builder.ts';
import { bumpGroupEpoch } from '../state/group-epoch.ts';
import { extensionTombstones, memberTombstones } from '../state/tombstones.ts';
import { awaitReturn } from '../warmup/defer-replicas.ts';
import { abandonTransaction } from './abandoned-transaction.ts';
import { recordDeparture, vouchForThreads } from './drain-succession.ts';
import { forgetMember } from './forget-member.ts';
import { sendMigrationEvent } from './migration-phase.ts';

/**
 * Sends an event to the member machine and executes its `removeMember` action.
 *
 * @param reason The journal text for the removal.
 * @returns Whether the member was removed.
 */
export function handleRemovalEvent(
  builder: DecisionBuilder,
  memberId: string,
  event: RemovalEvent,
  reason: string,
): boolean {
  const member = builder.member(memberId);
  if (!memberActions(member.state, event).includes('removeMember')) return false;
  const hasLeft = event.type === 'LEAVE';
  if (hasLeft) vouchForThreads(builder, member);
  // A member that leaves or is fenced has just sent a request, so it can end its own transaction.
  else if (event.type !== 'FENCED') abandonTransaction(builder, member);
  const mark = builder.group.drainMarks.get(memberId);
  removeMember(builder, memberId, reason, event.type !== 'SESSION_EXPIRED');
  if (mark !== undefined) recordDeparture(builder, member, mark, hasLeft);
  return true;
}

/**
 * Deletes the member and bumps the group epoch. The assignor runs on a later heartbeat. An empty
 * group has nothing to assign, so its assignment epoch advances immediately.
 */
function removeMember(
  builder: DecisionBuilder,
  memberId: string,
  reason: string,
  mayReturn: boolean,
): void {
  const { groupId } = builder.group;
  deleteMember(builder, memberId, mayReturn);
  bumpGroupEpoch(builder, [reason]);
  const { group } = builder;
  if (group.members.size === 0) {
    builder.write({
      type: 'targetMetadata',
      groupId,
      value: { assignmentEpoch: group.groupEpoch, assignmentTimestampMs: 0 },
    });
    sendMigrationEvent(builder, { type: 'EMPTIED' }, { reason: 'The group is empty' });
    builder.updateTransient({ shutdownRequestedBy: undefined });
  }
}

/**
 * Deletes the member's records and transient state. The caller must bump the group epoch.
 *
 * @param mayReturn False if the group has already waited for the member's whole session.
 */
export function deleteMember(builder: DecisionBuilder, memberId: string, mayReturn = true): void {
  const { behaviour } = builder.context;
  const member = builder.member(memberId);
  const { groupId } = builder.group;
  if (mayReturn) awaitReturn(builder, member);
  for (const record of extensionTombstones(builder.group, memberId)) builder.write(record);
  for (const record of memberTombstones(groupId, memberId)) builder.write(record);
  forgetMember(builder, memberId);
  if (member.userEndpoint !== null && behaviour.mergeEndpoints) {
    builder.updateTransient({ endpointEpoch: builder.transient.endpointEpoch + 1 });
  }
}
