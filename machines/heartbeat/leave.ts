import { vouchForThreads } from '../membership/drain-succession.ts';
import { requireGroup, requireMember } from '../membership/find-member.ts';
import { cancelDeferral } from '../membership/forget-member.ts';
import { releaseForShutdown } from '../membership/kept-members.ts';
import { handleRemovalEvent } from '../membership/remove-member.ts';
import { leaveTemporarily } from '../membership/static-member.ts';
import { ApiError } from '../model/errors.ts';
import type { GroupEntry } from '../model/group.ts';
import { STATIC_LEAVE_EPOCH } from '../model/ids.ts';
import type { Member } from '../model/member.ts';
import { LEFT_TEMPORARILY, REQUESTED_SHUTDOWN } from '../model/member-steps.ts';
import { type Client, type HeartbeatRequest, heartbeatErrorResponse } from '../state/commands.ts';
import type { DecisionContext, HeartbeatDecision } from '../state/decision.ts';
import { DecisionBuilder } from '../state/decision-builder.ts';
import { hasUnloggedStore, reportsStores } from '../state/reported-stores.ts';
import { hasStandbyTakeovers } from '../state/takeover-timeout.ts';
import { isLateLeave } from './late-request.ts';
import { leaveResponse } from './response.ts';

/**
 * Decides a leave, which is permanent (epoch -1) or, for a static member, temporary (epoch -2).
 * With a takeover timeout and standbys, both remove the member, so that its tasks do not pause until it returns.
 * With a store without a changelog, neither does (`keepsMember`).
 * Unless `shutdownNeedsAcceptedLeave` is set, a shutdown request takes effect even if the leave is
 * rejected, as in Apache Kafka.
 *
 * @throws ApiError GROUP_ID_NOT_FOUND, UNKNOWN_MEMBER_ID or FENCED_INSTANCE_ID.
 */
export function decideLeave(
  entry: GroupEntry | undefined,
  request: HeartbeatRequest,
  client: Client,
  context: DecisionContext,
): HeartbeatDecision {
  const builder = new DecisionBuilder(requireGroup(entry, request.groupId), context);
  if (!context.behaviour.shutdownNeedsAcceptedLeave) recordShutdownRequest(builder, request);
  let member: Member;
  try {
    member = requireMember(builder.group, request);
  } catch (error) {
    // Throwing would discard a recorded shutdown request, so return the error in a decision.
    const shutdownRecorded = builder.transient !== entry?.transient;
    if (!(error instanceof ApiError) || !shutdownRecorded) throw error;
    return builder.build({
      kind: 'response',
      value: heartbeatErrorResponse(error.error, error.text),
    });
  }
  recordShutdownRequest(builder, request);
  if (builder.transient.shutdownRequestedBy !== undefined) releaseForShutdown(builder, member);
  const isKept = keepsMember(builder, member, client);
  if (isLateLeave(builder, request, client)) {
    // The leave may be genuine, so no running task moves to the member before its next heartbeat.
    builder.updateMemberTransient(member.memberId, { heard: undefined });
    builder.explain(
      `Ignored a leave of ${member.memberId}, which may be late: it came on a closed connection, or on another one than its heartbeats`,
    );
  } else if (isKept && member.instanceId === null) {
    builder.updateMemberTransient(member.memberId, { heard: undefined, hasAskedToLeave: true });
    builder.explain(
      `${member.memberId} asked to leave, but keeps its tasks until its session ends, because a store has no changelog`,
    );
  } else if (!isKept && request.memberEpoch !== STATIC_LEAVE_EPOCH) {
    handleRemovalEvent(builder, member.memberId, { type: 'LEAVE' }, `${member.memberId} left`);
  } else if (hasStandbyTakeovers(builder.group, context.settings)) {
    const reason = `${member.memberId} left temporarily, and was removed because the group has a takeover timeout`;
    handleRemovalEvent(builder, member.memberId, { type: 'LEAVE' }, reason);
  } else {
    vouchForThreads(builder, member);
    leaveTemporarily(builder, member);
    if (request.memberEpoch !== STATIC_LEAVE_EPOCH)
      builder.updateMemberTransient(member.memberId, { hasAskedToLeave: true });
    builder.explain(
      `${member.memberId}${LEFT_TEMPORARILY}instance ${member.instanceId} keeps its tasks`,
    );
    cancelDeferral(builder, member.memberId);
  }
  return builder.build({ kind: 'response', value: leaveResponse(request) });
}

/**
 * Whether a member keeps its tasks although it leaves, so that its process finds a store without a
 * changelog again after a restart (`restarted-thread.ts`). The Java library withholds such a leave
 * itself, so a member that reports its stores leaves on purpose.
 *
 * A requested shutdown lasts until the group is empty. If members stayed, each restarted process
 * would inherit one and be told to shut down again.
 */
function keepsMember(builder: DecisionBuilder, member: Member, { connectionId }: Client): boolean {
  const { group, transient, context } = builder;
  return (
    context.behaviour.restartRemovesMember &&
    // Only a Java client has a connection id, and only its restart can be recognized.
    connectionId !== undefined &&
    transient.shutdownRequestedBy === undefined &&
    !reportsStores(member) &&
    hasUnloggedStore(group, context.settings)
  );
}

/** Remembers the first member to request an application shutdown, until the group is empty. */
export function recordShutdownRequest(builder: DecisionBuilder, request: HeartbeatRequest): void {
  if (!request.shutdownApplication || builder.transient.shutdownRequestedBy !== undefined) return;
  builder.updateTransient({ shutdownRequestedBy: request.memberId });
  builder.explain(`${request.memberId}${REQUESTED_SHUTDOWN}`);
}
