/**
 * The one path by which a member is removed from a group. These files in `machines/` send the events,
 * on this evidence:
 *
 * - `LEAVE`: a leave request (`heartbeat/leave.ts`).
 * - `FENCED`: a heartbeat with an invalid epoch (`heartbeat/heartbeat.ts`).
 * - `SESSION_EXPIRED`: no heartbeat (`heartbeat/timeouts.ts`), which counts sooner if the process has
 *   restarted (`membership/predecessor.ts`).
 * - `REBALANCE_TIMEOUT`: an unconfirmed revocation (`heartbeat/timeouts.ts`).
 * - `DISCONNECTED`: the process has closed all its connections (`takeover/closed-connections.ts`).
 * - `SILENT`: no heartbeat from the whole process (`takeover/silent-processes.ts`).
 * - `REPLACED`: the restarted thread joins (`membership/predecessor.ts`, or `membership/restarted-thread.ts`
 *   with an unmovable store without a changelog), a join has the member's instance id
 *   (`membership/replace-member.ts`), or a static canary returns with an earlier topology
 *   (`membership/absent-members.ts`).
 */

import {
  type EarlyRemovalEvent,
  memberActions,
  type RemovalEvent,
} from '../charts/member-machine.ts';
import { renewAfterDeparture } from '../description/solicit.ts';
import type { Member } from '../model/member.ts';
import type { DecisionBuilder } from '../state/decision-builder.ts';
import { bumpGroupEpoch } from '../state/group-epoch.ts';
import { extensionTombstones, memberTombstones } from '../state/tombstones.ts';
import { awaitReturn } from '../warmup/defer-replicas.ts';
import { abandonTransaction } from './abandoned-transaction.ts';
import { recordDeparture, vouchForThreads } from './drain-succession.ts';
import { forgetMember } from './forget-member.ts';
import { sendMigrationEvent } from './migration-phase.ts';

/**
 * Sends an event to the member machine and executes its `removeMember` action. The caller bumps the
 * group epoch, because a decision bumps it only once, however many members it removes or adds.
 *
 * @returns Whether the member was removed.
 */
export function removeMember(
  builder: DecisionBuilder,
  memberId: string,
  event: RemovalEvent | EarlyRemovalEvent,
): boolean {
  const member = builder.member(memberId);
  if (!memberActions(member.state, event).includes('removeMember')) return false;
  const hasLeft = event.type === 'LEAVE';
  const isInherited = event.type === 'REPLACED' && event.isInherited === true;
  if (hasLeft) vouchForThreads(builder, member);
  if (mayHaveOpenTransaction(event)) abandonTransaction(builder, member);
  // After an expired session, the group has already waited long enough for the process.
  if (event.type !== 'SESSION_EXPIRED' && !isInherited) awaitReturn(builder, member);
  const mark = builder.group.drainMarks.get(memberId);
  deleteMember(builder, member);
  renewAfterDeparture(builder, memberId);
  if (member.userEndpoint !== null && builder.context.behaviour.mergeEndpoints && !isInherited)
    builder.updateTransient({ endpointEpoch: builder.transient.endpointEpoch + 1 });
  // A draining process may be alive, and must then get no tasks when it rejoins. A restart ends a drain.
  if (mark !== undefined && event.type !== 'REPLACED')
    recordDeparture(builder, member, mark, hasLeft);
  return true;
}

/**
 * Removes one member and bumps the group epoch. The assignor runs on a later heartbeat. An empty
 * group has nothing to assign, so its assignment epoch advances immediately.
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
  if (!removeMember(builder, memberId, event)) return false;
  bumpGroupEpoch(builder, [reason]);
  const { groupId, groupEpoch, members } = builder.group;
  if (members.size === 0) {
    builder.write({
      type: 'targetMetadata',
      groupId,
      value: { assignmentEpoch: groupEpoch, assignmentTimestampMs: 0 },
    });
    sendMigrationEvent(builder, { type: 'EMPTIED' }, { reason: 'The group is empty' });
    builder.updateTransient({ shutdownRequestedBy: undefined });
  }
  return true;
}

/**
 * Whether the member may leave a transaction behind. A member that leaves or is fenced has just sent a
 * request, so it can end its own transaction.
 */
function mayHaveOpenTransaction(event: RemovalEvent | EarlyRemovalEvent): boolean {
  if (event.type === 'REPLACED') return event.hasCrashed === true;
  return event.type !== 'LEAVE' && event.type !== 'FENCED';
}

/** Deletes the member's records, transient state and timers. */
function deleteMember(builder: DecisionBuilder, { memberId }: Member): void {
  for (const record of extensionTombstones(builder.group, memberId)) builder.write(record);
  for (const record of memberTombstones(builder.group.groupId, memberId)) builder.write(record);
  forgetMember(builder, memberId);
}
