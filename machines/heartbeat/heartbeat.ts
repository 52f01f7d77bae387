import { ownsOnlyAssigned, rejectUnknownState, validateMemberEpoch } from '../membership/epoch.ts';
import { requireGroup, requireMember } from '../membership/find-member.ts';
import { findPlace } from '../membership/join.ts';
import { ownedTasks } from '../membership/owned.ts';
import { leaveCopies } from '../membership/process-change.ts';
import { removeMember } from '../membership/remove-member.ts';
import {
  hasTemporarilyLeft,
  replaceMember,
  resumeStaticMember,
} from '../membership/static-member.ts';
import { newGroup, newMember, newTransientState } from '../model/empty.ts';
import { ApiError, unreachable } from '../model/errors.ts';
import type { GroupEntry } from '../model/group.ts';
import { JOIN_EPOCH } from '../model/ids.ts';
import type { Member } from '../model/member.ts';
import type { GroupSettings } from '../model/settings.ts';
import {
  findMissingTags,
  missingTagText,
  RACK_AWARE_TAGS_KEY,
  tagsMissingFrom,
} from '../state/client-tags.ts';
import type { Client, HeartbeatRequest } from '../state/commands.ts';
import { heartbeatErrorResponse } from '../state/commands.ts';
import type { DecisionContext, HeartbeatDecision } from '../state/decision.ts';
import { DecisionBuilder } from '../state/decision-builder.ts';
import { assignmentConfigs, bumpGroupEpoch, changedConfigs } from '../state/group-epoch.ts';
import {
  assignmentOf,
  changedFields,
  metadataOf,
  STATIC_BUMP_FIELDS,
  sameEndpoint,
  updatedMember,
} from '../state/member-fields.ts';
import { awaitPatterns, settlePatterns } from '../topology/patterns.ts';
import { adoptTopology, refreshTopology, validatedEpoch } from '../topology/topology-refresh.ts';
import { maybeStepOn, noteReport } from '../warmup/intermediate.ts';
import { concludeHeartbeat } from './conclude.ts';
import { decideLeave, noteShutdown } from './leave.ts';
import { findTarget } from './target.ts';
import { refuseBadFields, refuseBadOffsets, refuseUnknownTasks } from './validate.ts';

/**
 * Decides a StreamsGroupHeartbeat: a join (epoch 0), a regular heartbeat, or a leave (-1).
 *
 * @param entry what is known under the group id; undefined = nothing.
 * @returns the answer, or that it waits for the run of the assignor that this heartbeat started (OFF-8).
 * @throws ApiError the request is answered with its error; nothing changes, no timer either (TMR-1).
 *
 * Source: coordination, section 2; the steps are numbered as there.
 */
export function decideHeartbeat(
  entry: GroupEntry | undefined,
  request: HeartbeatRequest,
  client: Client,
  context: DecisionContext,
): HeartbeatDecision {
  refuseBadFields(request, context.behaviour);
  if (request.memberEpoch < JOIN_EPOCH) return decideLeave(entry, request, context);
  if (request.memberEpoch === JOIN_EPOCH) return decideJoin(entry, request, client, context);

  // Steps 1 and 2 of a member that is in the group.
  const builder = new DecisionBuilder(requireGroup(entry, request.groupId), context);
  const member = requireMember(builder.group, request);
  const fenced = fence(builder, member, request);
  if (fenced !== undefined) return fenced;
  const waiting = awaitPatterns(builder, request);
  if (waiting !== undefined) return waiting;
  const known = { isNew: false, created: false, returned: false };
  return proceed(builder, member, request, client, known);
}

/** Steps 1 and 2 of a join: the group and the place in it that the join takes (JOIN-1, SIZE-1, STAT-1 to STAT-3). */
function decideJoin(
  entry: GroupEntry | undefined,
  request: HeartbeatRequest,
  client: Client,
  context: DecisionContext,
): HeartbeatDecision {
  const { groupId, memberId } = request;
  const created = entry?.group === undefined;
  const builder =
    entry === undefined || created
      ? DecisionBuilder.ofNewGroup(
          entry,
          newGroup(groupId),
          newTransientState(context.freshIncarnation),
          context,
        )
      : new DecisionBuilder(entry, context);
  const waiting = awaitPatterns(builder, request);
  if (waiting !== undefined) return waiting;
  const place = findPlace(builder.group, request, context);
  const known = { isNew: false, created, returned: false };
  switch (place.kind) {
    case 'new': {
      const processId = context.behaviour.missingProcessIsOwn ? memberId : '';
      const member = { ...newMember(memberId), processId };
      return proceed(builder, member, request, client, { ...known, isNew: true });
    }
    case 'own':
      return proceed(builder, place.member, request, client, known);
    case 'return':
      return proceed(builder, place.member, request, client, { ...known, returned: true });
    case 'replace': {
      const member = replaceMember(builder, place.holder, memberId);
      return proceed(builder, member, request, client, known);
    }
    default:
      return unreachable(place);
  }
}

