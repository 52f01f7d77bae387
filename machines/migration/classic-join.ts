import { rejectIfFull } from '../membership/join.ts';
import {
  hasClassicMembers,
  rejectIfFrozen,
  sendMigrationEvent,
} from '../membership/migration-phase.ts';
import { replaceMember } from '../membership/replace-member.ts';
import { hasTemporarilyLeft } from '../membership/static-member.ts';
import { newMember } from '../model/empty.ts';
import { ApiError, invariant } from '../model/errors.ts';
import type { Group, GroupEntry } from '../model/group.ts';
import { JOIN_EPOCH } from '../model/ids.ts';
import type { Member } from '../model/member.ts';
import { policyAllows } from '../model/migration.ts';
import { intersectTasks, unionTasks } from '../model/task-list.ts';
import { NO_TASKS_BY_ROLE, type TaskOffset, type TasksByRole } from '../model/tasks.ts';
import type { DecisionContext, GroupDecision } from '../state/decision.ts';
import type { DecisionBuilder } from '../state/decision-builder.ts';
import { awaitPatterns } from '../topology/patterns.ts';
import { effectiveTopology } from '../topology/resolve-topology.ts';
import { classicBuilder, reconcileClassicMember, requireClassicMember } from './classic-member.ts';
import type { ClassicJoinRequest } from './commands.ts';
import { createOffer, replicasOf } from './offer.ts';
import {
  classicMemberOf,
  clientOf,
  findTopologyMismatch,
  heartbeatOfJoin,
  SAME_TOPOLOGY_REMEDY,
  tasksReading,
} from './subscription.ts';

/**
 * Decides the JoinGroup of a new or existing classic member, and saves the assignment that its
 * SyncGroup will return. The response is the member's generation.
 *
 * @param taskEndOffsets The changelog end offsets of the member's standby and warm-up tasks, which
 *   a classic client does not report itself.
 */
export function decideClassicJoin(
  entry: GroupEntry | undefined,
  request: ClassicJoinRequest,
  taskEndOffsets: readonly TaskOffset[],
  context: DecisionContext,
): GroupDecision<number | ApiError> {
  const builder = classicBuilder(entry, context);
  const { groupId, memberId, subscription } = request;
  rejectIfFrozen(builder.group);
  const existing = findRejoiningMember(builder.group, request);
  validateSessionTimeout(builder, existing, request);
  const heartbeat = heartbeatOfJoin(groupId, request, existing?.memberEpoch ?? JOIN_EPOCH);
  if (awaitPatterns(builder, heartbeat) !== undefined) {
    return builder.build({
      kind: 'response',
      value: new ApiError('COORDINATOR_LOAD_IN_PROGRESS', null),
    });
  }
  const stored = existing ?? admit(builder, request);
  const isNew = !builder.hasMember(memberId);
  const owned =
    existing === undefined ? NO_TASKS_BY_ROLE : inferOwnedTasks(builder, existing, request);
  const classic = classicMemberOf(request);
  if (
    existing?.classic?.sessionTimeoutMs !== classic.sessionTimeoutMs ||
    existing.classic.metadataVersion !== classic.metadataVersion
  ) {
    builder.write({ type: 'classicMember', groupId, memberId, value: classic });
  }
  const previous = builder.transientOf(memberId).offer;
  const member = reconcileClassicMember(
    builder,
    stored,
    {
      ...heartbeat,
      activeTasks: owned.active,
      standbyTasks: owned.standby,
      warmupTasks: owned.warmup,
      taskEndOffsets,
    },
    clientOf(request),
    isNew,
  );
  const offer = createOffer(builder, member, subscription, {
    runningReplicas: replicasOf(owned),
    isEager: previous !== undefined && previous.active.length > 0 && owned.active.length === 0,
  });
  builder.updateMemberTransient(memberId, { offer });
  return builder.build({ kind: 'response', value: offer.generationId });
}

/**
 * Returns undefined for a new member. Ids handed out with MEMBER_ID_REQUIRED are not remembered, so
 * a dynamic member may join under any unused id. If it owns partitions, however, it has been
 * removed from the group, and UNKNOWN_MEMBER_ID makes it drop them.
 */
function findRejoiningMember(group: Group, request: ClassicJoinRequest): Member | undefined {
  const { memberId, instanceId, hasGeneratedId, subscription } = request;
  const ownsNothing = subscription.ownedPartitions.every(
    ({ partitions }) => partitions.length === 0,
  );
  const mayBeNew = hasGeneratedId || (instanceId === null && ownsNothing);
  return mayBeNew && !group.members.has(memberId)
    ? undefined
    : requireClassicMember(group, request);
}

/**
 * Applies a broker's limits to a new or changed session timeout. The error stops the client, so a
 * running member keeps a timeout that the cluster or an earlier configuration has accepted.
 */
