/**
 * The exceptions to Headgate's promises and goals. A checker may excuse a violation only with an id from
 * this list, and counts it. `exceptions.test.ts` compares the list with the manual.
 */

export type Exception = {
  /** The page under docs/ and the heading that state the exception. */
  readonly section: `${string}.md#${string}`;
  /** The words with which that section states it, without link targets. */
  readonly quote: string;
  /** The rows of the table of promises that list it. */
  readonly promises?: readonly number[];
};

const ofPromise = (promises: number | readonly number[], quote: string): Exception => ({
  section: 'guarantees.md#promises',
  quote,
  promises: [promises].flat(),
});
const knownGap = (quote: string): Exception => ({ section: 'guarantees.md#known-gaps', quote });
const threadDeath = (quote: string): Exception => ({
  section: 'deployment.md#application-settings',
  quote,
});

export const EXCEPTIONS = {
  sessionTimeout: ofPromise(1, 'no heartbeat arrives within the session'),
  disconnectTimeout: ofPromise(1, 'disconnect timeout'),
  revocationTimeout: ofPromise(1, 'a revocation'),
  missedHandBack: ofPromise(1, "a classic member's join in a hand-back"),
  lateLeave: ofPromise(1, 'a late leave that cannot be recognized'),
  silentDirectGroup: ofPromise(1, 'a group that is silent as a whole'),
  directDeadline: ofPromise(1, 'a member that cannot write until its deadline'),
  lateClassicRequest: ofPromise([1, 2], 'a late request of a classic member'),
  repeatedLeave: { section: 'protocol.md#fencing', quote: 'a repeated leave' },

  removedMemberRuns: ofPromise(2, 'a removed member that is still running'),
  otherClient: ofPromise(2, "a client other than Java's"),
  classicStandbyReleasedEarly: {
    section: 'mixed-groups.md#limits',
    quote: 'a removed standby is released one rejoin before the client closes it',
  },

  topicsNotReady: ofPromise(3, 'topics are not ready'),
  shutdown: ofPromise(3, 'a shutdown'),
  gatewayFailure: ofPromise(3, 'the failure of a gateway'),
  failoverDuringHandover: ofPromise(3, "a failover during a drain's handover"),
  membershipChangeDuringHandover: ofPromise(3, 'a change of membership between a revocation'),

  smallStore: ofPromise(4, 'small stores'),
  warmupTimeout: ofPromise(4, 'no progress for `warmup.wait.max.ms`'),
  warmupsDisabled: ofPromise(4, 'warm-ups are disabled'),
  clientWithoutOffsets: ofPromise(4, 'clients before 4.4'),
  receiverFailed: ofPromise(4, 'a receiver that fails after its last heartbeat'),
  statelessNewcomer: ofPromise(4, 'a stateless task whose receiver has just joined'),
  interruptedPromotion: ofPromise(4, 'whose promotion is interrupted'),
  grownStore: ofPromise(4, 'stores that have grown since they were measured'),
  uncommittedTableInput: ofPromise(4, "a table's uncommitted input"),
  emptyChangelogWipe: ofPromise(4, 'exactly-once with an empty changelog'),
  unreportedRestorationEnd: {
    section: 'placement.md#live-receivers',
    quote: 'a restoration that ends just after that report is repeated on the receiver',
  },

  standalone: ofPromise(5, 'a standalone coordinator'),

  garbageCollection: ofPromise(6, 'a full garbage collection'),
  noFreeCore: ofPromise(6, 'a machine without a free core'),

  // The order of commits
  commitDuringMigration: {
    section: 'guarantees.md#several-instances',
    quote: 'a commit with an unknown outcome during the takeover or hand-back',
  },
  overtakenDirectCommit: {
    section: 'direct-mode.md#states-of-a-member',
    quote: 'a commit that has timed out can still arrive after a later one',
  },

  // The goals of placement that go beyond the promises
  memberDown: knownGap('a member is down'),
  redirectedHandover: knownGap('a new target redirects a handover'),
  earlyHandover: knownGap("a busy changelog's end is measured again"),
  slowReplicaSeemsIdle: knownGap('a slow replica seems idle'),
  restoringReceiver: knownGap('the receiver is restoring another task'),
  standbyMadeWay: knownGap('a standby makes way for another thread'),
  overtakenStandby: knownGap('a new target overtakes a standby'),
  needlessDetour: knownGap('several stores are on disk'),
  needlessWarmup: knownGap('a process returns with its disk'),
  replicaAfterDrain: knownGap('a replica is revoked before its member has opened it'),

  // The faults of Kafka that end a stream thread
  commitMeetsAbort: threadDeath('UNKNOWN_SERVER_ERROR'),
  expiredTransaction: threadDeath('INVALID_TXN_STATE'),
  noMetadata: threadDeath('Topic not present in metadata'),
  offsetsOfRemovedMember: threadDeath('Failed to initialize offsets'),
  pollWithoutSubscription: threadDeath('Consumer is not subscribed to any topics'),
  missingTask: threadDeath('Task was unexpectedly missing'),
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
