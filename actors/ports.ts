/** The interfaces through which the shards use time, storage, worker threads and the cluster. */

import type { JournalEvent, MemberRef } from '../machines/explain/events.ts';
import type { ApplicationDefaults } from '../machines/model/application-defaults.ts';
import type { GroupProblem, GroupResult } from '../machines/model/assignment.ts';
import type {
  AssignmentAnalysis,
  QualityMetrics,
  TargetReport,
} from '../machines/model/assignment-analysis.ts';
import type { AssignorFallback } from '../machines/model/assignors.ts';
import type { ChangelogQuery, ChangelogSizes } from '../machines/model/changelog-sizes.ts';
import type { Group, GroupState } from '../machines/model/group.ts';
import type { LineFacts } from '../machines/model/line-facts.ts';
import type { Member } from '../machines/model/member.ts';
import type { Line } from '../machines/model/member-steps.ts';
import type { PatternSearch } from '../machines/model/patterns.ts';
import type { GroupSettings } from '../machines/model/settings.ts';
import type { TopicsView } from '../machines/model/topics.ts';
import type { CreatableTopic } from '../machines/model/topology.ts';
import type {
  GroupTransientState,
  MemberTransientState,
} from '../machines/model/transient-state.ts';
import type { GroupRecord } from '../machines/state/records.ts';

/** The source of time and scheduling. Tests substitute a manual clock. */
export interface Clock {
  /** Returns the wall-clock time in milliseconds since the Unix epoch. */
  nowMs(): number;
  /** Returns a time that never decreases. Use it for deadlines and durations. */
  monotonicMs(): number;
  /** Calls back once, after at least `delayMs`. Returns a function that cancels the call. */
  after(delayMs: number, callback: () => void): () => void;
  /** Calls back after pending I/O events have been handled, like `setImmediate`. */
  soon(callback: () => void): void;
}

/** The records of one operation. They are written atomically and share one timestamp. */
export type RecordBatch = {
  readonly shard: number;
  readonly timestampMs: number;
  readonly records: readonly GroupRecord[];
};

/** The reason for a failed append, named after the equivalent error of a Kafka log. */
export type LogErrorName =
  | 'NOT_ENOUGH_REPLICAS'
  | 'REQUEST_TIMED_OUT'
  | 'NOT_LEADER_OR_FOLLOWER'
  | 'KAFKA_STORAGE_ERROR'
  | 'NETWORK_EXCEPTION'
  | 'MESSAGE_TOO_LARGE'
  | 'UNKNOWN_SERVER_ERROR';

/** The error thrown by a {@link RecordLog}. */
export class LogError extends Error {
  override readonly name = 'LogError';
  readonly error: LogErrorName;
  constructor(error: LogErrorName, message: string, options?: { cause: unknown }) {
    super(message, options);
    this.error = error;
  }
}

/**
 * Durable storage for the shards' records. The log may be compacted. If a load delivers several
 * values for one key, the most recent value comes last.
 */
export interface RecordLog {
  /**
   * Checks that a batch can be encoded and is within the size limit, and returns the batch to
   * append. Call this before combining batches, because an append fails as a whole. `append` runs
   * the same check on any batch that was not admitted.
   *
   * @throws {@link LogError} if the batch can never be written.
   */
  admit(batch: RecordBatch): RecordBatch;
  /**
   * Appends batches of one shard in order, each atomically, and resolves when they are durable.
   *
   * Appends may overlap and become durable in call order. If one fails, all later pending appends
   * of that shard fail too, because they may depend on it. Appends made after the rejection is
   * delivered are unaffected. Rejects with {@link LogError}.
   */
  append(batches: readonly RecordBatch[]): Promise<void>;
  /**
   * Passes every record of a shard to `onRecord`. Records of unknown types are skipped and reported
   * to `onUnknown`. Rejects if a record of a known type cannot be decoded.
   */
  load(
    shard: number,
    onRecord: (record: GroupRecord) => void,
    onUnknown: (recordType: number) => void,
  ): Promise<void>;
  close(): Promise<void>;
}

