import { renewDescription } from '../description/solicit.ts';
import { updateDrainMarks } from '../drain/marks.ts';
import {
  awaitAbsentCanary,
  awaitFullStop,
  removeReplacedCanary,
} from '../membership/absent-members.ts';
import { ownsOnlyAssigned, rejectUnknownState, validateMemberEpoch } from '../membership/epoch.ts';
import { requireGroup, requireMember } from '../membership/find-member.ts';
import { classifyJoin, type JoinKind } from '../membership/join.ts';
import { releaseForTopology } from '../membership/kept-members.ts';
import { ownedTasks } from '../membership/owned.ts';
import { removePredecessor } from '../membership/predecessor.ts';
import { dropDuplicateReplicas } from '../membership/process-change.ts';
import { handleRemovalEvent } from '../membership/remove-member.ts';
import { replaceMember } from '../membership/replace-member.ts';
import {
  answerChallenge,
  NO_RESTART,
  recognizeRestart,
  releasePredecessor,
} from '../membership/restarted-thread.ts';
import { hasTemporarilyLeft, resumeStaticMember } from '../membership/static-member.ts';
import { copyMember } from '../model/copy.ts';
import { newGroup, newMember, newTransientState } from '../model/empty.ts';
import { ApiError, unreachable } from '../model/errors.ts';
import type { GroupEntry } from '../model/group.ts';
import { validateGroupCount, validateMemberSize } from '../model/group-limits.ts';
import { reportedBytes } from '../model/group-size.ts';
import { JOIN_EPOCH } from '../model/ids.ts';
import type { Member } from '../model/member.ts';
import type { Behaviour } from '../model/profile.ts';
import type { GroupSettings } from '../model/settings.ts';
import {
  findMissingTags,
  missingTagText,
  RACK_AWARE_TAGS_KEY,
  tagsMissingFrom,
} from '../state/client-tags.ts';
import { type Client, type HeartbeatRequest, heartbeatErrorResponse } from '../state/commands.ts';
import type { DecisionContext, HeartbeatDecision } from '../state/decision.ts';
import { DecisionBuilder } from '../state/decision-builder.ts';
import { assignmentConfigs, bumpGroupEpoch, changedConfigs } from '../state/group-epoch.ts';
import {
  assignmentOf,
  changedFields,
  metadataOf,
  STATIC_BUMP_FIELDS,
  sameEndpoint,
  updateBorrowerMark,
  updateMetadata,
} from '../state/member-fields.ts';
import { recordConnection } from '../takeover/closed-connections.ts';
import { recognizeFalseRemoval } from '../takeover/false-removals.ts';
import { guardState } from '../topology/guard-state.ts';
import { guardUpdate } from '../topology/guard-update.ts';
import { reviewTopics } from '../topology/lost-topics.ts';
import { awaitPatterns, refreshPatterns } from '../topology/patterns.ts';
import { dropInheritedTasks } from '../topology/stale-members.ts';
import { adoptTopology, refreshTopology, validatedEpoch } from '../topology/topology-refresh.ts';
import { returnIfDue } from '../topology/topology-return.ts';
import { endReturnWait } from '../warmup/defer-replicas.ts';
import { maybeAdvanceWarmups } from '../warmup/intermediate.ts';
import { recordReport } from '../warmup/record-report.ts';
import { explainUnreadableProperties, followReportedProperties } from './application-defaults.ts';
import { concludeHeartbeat } from './conclude.ts';
import { startInitialDelay } from './initial-delay.ts';
import { awaitStaticPredecessor, confirmSuccessor, requestRepetition } from './late-request.ts';
import { decideLeave, recordShutdownRequest } from './leave.ts';
import { trimReport } from './report-size.ts';
import { updateTarget } from './target.ts';
import { validateHeartbeat, validateOwnedTasks, validateTaskOffsets } from './validate.ts';
import { validateStreamsMember } from './validate-streams-member.ts';

/**
 * Decides a StreamsGroupHeartbeat: a join (epoch 0), a leave (-1 or -2) or a regular heartbeat.
 *
 * @param entry Undefined if nothing is stored under the group id.
 * @returns A decision that either responds or defers the response until an assignor run finishes.
 * @throws ApiError if the request is rejected. No state or timer changes in that case.
 */
