/**
 * Each function here is equivalent to `{ ...value, ...changes }` for one part of a group's state.
 *
 * When V8 spreads an object that is itself the result of a spread, it keeps creating hidden classes
 * and then falls back to a slow generic copy. Listing the fields gives all copies one hidden class,
 * which also keeps the code that reads them optimized.
 */

import type { Group, GroupEntry } from './group.ts';
import type { Member } from './member.ts';
import type { GroupTransientState, MemberTransientState } from './transient-state.ts';

/** Requires every field except `Optional`, so that the compiler reports a field that is not copied. */
type Copy<T, Optional extends keyof T = never> = Required<Omit<T, Optional>> & {
  -readonly [Key in Optional]?: T[Key];
};

export function copyEntry(entry: GroupEntry, changes: Partial<GroupEntry>): GroupEntry {
  const copy: Copy<GroupEntry> = {
    groupId: entry.groupId,
    group: entry.group,
    transient: entry.transient,
    offsets: entry.offsets,
  };
  return Object.assign(copy, changes);
}

export function copyGroup(group: Group, changes: Partial<Group>): Group {
  const copy: Copy<Group, 'migration'> = {
    groupId: group.groupId,
    groupEpoch: group.groupEpoch,
    metadataHash: group.metadataHash,
    validatedTopologyEpoch: group.validatedTopologyEpoch,
    lastAssignmentConfigs: group.lastAssignmentConfigs,
    storedDescriptionTopologyEpoch: group.storedDescriptionTopologyEpoch,
    failedDescriptionTopologyEpoch: group.failedDescriptionTopologyEpoch,
    assignmentEpoch: group.assignmentEpoch,
    assignmentTimestampMs: group.assignmentTimestampMs,
    topology: group.topology,
    otherTopologies: group.otherTopologies,
    previousTopology: group.previousTopology,
    knownTopics: group.knownTopics,
    applicationDefaults: group.applicationDefaults,
    unloggedStores: group.unloggedStores,
    members: group.members,
    staticMembers: group.staticMembers,
    processMembers: group.processMembers,
    targets: group.targets,
    drainMarks: group.drainMarks,
    drainDepartures: group.drainDepartures,
    holders: group.holders,
    endpointCount: group.endpointCount,
    offTarget: group.offTarget,
    targetTaskCount: group.targetTaskCount,
    stableMembersByEpoch: group.stableMembersByEpoch,
    membersByTopologyEpoch: group.membersByTopologyEpoch,
    reportCounts: group.reportCounts,
    state: group.state,
  };
  if (group.migration !== undefined) copy.migration = group.migration;
  return Object.assign(copy, changes);
}

export function copyMember(member: Member, changes: Partial<Member>): Member {
  const copy: Copy<Member, 'classic' | 'hasBorrowed'> = {
    memberId: member.memberId,
    instanceId: member.instanceId,
    rackId: member.rackId,
    clientId: member.clientId,
    clientHost: member.clientHost,
    rebalanceTimeoutMs: member.rebalanceTimeoutMs,
    topologyEpoch: member.topologyEpoch,
    processId: member.processId,
    userEndpoint: member.userEndpoint,
    clientTags: member.clientTags,
    memberEpoch: member.memberEpoch,
    previousMemberEpoch: member.previousMemberEpoch,
    state: member.state,
    assigned: member.assigned,
    pendingRevocation: member.pendingRevocation,
  };
  if (member.classic !== undefined) copy.classic = member.classic;
  if (member.hasBorrowed) copy.hasBorrowed = true;
  return Object.assign(copy, changes);
}

export function withoutBorrowerMark(member: Member): Member {
  if (!member.hasBorrowed) return member;
  const { hasBorrowed: _, ...unmarked } = member;
  return copyMember(unmarked, {});
}

export function copyTransient(
  state: GroupTransientState,
  changes: Partial<GroupTransientState>,
): GroupTransientState {
  const copy: Copy<GroupTransientState, 'runFailure'> = {
    incarnation: state.incarnation,
    members: state.members,
    configured: state.configured,
    patterns: state.patterns,
    updates: state.updates,
    refreshDue: state.refreshDue,
    formerReaders: state.formerReaders,
    endpointEpoch: state.endpointEpoch,
    shutdownRequestedBy: state.shutdownRequestedBy,
    connectionLoss: state.connectionLoss,
    silenceWatch: state.silenceWatch,
    silentRemovals: state.silentRemovals,
    returnAwaitedSinceMs: state.returnAwaitedSinceMs,
    returns: state.returns,
    inInitialDelay: state.inInitialDelay,
    run: state.run,
    nextRun: state.nextRun,
    runFailedAtMs: state.runFailedAtMs,
    fallback: state.fallback,
    targetQuality: state.targetQuality,
    isSwapTarget: state.isSwapTarget,
    hasNewReports: state.hasNewReports,
    restoringMembers: state.restoringMembers,
    cachedRefinement: state.cachedRefinement,
    intermediate: state.intermediate,
    shortIntervalMembers: state.shortIntervalMembers,
    pendingPush: state.pendingPush,
    lastPush: state.lastPush,
  };
  if (state.runFailure !== undefined) copy.runFailure = state.runFailure;
  return Object.assign(copy, changes);
}

export function copyMemberTransient(
  state: MemberTransientState,
  changes: Partial<MemberTransientState>,
): MemberTransientState {
  const copy: Copy<MemberTransientState, 'offer'> = {
    taskOffsets: state.taskOffsets,
    taskEndOffsets: state.taskEndOffsets,
    reportedAtMs: state.reportedAtMs,
    hasLaggingTask: state.hasLaggingTask,
    tasksChangedAtMs: state.tasksChangedAtMs,
    roleChange: state.roleChange,
    heartbeatVersion: state.heartbeatVersion,
    connection: state.connection,
    heard: state.heard,
    lastHeartbeatPeriod: state.lastHeartbeatPeriod,
    extendedAtMs: state.extendedAtMs,
    unconfirmedConnectionId: state.unconfirmedConnectionId,
    successorConnectionIds: state.successorConnectionIds,
    challenge: state.challenge,
    hasRejoined: state.hasRejoined,
    hasAskedToLeave: state.hasAskedToLeave,
    libraryRoute: state.libraryRoute,
    commitsInTransactions: state.commitsInTransactions,
    acknowledged: state.acknowledged,
    unacknowledgedSinceMs: state.unacknowledgedSinceMs,
    onShortInterval: state.onShortInterval,
  };
  if (state.offer !== undefined) copy.offer = state.offer;
  return Object.assign(copy, changes);
}
