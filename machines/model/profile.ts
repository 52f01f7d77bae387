import type { MigrationPolicy } from './migration.ts';

/**
 * Selects the behaviour where KIP-1071 and Apache Kafka differ. `kip` follows the KIP. `kafka`
 * matches Apache Kafka 4.4.0, except for its evident bugs.
 */
export type Profile = 'kip' | 'kafka';

/**
 * One flag for each difference between the profiles. Code should test a flag, never the profile.
 * Where a comment names a setting, that setting overrides the profile's default.
 */
export type Behaviour = {
  readonly profile: Profile;
  /** Remove a member that gets FENCED_MEMBER_EPOCH. Setting: `fence.removes.member`. */
  readonly fenceRemovesMember: boolean;
  /**
   * Keep a member and its tasks when its requests are late or their responses are lost. If false, the
   * previous member epoch is accepted only with task lists that match the assignment role by role.
   */
  readonly toleratesLateRequests: boolean;
  /** Send ASSIGNMENT_DELAYED to a member with tasks too. A Java client then stops processing. */
  readonly delaysMembersWithTasks: boolean;
  /** Hold the heartbeats of members with tasks during an assignor run, so that they hear its result. */
  readonly holdsHeartbeatsDuringRun: boolean;
  /**
   * Remove a member early once its thread has joined again. With a store without a changelog, also keep
   * a member that leaves, so that its thread can inherit its tasks.
   */
  readonly restartRemovesMember: boolean;
  /** Abort a crashed member's open transaction. Setting: `gateway.abort.transactions.enable`. */
  readonly abortsTransactions: boolean;
  /**
   * Accept a join with an older topology and return the STALE_TOPOLOGY status, instead of rejecting
   * it. Setting: `join.with.stale.topology`.
   */
  readonly acceptStaleTopologyJoin: boolean;
  /** Allow members with a stale topology to receive new tasks. */
  readonly assignToStaleMembers: boolean;
  /** Reproduce the placement of Kafka's sticky assignor exactly, including its tie-breaking. */
  readonly placeAsKafka: boolean;
  /** Resolve source topic patterns instead of rejecting them. Setting: `source.topic.regex`. */
  readonly resolveSourceTopicRegex: boolean;
  /**
   * Let a join with the next topology epoch replace the topology, and reject a mismatch with
   * STREAMS_INVALID_TOPOLOGY_EPOCH. If false, a mismatch gets INVALID_REQUEST.
   */
  readonly topologyUpdates: boolean;
  /**
   * Let the first join of an empty group replace the topology without the next topology epoch.
   * Setting: `empty.group.adopts.topology`.
   */
  readonly emptyGroupAdoptsTopology: boolean;
  /** Stop a group that has lost a topic, and refuse a topology that would lose state. Needs a gateway. */
  readonly guardsState: boolean;
  /** Run all structural checks on a topology up front, instead of only the essential ones. */
  readonly validateWholeTopology: boolean;
  /**
   * Take a copartition group's partition count from its own fixed-size repartition topics. If
   * false, all fixed-size repartition topics in the topology are considered.
   */
  readonly fixedCountsPerCopartitionGroup: boolean;
  /** Create a repartition topic for copartition groups whose counts conflict, although it fits only one. */
  readonly createsMismatchedTopics: boolean;
  /** Require the active, standby and warm-up lists in a heartbeat to be disjoint. */
  readonly rejectOverlappingTasks: boolean;
  /** Require a positive RebalanceTimeoutMs on a join. If false, only -1 is rejected. */
  readonly rejectNonPositiveRebalanceTimeout: boolean;
  /** Resend task lists until the member reports them back, instead of sending them once. */
  readonly repeatTasksUntilAcknowledged: boolean;
  /** Ignore the order of every list when comparing topologies, not only of the subtopologies. */
  readonly ignoreTopologyListOrder: boolean;
  /** Send the configured AcceptableRecoveryLag in version 0 responses, instead of 0. */
  readonly recoveryLagInVersion0: boolean;
  /**
   * List each endpoint once, with its topics merged, and bump the endpoint epoch when a member with
   * an endpoint is removed. If false, responses have one entry per member.
   */
  readonly mergeEndpoints: boolean;
  /** Keep a task in the endpoint map while it is between two owners. */
  readonly listTasksInTransit: boolean;
  /** Ignore ShutdownApplication in a leave request that is rejected. */
  readonly shutdownNeedsAcceptedLeave: boolean;
  /**
   * Choose the default assignor by whether the topology is stateful. If false, the default is the
   * first registered assignor.
   */
  readonly defaultAssignorByTopology: boolean;
  /** Let the join that creates a group bump the endpoint epoch. If false, the epoch stays 0. */
  readonly countEndpointsOfCreatingJoin: boolean;
  /**
   * Store the selected assignor's name in the assignment configs, so that changing it causes a
   * rebalance. When comparing configs, ignore unknown keys and treat absent keys as defaults.
   */
  readonly assignorNameIsConfig: boolean;
  /** Accept `NotReady` as well as `not_ready` in the ListGroups state filter. */
  readonly bothStateSpellings: boolean;
  /** Treat a static member that rejoins with the same member id as itself, not as a replacement. */
  readonly staticJoinInPlace: boolean;
  /** When a member rejoins from another process, drop the tasks that this process already holds. */
  readonly dropDuplicatesOnProcessChange: boolean;
  /**
   * Use the member id as the process id if a new member sends none, instead of the empty string.
   */
  readonly processIdDefaultsToMemberId: boolean;
  /** Name up to 4,000 characters of missing topics in a status, instead of three topics. */
  readonly nameAllMissingTopics: boolean;
  /** List every broker and group config key. If false, some keys appear only when they are set. */
  readonly listAllConfigs: boolean;
  /** Use warm-up tasks to restore state on the new owner before a stateful task moves. */
  readonly warmups: boolean;
  /**
   * Apply the rules that shorten pauses, together with `warmups` (see `machines/warmup/refine.ts`):
   * - Keep the lag of every copy up to date.
   * - Hand a running task over only when its new owner can continue at once.
   * - Give a task that is not processing to its most advanced copy, including state on disk.
   * - Keep a replica until its replacement has caught up.
   */
  readonly usesPlacementRules: boolean;
  /** Let an operator move all tasks off a process before it stops. Setting: `drain.enable`. */
  readonly drains: boolean;
  /** The allowed directions of online migration. Setting: `group.streams.migration.policy`. */
  readonly migrationPolicy: MigrationPolicy;
};