export function decideHeartbeat(
  entry: GroupEntry | undefined,
  request: HeartbeatRequest,
  client: Client,
  context: DecisionContext,
): HeartbeatDecision {
  validateHeartbeat(request, context.behaviour);
  if (entry?.group?.migration !== undefined) validateStreamsMember(entry.group, request, client);
  if (request.memberEpoch < JOIN_EPOCH) return decideLeave(entry, request, client, context);
  if (request.memberEpoch === JOIN_EPOCH) return decideJoin(entry, request, client, context);

  const builder = new DecisionBuilder(requireGroup(entry, request.groupId), context);
  const member = requireMember(builder.group, request);
  const removalReason = validateEpoch(member, request, context.behaviour);
  const repetition = requestRepetition(builder, member, request, client);
  if (repetition !== undefined) return repetition;
  if (removalReason !== undefined) {
    handleRemovalEvent(builder, member.memberId, { type: 'FENCED' }, removalReason);
    const value = heartbeatErrorResponse('FENCED_MEMBER_EPOCH', fencingText(member, request));
    return builder.build({ kind: 'response', value });
  }
  const waiting = awaitPatterns(builder, request);
  if (waiting !== undefined) return waiting;
  const isStale = member.topologyEpoch !== builder.group.topology?.epoch;
  const undone = isStale ? returnIfDue(builder, request) : undefined;
  const admission = { isNew: false, created: false, resumed: false, undone };
  return processHeartbeat(builder, member, request, client, admission);
}

/**
 * Creates the group if necessary, then adds, resumes or replaces a member.
 *
 * The checks that can end a join run in this order:
 *
 * 1. `awaitPatterns` is first, because it needs a builder without records.
 * 2. `releaseForTopology` asks for a retry after it has removed members that had asked to leave.
 *    `recognizeRestart` asks for a retry until it is known whether the join inherits a member's tasks.
 *    `awaitStaticPredecessor`, `awaitAbsentCanary` and `awaitFullStop` ask for one where `classifyJoin`
 *    or the check of the topology epoch would reject the join, which stops a Java thread.
 * 3. `requestRepetition` or `confirmSuccessor`, depending on the kind of join, keeps a late request
 *    from replacing a member or undoing a topology update.
 * 4. `guardState` and `guardUpdate` are last, because they judge the members and the topology that remain after an undo.
 */
function decideJoin(
  entry: GroupEntry | undefined,
  request: HeartbeatRequest,
  client: Client,
  context: DecisionContext,
): HeartbeatDecision {
  const { groupId, memberId } = request;
  if (entry === undefined) validateGroupCount(context.limits);
  const created = entry?.group === undefined;
  const builder =
    entry === undefined || created
      ? DecisionBuilder.forNewGroup(
          entry,
          newGroup(groupId),
          newTransientState(context.freshIncarnation),
          context,
        )
      : new DecisionBuilder(entry, context);
  const search = awaitPatterns(builder, request);
  if (search !== undefined) return search;
  const release = releaseForTopology(builder, request);
  if (release !== undefined) return release;
  const awaitAbsent = (): HeartbeatDecision | undefined =>
    awaitAbsentCanary(builder, request, client) ?? awaitFullStop(builder, request, client);
  // A challenge would extend the very sessions whose end such a join awaits.
  const { predecessor, waiting: challenged } =
    awaitAbsent() === undefined ? recognizeRestart(builder, request, client) : NO_RESTART;
  const waiting =
    challenged ??
    (predecessor ? undefined : awaitStaticPredecessor(builder, request, client)) ??
    awaitAbsent();
  if (waiting !== undefined) return waiting;
  let join: JoinKind = predecessor
    ? { kind: 'replace', holder: predecessor }
    : classifyJoin(builder.group, request, context);
  if (join.kind === 'rejoin' || join.kind === 'resume') {
    const repetition = requestRepetition(builder, join.member, request, client);
    if (repetition !== undefined) return repetition;
    builder.updateMemberTransient(join.member.memberId, {
      hasRejoined: true,
      hasAskedToLeave: false,
    });
  } else {
    const repetition = confirmSuccessor(builder, request, client);
    if (repetition !== undefined) return repetition;
  }
  const removal = removeReplacedCanary(builder, request);
  if (removal !== undefined) join = { kind: 'new' };
  const returned = returnIfDue(builder, request);
  const undone = removal && returned ? `${returned}; ${removal}` : (returned ?? removal);
  const refusal = guardState(builder, request) ?? guardUpdate(builder, request, client);
  if (refusal !== undefined) return refusal;
  const admission = { isNew: false, created, resumed: false, undone };
  switch (join.kind) {
    case 'new': {
      const processId = context.behaviour.processIdDefaultsToMemberId ? memberId : '';
      const member = copyMember(newMember(memberId), { processId });
      return processHeartbeat(builder, member, request, client, { ...admission, isNew: true });
    }
    case 'rejoin':
      return processHeartbeat(builder, join.member, request, client, admission);
    case 'resume':
      return processHeartbeat(builder, join.member, request, client, {
        ...admission,
        resumed: true,
      });
    case 'replace': {
      const holder = predecessor ? releasePredecessor(builder, predecessor) : join.holder;
      const member = replaceMember(builder, holder, memberId);
      return processHeartbeat(builder, member, request, client, admission);
    }
    default:
      return unreachable(join);
  }
}

