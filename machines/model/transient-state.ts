/**
 * Group and member state that is kept only in memory. `machines/warmup/refine.ts` defines the terms
 * related to warm-ups.
 */

import type { PersistentMap } from '../lib/persistent-map.ts';
import type { QualityMetrics } from './assignment-analysis.ts';
import type { AssignorFallback } from './assignors.ts';
import type { ChangelogQuery, ChangelogSizes } from './changelog-sizes.ts';
import type { Group } from './group.ts';
import type { Hold } from './handover.ts';
import type { ClassicOffer } from './migration.ts';
import type { MovementIndex } from './movement-index.ts';
import type { GroupPatterns, PatternSearch } from './patterns.ts';
import type { Interruption, Refinement, RefinerLimits } from './refinement.ts';
import type { TaskList, TaskOffset } from './tasks.ts';
import type { ConfiguredTopology } from './topology.ts';

/**
 * A member's last recorded heartbeat. The coordinator uses it to check that the member is alive
 * before a task is handed over to that member. See `receivers.ts`.
 */
export type RecordedHeartbeat = {
  /** The assignment epoch at that time. */
  readonly epoch: number;
  readonly atMs: number;
  /** The heartbeat interval that was sent in the response. */
  readonly intervalMs: number;
  /**
   * Whether the member was waiting to be given tasks: it had none in the current target assignment,
   * and a new target assignment was due. Always false if the topology has no stateless subtopology.
   */
  readonly isNewcomer: boolean;
  /**
   * The holds because of which the heartbeat left the member unchanged. The list stays the same object
   * while heartbeats meet the same holds. Only explanations read it, through `metHolds`.
   */
  readonly holds: readonly Hold[];
};

/** Member state that is not persisted and is reset when the group is loaded. */
export type MemberTransientState = {
  readonly taskOffsets: readonly TaskOffset[];
  readonly taskEndOffsets: readonly TaskOffset[];
  /** Wall-clock time at which the member last reported `taskOffsets` or `taskEndOffsets`. */
  readonly reportedAtMs: number | undefined;
  /**
   * Whether the last reported offsets showed an active task that is being restored, or a standby or
   * warm-up that is behind or not yet open.
   */
  readonly hasLaggingTask: boolean;
  /** Wall-clock time at which the member's tasks last changed. It is recorded only if the topology has state. */
  readonly tasksChangedAtMs: number | undefined;
  /**
   * Set if the last change of the member's tasks promoted or demoted a task. It turns from `sent`
   * to `applied` when the member acknowledges the change, which also resets `tasksChangedAtMs`.
   */
  readonly roleChange?: 'sent' | 'applied' | undefined;
  /** The API version of the last heartbeat. Clients report replica offsets from version 1 on. */
  readonly heartbeatVersion: number | undefined;
  /** Whether the member has reported back the task lists that it was last sent. */
  readonly acknowledged: boolean;
  /** Wall-clock time since which `acknowledged` has been false. */
  readonly unacknowledgedSinceMs?: number | undefined;
  /** Whether the last response shortened the heartbeat interval. */
  readonly onShortInterval: boolean;
  readonly heard?: RecordedHeartbeat | undefined;
  /** The calm period in which the last heartbeat was accepted, if the group has a takeover timeout. */
  readonly lastHeartbeatPeriod?: CalmPeriod | undefined;
  /**
   * Wall-clock time at which the session was first extended without an accepted heartbeat, for example
   * by a heartbeat that had to be repeated. The next accepted heartbeat clears it.
   */
  readonly extendedAtMs?: number | undefined;
  /** The assignment that a classic member was offered. Undefined until it has sent JoinGroup. */
  readonly offer?: ClassicOffer;
  /**
   * The connection of the last heartbeat, if the server watches it. The state is `closedByClient`
   * if the client closed the connection soon after a heartbeat, and `lost` if the connection ended
   * in any other way.
   */
  readonly connection?:
    | {
        readonly id: number;
        readonly state: 'open' | 'closedByClient' | 'lost';
        /** Wall-clock time at which the connection ended. */
        readonly endedAtMs?: number;
      }
    | undefined;
  /**
   * The id of a new connection whose first heartbeat was not accepted, because that heartbeat may have
   * been delayed. The member has been asked to repeat the heartbeat on this connection.
   */
  readonly unconfirmedConnectionId?: number | undefined;
  /**
   * The connections on which a client has sent a join that would replace this member, and has been
   * asked to send that join again.
   */
  readonly successorConnectionIds?: readonly number[] | undefined;
  /**
   * Whether a join waits to replace the member unless it sends a heartbeat, or it has sent one since.
   * `atMs` is the wall-clock time at which that state began. See `restarted-thread.ts`.
   */
  readonly challenge?: { readonly state: 'open' | 'answered'; readonly atMs: number } | undefined;
  /** Whether the member has joined again while it was in the group. */
  readonly hasRejoined?: boolean | undefined;
  /** Whether the member has asked to leave for good, and stays only for a store without a changelog. */
  readonly hasAskedToLeave?: boolean | undefined;
  /** How the member reaches the brokers, if its last heartbeat came from the Java library. */
  readonly libraryRoute?: 'direct' | 'gateway' | undefined;
  /** Whether the member's last commit through a gateway was transactional. Undefined before the first. */
  readonly commitsInTransactions?: boolean | undefined;
};

