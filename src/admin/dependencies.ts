import type { GroupCoordinator } from '../../actors/group-coordinator.ts';
import type {
  AssignorPort,
  Clock,
  Log,
  SettingsPort,
  TopicCreatorPort,
} from '../../actors/ports.ts';
import type { ShardActor } from '../../actors/shard/shard-actor.ts';
import { shardOf } from '../../machines/model/ids.ts';
import type { Behaviour } from '../../machines/model/profile.ts';
import type { MigrationAdmin } from '../gateway/migration/status.ts';
import type { ClassicHistory } from '../history/classic/classic-history.ts';
import type { HistoryRecorder } from '../history/recorder.ts';
import type { JournalReader } from '../store/journal/journal-reader.ts';
import type { LagReader } from '../upstream/group-lag.ts';

export type InspectedShard = Pick<ShardActor, 'shard' | 'state' | 'timers' | 'transitions'>;

/** The components that the routes under `/api/` read. */
export type ApiDependencies = {
  readonly coordinator: Pick<GroupCoordinator, 'groupIds' | 'view' | 'problem' | 'shards'>;
  readonly shards: readonly InspectedShard[];
  readonly settings: SettingsPort;
  readonly behaviour: Behaviour;
  readonly drainExpiryMs: number;
  readonly history: Pick<HistoryRecorder, 'subscribe'>;
  readonly journal: Pick<JournalReader, 'read'>;
  readonly topicCreator: Pick<TopicCreatorPort, 'failures'>;
  readonly pool: Pick<AssignorPort, 'assign' | 'forget'>;
  /** Undefined in standalone mode, where topics hold no records. */
  readonly readLag: LagReader | undefined;
  readonly migrations?: MigrationAdmin | undefined;
  readonly classic?: Pick<ClassicHistory, 'groupIds' | 'group'> | undefined;
  readonly clock: Clock;
  readonly log: Log;
};

export function shardFor(groupId: string, shards: readonly InspectedShard[]): InspectedShard {
  return shards[shardOf(groupId, shards.length)] as InspectedShard;
}