/**
 * Validates the member epoch of a regular heartbeat.
 *
 * @returns The reason to remove a fenced member, or undefined if the epoch is accepted.
 * @throws ApiError FENCED_MEMBER_EPOCH if the member is fenced but stays in the group.
 */
function validateEpoch(
  member: Member,
  request: HeartbeatRequest,
  { toleratesLateRequests, fenceRemovesMember }: Behaviour,
): string | undefined {
  const { memberId, memberEpoch } = request;
  if (memberEpoch === member.memberEpoch && member.state !== 'unknown') return undefined;
  const owned = ownedTasks(request);
  const mayBeBehind = toleratesLateRequests || ownsOnlyAssigned(member, owned);
  if (validateMemberEpoch(member, memberEpoch, mayBeBehind) !== 'fenced') {
    rejectUnknownState(member, owned);
    return undefined;
  }
  // The heartbeat was sent before the member left temporarily, or before it confirmed a later epoch.
  const isLate =
    hasTemporarilyLeft(member) || (toleratesLateRequests && memberEpoch < member.memberEpoch);
  if (!fenceRemovesMember || isLate)
    throw new ApiError('FENCED_MEMBER_EPOCH', fencingText(member, request));
  return `${memberId} was fenced and removed (it sent epoch ${memberEpoch}, expected ${member.memberEpoch})`;
}

function fencingText(member: Member, { memberId, memberEpoch }: HeartbeatRequest): string {
  return `Member "${memberId}" sent epoch ${memberEpoch}, expected ${member.memberEpoch}: it must rejoin`;
}

/** How the sender of a heartbeat was admitted to the group. */
type Admission = {
  /** Whether this heartbeat adds the member. */
  readonly isNew: boolean;
  /** Whether this heartbeat creates the group. */
  readonly created: boolean;
  /** Whether a static member is rejoining after a temporary leave. */
  readonly resumed: boolean;
  /** The reason to bump the group epoch if this heartbeat has undone a topology update. */
  readonly undone?: string | undefined;
};