/** Overrides of individual flags. An undefined value keeps the profile's default. */
export type BehaviourSwitches = {
  readonly fenceRemovesMember?: boolean | undefined;
  readonly abortsTransactions?: boolean | undefined;
  readonly acceptStaleTopologyJoin?: boolean | undefined;
  readonly emptyGroupAdoptsTopology?: boolean | undefined;
  readonly resolveSourceTopicRegex?: boolean | undefined;
  readonly drains?: boolean | undefined;
  readonly migrationPolicy?: MigrationPolicy | undefined;
};

/** Resolves a profile and its overrides to behaviour flags. */
export function resolveBehaviour(profile: Profile, switches: BehaviourSwitches = {}): Behaviour {
  const kip = profile === 'kip';
  return {
    profile,
    fenceRemovesMember: switches.fenceRemovesMember ?? kip,
    toleratesLateRequests: kip,
    delaysMembersWithTasks: !kip,
    holdsHeartbeatsDuringRun: kip,
    restartRemovesMember: kip,
    abortsTransactions: switches.abortsTransactions ?? kip,
    acceptStaleTopologyJoin: switches.acceptStaleTopologyJoin ?? !kip,
    assignToStaleMembers: !kip,
    placeAsKafka: !kip,
    resolveSourceTopicRegex: switches.resolveSourceTopicRegex ?? kip,
    topologyUpdates: kip,
    emptyGroupAdoptsTopology: switches.emptyGroupAdoptsTopology ?? kip,
    guardsState: kip,
    validateWholeTopology: kip,
    fixedCountsPerCopartitionGroup: kip,
    createsMismatchedTopics: !kip,
    rejectOverlappingTasks: kip,
    rejectNonPositiveRebalanceTimeout: kip,
    repeatTasksUntilAcknowledged: kip,
    ignoreTopologyListOrder: kip,
    recoveryLagInVersion0: kip,
    mergeEndpoints: kip,
    listTasksInTransit: kip,
    shutdownNeedsAcceptedLeave: kip,
    defaultAssignorByTopology: kip,
    countEndpointsOfCreatingJoin: kip,
    assignorNameIsConfig: kip,
    bothStateSpellings: kip,
    staticJoinInPlace: kip,
    dropDuplicatesOnProcessChange: kip,
    processIdDefaultsToMemberId: kip,
    nameAllMissingTopics: kip,
    listAllConfigs: kip,
    warmups: kip,
    usesPlacementRules: kip,
    drains: switches.drains ?? kip,
    migrationPolicy: switches.migrationPolicy ?? (kip ? 'bidirectional' : 'disabled'),
  };
}
