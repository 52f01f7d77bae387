import type { Delay } from '../assignment/assignment-run.ts';
import { isReconciledTo, reconcile } from '../assignment/reconcile.ts';
import { solicitPush } from '../description/solicit.ts';
import { explainReconciliation } from '../explain/explain-reconciliation.ts';
import { holdsOf, metHolds, NO_HOLDS, sameHolds } from '../handover/holds.ts';
import { permittedTasks, repeatPlan } from '../handover/permitted-tasks.ts';
import { latestTasksOf, recordHeartbeat } from '../handover/receivers.ts';
import { changesRole, trackRoleChange } from '../handover/role-changes.ts';
import { isEpochUnconfirmed } from '../membership/epoch.ts';
import { ownedTasks } from '../membership/owned.ts';
import { rebalanceTimerEffect } from '../membership/rebalance-timer.ts';
import { resumeStaticMember } from '../membership/static-member.ts';
import type { Hold } from '../model/handover.ts';
import { JOIN_EPOCH } from '../model/ids.ts';
import type { Member } from '../model/member.ts';
import { sameTasksByRole } from '../model/task-list.ts';
import type { TasksByRole } from '../model/tasks.ts';
import {
  isWithin,
  MEDIUM_HEARTBEAT_INTERVAL_MS,
  RESTORING_HEARTBEAT_INTERVAL_MS,
} from '../model/timing.ts';
import type { MemberTransientState } from '../model/transient-state.ts';
import type { HeartbeatResponse, Status } from '../state/commands.ts';
import type { DeferredHeartbeat } from '../state/decision.ts';
import type { DecisionBuilder } from '../state/decision-builder.ts';
import { assignmentOf } from '../state/member-fields.ts';
import { sessionTimerEffect } from '../state/session-timer.ts';
import { intervalUntilRemovalMs } from '../takeover/remove-process.ts';
import { recordAcceptance } from '../takeover/silence-watch.ts';
import { requestInternalTopics } from '../topology/topology-status.ts';
import { invalidateRefinement } from '../warmup/cached-refinement.ts';
import { intermediateTarget, isIntermediateKnown } from '../warmup/intermediate.ts';
import {
  drainsInRounds,
  expectsTasksSoon,
  handoverIntervalOf,
  isRestoring,
  taskOffsetIntervalOf,
  usesProgress,
} from '../warmup/pace.ts';
import { endpointMap } from './endpoints.ts';
import { remainingIntervalMs } from './initial-delay.ts';
import {
  allowsProgress,
  heartbeatResponse,
  isInHandover,
  selectTaskLists,
  statusesOf,
} from './response.ts';

/** A heartbeat that has passed validation and has updated the group. */
export type AcceptedHeartbeat = Omit<DeferredHeartbeat, 'run'> & {
  /** Whether a static member is rejoining while its stored epoch is still -2. */
  readonly resumed: boolean;
};

type Reconciled = { readonly after: Member; readonly holds: readonly Hold[] };

/**
 * Completes a heartbeat, either immediately or after it has waited for an assignor run. Reconciles
 * the member, restarts its session timer and builds the response.
 *
 * @param delay Why the target for the current group epoch is not ready. Undefined if it is ready.
 */
