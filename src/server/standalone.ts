import { invariant } from '../../machines/model/errors.ts';
import { apiByKey, apis } from '../wire/apis.ts';
import type { VersionRange } from '../wire/versions.ts';
import { bindHandler } from './api-handler.ts';
import { apiVersionsHandler, type Capabilities } from './api-versions.ts';
import type { Handler } from './dispatch.ts';
import type { HandlerDependencies } from './handler-dependencies.ts';
import { handleAlterConfigs, handleIncrementalAlterConfigs } from './handlers/alter-configs.ts';
import { classicMemberHandlers } from './handlers/classic-members.ts';
import { handleDescribe, handleTopologyDescription } from './handlers/describe.ts';
import { handleDescribeConfigs, handleListConfigResources } from './handlers/describe-configs.ts';
import { handleFindCoordinator } from './handlers/find-coordinator.ts';
import { handleDeleteGroups, handleDescribeGroups, handleListGroups } from './handlers/groups.ts';
import { handleHeartbeat, withNoDataNotice } from './handlers/heartbeat.ts';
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

export type Standalone = {
  readonly handlers: ReadonlyMap<number, Handler>;
  readonly capabilities: Capabilities;
};

/**
 * Builds the handler table for standalone mode, in which Headgate appears as a single broker with
 * its own topic catalogue. Record and transaction APIs need an upstream cluster and are not
 * advertised. Requests for other group types get an error response.
 */
export function createStandalone(dependencies: HandlerDependencies): Standalone {
  const heartbeatHandler = handleHeartbeat(dependencies);
  const heartbeats = dependencies.hasUpstream
    ? heartbeatHandler
    : withNoDataNotice(dependencies.log, heartbeatHandler);
  const handlers = new Map<number, Handler>([
    bindHandler('ListOffsets', handleListOffsets(dependencies)),
    bindHandler('Metadata', handleMetadata(dependencies)),
    bindHandler('OffsetCommit', handleOffsetCommit(dependencies)),
    bindHandler('OffsetFetch', handleOffsetFetch(dependencies)),
    bindHandler('FindCoordinator', handleFindCoordinator(dependencies)),
    bindHandler('JoinGroup', handleJoinGroup(dependencies)),
    bindHandler('Heartbeat', handleClassicHeartbeat(dependencies)),
    bindHandler('LeaveGroup', handleLeaveGroup(dependencies)),
    bindHandler('SyncGroup', handleSyncGroup(dependencies)),
    bindHandler('DescribeGroups', handleDescribeGroups(dependencies)),
    bindHandler('ListGroups', handleListGroups(dependencies)),
    bindHandler('CreateTopics', handleCreateTopics(dependencies)),
    bindHandler('DeleteTopics', handleDeleteTopics(dependencies)),
    bindHandler('DescribeConfigs', handleDescribeConfigs(dependencies)),
    bindHandler('AlterConfigs', handleAlterConfigs(dependencies)),
    bindHandler('CreatePartitions', handleCreatePartitions(dependencies)),
    bindHandler('DeleteGroups', handleDeleteGroups(dependencies)),
    bindHandler('IncrementalAlterConfigs', handleIncrementalAlterConfigs(dependencies)),
    bindHandler('ListPartitionReassignments', handleListPartitionReassignments(dependencies)),
    bindHandler('OffsetDelete', handleOffsetDelete(dependencies)),
    bindHandler('DescribeCluster', handleDescribeCluster(dependencies)),
    bindHandler('ConsumerGroupHeartbeat', handleOtherHeartbeat(dependencies)),
    bindHandler('ConsumerGroupDescribe', handleOtherDescribe(dependencies, 'consumer')),
    bindHandler('ListConfigResources', handleListConfigResources(dependencies)),
    bindHandler('DescribeTopicPartitions', handleDescribeTopicPartitions(dependencies)),
    bindHandler('ShareGroupHeartbeat', handleOtherHeartbeat(dependencies)),
    bindHandler('ShareGroupDescribe', handleOtherDescribe(dependencies, 'share')),
    bindHandler('StreamsGroupHeartbeat', heartbeats),
    bindHandler('StreamsGroupDescribe', handleDescribe(dependencies)),
    bindHandler('StreamsGroupTopologyDescriptionUpdate', handleTopologyDescription(dependencies)),
    // A gateway hosts classic members, so these replace the handlers above that reject them.
    ...(dependencies.hasUpstream ? classicMemberHandlers(dependencies) : []),
  ]);
  const saslKeys = dependencies.requiresSasl
    ? [apis.SaslHandshake.key, apis.SaslAuthenticate.key]
    : [];
  const capabilities: Capabilities = {
    versions: new Map([...handlers.keys(), ...saslKeys, apis.ApiVersions.key].map(rangeOf)),
    features: [
      {
        name: 'streams.version',
        supported: { min: 0, max: 1 },
        level: dependencies.streamsEnabled ? 1 : 0,
      },
    ],
    featuresEpoch: 0n,
    clusterId: dependencies.identity.clusterId,
  };
  handlers.set(
    apis.ApiVersions.key,
    apiVersionsHandler(() => capabilities),
  );
  return { handlers, capabilities };
}

/** Advertises every version that the codec supports. */
function rangeOf(key: number): readonly [number, VersionRange] {
  const api = apiByKey(key);
  invariant(api !== undefined, 'every handled API has a schema');
  return [key, { min: api.minVersion, max: api.maxVersion }];
}
