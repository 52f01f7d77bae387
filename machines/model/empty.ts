/** Initial values for groups, members and their transient state. */

import { PersistentMap } from '../lib/persistent-map.ts';
import { NO_APPLICATION_DEFAULTS } from './application-defaults.ts';
import type { Group, GroupEntry, Holders } from './group.ts';
import { FIRST_GROUP_EPOCH, NOT_VALIDATED } from './ids.ts';
import { NO_KNOWN_TOPICS } from './known-topics.ts';
import type { Member } from './member.ts';
import { NO_PATTERNS } from './patterns.ts';
import { NO_HELD_TASKS } from './tasks.ts';
import type {
  GroupTransientState,
  MemberTransientState,
  TopologyUpdates,
} from './transient-state.ts';

const NO_HOLDERS: Holders = {
  active: PersistentMap.empty(),
  standby: PersistentMap.empty(),
  warmup: PersistentMap.empty(),
};

export const NO_TOPOLOGIES: Group['otherTopologies'] = [];

/** Creates an empty group with group epoch and assignment epoch 1. */
export function newGroup(groupId: string): Group {
  return {
    groupId,
    groupEpoch: FIRST_GROUP_EPOCH,
    metadataHash: 0n,
    validatedTopologyEpoch: NOT_VALIDATED,
    lastAssignmentConfigs: [],
    storedDescriptionTopologyEpoch: -1,
    failedDescriptionTopologyEpoch: -1,
    assignmentEpoch: FIRST_GROUP_EPOCH,
    assignmentTimestampMs: 0,
    topology: undefined,
    otherTopologies: NO_TOPOLOGIES,
    previousTopology: undefined,
    knownTopics: NO_KNOWN_TOPICS,
    applicationDefaults: NO_APPLICATION_DEFAULTS,
    unloggedStores: undefined,
    members: PersistentMap.empty(),
    staticMembers: PersistentMap.empty(),
    processMembers: PersistentMap.empty(),
    targets: PersistentMap.empty(),
    drainMarks: PersistentMap.empty(),
    drainDepartures: PersistentMap.empty(),
    holders: NO_HOLDERS,
    endpointCount: 0,
    offTarget: PersistentMap.empty(),
    targetTaskCount: 0,
    stableMembersByEpoch: PersistentMap.empty(),
    membersByTopologyEpoch: PersistentMap.empty(),
    reportCounts: PersistentMap.empty(),
    state: 'Empty',
  };
}

/** Creates a stable member with epoch 0 and no tasks. */
export function newMember(memberId: string): Member {
  return {
    memberId,
    instanceId: null,
    rackId: null,
    clientId: '',
    clientHost: '',
    rebalanceTimeoutMs: -1,
    topologyEpoch: -1,
    processId: '',
    userEndpoint: null,
    clientTags: [],
    memberEpoch: 0,
    previousMemberEpoch: 0,
    state: 'stable',
    assigned: NO_HELD_TASKS,
    pendingRevocation: NO_HELD_TASKS,
  };
}

/**
 * The transient state of a member before its first heartbeat. It starts as acknowledged so that
 * loading a group does not resend every member's task lists.
 */
export const INITIAL_MEMBER_TRANSIENT: MemberTransientState = {
  taskOffsets: [],
  taskEndOffsets: [],
  reportedAtMs: undefined,
  hasLaggingTask: false,
  tasksChangedAtMs: undefined,
  roleChange: undefined,
  heartbeatVersion: undefined,
  connection: undefined,
  heard: undefined,
  lastHeartbeatPeriod: undefined,
  extendedAtMs: undefined,
  unconfirmedConnectionId: undefined,
  successorConnectionIds: undefined,
  challenge: undefined,
  hasRejoined: undefined,
  hasAskedToLeave: undefined,
  libraryRoute: undefined,
  commitsInTransactions: undefined,
  acknowledged: true,
  unacknowledgedSinceMs: undefined,
  onShortInterval: false,
};

export const NO_UPDATES: TopologyUpdates = {
  waiting: undefined,
  explained: [],
  refusedTopics: [],
  search: undefined,
};

/** Creates the transient state of a new or loaded group. `incarnation` must never be reused. */
export function newTransientState(incarnation: number): GroupTransientState {
  return {
    incarnation,
    members: PersistentMap.empty(),
    configured: undefined,
    patterns: NO_PATTERNS,
    updates: NO_UPDATES,
    refreshDue: false,
    formerReaders: undefined,
    endpointEpoch: 0,
    shutdownRequestedBy: undefined,
    connectionLoss: undefined,
    silenceWatch: undefined,
    silentRemovals: undefined,
    returnAwaitedSinceMs: undefined,
    returns: undefined,
    inInitialDelay: false,
    run: undefined,
    nextRun: 1,
    runFailedAtMs: undefined,
    fallback: undefined,
    targetQuality: undefined,
    isSwapTarget: undefined,
    hasNewReports: false,
    restoringMembers: PersistentMap.empty(),
    cachedRefinement: undefined,
    intermediate: undefined,
    shortIntervalMembers: 0,
    pendingPush: undefined,
    lastPush: undefined,
  };
}

/** Creates the entry for an unknown group id. Incarnation 0 is reserved for "no group". */
export function emptyGroupEntry(groupId: string): GroupEntry {
  return {
    groupId,
    group: undefined,
    transient: newTransientState(0),
    offsets: PersistentMap.empty(),
  };
}