export function concludeHeartbeat(
  builder: DecisionBuilder,
  heartbeat: AcceptedHeartbeat,
  delay: Delay | undefined,
): HeartbeatResponse {
  const { context } = builder;
  const { request, client } = heartbeat;
  const stored = builder.member(request.memberId);
  const { memberId } = stored;
  const before = heartbeat.resumed ? resumeStaticMember(stored) : stored;
  const owned = ownedTasks(request);
  if (owned !== undefined) trackRoleChange(builder, before, owned);
  const { after, holds } = reconcileMember(builder, before, owned, heartbeat);
  builder.addEffect(sessionTimerEffect(after, context.settings));
  recordAcceptance(builder, memberId);

  const tasksChanged = !sameTasksByRole(after.assigned, before.assigned);
  const { transient } = builder;
  const bumpsEndpointEpoch =
    tasksChanged && after.userEndpoint !== null && !heartbeat.endpointEpochRaised;
  const endpointEpoch = transient.endpointEpoch + (bumpsEndpointEpoch ? 1 : 0);
  const storesEndpointEpoch = !heartbeat.created || context.behaviour.countEndpointsOfCreatingJoin;
  // Kafka does not store an endpoint epoch bump made by the join that creates the group. It still
  // uses the bumped epoch to decide whether to send that member the endpoint map.
  const expectedEndpointEpoch =
    endpointEpoch + Number(!storesEndpointEpoch && heartbeat.endpointEpochRaised);

  const statuses = statusesOf({
    group: builder.group,
    member: after,
    configured: transient.configured,
    delay,
    shutdownBy: transient.shutdownRequestedBy,
    client,
    context,
  });
  const memberTransient = builder.transientOf(memberId);
  const { lists, acknowledged } = selectTaskLists({
    joined: heartbeat.joined,
    tasksChanged,
    assigned: after.assigned,
    owned,
    acknowledged: memberTransient.acknowledged,
    repeats: context.behaviour.repeatTasksUntilAcknowledged,
  });
  const { intervalMs, onShortInterval, isAwaited } = chooseInterval(
    builder,
    after,
    heartbeat,
    statuses,
    delay,
  );

  // A static member that returns opens its tasks again, perhaps on an empty disk.
  const opensTasks = tasksChanged || heartbeat.joined;
  if (opensTasks && context.behaviour.usesPlacementRules) recordTaskChange(builder, before, after);
  if (bumpsEndpointEpoch && storesEndpointEpoch) builder.updateTransient({ endpointEpoch });
  recordResponse(builder, memberId, { acknowledged, onShortInterval });
  recordHeartbeat(builder, after, intervalMs, holds);
  requestInternalTopics(builder, builder.transient.configured?.missingInternalTopics, client);
  return heartbeatResponse({
    member: after,
    heartbeatIntervalMs: intervalMs,
    taskOffsetIntervalMs: taskOffsetIntervalOf(
      builder,
      opensTasks ? builder.transientOf(memberId) : memberTransient,
      isAwaited,
    ),
    statuses,
    lists,
    endpointEpoch: storesEndpointEpoch ? endpointEpoch : 0,
    topologyDescriptionRequired: after.classic === undefined && solicitPush(builder, after, client),
    endpoints:
      request.endpointInformationEpoch === expectedEndpointEpoch
        ? null
        : endpointMap({
            group: builder.group,
            transient: builder.transient,
            topics: context.topics,
            behaviour: context.behaviour,
          }),
    context,
  });
}

/** Chooses the time until the next heartbeat, which is short while the member hands over or restores tasks. */
function chooseInterval(
  builder: DecisionBuilder,
  member: Member,
  { request, client }: AcceptedHeartbeat,
  statuses: readonly Status[],
  delay: Delay | undefined,
): { readonly intervalMs: number; readonly onShortInterval: boolean; readonly isAwaited: boolean } {
  const { context, transient } = builder;
  const { memberId } = member;
  const { handoverHeartbeatIntervalMs } = context.coordinator;
  const heartbeatIntervalMs = Math.min(
    remainingIntervalMs(builder, request, statuses),
    intervalUntilRemovalMs(builder, member, transient.connectionLoss?.suspect),
    intervalUntilRemovalMs(builder, member, transient.silenceWatch?.findings.removal),
  );
  const expectsTasks =
    expectsTasksSoon(builder, memberId) ||
    client.direct?.asksForDrain === true ||
    (context.behaviour.usesPlacementRules && delay === 'interval') ||
    // The member keeps its tasks until their receivers have heard of the epoch.
    (member.state === 'stable' && member.memberEpoch < builder.group.assignmentEpoch);
  const isHandingOver = isInHandover(member, statuses, delay, expectsTasks);
  const isAwaited = isRestoring(builder, memberId);
  const onShortInterval =
    handoverHeartbeatIntervalMs > 0 &&
    (isHandingOver || (isAwaited && allowsProgress(statuses))) &&
    (builder.transientOf(memberId).onShortInterval || context.mayShortenInterval);
  const shortIntervalMs = isHandingOver
    ? handoverIntervalOf(builder, member)
    : Math.max(handoverHeartbeatIntervalMs, RESTORING_HEARTBEAT_INTERVAL_MS);
  const wantedMs = onShortInterval ? shortIntervalMs : mediumIntervalMs(builder, member, statuses);
  return { intervalMs: Math.min(wantedMs, heartbeatIntervalMs), onShortInterval, isAwaited };
}

/** Each member gets a map of all endpoints, so the cost of a move grows with their square. */
const FAST_ENDPOINTS_MAX = 1_000;
/** In a larger group, neither a faster drain nor a measured pause is worth five times as many heartbeats. */
const FAST_MEMBERS_MAX = 1_000;

/**
 * Returns the longest heartbeat interval for a member that is in no handover, or infinity if it needs none.
 *
 * - A member that serves interactive queries learns of other members' moves only from a response, and
 *   sends queries to the former owner until then.
 * - Any member delays a drain that takes several rounds.
 * - A member acknowledges new active tasks before it opens them, so only its next heartbeat can report
 *   their restoration. After the regular interval, a restoration of 4 s would have ended unseen.
 *
 * The member does not count toward `handover.members.max`, which leaves the short interval to the
 * members of handovers, and it slows down while they exhaust that limit.
 */