/** Whether a member runs in direct mode. Null if it has not been heard since its group was loaded. */
export function isDirectOf(state: MemberTransientState | undefined): boolean | null {
  return state?.heartbeatVersion === undefined ? null : state.libraryRoute === 'direct';
}

/**
 * The group's most recent loss of a connection, including a close by the client. A connection
 * counts only if a member sent its latest heartbeat on it.
 */
export type ConnectionLoss = {
  readonly processId: string;
  readonly atMs: number;
  /** Whether another process lost a connection shortly before, which suggests a common cause. */
  readonly isShared: boolean;
  readonly suspect: Suspect | undefined;
};

/** The planned removal of a process. `deadlineMs` is the earliest wall-clock time for it. */
export type DueRemoval = {
  readonly deadlineMs: number;
  /** The processes with a replica of an active task of the process to be removed. */
  readonly heirProcessIds: ReadonlySet<string>;
};

/** A process that has closed all its members' connections. Times are wall-clock times. */
export type Suspect = DueRemoval & {
  readonly memberIds: readonly string[];
  readonly membersAtClose: PersistentMap<MemberTransientState>;
  readonly checkAtMs: number;
  /** Why the process is still in the group after the deadline, as a clause that follows "because". */
  readonly obstacle: string | undefined;
  /** Whether the last check after the deadline found that other processes cannot continue its tasks. */
  readonly isUnprotected?: boolean;
};

/**
 * The time from one disturbance of a group to the next. Periods are compared by identity, so a step of
 * the clock cannot reorder a heartbeat and a disturbance. `silent-processes.ts` defines the terms.
 */
export type CalmPeriod = {
  /** The disturbance that began the period, as a clause that follows "since". */
  readonly disturbance: string;
  /** Wall-clock time at which the checks began with the current settings, in this period or an earlier one. */
  readonly startedAtMs: number;
  /**
   * Wall-clock time until which live clients may still be reconnecting after this disturbance or an
   * earlier one.
   */
  readonly recoveryEndMs: number;
};

/** Whether other processes could continue the active tasks of the processes that seem to have died. */
export type TaskProtection = {
  /** Whether at least one process is sending heartbeats and is eligible for new tasks. */
  readonly hasReceiver: boolean;
  /** The stateful tasks that have no caught-up replica on a process that is sending heartbeats. */
  readonly withoutStandby: TaskList;
};

/** The changelog ends of some tasks at one time. See `changelog-samples.ts`. */
export type ChangelogSample = {
  readonly atMs: number;
  /** The sum of each task's high watermarks, by task key. A task whose measurement failed is absent. */
  readonly ends: ReadonlyMap<string, bigint>;
};

/** The facts that can show the death of a process that has not been heard since a disturbance. */
export type ChangelogEvidence = {
  /** Up to three samples, oldest first. */
  readonly samples: readonly ChangelogSample[];
  readonly clusterReachedForMs: number;
};

/** What the latest check for silent processes found out about those whose heartbeats are overdue. */
export type SilenceFindings = {
  /** For each process id, the ids of the obstacles that have already been journaled. */
  readonly journaled: ReadonlyMap<string, readonly string[]>;
  /** Wall-clock time since which most processes have been overdue. Undefined while fewer are overdue. */
  readonly majoritySinceMs: number | undefined;
  /** Undefined if changelogs cannot be measured, as in standalone mode. */
  readonly evidence: ChangelogEvidence | undefined;
  /** Whether other processes could continue the active tasks of the processes that seem to have died. */
  readonly protection: TaskProtection;
  /** The earliest planned removal of a process that seems to have died, if there is such a process. */
  readonly removal: DueRemoval | undefined;
};