/** The common path of joins and regular heartbeats, once the member is identified. */
export function processHeartbeat(
  builder: DecisionBuilder,
  stored: Member,
  request: HeartbeatRequest,
  client: Client,
  { isNew, created, resumed, undone }: Admission,
): HeartbeatDecision {
  const { context } = builder;
  // The stored id is the string that the maps hold, so lookups compare it by reference.
  const { memberId } = stored;
  const joined = request.memberEpoch === JOIN_EPOCH;
  const wasEmpty = builder.group.members.size === 0;

  const member = updateBorrowerMark(updateMetadata(stored, request, client), request, client);
  validateMemberSize(isNew ? undefined : stored, member, context.limits);
  const reasons = registerMember(builder, stored, member, request, isNew);
  if (undone !== undefined) reasons.unshift(undone);
  if (isNew) {
    reasons.push(...removePredecessor(builder, member, request, client));
    endReturnWait(builder, member);
    recognizeFalseRemoval(builder, member);
  }
  if (joined && !isNew && member.processId !== stored.processId)
    dropDuplicateReplicas(builder, memberId);
  const metadataHash = updateTopology(builder, request, client, wasEmpty, reasons);
  if (request.topology !== null && context.behaviour.topologyUpdates)
    dropInheritedTasks(builder, stored, request.topology);
  followReportedProperties(builder);
  const drainReason = updateDrainMarks(builder, stored, isNew);
  if (drainReason !== undefined) reasons.push(drainReason);
  validateTaskOffsets(request);
  validateOwnedTasks(request, member, builder.transient.configured, context.behaviour);
  recordTaskOffsets(builder, memberId, request, client);
  // A heartbeat bumps the group epoch at most once.
  if (!bumpIfNeeded(builder, reasons, metadataHash)) maybeAdvanceWarmups(builder, memberId);
  builder.validateGrowth(isNew ? 'newcomer' : 'member');
  if (joined && wasEmpty) startInitialDelay(builder, request);

  // Update transient state now, even if the response is deferred, so that a failed write rolls it
  // back too.
  recordShutdownRequest(builder, request);
  const endpointEpochRaised = !sameEndpoint(stored.userEndpoint, member.userEndpoint);
  if (endpointEpochRaised) bumpEndpointEpoch(builder, created);

  const target = updateTarget(builder, memberId);
  if (target.kind === 'defer') {
    // Record the rejoin now, so that no other member takes the instance id during the deferral.
    if (resumed) writeResumedMember(builder, memberId);
    builder.addEffect({ type: 'armSession', memberId, delayMs: context.settings.sessionTimeoutMs });
    const deferred = { run: target.run, request, client, joined, created, endpointEpochRaised };
    return builder.build({ kind: 'deferred', deferred });
  }
  // List the fields instead of using an object spread. A spread with extra fields gives each object
  // a new hidden class in V8, which deoptimizes the code that reads the object.
  const heartbeat = { request, client, joined, created, endpointEpochRaised, resumed };
  return builder.build({
    kind: 'response',
    value: concludeHeartbeat(builder, heartbeat, target.delay),
  });
}

/**
 * Adopts the request's topology, if any, and resolves the group's topology against the current
 * topics. Appends any reasons for a group epoch bump to `reasons`, and returns the metadata hash.
 */
function updateTopology(
  builder: DecisionBuilder,
  request: HeartbeatRequest,
  client: Client,
  wasEmpty: boolean,
  reasons: string[],
): bigint {
  const adopted = adoptTopology(builder, request, wasEmpty, client.direct !== undefined);
  if (adopted !== undefined) reasons.push(adopted);
  if (request.memberEpoch === JOIN_EPOCH) {
    renewDescription(builder, { topologyChanged: adopted !== undefined, wasEmpty });
  }
  refreshPatterns(builder, request);
  reviewTopics(builder, request);
  const { metadataHash, reason } = refreshTopology(builder, adopted !== undefined);
  if (reason !== undefined) reasons.push(reason);
  return metadataHash;
}

/**
 * Increments the endpoint epoch. Under the `kafka` profile, as in Apache Kafka, the join that
 * creates the group leaves the epoch unchanged.
 */
function bumpEndpointEpoch(builder: DecisionBuilder, createdGroup: boolean): void {
  if (createdGroup && !builder.context.behaviour.countEndpointsOfCreatingJoin) return;
  builder.updateTransient({ endpointEpoch: builder.transient.endpointEpoch + 1 });
}

function writeResumedMember(builder: DecisionBuilder, memberId: string): void {
  const { groupId } = builder.group;
  const value = assignmentOf(resumeStaticMember(builder.member(memberId)));
  builder.write({ type: 'currentAssignment', groupId, memberId, value });
}

/** Writes new or changed member metadata and returns the reasons to bump the group epoch. */
function registerMember(
  builder: DecisionBuilder,
  stored: Member,
  member: Member,
  request: HeartbeatRequest,
  isNew: boolean,
): string[] {
  const { memberId } = request;
  const changed = isNew ? [] : changedFields(stored, member);
  if (!isNew && changed.length === 0 && stored.hasBorrowed === member.hasBorrowed) return [];
  builder.write({
    type: 'memberMetadata',
    groupId: builder.group.groupId,
    memberId,
    value: metadataOf(member),
  });
  if (member.clientTags !== stored.clientTags)
    explainUnreadableProperties(builder, memberId, member.clientTags);
  const tagSuffix = missingTagsSuffix(member, builder.context.settings);
  if (isNew) return [`${memberId} joined${tagSuffix}`];
  const hasInherited = builder.original?.group?.members.has(memberId) !== true;
  const relevantFields =
    request.instanceId === null && !hasInherited
      ? changed
      : changed.filter((field) => STATIC_BUMP_FIELDS.has(field));
  return relevantFields.length === 0
    ? []
    : [`${memberId} changed its ${relevantFields.join(', ')}${tagSuffix}`];
}