function mediumIntervalMs(
  builder: DecisionBuilder,
  member: Member,
  statuses: readonly Status[],
): number {
  const { group, context } = builder;
  const { handoverHeartbeatIntervalMs } = context.coordinator;
  const hasEndpoint = member.userEndpoint !== null;
  const { tasksChangedAtMs } = builder.transientOf(member.memberId);
  const isNeeded =
    (group.offTarget.size > 0 && (hasEndpoint || drainsInRounds(builder))) ||
    (isWithin(2 * MEDIUM_HEARTBEAT_INTERVAL_MS, tasksChangedAtMs, context.nowMs) &&
      usesProgress(context) &&
      latestTasksOf(member).length > 0);
  const isAllowed =
    (hasEndpoint
      ? group.endpointCount <= FAST_ENDPOINTS_MAX
      : group.members.size <= FAST_MEMBERS_MAX) &&
    handoverHeartbeatIntervalMs > 0 &&
    context.mayShortenInterval &&
    context.behaviour.warmups &&
    allowsProgress(statuses);
  return isNeeded && isAllowed
    ? Math.max(handoverHeartbeatIntervalMs, MEDIUM_HEARTBEAT_INTERVAL_MS)
    : Number.POSITIVE_INFINITY;
}

/**
 * Reconciles the member. If it changed, writes its record and updates its rebalance timer. Otherwise
 * also returns the holds that it met.
 */
function reconcileMember(
  builder: DecisionBuilder,
  before: Member,
  owned: TasksByRole | undefined,
  { request, client }: AcceptedHeartbeat,
): Reconciled {
  const { group, context } = builder;
  // Fast path: in a stable group, the member has nothing to reconcile.
  if (isReconciledTo(before, group.assignmentEpoch) && isIntermediateKnown(builder))
    return { after: before, holds: NO_HOLDS };
  const { toleratesLateRequests } = context.behaviour;
  const isUnconfirmed = toleratesLateRequests && isEpochUnconfirmed(before, request.memberEpoch);
  // Such a heartbeat changes nothing, so it must not freeze the plan of a new epoch either.
  const slice = isUnconfirmed ? before.assigned : intermediateTarget(builder, before.memberId);
  const isJavaClient = client.connectionId !== undefined;
  const isJoin = request.memberEpoch === JOIN_EPOCH;
  const holds = holdsOf(builder, before, { slice, owned, isUnconfirmed, isJavaClient, isJoin });
  const target = permittedTasks(group, before, slice, holds);
  if (target === undefined) return unchanged(builder, before, holds);
  const {
    member: after,
    waitingFor,
    actions,
  } = reconcile({
    member: before,
    assignmentEpoch: group.assignmentEpoch,
    target,
    owned,
    holders: group.holders,
  });
  if (after === before) return unchanged(builder, before, holds);
  const { memberId, memberEpoch } = after;
  explainReconciliation(builder, before, after, waitingFor);
  builder.write({
    type: 'currentAssignment',
    groupId: group.groupId,
    memberId,
    value: assignmentOf(after),
  });
  if (target !== slice && memberEpoch === group.assignmentEpoch)
    repeatPlan(builder, memberId, holds);
  if (builder.group.state === 'Stable')
    builder.explain(`All members are reconciled at epoch ${memberEpoch}`);
  const timerEffect = rebalanceTimerEffect(after, actions);
  if (timerEffect !== undefined) builder.addEffect(timerEffect);
  return { after, holds: NO_HOLDS };
}

function unchanged(builder: DecisionBuilder, member: Member, holds: readonly Hold[]): Reconciled {
  const earlier = metHolds(builder, member);
  return { after: member, holds: sameHolds(earlier, holds) ? earlier : holds };
}

/**
 * Stores whether the member has acknowledged its tasks and whether it was given the short heartbeat
 * interval. Allocates nothing if nothing has changed.
 */
function recordResponse(
  builder: DecisionBuilder,
  memberId: string,
  { acknowledged, onShortInterval }: Pick<MemberTransientState, 'acknowledged' | 'onShortInterval'>,
): void {
  const memberTransient = builder.transientOf(memberId);
  if (
    acknowledged === memberTransient.acknowledged &&
    onShortInterval === memberTransient.onShortInterval
  )
    return;
  const unacknowledgedSinceMs = acknowledged
    ? undefined
    : (memberTransient.unacknowledgedSinceMs ?? builder.context.nowMs);
  builder.updateMemberTransient(memberId, {
    acknowledged,
    unacknowledgedSinceMs,
    onShortInterval,
  });
  const delta = Number(onShortInterval) - Number(memberTransient.onShortInterval);
  if (delta === 0) return;
  builder.updateTransient({ shortIntervalMembers: builder.transient.shortIntervalMembers + delta });
  invalidateRefinement(builder);
}

/** Only stateful tasks have offsets to report. */
function recordTaskChange(builder: DecisionBuilder, before: Member, after: Member): void {
  if (!builder.transient.configured?.subtopologies.some(({ stateful }) => stateful)) return;
  builder.updateMemberTransient(after.memberId, {
    tasksChangedAtMs: builder.context.nowMs,
    roleChange: changesRole(before.assigned, after.assigned) ? 'sent' : undefined,
  });
}