/** The state of the checks for silent processes. */
export type SilenceWatch = {
  /** The takeover timeout and the heartbeat interval. A change of either restarts the checks. */
  readonly timeoutMs: number;
  readonly intervalMs: number;
  /** The wall-clock times of the latest check and of the next one. */
  readonly checkedAtMs: number;
  readonly checkAtMs: number;
  readonly period: CalmPeriod;
  readonly findings: SilenceFindings;
  /** Set after a failed write, whose rollback may have undone a heartbeat or a disturbance. */
  readonly isRolledBack?: boolean;
};

/** The removal of a member for its silence. See `false-removals.ts`. */
export type SilentRemoval = {
  /** The takeover timeout that the member exceeded. */
  readonly timeoutMs: number;
  /**
   * A process whose member rejoins has twice that timeout for a while. This is the
   * wall-clock time from which that period runs: when the member rejoined, or when its process
   * was last overdue after that. Undefined until the member rejoins.
   */
  readonly overdueAtMs: number | undefined;
};

/** An assignor run that has started and not yet finished. */
export type RunInFlight = {
  readonly run: number;
  readonly groupEpoch: number;
  readonly topologyEpoch: number;
  /** Maps instance ids to member ids, as of the start of the run. */
  readonly instanceIds: Group['staticMembers'];
  /** Maps each dynamic member that has inherited its tasks during the run to the member that the run knows. */
  readonly predecessorIds?: PersistentMap<string>;
  /**
   * The member whose heartbeat response is deferred until the run ends. If that member sends another
   * heartbeat first, the new heartbeat replaces the deferred one.
   */
  readonly waitingMemberId: string | undefined;
};

/**
 * The latest refinement (warm-up plan) and its inputs. Inputs are compared by identity, so a
 * heartbeat can check in O(1) whether the cached result is still valid.
 */
export type CachedRefinement = {
  readonly refinement: Refinement;
  /** An index of the tasks that have to move. Undefined if no task has to move. */
  readonly index: MovementIndex | undefined;
  readonly draining: ReadonlySet<string>;
  readonly members: Group['members'];
  readonly targets: Group['targets'];
  readonly configured: ConfiguredTopology | undefined;
  readonly limits: RefinerLimits;
  readonly changelogSizes: ChangelogSizes | undefined;
  readonly hasFreshSizes: boolean;
  /**
   * `query` names the changelogs whose sizes the refinement needs, if any. `lacksMeasurement` is true
   * while the refinement is still waiting for those sizes.
   */
  readonly query: ChangelogQuery | undefined;
  readonly lacksMeasurement: boolean;
};

/** A member's role in the task moves of an intermediate assignment. */
export type MovePart =
  /** The member's warm-ups wait until their changelogs are measured. */
  | 'awaitingSizes'
  /** The member is restoring a replica of a task that will move to it once the replica has caught up. */
  | 'catchingUp'
  /** The member's replica of a staged task has caught up, so the member is about to take it over. */
  | 'takingOver'
  /** The member is granted a task that is running elsewhere, and can continue it at once. */
  | 'readyReceiver'
  /** The member is draining, and runs a task that waits for a warm-up slot. */
  | 'queuedInDrain'
  /** The member loses a task that it was still restoring. */
  | 'restoringHolder';

/** The assignment that members reconcile to. It is fixed for the duration of its epoch. */
export type IntermediateAssignment = {
  readonly assignmentEpoch: number;
  /** The epoch for which the assignment was derived. Later epochs may reuse the assignment. */
  readonly firstEpoch: number;
  /** Wall-clock time at which the assignment was derived. */
  readonly frozenAtMs: number;
  readonly refinement: Pick<
    Refinement,
    'slices' | 'moves' | 'keptStandbys' | 'nextInLine' | 'deferredStandbys'
  >;
  /** Each member's roles in the task moves, by member id. Members without a role are omitted. */
  readonly parts: ReadonlyMap<string, ReadonlySet<MovePart>>;
  /** The number of members that have each role. */
  readonly partCounts: Readonly<Partial<Record<MovePart, number>>>;
  /** Whether the assignor must run again once all members have reconciled. */
  readonly needsNewTarget: boolean;
  /**
   * How often each task was taken from a member that was restoring it, by task key. The counts
   * carry over from one intermediate assignment to the next, until `countInterruptions` expires
   * them.
   */
  readonly interruptions: ReadonlyMap<string, Interruption>;
  /** The changelog sizes that the assignment is based on. */
  readonly changelogSizes: ChangelogSizes | undefined;
};

/** A topology update that is not adopted until its topics are ready. */
export type WaitingUpdate = {
  readonly topologyEpoch: number;
  /** What the topology lacks, worded like the status detail of a heartbeat response. */
  readonly detail: string;
  /** Wall-clock time of the latest join with this topology. */
  readonly atMs: number;
};

