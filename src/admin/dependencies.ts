import type {
  DrainCoordinator,
  GroupCoordinator,
  GroupView,
  KnownTopicsCoordinator,
} from '../../actors/group-coordinator.ts';
import type {
  AssignorPort,
  Clock,
  Log,
  SettingsPort,
  TopicCreatorPort,
} from '../../actors/ports.ts';
import type { ShardActor } from '../../actors/shard/shard-actor.ts';
import type { RebalanceOutcome } from '../../machines/admin/rebalance.ts';
import type { HandoverView } from '../../machines/handover/view.ts';
import type { Group } from '../../machines/model/group.ts';
import { shardOf } from '../../machines/model/ids.ts';
import type { Behaviour } from '../../machines/model/profile.ts';
import type { GroupSettings } from '../../machines/model/settings.ts';
import { settingsForStores } from '../../machines/state/reported-stores.ts';
import type { UpstreamTopics } from '../cluster/upstream-topics.ts';
import type { DescriptionReader } from '../description/history.ts';
import type { MigrationAdmin } from '../gateway/migration/status.ts';
import type { ClassicHistory } from '../history/classic/classic-history.ts';
import type { JoinRefusals } from '../history/join-refusals.ts';
import type { HistoryRecorder } from '../history/recorder.ts';
import type { LagReader } from '../lag/ports.ts';
import type { HostPort } from '../lib/host-port.ts';
import type { ConfigResources } from '../server/ports.ts';
import type { JournalReader } from '../store/journal/journal-reader.ts';
import type { TopicLookup } from '../topology-view/view.ts';
import type { Outage } from '../upstream/cluster-monitor.ts';
import type { GroupObserver } from './api/diagnosis/group-observer.ts';
import type { LiveUpdates } from './api/live-updates.ts';
import type { BackupSource } from './backup-stream.ts';
import type { HttpResponse } from './route.ts';

export type InspectedShard = Pick<
  ShardActor,
  'shard' | 'state' | 'timers' | 'transitions' | 'limits' | 'committedEntry'
>;

export type { Outage };

/** The components of this instance that the admin routes use. */
export type AdminDependencies = {
  readonly coordinator: Pick<GroupCoordinator, 'groupIds' | 'view' | 'problem' | 'shards'>;
  readonly shards: readonly InspectedShard[];
  readonly drains: DrainCoordinator;
  readonly rebalance: (groupId: string) => Promise<RebalanceOutcome>;
  readonly acceptLoss: KnownTopicsCoordinator['acceptLoss'];
  readonly settings: SettingsPort;
  readonly groupConfigs?: Pick<ConfigResources, 'describe'>;
  readonly behaviour: Behaviour;
  readonly drainExpiryMs: number;
  readonly history: Pick<
    HistoryRecorder,
    'subscribe' | 'recentPauses' | 'unrecordedPauses' | 'loadedAtMs' | 'failures'
  >;
  readonly journal: JournalReader;
  readonly topics: TopicLookup & Partial<Pick<UpstreamTopics, 'authorizationFailure'>>;
  readonly topicCreator: Pick<TopicCreatorPort, 'failures'>;
  readonly pool: Pick<AssignorPort, 'assign' | 'forget'>;
  readonly lag: LagReader;
  /** Undefined in standalone mode, as is `classic`. */
  readonly migrations?: MigrationAdmin | undefined;
  readonly classic?:
    | Pick<ClassicHistory, 'groupIds' | 'subjectIds' | 'group' | 'subject'>
    | undefined;
  /** Undefined if topology descriptions are disabled. */
  readonly descriptions?: DescriptionReader | undefined;
  readonly refusals?: Pick<JoinRefusals, 'latest'> | undefined;
  readonly observer?: Pick<GroupObserver, 'of'> | undefined;
  /** Undefined if the store is in memory. */
  readonly backup?: BackupSource | undefined;
  /** Follows the changes of all instances, for the consoles that are connected to this one. */
  readonly live: Pick<LiveUpdates<HttpResponse>, 'subscribe' | 'share'>;
  readonly metrics: { readonly contentType: string; text(): Promise<string> };
  /** Whether the gateway can reach its cluster. Always true in standalone mode. */
  readonly upstreamReached: () => boolean;
  /** Undefined in standalone mode. */
  readonly outage?: (() => Outage) | undefined;
  /** Whether this instance has joined the others and is not stopping. Undefined with a local store. */
  readonly hasJoined?: () => boolean | undefined;
  /** The advertised addresses, starting with the bootstrap address. */
  readonly addresses: () => readonly HostPort[];
  readonly clock: Clock;
  readonly log: Log;
};

export function shardFor(groupId: string, shards: readonly InspectedShard[]): InspectedShard {
  return shards[shardOf(groupId, shards.length)] as InspectedShard;
}

/** Returns a group's settings as its decisions use them, which a custom store restricts. */
export function settingsInEffect(
  group: Group,
  { settings }: Pick<AdminDependencies, 'settings'>,
): GroupSettings {
  return settingsForStores(group, settings.group(group.groupId));
}

/** Adds the time and the settings that the holds of a group depend on. */
export function handoverView(
  { group, transient, ownDelayMs, grantObstacle }: GroupView,
  { behaviour, settings, clock }: Pick<AdminDependencies, 'behaviour' | 'settings' | 'clock'>,
): HandoverView {
  const context = {
    behaviour,
    settings: settingsInEffect(group, { settings }),
    nowMs: clock.nowMs(),
    ownDelayMs,
    grantObstacle,
  };
  return { group, transient, context };
}
