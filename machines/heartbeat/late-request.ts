/**
 * Recognizes requests that their client has abandoned. Such a request can wait in a proxy or in a
 * stalled instance and arrive after newer ones, and its epoch may still be current.
 *
 * A Java client has one heartbeat in flight, and abandons it by closing the connection. A late request
 * therefore arrives on another connection than the newer ones, and no second heartbeat follows it
 * there. Connection ids do not tell which connection is newer, because requests may be relayed.
 */

import { isOverdue } from '../handover/receivers.ts';
import { ownedTasks } from '../membership/owned.ts';
import {
  explainCrashedHolder,
  findSupersededMembers,
  releaseCrashedHolder,
} from '../membership/predecessor.ts';
import { hasTemporarilyLeft } from '../membership/static-member.ts';
import { LEAVE_EPOCH } from '../model/ids.ts';
import type { Member } from '../model/member.ts';
import { isConnected, presenceOf } from '../model/presence.ts';
import { isSubset } from '../model/task-list.ts';
import { type Client, type HeartbeatRequest, heartbeatErrorResponse } from '../state/commands.ts';
import type { HeartbeatDecision } from '../state/decision.ts';
import type { DecisionBuilder } from '../state/decision-builder.ts';
import { extendSession } from '../state/session-timer.ts';
import { recordDisturbance } from '../takeover/silence-watch.ts';
import { isReportLost } from './lost-report.ts';

/** Processes with copies of one state directory may join at once. Any further ones are not asked. */
const SUCCESSORS_MAX = 16;

/**
 * Answers the first heartbeat or join of a known member on a new connection with a retriable error.
 * A client that is still there repeats it within its retry backoff, with all its lists. Until then
 * either connection may be the abandoned one, so the previous connection counts as new too.
 *
 * After a load no connection is known, and neither is what the member has acknowledged. A heartbeat is then
 * accepted if it lists the member's active tasks and its offsets, and has task lists if a revocation is pending.
 *
 * The same error asks for the task lists of a member whose acknowledgement is overdue.
 *
 * @returns Undefined if the request may be processed.
 */
export function requestRepetition(
  builder: DecisionBuilder,
  member: Member,
  request: HeartbeatRequest,
  client: Client,
): HeartbeatDecision | undefined {
  const { connectionId } = client;
  const { behaviour } = builder.context;
  if (connectionId === undefined || !behaviour.toleratesLateRequests) return undefined;
  const { memberId } = member;
  const { connection, unconfirmedConnectionId } = builder.transientOf(memberId);
  const isAccepted =
    connectionId === (unconfirmedConnectionId ?? connection?.id) ||
    (connection === undefined &&
      !omitsActiveTask(member, request) &&
      (member.state !== 'unrevokedTasks' || ownedTasks(request) !== undefined) &&
      !isReportLost(builder, request, client));
  if (isAccepted) {
    if (omitsOverdueLists(builder, member, request)) {
      const text = `Member "${memberId}" has not acknowledged its assignment, so it must send its task lists`;
      return askAgain(builder, member, text);
    }
    if (unconfirmedConnectionId !== undefined)
      builder.updateMemberTransient(memberId, { unconfirmedConnectionId: undefined });
    return undefined;
  }
  builder.updateMemberTransient(memberId, { unconfirmedConnectionId: connectionId });
  // The others may have lost their connections too, as when a shared proxy restarts.
  recordDisturbance(builder, 'a member reconnected');
  const cause = connection === undefined ? 'The group was reloaded' : 'The connection has changed';
  const text = `${cause}, so member "${memberId}" must send its heartbeat again`;
  return askAgain(builder, member, text);
}

/**
 * A Java client omits its task lists if they equal those that it sent last, even if it has joined
 * again or applied another assignment since. Its silence can therefore mean that it has its tasks, or
 * that its thread is blocked. It sends the lists after any error, so the repetition is never refused.
 */
function omitsOverdueLists(
  builder: DecisionBuilder,
  { memberId }: Member,
  request: HeartbeatRequest,
): boolean {
  const { context } = builder;
  const { unacknowledgedSinceMs } = builder.transientOf(memberId);
  return (
    unacknowledgedSinceMs !== undefined &&
    ownedTasks(request) === undefined &&
    isOverdue(context, unacknowledgedSinceMs, context.settings.heartbeatIntervalMs)
  );
}

function askAgain(builder: DecisionBuilder, member: Member, text: string): HeartbeatDecision {
  if (!hasTemporarilyLeft(member)) extendSession(builder, member);
  const value = heartbeatErrorResponse('COORDINATOR_LOAD_IN_PROGRESS', text);
  return builder.build({ kind: 'response', value });
}

