/**
 * Decides the Heartbeat, SyncGroup and LeaveGroup requests of classic members in a streams group.
 *
 * A classic member is reconciled like any other, and its member epoch can advance without a rejoin.
 * Its generation is the member epoch at its last JoinGroup, and may therefore be lower.
 */

import { stepMigration } from '../charts/migration-machine.ts';
import { processHeartbeat } from '../heartbeat/heartbeat.ts';
import { requireMember } from '../membership/find-member.ts';
import { frozenError, phaseOf, rejectIfFrozen } from '../membership/migration-phase.ts';
import { handleRemovalEvent } from '../membership/remove-member.ts';
import type { ClassicAssignment } from '../model/classic-metadata.ts';
import { ApiError } from '../model/errors.ts';
import type { Group, GroupEntry } from '../model/group.ts';
import type { Member } from '../model/member.ts';
import { hasTask } from '../model/task-list.ts';
import type { Client, HeartbeatRequest } from '../state/commands.ts';
import type { DecisionContext, GroupDecision } from '../state/decision.ts';
import { DecisionBuilder } from '../state/decision-builder.ts';
import { sessionTimerEffect } from '../state/session-timer.ts';
import { awaitPatterns } from '../topology/patterns.ts';
import { recordReport } from '../warmup/record-report.ts';
import type { ClassicLeaveRequest, ClassicRequest, ClassicSender } from './commands.ts';
import { mustRejoin } from './offer.ts';
import { clientOf, unchangedHeartbeat } from './subscription.ts';

/** Reconciles the member as far as is possible without knowing which tasks it owns. */
export function decideClassicHeartbeat(
  entry: GroupEntry | undefined,
  request: ClassicRequest,
  context: DecisionContext,
): GroupDecision<'NONE' | 'REBALANCE_IN_PROGRESS'> {
  const builder = classicBuilder(entry, context);
  const member = requireSender(builder.group, request);
  const heartbeat = unchangedHeartbeat(request, member.memberEpoch);
  if (awaitPatterns(builder, heartbeat) !== undefined)
    return builder.build({ kind: 'response', value: 'NONE' });
  const reconciled = reconcileClassicMember(builder, member, heartbeat, clientOf(member), false);
  const value = mustRejoin(builder, reconciled) ? 'REBALANCE_IN_PROGRESS' : 'NONE';
  return builder.build({ kind: 'response', value });
}

/**
 * Returns the assignment that was saved at the member's JoinGroup.
 *
 * @throws ApiError REBALANCE_IN_PROGRESS if the group has been reloaded since that JoinGroup.
 */
export function decideClassicSync(
  entry: GroupEntry | undefined,
  request: ClassicRequest,
  context: DecisionContext,
): GroupDecision<ClassicAssignment> {
  const builder = classicBuilder(entry, context);
  const member = requireSender(builder.group, request);
  const { offer } = builder.transientOf(member.memberId);
  if (offer?.generationId !== request.generationId)
    throw new ApiError('REBALANCE_IN_PROGRESS', null);
  builder.updateMemberTransient(member.memberId, {
    offer: { ...offer, runningReplicas: offer.replicas },
  });
  builder.addEffect(sessionTimerEffect(member, context.settings));
  return builder.build({ kind: 'response', value: offer.assignment });
}

/** Removes a classic member, at its own request or at that of an operator or the gateway. */
export function decideClassicLeave(
  entry: GroupEntry | undefined,
  request: ClassicLeaveRequest,
  context: DecisionContext,
): GroupDecision<undefined> {
  const builder = classicBuilder(entry, context);
  const { group } = builder;
  const { instanceId, removalReason } = request;
  const holderId =
    request.memberId === '' && instanceId !== null
      ? group.staticMembers.get(instanceId)
      : undefined;
  const { memberId } = requireClassicMember(group, {
    ...request,
    memberId: holderId ?? request.memberId,
  });
  if (stepMigration(phaseOf(group), { type: 'CLASSIC_LEAVE' }) === undefined)
    throw frozenError(group);
  if (removalReason === undefined)
    handleRemovalEvent(builder, memberId, { type: 'LEAVE' }, `${memberId} left`);
  else
    handleRemovalEvent(
      builder,
      memberId,
      { type: 'FENCED' },
      `${memberId} was removed because ${removalReason}`,
    );
  return builder.build({ kind: 'response', value: undefined });
}

/**
 * Starts a decision for a classic member. Its response never waits for an assignor run, and it
 * cannot be given the short heartbeat interval.
 */
export function classicBuilder(
  entry: GroupEntry | undefined,
  context: DecisionContext,
): DecisionBuilder {
  // The group may just have been handed back. UNKNOWN_MEMBER_ID would make the member drop its
  // tasks, whereas a retry reaches the cluster.
  if (entry?.group === undefined) throw new ApiError('COORDINATOR_LOAD_IN_PROGRESS', null);
  const coordinator = { ...context.coordinator, assignorResponseWaitMs: 0 };
  return new DecisionBuilder(entry, { ...context, coordinator, mayShortenInterval: false });
}

/** Runs the logic of a streams heartbeat for a classic member, and returns the updated member. */
export function reconcileClassicMember(
  builder: DecisionBuilder,
  stored: Member,
  heartbeat: HeartbeatRequest,
  client: Client,
  isNew: boolean,
): Member {
  // The streams response is discarded, so avoid building its endpoint map.
  const request = { ...heartbeat, endpointInformationEpoch: builder.transient.endpointEpoch };
  processHeartbeat(builder, stored, request, client, { isNew, created: false, resumed: false });
  const member = builder.member(stored.memberId);
  // Drop the end offsets of active tasks. An active task with an end offset counts as restoring,
  // and a classic member never reports that a restoration has finished.
  const report = builder.transientOf(member.memberId);
  const taskEndOffsets = report.taskEndOffsets.filter(
    ({ subtopologyId, partition }) => !hasTask(member.assigned.active, subtopologyId, partition),
  );
  if (taskEndOffsets.length < report.taskEndOffsets.length)
    recordReport(builder, member.memberId, { ...report, taskEndOffsets });
  return member;
}

/** @throws ApiError UNKNOWN_MEMBER_ID or FENCED_INSTANCE_ID. */
export function requireClassicMember(group: Group, sender: ClassicSender): Member {
  const member = requireMember(group, sender);
  if (member.classic !== undefined) return member;
  throw new ApiError('UNKNOWN_MEMBER_ID', `Member "${member.memberId}" uses the streams protocol`);
}

function requireSender(group: Group, request: ClassicRequest): Member {
  const member = requireClassicMember(group, request);
  rejectIfFrozen(group);
  if (request.generationId > member.memberEpoch) throw new ApiError('ILLEGAL_GENERATION', null);
  return member;
}