/** Returns a journal suffix that lists the member's missing rack-aware tags, or an empty string. */
function missingTagsSuffix(member: Member, { rackAwareAssignmentTags }: GroupSettings): string {
  const tags = tagsMissingFrom(member, rackAwareAssignmentTags);
  return tags.length === 0
    ? ''
    : ` (it lacks the client ${tags.length === 1 ? 'tag' : 'tags'} ${tags.join(', ')})`;
}

/** Stores the reported task offsets, request version and connection in the member's transient state. */
function recordTaskOffsets(
  builder: DecisionBuilder,
  memberId: string,
  request: HeartbeatRequest,
  client: Client,
): void {
  const { taskOffsets, taskEndOffsets } = request;
  const previous = builder.transientOf(memberId);
  if (previous.connection?.id !== client.connectionId) recordConnection(builder, memberId, client);
  if (previous.challenge !== undefined) answerChallenge(builder, memberId);
  const libraryRoute = client.direct && (client.direct.isThroughGateway ? 'gateway' : 'direct');
  if (previous.libraryRoute !== libraryRoute)
    builder.updateMemberTransient(memberId, { libraryRoute });
  // A null list means that it is unchanged, except in a join.
  const hasNoOffsets =
    taskOffsets === null && taskEndOffsets === null && request.memberEpoch !== JOIN_EPOCH;
  if (hasNoOffsets && previous.heartbeatVersion === client.apiVersion) return;
  const { configured } = builder.transient;
  const report = {
    taskOffsets: taskOffsets === null ? previous.taskOffsets : trimReport(taskOffsets, configured),
    taskEndOffsets:
      taskEndOffsets === null ? previous.taskEndOffsets : trimReport(taskEndOffsets, configured),
    reportedAtMs: hasNoOffsets ? previous.reportedAtMs : builder.context.nowMs,
    heartbeatVersion: client.apiVersion,
  };
  // Reports only improve placement, so one that exceeds the memory budget is ignored.
  const bytes = reportedBytes(report) - reportedBytes(previous);
  const refusal = builder.context.limits?.memory.findRefusal(request.groupId, bytes, 'member');
  if (refusal === undefined) recordReport(builder, memberId, report);
  else builder.updateMemberTransient(memberId, { heartbeatVersion: client.apiVersion });
}

/** Tells the operator if newly configured tags are misspelled or not yet set on every member. */
function explainMissingTags(builder: DecisionBuilder): void {
  const members = [...builder.group.members.values()];
  const { rackAwareAssignmentTags } = builder.context.settings;
  for (const missing of findMissingTags(members, rackAwareAssignmentTags)) {
    builder.explain(missingTagText(missing, members));
  }
}

/**
 * Bumps the group epoch if `reasons` is not empty, or if the topology's readiness or the assignment
 * configs have changed. Returns whether it did.
 */
function bumpIfNeeded(builder: DecisionBuilder, reasons: string[], metadataHash: bigint): boolean {
  const { group, transient, context } = builder;
  const validatedTopologyEpoch = validatedEpoch(transient.configured);
  if (validatedTopologyEpoch !== group.validatedTopologyEpoch && reasons.length === 0) {
    reasons.push(validatedTopologyEpoch < 0 ? 'Topology is not ready' : 'Topology is ready');
  }
  const { settings, behaviour } = context;
  const configs = changedConfigs(group.lastAssignmentConfigs, settings, behaviour);
  // Mention configs only if there is no other reason, because they always differ in a new group.
  if (configs.length > 0 && reasons.length === 0) reasons.push(`${configs.join(', ')} changed`);
  if (reasons.length === 0) return false;
  bumpGroupEpoch(builder, reasons, {
    metadataHash,
    validatedTopologyEpoch,
    lastAssignmentConfigs: assignmentConfigs(settings, behaviour),
  });
  const isNew = group.lastAssignmentConfigs.length === 0;
  if (!isNew && configs.includes(RACK_AWARE_TAGS_KEY)) explainMissingTags(builder);
  return true;
}
