import type { ApplicationDefaults } from '../machines/model/application-defaults.ts';
import type { GroupLimits, LimitsView } from '../machines/model/group-limits.ts';
import type { Behaviour } from '../machines/model/profile.ts';
import type { CoordinatorSettings } from '../machines/model/settings.ts';
import type { CreatableTopic } from '../machines/model/topology.ts';
import type { DecisionContext } from '../machines/state/decision.ts';
import type { MemoryBudget } from './memory-budget.ts';
import type {
  AssignorPort,
  ChangelogsPort,
  Clock,
  GroupWatcher,
  JournalPort,
  Log,
  PatternsPort,
  ReachabilityPort,
  RecordLog,
  RuntimeMetrics,
  SettingsPort,
  ShardLease,
  ShardWatcher,
  TopicCreatorPort,
  TopicsPort,
  TransactionsPort,
} from './ports.ts';
import type { Scheduler } from './runtime/scheduler.ts';
import type { Stalls } from './runtime/stalls.ts';

/** The external services (see `ports.ts`) and process-wide settings that the shards depend on. */
export type ShardOptions = {
  readonly clock: Clock;
  readonly recordLog: RecordLog;
  /** Present only if other instances share the record log. */
  readonly lease?: ShardLease | undefined;
  readonly assignor: AssignorPort;
  readonly topics: TopicsPort;
  readonly patterns: PatternsPort;
  readonly topicCreator: TopicCreatorPort;
  /** Absent in standalone mode, which has no topic data to measure. */
  readonly changelogs?: ChangelogsPort | undefined;
  /** Absent in standalone mode, which has no transactions. */
  readonly transactions?: TransactionsPort | undefined;
  /** If absent, the brokers count as always reachable, and the server reports no disturbance. */
  readonly reachability?: ReachabilityPort | undefined;
  readonly grantObstacle?: DecisionContext['grantObstacle'];
  /** The pauses of this process. If absent, they count as silence of the members. */
  readonly pauses?: Pick<Stalls, 'remainingGraceMs' | 'recentMs'> | undefined;
  readonly settings: SettingsPort;
  readonly journal: JournalPort;
  readonly watcher: GroupWatcher;
  readonly metrics: RuntimeMetrics;
  readonly log: Log;
  readonly behaviour: Behaviour;
  readonly coordinator: CoordinatorSettings;
  /** If absent, the size and number of groups are unlimited. */
  readonly groupLimits?: GroupLimits & { readonly memory: MemoryBudget };
  /** Returns why the process cannot load more state, if its heap is nearly full. */
  readonly findHeapShortage?: (() => string | undefined) | undefined;
  /** `offsets.topic.num.partitions` */
  readonly shardCount: number;
  /** `mailbox.max` */
  readonly mailboxMax: number;
  /** `assignor.run.timeout.ms` */
  readonly assignorRunTimeoutMs: number;
  /** `offsets.commit.timeout.ms` */
  readonly commitTimeoutMs: number;
  /** `handover.members.max` */
  readonly shortIntervalMembersMax: number;
  /** `offsets.retention.check.interval.ms` */
  readonly offsetsRetentionCheckMs: number;
};

/** The options and runtime state shared by all shards of a process. */
export type ShardEnvironment = ShardOptions & {
  readonly limits: LimitsView | undefined;
  readonly scheduler: Scheduler;
  readonly shardWatchers: ShardWatcher[];
  /** The number of members on the short heartbeat interval, across all shards. */
  readonly shortIntervalMembers: { count: number };
  /**
   * Returns a new incarnation number, unique within the process. A group gets a new one when it is
   * recreated or rolled back. Background jobs carry the number, so stale results can be dropped.
   */
  readonly nextIncarnation: () => number;
  /** The waits of heartbeats for their shard, and of responses for their write. */
  readonly backlog: Stalls;
  readonly ownDelayMs: (periodMs: number) => number;
  readonly creationFailures: (topics: readonly CreatableTopic[]) => string | undefined;
};

/**
 * Collects the inputs that a decision may read in addition to the group itself.
 *
 * @param loading The application's defaults of a group that its shard has not published yet.
 */
export function createDecisionContext(
  groupId: string,
  env: ShardEnvironment,
  loading?: ApplicationDefaults,
): DecisionContext {
  return {
    nowMs: env.clock.nowMs(),
    settings: env.settings.group(groupId, loading),
    settingsWith: (application) => env.settings.group(groupId, application),
    coordinator: env.coordinator,
    limits: env.limits,
    behaviour: env.behaviour,
    topics: env.topics.view(),
    changelogSizes: env.changelogs?.sizesOf(groupId),
    freshIncarnation: env.nextIncarnation(),
    mayShortenInterval: env.shortIntervalMembers.count < env.shortIntervalMembersMax,
    creationFailures: env.creationFailures,
    ownDelayMs: env.ownDelayMs,
    grantObstacle: env.grantObstacle,
  };
}