/** The result of a successful assignor run. */
export type AssignedRun = GroupResult & {
  /** Move reasons and quality metrics. Absent if the implementation does not compute them. */
  readonly analysis?: PendingAnalysis;
};

/** An analysis that is still being computed. It resolves to undefined instead of rejecting. */
export type PendingAnalysis = Promise<AssignmentAnalysis | undefined>;

/** Computes assignments off the event loop. */
export interface AssignorPort {
  /** Rejects if the assignor fails, returns an invalid assignment or misses the deadline. */
  assign(problem: GroupProblem, options: { readonly deadlineMs: number }): Promise<AssignedRun>;
  /** Encodes the assignor's input ahead of an expected run, so that the run starts sooner. */
  prepare(problem: GroupProblem): void;
  /** Drops all cached state of a deleted group. */
  forget(groupId: string): void;
}

/** The names of all topics in the cluster. */
export type TopicList = {
  /** Increases whenever the set of names changes. */
  readonly version: number;
  readonly names: readonly string[];
};

/** Provides the cluster's topic metadata. */
export interface TopicsPort {
  /** Returns the latest snapshot. It must be cheap, because every heartbeat calls it. */
  view(): TopicsView;
  /** Reports created, deleted and changed topics, after `view()` reflects the change. */
  onChange(listener: (names: readonly string[]) => void): void;
  /**
   * Fetches the metadata of any of these topics that has not been looked up yet. In standalone mode
   * it resolves immediately. Never rejects.
   *
   * @returns false if a lookup failed. Such a topic is unknown and must not be treated as missing.
   */
  ensureKnown(names: readonly string[]): Promise<boolean>;
  /**
   * Waits a few seconds until each id is either found, or confirmed to be gone (`TopicsView.isGone`).
   * Absent in standalone mode. Never rejects.
   */
  confirmIds?(
    topics: readonly { readonly name: string; readonly topicId: string }[],
  ): Promise<void>;
  /** Whether each topic is known to exist or to be missing. Absent if that is always so. */
  isCached?(names: readonly string[]): boolean;
  /**
   * Lists every topic. As long as this method is called periodically, {@link onChange} reports
   * changes to all topics. Rejects if the cluster does not respond within a few seconds.
   *
   * @param options With `once`, the call neither starts nor prolongs that polling.
   */
  listAll(options?: { readonly once: boolean }): Promise<TopicList>;
}

/** Finds the topics that source topic patterns match, off the event loop. */
export interface PatternsPort {
  /**
   * Matches each pattern against the full name of every topic, and makes the matches available in
   * {@link TopicsPort.view}. Resolves within a few seconds and reports failures in the result.
   *
   * @param groupId If ACLs apply, the search waits for a heartbeat of this group and uses its rights.
   */
  search(patterns: readonly string[], groupId?: string): Promise<PatternSearch>;
}

/** Creates internal topics. Success is visible only through {@link TopicsPort}. */
export interface TopicCreatorPort {
  /** Starts creating the topics, except those that are in progress or failed recently. */
  create(topics: readonly CreatableTopic[], failureTtlMs: number): void;
  /**
   * Describes the topics whose latest creation failed.
   *
   * @param scope `unexpired` omits a failure once its retry is due, as Kafka's heartbeat status does.
   */
  failures(topics: readonly CreatableTopic[], scope?: 'unexpired'): string | undefined;
}

/** Measures changelogs, so that tasks with little state can move without a warm-up. */
export interface ChangelogsPort {
  /** Returns a group's latest result. The object stays the same until it is replaced or expires. */
  sizesOf(groupId: string): ChangelogSizes;
  /**
   * Starts a measurement unless the group has one in progress. If the measurement fails,
   * {@link sizesOf} reports the sizes as unknown.
   */
  measure(groupId: string, query: ChangelogQuery): void;
  /** Returns a lookup of end offsets, which gives undefined if one is unknown. Never rejects. */
  endOffsets(
    groupId: string,
    query: Omit<ChangelogQuery, 'ttlMs'>,
  ): Promise<(partition: ChangelogQuery['partitions'][number]) => bigint | undefined>;
}