/** The epoch check (EPO-1 to EPO-6). @returns the decision that fences the member, if the profile removes it. */
function fence(
  builder: DecisionBuilder,
  member: Member,
  request: HeartbeatRequest,
): HeartbeatDecision | undefined {
  const { memberId, memberEpoch } = request;
  if (memberEpoch === member.memberEpoch && member.state !== 'unknown') return undefined;
  const owned = ownedTasks(request);
  if (validateMemberEpoch(member, memberEpoch, ownsOnlyAssigned(member, owned)) !== 'fenced') {
    rejectUnknownState(member, owned);
    return undefined;
  }
  const text = `Member "${memberId}" is at epoch ${member.memberEpoch}, not at ${memberEpoch}: it must join again`;
  // A static member on a break keeps its place: the late heartbeat is of its former life (EPO-6).
  if (!builder.context.behaviour.fenceRemovesMember || hasTemporarilyLeft(member)) {
    throw new ApiError('FENCED_MEMBER_EPOCH', text);
  }
  const reason = `${memberId} spoke with epoch ${memberEpoch} instead of ${member.memberEpoch} and is removed`;
  removeMember(builder, memberId, reason);
  return builder.build({
    kind: 'answer',
    value: heartbeatErrorResponse('FENCED_MEMBER_EPOCH', text),
  });
}

type HowItCame = {
  readonly isNew: boolean;
  /** This heartbeat makes the group. */
  readonly created: boolean;
  /** The member comes back from a break. */
  readonly returned: boolean;
};

/** Steps 3 to 15, the same for joins and regular heartbeats. */
function proceed(
  builder: DecisionBuilder,
  stored: Member,
  request: HeartbeatRequest,
  client: Client,
  { isNew, created, returned }: HowItCame,
): HeartbeatDecision {
  const { context } = builder;
  const { memberId } = request;
  const joined = request.memberEpoch === JOIN_EPOCH;
  const foundEmpty = builder.group.members.size === 0;

  // Step 3.
  const member = updatedMember(stored, request, client);
  const reasons = registerMember(builder, stored, member, request, isNew);
  if (joined && !isNew && member.processId !== stored.processId) leaveCopies(builder, memberId);
  // Steps 4 and 5.
  const adopted = adoptTopology(builder, request);
  if (adopted !== undefined) reasons.push(adopted);
  settlePatterns(builder, request);
  const { metadataHash, reason } = refreshTopology(builder);
  if (reason !== undefined) reasons.push(reason);
  // Step 6.
  refuseBadOffsets(request);
  refuseUnknownTasks(request, member, builder.transient.configured, context.behaviour);
  recordTaskOffsets(builder, request, client);
  // Steps 7 to 9: one epoch up, for whatever else asks for it, or for a refinement step.
  if (!bumpIfNeeded(builder, reasons, metadataHash)) maybeStepOn(builder, memberId);
  // Step 10.
  const { initialRebalanceDelayMs } = context.settings;
  if (joined && foundEmpty && initialRebalanceDelayMs > 0 && !builder.transient.delaying) {
    builder.updateTransient({ delaying: true });
    builder.addEffect({ type: 'armInitialDelay', delayMs: initialRebalanceDelayMs });
    builder.explain(`The first assignment waits ${initialRebalanceDelayMs} ms for more members`);
  }
  // What is transient belongs to the batch at hand, also when the answer waits (ORD-2).
  noteShutdown(builder, request);
  const endpointEpochRaised = !sameEndpoint(stored.userEndpoint, member.userEndpoint);
  const isCounted = !created || context.behaviour.countEndpointsOfCreatingJoin;
  if (endpointEpochRaised && isCounted) {
    builder.updateTransient({ endpointEpoch: builder.transient.endpointEpoch + 1 });
  }
  // Step 11.
  const target = findTarget(builder, memberId);
  if (target.kind === 'wait') {
    // Whoever looks while the answer waits must see that it is back.
    if (returned) writeReturn(builder, memberId);
    builder.addEffect({ type: 'armSession', memberId, delayMs: context.settings.sessionTimeoutMs });
    const held = { run: target.run, request, client, joined, created, endpointEpochRaised };
    return builder.build({ kind: 'held', held });
  }
  // Steps 12 to 15. Written out: V8 makes an object of a new shape for each spread with a field more, and no code that
  // looks at one is ever compiled for good.
  const beat = { request, client, joined, created, endpointEpochRaised, returned };
  return builder.build({ kind: 'answer', value: concludeHeartbeat(builder, beat, target.delay) });
}