export type TopologyUpdates = {
  readonly waiting: WaitingUpdate | undefined;
  /** The latest journal lines about updates that were not adopted, so that none is repeated. */
  readonly explained: readonly string[];
  /** The topics for which a new topology was last refused, and whose loss has not been accepted since. */
  readonly refusedTopics: readonly string[];
  /**
   * The latest search for the topics that match the source topic patterns of an earlier topology.
   * The group needs the result before it can return to that topology.
   */
  readonly search:
    | {
        readonly topologyEpoch: number;
        readonly startedAtMs: number;
        readonly result: PatternSearch | undefined;
      }
    | undefined;
};

/** Group state that is not persisted. It commits and rolls back with the decision's write batch. */
export type GroupTransientState = {
  /** Distinguishes this group from earlier ones with the same id. Unique within this Headgate instance. */
  readonly incarnation: number;
  readonly members: PersistentMap<MemberTransientState>;
  readonly configured: ConfiguredTopology | undefined;
  readonly patterns: GroupPatterns;
  readonly updates: TopologyUpdates;
  /** Whether `configured` must be computed again, because topics may have changed. */
  readonly refreshDue: boolean;
  /** By member id, the inputs that were created again while that member had their tasks. See `lost-topics.ts`. */
  readonly formerReaders: PersistentMap<readonly string[]> | undefined;
  /** The EndpointInformationEpoch sent in heartbeat responses. */
  readonly endpointEpoch: number;
  /** The first member that requested an application shutdown. */
  readonly shutdownRequestedBy: string | undefined;
  readonly connectionLoss: ConnectionLoss | undefined;
  /** Present while the takeover timeout is in effect. */
  readonly silenceWatch: SilenceWatch | undefined;
  /** The latest removals for silence, by member id and oldest first. */
  readonly silentRemovals: ReadonlyMap<string, SilentRemoval> | undefined;
  /**
   * Wall-clock time at which the group began to wait for a departed process, and to defer new replicas.
   * The join of a new member clears it. See `defer-replicas.ts`.
   */
  readonly returnAwaitedSinceMs: number | undefined;
  /** The wall-clock time of each recent return of a process to the group, by process id. */
  readonly returns: ReadonlyMap<string, number> | undefined;
  /** Whether the initial rebalance delay is running. */
  readonly inInitialDelay: boolean;
  readonly run: RunInFlight | undefined;
  /** The number of the next assignor run. It never decreases within an incarnation. */
  readonly nextRun: number;
  /** Wall-clock time of the last failed run. The retry waits one assignment interval from then. */
  readonly runFailedAtMs: number | undefined;
  /** The reason for the last failure of a run. It is meaningful only while `runFailedAtMs` is set. */
  readonly runFailure?: string;
  /** Set if a fallback assignor computed the current target assignment. */
  readonly fallback: AssignorFallback | undefined;
  /**
   * The quality metrics of the current target assignment. Undefined until the metrics have been
   * computed, and for a target assignment that was loaded from the log.
   */
  readonly targetQuality: QualityMetrics | undefined;
  /**
   * Whether the current target assignment came from balancing by load. Undefined for a target
   * assignment that was loaded from the log.
   */
  readonly isSwapTarget: boolean | undefined;
  /** Whether members have reported something that the cached refinement does not reflect. */
  readonly hasNewReports: boolean;
  /** The ids of the members whose last report showed an active task that is being restored. */
  readonly restoringMembers: PersistentMap<true>;
  readonly cachedRefinement: CachedRefinement | undefined;
  readonly intermediate: IntermediateAssignment | undefined;
  /** The number of members whose heartbeat interval was shortened by their last response. */
  readonly shortIntervalMembers: number;
  /**
   * Set while the coordinator wants a member to send the topology description. It holds the number
   * of attempts so far and the earliest time at which to ask again. At `invalidateAtMs`, a stored
   * description that has not been replaced stops being served. `isAnswered` means that a member has
   * sent a description since, although the plugin may have failed to store it.
   */
  readonly pendingPush:
    | {
        readonly attempts: number;
        readonly solicitAtMs: number;
        readonly invalidateAtMs?: number;
        readonly isAnswered?: true;
      }
    | undefined;
  /**
   * The sender and the wall-clock time of the latest push of a topology description whose outcome
   * is known.
   */
  readonly lastPush: { readonly memberId: string; readonly atMs: number } | undefined;
};

export function hasPart(
  intermediate: IntermediateAssignment | undefined,
  memberId: string,
  part: MovePart,
): boolean {
  return intermediate?.parts.get(memberId)?.has(part) === true;
}