/**
 * Asks a Java member to repeat its join if its instance id belongs to a member without a connection.
 * A client does not retry a leave that fails, so a failover can lose it. UNRELEASED_INSTANCE_ID would
 * then stop the restarted thread.
 *
 * If that member has crashed, the repeated join releases its instance id. A single one could be a late
 * join from an earlier run.
 *
 * @returns Undefined if the join may be processed.
 */
export function awaitStaticPredecessor(
  builder: DecisionBuilder,
  { memberId, instanceId, processId }: HeartbeatRequest,
  { connectionId }: Client,
): HeartbeatDecision | undefined {
  const { group, context } = builder;
  if (connectionId === undefined || !context.behaviour.toleratesLateRequests) return undefined;
  const holder = group.members.get(group.staticMembers.get(instanceId ?? '') ?? '');
  if (holder === undefined || holder.memberId === memberId) return undefined;
  const presence = presenceOf(holder, builder.transientOf(holder.memberId));
  if (holder.classic !== undefined || presence === 'left' || isConnected(presence))
    return undefined;
  if (presence === 'closed' && context.behaviour.restartRemovesMember) {
    const { successorConnectionIds: asked = [] } = builder.transientOf(holder.memberId);
    if (!asked.includes(connectionId)) {
      const successorConnectionIds = [...asked, connectionId].slice(-SUCCESSORS_MAX);
      builder.updateMemberTransient(holder.memberId, { successorConnectionIds });
      if (asked.length === 0) explainCrashedHolder(builder, holder, processId);
    } else if (releaseCrashedHolder(builder, holder, processId)) return undefined;
  }
  const text = `Instance "${instanceId}" still belongs to the disconnected member "${holder.memberId}"`;
  const value = heartbeatErrorResponse('COORDINATOR_LOAD_IN_PROGRESS', text);
  return builder.build({ kind: 'response', value });
}

/**
 * Asks a new Java member to repeat a join that would replace a member of its thread. The join could
 * be a late one from an earlier run, and that member could be reconnecting or awaiting a response.
 *
 * @returns Undefined if the join may be processed.
 */
export function confirmSuccessor(
  builder: DecisionBuilder,
  request: HeartbeatRequest,
  client: Client,
): HeartbeatDecision | undefined {
  const { connectionId } = client;
  if (connectionId === undefined || !builder.context.behaviour.toleratesLateRequests)
    return undefined;
  const memberIds = findSupersededMembers(builder, request, client).map((entry) => entry.memberId);
  const asked = memberIds.flatMap((id) => builder.transientOf(id).successorConnectionIds ?? []);
  const [memberId] = memberIds;
  if (memberId === undefined || asked.includes(connectionId) || asked.length >= SUCCESSORS_MAX)
    return undefined;
  const { successorConnectionIds = [] } = builder.transientOf(memberId);
  builder.updateMemberTransient(memberId, {
    successorConnectionIds: [...successorConnectionIds, connectionId],
  });
  const text = `The join would replace member "${memberId}", so it must be sent again`;
  const value = heartbeatErrorResponse('COORDINATOR_LOAD_IN_PROGRESS', text);
  return builder.build({ kind: 'response', value });
}

function omitsActiveTask(
  { assigned, pendingRevocation }: Member,
  request: HeartbeatRequest,
): boolean {
  const active = ownedTasks(request)?.active ?? [];
  return !isSubset(assigned.active, active) || !isSubset(pendingRevocation.active, active);
}

/**
 * Whether a leave may have been sent before the member's last join. A client joins with the same id
 * after it has exceeded its poll interval. It does not retry a leave, so it cannot be asked to.
 *
 * A member whose leave is wrongly ignored expires like one whose leave is lost. The successor of a
 * static member would fail until then, so a temporary leave needs the evidence of a second join.
 */
export function isLateLeave(
  builder: DecisionBuilder,
  { memberId, memberEpoch }: HeartbeatRequest,
  { connectionId, isAbandoned }: Client,
): boolean {
  if (!builder.context.behaviour.toleratesLateRequests) return false;
  const { connection, hasRejoined } = builder.transientOf(memberId);
  const isPermanent = memberEpoch === LEAVE_EPOCH;
  // A load forgets connections and joins, so only the leave's own connection is evidence.
  if (connection === undefined)
    return isPermanent && connectionId !== undefined && isAbandoned === true;
  if (connection.id === connectionId) return false;
  if (hasRejoined === true) return true;
  return isPermanent && (connection.state === 'open' || isAbandoned === true);
}