/** Ends the transactions that crashed members have left open. */
export interface TransactionsPort {
  /** Starts an abort that nothing waits for. The member's removal must be durable. */
  abort(groupId: string, memberId: string, transactionalId: string): void;
}

/** Settings that may change while the process runs. */
export interface SettingsPort {
  /**
   * Returns a group's effective settings. The object stays the same until a setting changes.
   *
   * @param application Replaces the application's defaults that the group has durably stored.
   */
  group(groupId: string, application?: ApplicationDefaults): GroupSettings;
}

/**
 * The event that triggered a decision. The values are stored and served as JSON, so they must not
 * change. `heard` is a session extension, and `expired` is the periodic offset expiration.
 */
export type DecisionCause =
  | 'join'
  | 'heartbeat'
  | 'leave'
  | 'heard'
  | 'session expired'
  | 'connection closed'
  | 'process silent'
  | 'process restarted'
  | 'rebalance timed out'
  | 'initial delay over'
  | 'target ready'
  | 'topics changed'
  | 'topics searched'
  | 'topics deleted'
  | 'records deleted'
  | 'topology description'
  | 'offset commit'
  | 'offset delete'
  | 'expired'
  | 'delete'
  | 'migration'
  | 'drain'
  | 'load balancing'
  | 'rebalance requested'
  | 'loss accepted'
  | 'classic join'
  | 'identity replaced'
  | 'open transaction'
  /** No decision: the history has seen the last task of a pause run again. */
  | 'tasks resumed'
  /** No decision: the history records the progress of a pause that still lasts. */
  | 'tasks paused'
  /** No decision: Headgate is stopping, and the group's tasks have run until now. */
  | 'coordinator stopped'
  /** No decision: an instance has loaded the group, after a restart, a failover or a move of its shard. */
  | 'coordinator loaded'
  /** No decision: every member has sent a heartbeat since the load, or is gone. */
  | 'members heard'
  /** A wait of a rebalance has begun, ended or changed, and nothing else has happened that is recorded. */
  | 'waits changed'
  // The remaining causes occur only in the entries of classic groups.
  | 'observation started'
  | 'rebalance'
  | 'member removed'
  | 'member replaced';

/**
 * One decision in a group's history. Entries are stored and served as JSON, so the field names are
 * public. `because` holds the lines of the explanation.
 */
export type JournalEntry = {
  readonly groupId: string;
  /** Present if the cluster coordinated the group. Both epochs are then its generation. */
  readonly protocol?: 'classic';
  readonly atMs: number;
  readonly groupEpoch: number;
  readonly assignmentEpoch: number;
  readonly state: GroupState;
  readonly cause: DecisionCause;
  readonly memberId: string | null;
  readonly because: readonly string[];
  /** What each line of `because` is about. Entries from earlier versions lack it. */
  readonly lines?: readonly LineFacts[];
  /** The task movements and quality metrics of a new target assignment. */
  readonly report?: TargetReport;
  /** The decision as structured events. Entries from earlier versions lack `events` and `names`. */
  readonly events?: readonly JournalEvent[];
  /** The display names of the members that the entry mentions, where they differ from the id. */
  readonly names?: readonly MemberRef[];
  /** The display names of the processes that `because` mentions, by process id. */
  readonly processNames?: Readonly<Record<string, string>>;
};

/** A group before and after a decision. Undefined means that the group does not exist. */
export type GroupChange = {
  readonly before: Group | undefined;
  readonly after: Group | undefined;
  /** Why the decision bumped the group epoch, if it did. */
  readonly epochReasons: readonly string[] | undefined;
  readonly transientBefore?: GroupTransientState | undefined;
  readonly transientAfter?: GroupTransientState | undefined;
  /** The time since each removed member was last heard, unless its session has expired. */
  readonly silencesMs?: ReadonlyMap<string, number> | undefined;
};

