/**
 * The exceptions to Headgate's promises and goals. A checker may excuse a violation only with an id from
 * this list, and counts it. `exceptions.test.ts` compares the list with the manual.
 */

export type Exception = {
  /** The page under docs/ and the heading that state the exception. */
  readonly section: `${string}.md#${string}`;
  /** The words with which that section states it, without link targets. */
  readonly quote: string;
  /** The promises that it limits, as a case under the promise or as a known gap. */
  readonly promises?: readonly number[];
};

const ofPromise = (promises: number | readonly number[], quote: string): Exception => ({
  section: 'guarantees.md#promises',
  quote,
  promises: [promises].flat(),
});
const knownGap = (promises: number | readonly number[], quote: string): Exception => ({
  ...ofPromise(promises, quote),
  section: 'guarantees.md#known-gaps',
});
const unnoticedLoss = (quote: string): Exception => ({
  ...ofPromise(12, quote),
  section: 'guarantees.md#state',
});
const gapWithoutAction = (promises: number | readonly number[], quote: string): Exception => ({
  ...ofPromise(promises, quote),
  section: 'internals/protocol.md#gaps-that-need-no-action',
});
const placementGap = (quote: string): Exception => ({
  section: 'internals/protocol.md#gaps-in-placement',
  quote,
});
const threadDeath = (quote: string): Exception => ({
  section: 'direct-mode.md#errors-of-the-kafka-client',
  quote,
});

