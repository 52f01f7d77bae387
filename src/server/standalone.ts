import { invariant } from '../../machines/model/errors.ts';
import { apiByKey, apis } from '../wire/apis.ts';
import { bind } from './answering.ts';
import type { Abilities } from './api-versions.ts';
import { apiVersionsHandler } from './api-versions.ts';
import type { Handler, VersionRange } from './dispatch.ts';
import type { HandlerDependencies } from './handler-dependencies.ts';
import { handleAlterConfigs, handleIncrementalAlterConfigs } from './handlers/alter-configs.ts';
import { handleDescribe, handleTopologyDescription } from './handlers/describe.ts';
import { handleDescribeConfigs, handleListConfigResources } from './handlers/describe-configs.ts';
import { handleFindCoordinator } from './handlers/find-coordinator.ts';
import { handleDeleteGroups, handleDescribeGroups, handleListGroups } from './handlers/groups.ts';
import { handleHeartbeat, warnOfNoData } from './handlers/heartbeat.ts';
import { handleListOffsets } from './handlers/list-offsets.ts';
import {
  handleDescribeCluster,
  handleDescribeTopicPartitions,
  handleMetadata,
} from './handlers/metadata.ts';
import { handleOffsetCommit } from './handlers/offset-commit.ts';
import { handleOffsetDelete } from './handlers/offset-delete.ts';
import { handleOffsetFetch } from './handlers/offset-fetch.ts';
import {
  handleClassicHeartbeat,
  handleJoinGroup,
  handleLeaveGroup,
  handleOtherDescribe,
  handleOtherHeartbeat,
  handleSyncGroup,
} from './handlers/other-groups.ts';
import {
  handleCreatePartitions,
  handleCreateTopics,
  handleDeleteTopics,
  handleListPartitionReassignments,
} from './handlers/topics.ts';

/** Everything a standalone coordinator serves and says of itself. */
export type Standalone = {
  readonly handlers: ReadonlyMap<number, Handler>;
  readonly abilities: Abilities;
};

/**
 * The APIs of a coordinator that is the only broker its clients see, over its own topic catalogue. What carries records
 * or transactions is not served: that needs a cluster behind it. Groups of other types are not coordinated, but their
 * members are told so.
 *
 * Source: wire.md 2.4, S.
 */
export function createStandalone(parts: HandlerDependencies): Standalone {
  const answered = handleHeartbeat(parts);
  const heartbeats = parts.carriesData ? answered : warnOfNoData(parts.log, answered);
  const handlers = new Map<number, Handler>([
    bind('ListOffsets', handleListOffsets(parts)),
    bind('Metadata', handleMetadata(parts)),
    bind('OffsetCommit', handleOffsetCommit(parts)),
    bind('OffsetFetch', handleOffsetFetch(parts)),
    bind('FindCoordinator', handleFindCoordinator(parts)),
    bind('JoinGroup', handleJoinGroup(parts)),
    bind('Heartbeat', handleClassicHeartbeat(parts)),
    bind('LeaveGroup', handleLeaveGroup(parts)),
    bind('SyncGroup', handleSyncGroup(parts)),
    bind('DescribeGroups', handleDescribeGroups(parts)),
    bind('ListGroups', handleListGroups(parts)),
    bind('CreateTopics', handleCreateTopics(parts)),
    bind('DeleteTopics', handleDeleteTopics(parts)),
    bind('DescribeConfigs', handleDescribeConfigs(parts)),
    bind('AlterConfigs', handleAlterConfigs(parts)),
    bind('CreatePartitions', handleCreatePartitions(parts)),
    bind('DeleteGroups', handleDeleteGroups(parts)),
    bind('IncrementalAlterConfigs', handleIncrementalAlterConfigs(parts)),
    bind('ListPartitionReassignments', handleListPartitionReassignments()),
    bind('OffsetDelete', handleOffsetDelete(parts)),
    bind('DescribeCluster', handleDescribeCluster(parts)),
    bind('ConsumerGroupHeartbeat', handleOtherHeartbeat(parts)),
    bind('ConsumerGroupDescribe', handleOtherDescribe(parts, 'consumer')),
    bind('ListConfigResources', handleListConfigResources(parts)),
    bind('DescribeTopicPartitions', handleDescribeTopicPartitions(parts)),
    bind('ShareGroupHeartbeat', handleOtherHeartbeat(parts)),
    bind('ShareGroupDescribe', handleOtherDescribe(parts, 'share')),
    bind('StreamsGroupHeartbeat', heartbeats),
    bind('StreamsGroupDescribe', handleDescribe(parts)),
    bind('StreamsGroupTopologyDescriptionUpdate', handleTopologyDescription(parts)),
  ]);
  const abilities: Abilities = {
    versions: new Map([...handlers.keys(), apis.ApiVersions.key].map(rangeOf)),
    features: [
      {
        name: 'streams.version',
        supported: { min: 0, max: 1 },
        level: parts.streamsEnabled ? 1 : 0,
      },
    ],
    featuresEpoch: 0n,
    clusterId: parts.identity.clusterId,
  };
  handlers.set(
    apis.ApiVersions.key,
    apiVersionsHandler(() => abilities),
  );
  return { handlers, abilities };
}

/** All versions that can be read and written are served. */
function rangeOf(key: number): readonly [number, VersionRange] {
  const api = apiByKey(key);
  invariant(api !== undefined, 'every handler here is bound to an API of the codec');
  return [key, { min: api.minVersion, max: api.maxVersion }];
}