/** A journal entry in which the steps of members have not been worded yet. */
export type UnwordedEntry = Omit<JournalEntry, 'because'> & { readonly because: readonly Line[] };

/** A journal entry with the change from which its events are derived. The change is not stored. */
export type JournalDraft = UnwordedEntry & { readonly change?: GroupChange };

/** Stores the decision history, bounded by age and size. Writing never delays a response. */
export interface JournalPort {
  write(draft: JournalDraft): void;
  /**
   * Receives a heartbeat that has no entry of its own but may have changed what a rebalance waits for.
   * The draft has the cause `waits changed`, and waits for a pending write as an entry does. Never throws.
   */
  checkWaits?(draft: JournalDraft): void;
  /** Receives each new report that has end offsets, which writes no entry. Never throws. */
  reported?(groupId: string, member: Member, state: MemberTransientState): void;
}

/** Limits how long an instance may serve shards that other instances can take over. */
export interface ShardLease {
  /** Must be cheap, because a shard calls it for every message. */
  isHeld(): boolean;
}

/** Lets components that keep state per group follow the shards of this process. */
export interface ShardWatcher {
  /** Called when a shard has become active, before it serves a request. */
  shardLoaded?(shard: number, groupIds: readonly string[]): void;
  /**
   * Called when a shard has dropped its groups or abandoned a load. The groups still exist, and
   * another instance may already be serving them.
   */
  shardUnloaded?(shard: number, groupIds: readonly string[]): void;
}

/**
 * Receives group states after each commit or load. The gateway uses them to decide when its
 * placeholder member joins or leaves the upstream group (see docs/internals/gateway.md#placeholders).
 */
export interface GroupWatcher extends ShardWatcher {
  groupChanged(groupId: string, state: GroupState): void;
}

/** Records runtime metrics. The methods are cheap and never throw. */
export interface RuntimeMetrics {
  rebalanced(): void;
  offsetsCommitted(count: number): void;
  offsetsDeleted(count: number): void;
  offsetsExpired(count: number): void;
  /** Records the processing time of one scheduler tick. */
  processed(runMs: number): void;
  /** Records the time from applying a write to committing it. */
  committed(waitMs: number): void;
  /** Records the duration of a successful shard load. */
  loaded(ms: number): void;
  /** Records the total time of an assignor run and, if known, its time on the worker thread. */
  assignmentRun(outcome: 'assigned' | 'failed', ms: number, threadMs?: number): void;
  /** Records the quality metrics of an installed target assignment. */
  targetInstalled(quality: QualityMetrics): void;
  /** Records that a built-in assignor ran in place of a custom assignor. */
  fallbackUsed(fallback: AssignorFallback): void;
}

/** A structured logger. Variable data belongs in `fields`, not in `text`. */
export interface Log {
  debug(fields: object, text: string): void;
  info(fields: object, text: string): void;
  warn(fields: object, text: string): void;
  error(fields: object, text: string): void;
}

/** Tells a shard whether a silent member could have been heard, had it been alive. */
export interface ReachabilityPort {
  /**
   * Returns the time since no broker was reachable. It is 0 during such an outage, and infinite if
   * there has been none.
   */
  msSinceAllBrokersDown(): number;
  /**
   * Returns how long every live broker has been reachable, counted from the first contact at the
   * earliest. It is 0 while a broker is unreachable, and infinite in standalone mode.
   */
  msSinceAnyBrokerDown(): number;
  /** Like {@link msSinceAllBrokersDown}, but counted from this instance's first contact at the earliest. */
  clusterReachedForMs(): number;
  /**
   * Returns what may have silenced a live member of the group within the last `periodMs`, as a clause
   * that follows "since". The caller must also check {@link msSinceAllBrokersDown} and
   * {@link msSinceAnyBrokerDown}.
   */
  findDisturbance(groupId: string, periodMs: number): string | undefined;
}