export const EXCEPTIONS = {
  sessionTimeout: ofPromise(1, 'no heartbeat arrives within the session'),
  disconnectTimeout: ofPromise(1, 'disconnect timeout'),
  takeoverTimeout: ofPromise(1, 'takeover timeout'),
  revocationTimeout: ofPromise(1, 'a revocation'),
  missedHandBack: ofPromise(1, "a classic member's join in a hand-back"),
  lateLeave: gapWithoutAction(1, 'a late leave that cannot be recognized'),
  silentDirectGroup: ofPromise(1, 'a group that is silent as a whole'),
  directDeadline: ofPromise(1, 'a member that cannot commit until its deadline'),
  lateClassicRequest: knownGap([1, 2], 'a late request of a classic member'),
  repeatedLeave: { section: 'internals/protocol.md#fencing', quote: 'a repeated leave' },

  removedMemberRuns: ofPromise(2, 'a removed member that is still running'),
  otherClient: ofPromise(2, "a client other than Java's"),
  fencingGap: ofPromise(2, 'meets a gap in the fencing'),
  secondCoordinator: ofPromise(2, 'a new thread joins a second coordinator'),
  hiddenTopicIds: ofPromise(2, 'behind a proxy that omits topic ids'),
  classicStandbyReleasedEarly: {
    section: 'internals/mixed-groups.md#limits',
    quote: 'a removed standby is released one rejoin before the client closes it',
  },

  topicsNotReady: ofPromise(3, 'topics are not ready'),
  shutdown: ofPromise(3, 'a shutdown'),
  starvingWarmup: ofPromise(3, 'a warm-up can starve running tasks'),
  gatewayFailure: ofPromise(3, 'the failure of a gateway'),
  failoverDuringHandover: gapWithoutAction(3, "a failover during a drain's handover"),
  membershipChangeDuringHandover: gapWithoutAction(
    3,
    'a change of membership between a revocation',
  ),

  smallStore: ofPromise(4, 'small stores'),
  warmupTimeout: ofPromise(4, 'a wait exceeds `warmup.wait.max.ms`'),
  warmupsDisabled: ofPromise(4, 'warm-ups are disabled'),
  clientWithoutOffsets: ofPromise(4, 'clients before 4.4'),
  unloggedStore: ofPromise(4, 'a store without a changelog starts empty'),
  uncheckedStaleCopy: ofPromise(4, 'a task can go to a stale copy'),
  receiverFailed: ofPromise(4, 'a receiver that fails after its last heartbeat'),
  grantedTaskFellBehind: ofPromise(4, 'a granted task can fall behind again'),
  receiverBeganToDrain: gapWithoutAction(4, 'the receiver begins to drain too'),
  statelessNewcomer: ofPromise(4, 'a stateless task whose receiver has just joined'),
  interruptedPromotion: knownGap(4, 'whose promotion is interrupted'),
  grownStore: knownGap(4, 'stores that have grown since they were measured'),
  uncommittedTableInput: knownGap(4, "a table's uncommitted input"),
  emptyChangelogWipe: knownGap(4, 'exactly-once with an empty changelog'),
  emptyReplicaWipe: gapWithoutAction([], 'is closed before it has read a record'),
  unreportedRestorationEnd: {
    section: 'internals/protocol.md#tasks-that-are-not-processing',
    quote: 'a restoration that ends just after that report is repeated on the receiver',
  },

  standalone: ofPromise(5, 'a standalone coordinator'),
  failedMeasurement: ofPromise(5, 'the measurement fails'),
  unreadableRecords: ofPromise(5, 'removed by compaction or in aborted transactions'),
  reportedLagInViews: ofPromise(5, 'the lag views and the diagnosis'),

  garbageCollection: ofPromise(6, 'a full garbage collection'),
  noFreeCore: ofPromise(6, 'a machine without a free core'),

  // The order of commits
  commitDuringMigration: gapWithoutAction(
    8,
    'a commit with an unknown outcome during the takeover or hand-back',
  ),
  overtakenDirectCommit: gapWithoutAction(
    [],
    'a commit that has timed out can still arrive after a later one',
  ),

  lateWrite: knownGap([], 'its last writes reach the brokers after those of the next owner'),
  resultLostInCrash: knownGap([], 'an at-least-once instance is killed'),
  staleCopy: knownGap([], 'an instance returns with a stale copy'),
  readOnlyStoreProcessor: knownGap([], 'the processor of `addReadOnlyStateStore`'),
  unflushedStore: knownGap([], 'an instance with a quiet store is killed'),
  wipeForNewStore: knownGap([], 'a new version gives a task a store or a changelog'),

  loadingCoordinator: {
    ...ofPromise(11, 'while its coordinator is loading'),
    section: 'guarantees.md#direct-mode',
  },
  outdatedReport: {
    ...ofPromise(11, 'a member that has lost its tasks still reports them'),
    section: 'guarantees.md#direct-mode',
  },
  lateGatewayCommit: {
    ...ofPromise(11, 'a late commit through the gateway'),
    section: 'guarantees.md#direct-mode',
  },

  noTopicIds: unnoticedLoss('the cluster reports no topic ids'),
  untrackedTopic: unnoticedLoss('the topic matches a pattern'),
  assumedReset: unnoticedLoss('the stopped group looks reset'),
  unknownStop: unnoticedLoss('does not know the offsets at the stop'),
  firstRecords: unnoticedLoss('an input gets its first records less than a second before'),
  recreatedTableInput: unnoticedLoss("an input that is also a table's changelog"),
  earlierLoss: unnoticedLoss("the loss precedes the group's migration"),
  forgottenReader: knownGap(12, 'before the heartbeat of a member that was reading it'),
  unseenReset: knownGap([], 'runs without Headgate up to exactly its former offsets'),
  expiringTable: knownGap(12, 'has a topic with a retention'),
  expiredOffsets: knownGap(12, 'a stop outlasts the'),
  oldTimestamps: knownGap(12, "timestamps are older than a topic's retention"),
  addedPartitions: knownGap(12, 'no internal topic stops the application'),
  sharedApplicationId: knownGap(12, 'two programs have the same application id'),

  // What Headgate refuses or restores on purpose, and what it does not protect
  refusedLoss: {
    section: 'application-changes.md#a-lost-topic',
    quote: 'keep the state directories',
  },
  refusedReplacement: {
    section: 'application-changes.md#a-refused-version',
    quote: 'it cannot tell a deliberate replacement from a store that was renamed by accident',
  },
  resumedChangelog: {
    section: 'application-changes.md#a-refused-version',
    quote: 'it continues the old changelogs, which lack the records in between',
  },
  unreadMarkers: {
    section: 'security.md#repartition-topics-without-read',
    quote: 'can count as unread',
  },
  refusedDrain: { section: 'stores.md#movable-stores', quote: 'each store that prevents drains' },
  discardedCopy: { section: 'stores.md#stale-copies', quote: 'discards a copy that may be stale' },
  missedTombstone: {
    section: 'reference/java-library.md#stale-copies',
    quote: 'after a full stop beyond `delete.retention.ms`',
  },
  offsetsWithoutState: {
    section: 'troubleshooting.md#offsets-expire-during-a-long-stop',
    quote: 'for as long as a streams group has a changelog',
  },

  // The goals of placement that go beyond the promises
  memberDown: placementGap('a member is down'),
  standbyWait: placementGap(
    'a group that has set a takeover timeout waits for a process to return',
  ),
  redirectedHandover: placementGap('a new target redirects a handover'),
  heldHandover: placementGap('a receiver is drained while the holder keeps its task'),
  earlyHandover: placementGap("a busy changelog's end is measured again"),
  slowReplicaSeemsIdle: placementGap('a slow replica seems idle'),
  expiredChangelog: placementGap('a changelog has expired'),
  restoringReceiver: placementGap('the receiver is restoring another task'),
  standbyMadeWay: placementGap('a standby makes way for another thread'),
  overtakenStandby: placementGap('a new target overtakes a standby'),
  stalledStandby: placementGap('a standby stops restoring'),
  needlessDetour: placementGap('several stores are on disk'),
  needlessWarmup: placementGap('a process returns with its disk'),
  replicaAfterDrain: placementGap('a replica is revoked before its member has opened it'),
  replacedThreadReturns: placementGap(
    'a process stops within a session timeout of replacing a thread',
  ),
  crowdedReplica: placementGap('a replica shares its thread with many others'),
  busyReceiver: placementGap("a task's next owner has earlier assignments to apply"),
  outdatedReplica: placementGap(
    'a slow thread opens a replica that has since been given to another',
  ),
  unreportedStandby: placementGap('a slow thread has yet to report that a standby has caught up'),
  deadOwner: placementGap("a slow thread's standby is replaced while its task's owner is down"),
  reopenedStandby: placementGap('a slow thread closes a standby that its process is to open again'),
  longDrain: {
    section: 'placement.md#drains-that-reach-a-limit',
    quote: 'busy tasks take much longer',
  },

  unpolledGrant: {
    section: 'placement.md#drains-during-a-backlog',
    quote: "a task has no running owner until the receiver's next poll",
  },
  lostHeadgateNode: {
    section: 'reference/gateway.md#a-lost-headgate-node-on-kubernetes',
    quote: 'outlast a session',
  },

  // The faults of Kafka that end a stream thread
  noMetadata: threadDeath('Topic not present in metadata'),
  offsetsOfRemovedMember: threadDeath('Failed to initialize offsets'),
  pollWithoutSubscription: threadDeath('Consumer is not subscribed to any topics'),
  assignmentWithoutSubscription: threadDeath('Attempt to dynamically assign partitions'),
  topologyAfterJoin: threadDeath('Topology can only be sent with MemberEpoch 0'),
  missingTask: threadDeath('Task was unexpectedly missing'),

  joinedStandalone: {
    section: 'direct-mode.md#partial-outages',
    quote: 'a thread that starts meanwhile joins it',
  },
} as const satisfies Record<string, Exception>;

export type ExceptionId = keyof typeof EXCEPTIONS;

/** How often each exception has excused a violation. */
export type Excuses = { [Id in ExceptionId]?: number };

export function excuse(excuses: Excuses, id: ExceptionId, count = 1): void {
  excuses[id] = (excuses[id] ?? 0) + count;
}

export function addExcuses(total: Excuses, excuses: Readonly<Excuses>): void {
  for (const [id, count] of Object.entries(excuses)) excuse(total, id as ExceptionId, count);
}