function writeReturn(builder: DecisionBuilder, memberId: string): void {
  const { groupId } = builder.group;
  const value = assignmentOf(resumeStaticMember(builder.member(memberId)));
  builder.write({ type: 'currentAssignment', groupId, memberId, value });
}

/** Writes the member's registration if it is new or changed. @returns the reasons to raise the group epoch (GE-1, GE-2). */
function registerMember(
  builder: DecisionBuilder,
  stored: Member,
  member: Member,
  request: HeartbeatRequest,
  isNew: boolean,
): string[] {
  const { memberId } = request;
  const changed = isNew ? [] : changedFields(stored, member);
  if (!isNew && changed.length === 0) return [];
  builder.write({
    type: 'memberMetadata',
    groupId: builder.group.groupId,
    memberId,
    value: metadataOf(member),
  });
  const lacks = sayLacks(member, builder.context.settings);
  if (isNew) return [`${memberId} joined${lacks}`];
  const counts =
    request.instanceId === null
      ? changed
      : changed.filter((field) => STATIC_BUMP_FIELDS.has(field));
  return counts.length === 0 ? [] : [`${memberId} changed its ${counts.join(', ')}${lacks}`];
}

/** Behind what a member did: the tags it lacks that the assignment is to go by; mostly nothing. */
function sayLacks(member: Member, { rackAwareAssignmentTags }: GroupSettings): string {
  const tags = tagsMissingFrom(member, rackAwareAssignmentTags);
  return tags.length === 0
    ? ''
    : ` (it lacks the client ${tags.length === 1 ? 'tag' : 'tags'} ${tags.join(', ')})`;
}

/** Keeps what the heartbeat reports beside the log (OFS-1, OFS-4). */
function recordTaskOffsets(
  builder: DecisionBuilder,
  request: HeartbeatRequest,
  client: Client,
): void {
  const { memberId, taskOffsets, taskEndOffsets } = request;
  const known = builder.transientOf(memberId);
  const saysNothing = taskOffsets === null && taskEndOffsets === null;
  if (saysNothing && known.heartbeatVersion === client.apiVersion) return;
  noteReport(builder, memberId, {
    taskOffsets: taskOffsets ?? known.taskOffsets,
    taskEndOffsets: taskEndOffsets ?? known.taskEndOffsets,
    reportedAtMs: saysNothing ? known.reportedAtMs : builder.context.nowMs,
    heartbeatVersion: client.apiVersion,
  });
}

/** New tags may be misspelt, or not every member has them yet: clients hear of it (RSP-3), and so does who set them. */
function sayLackedTags(builder: DecisionBuilder): void {
  const members = [...builder.group.members.values()];
  for (const lacked of findMissingTags(members, builder.context.settings.rackAwareAssignmentTags)) {
    builder.explain(missingTagText(lacked, members));
  }
}

/** Raises the group epoch once if anything asks for it: the reasons so far, readiness, configs (GE-5, GE-7). @returns whether it did. */
function bumpIfNeeded(builder: DecisionBuilder, reasons: string[], metadataHash: bigint): boolean {
  const { group, transient, context } = builder;
  const validatedTopologyEpoch = validatedEpoch(transient.configured);
  if (validatedTopologyEpoch !== group.validatedTopologyEpoch && reasons.length === 0) {
    reasons.push(validatedTopologyEpoch < 0 ? 'Topology is not ready' : 'Topology is ready');
  }
  const { settings, behaviour } = context;
  const configs = changedConfigs(group.lastAssignmentConfigs, settings, behaviour);
  // A new group has no configs yet; that alone is no change anyone made.
  if (configs.length > 0 && reasons.length === 0) reasons.push(`${configs.join(', ')} changed`);
  if (reasons.length === 0) return false;
  bumpGroupEpoch(builder, reasons, {
    metadataHash,
    validatedTopologyEpoch,
    lastAssignmentConfigs: assignmentConfigs(settings, behaviour),
  });
  const isNew = group.lastAssignmentConfigs.length === 0;
  if (!isNew && configs.includes(RACK_AWARE_TAGS_KEY)) sayLackedTags(builder);
  return true;
}