function validateSessionTimeout(
  builder: DecisionBuilder,
  existing: Member | undefined,
  { memberId, sessionTimeoutMs }: ClassicJoinRequest,
): void {
  const { min, max } = builder.context.coordinator.classicSessionTimeoutMs;
  // Until an imported member has rejoined, its stored timeout may be only an assumed default.
  const wasAccepted =
    existing !== undefined &&
    (existing.classic?.sessionTimeoutMs === sessionTimeoutMs ||
      builder.transientOf(memberId).offer === undefined);
  const isInRange = sessionTimeoutMs >= min && sessionTimeoutMs <= max;
  if (sessionTimeoutMs > 0 && (isInRange || wasAccepted)) return;
  throw new ApiError(
    'INVALID_SESSION_TIMEOUT',
    `Classic member "${memberId}" has session.timeout.ms ${sessionTimeoutMs}, but the gateway allows ${min} to ${max}. Change it, or the gateway's group.min.session.timeout.ms or group.max.session.timeout.ms.`,
  );
}

/** Returns either a new member, which is not stored yet, or the replacement of a static member. */
function admit(
  builder: DecisionBuilder,
  { memberId, hasGeneratedId, instanceId, subscription }: ClassicJoinRequest,
): Member {
  const { group, transient, context } = builder;
  const { topology } = group;
  // The gateway turns an empty group into a classic group when the client retries without an id.
  if (topology === undefined || group.members.size === 0) {
    const error = hasGeneratedId ? 'COORDINATOR_LOAD_IN_PROGRESS' : 'UNKNOWN_MEMBER_ID';
    throw new ApiError(error, 'The group is empty');
  }
  const { migrationPolicy } = context.behaviour;
  // Instances that have not been upgraded yet must be able to restart during an upgrade.
  const isAllowed =
    policyAllows(migrationPolicy, 'downgrade') ||
    (policyAllows(migrationPolicy, 'upgrade') && hasClassicMembers(group));
  if (
    !sendMigrationEvent(
      builder,
      { type: 'CLASSIC_JOIN', isAllowed },
      { reason: 'The first classic member joined' },
    )
  ) {
    throw new ApiError(
      'INCONSISTENT_GROUP_PROTOCOL',
      `Classic member "${memberId}" cannot join a streams group, because group.streams.migration.policy is ${migrationPolicy}`,
    );
  }
  const mismatch = findTopologyMismatch(subscription, topology);
  if (mismatch !== undefined) {
    throw new ApiError(
      'INCONSISTENT_GROUP_PROTOCOL',
      `Classic member "${memberId}" ${mismatch}. ${SAME_TOPOLOGY_REMEDY}`,
    );
  }
  // A shutdown request lasts until the group is empty, and classic members do not leave when they
  // stop. Admitting restarted instances could therefore keep the request alive indefinitely.
  if (transient.shutdownRequestedBy !== undefined)
    throw retryLater('The application is shutting down');
  builder.explain(
    `${memberId} uses the classic protocol (metadata version ${subscription.version})`,
  );
  const holderId = instanceId === null ? undefined : group.staticMembers.get(instanceId);
  if (holderId === undefined) {
    rejectIfFull(group, context);
    return { ...newMember(memberId), topologyEpoch: topology.epoch };
  }
  const holder = builder.member(holderId);
  // A classic client does not know UNRELEASED_INSTANCE_ID, so it waits for the holder to expire.
  if (holder.classic === undefined && !hasTemporarilyLeft(holder)) {
    throw retryLater(`Streams member "${holderId}" still holds instance "${instanceId}"`);
  }
  return replaceMember(builder, holder, memberId);
}

/**
 * Active tasks follow from the owned partitions alone, because offset sums cannot tell a restoring
 * task from state on disk. A revoked replica counts as owned until a SyncGroup has omitted it.
 */
function inferOwnedTasks(
  builder: DecisionBuilder,
  { memberId, assigned, pendingRevocation }: Member,
  { subscription }: ClassicJoinRequest,
): TasksByRole {
  const topology = effectiveTopology(builder.group, builder.transient);
  invariant(topology !== undefined, 'a group with members must have a topology');
  const running =
    builder.transientOf(memberId).offer?.runningReplicas ?? replicasOf(pendingRevocation);
  return {
    active: intersectTasks(
      tasksReading(subscription.ownedPartitions, topology),
      unionTasks(assigned.active, pendingRevocation.active),
    ),
    standby: unionTasks(assigned.standby, intersectTasks(pendingRevocation.standby, running)),
    warmup: unionTasks(assigned.warmup, intersectTasks(pendingRevocation.warmup, running)),
  };
}

function retryLater(reason: string): ApiError {
  return new ApiError('COORDINATOR_LOAD_IN_PROGRESS', reason);
}
