import { invariant } from '../../machines/model/errors.ts';
import { apiByKey, apis } from '../wire/apis.ts';
import type { VersionRange } from '../wire/versions.ts';
import { bindHandlers } from './api-handler.ts';
import type { ProtectedApi } from './api-traits.ts';
import { apiVersionsHandler, type Capabilities } from './api-versions.ts';
import type { HandlerDependencies } from './handler-dependencies.ts';
import type { HandlerTable } from './handler-table.ts';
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

/** Transactions exist only in an upstream cluster. */
type LocalApi = Exclude<ProtectedApi, 'TxnOffsetCommit'> | 'DescribeCluster';

export type Standalone = {
  readonly handlers: HandlerTable;
  readonly capabilities: Capabilities;
};

/**
 * Builds the handler table for standalone mode, in which Headgate appears as a single broker with
 * its own topic catalogue. Record and transaction APIs need an upstream cluster and are not
 * advertised. Requests for other group types get an error response. A gateway uses the same table
 * as its local stage.
 */
export function createStandalone(dependencies: HandlerDependencies): Standalone {
  const heartbeatHandler = handleHeartbeat(dependencies);
  const heartbeats = dependencies.hasUpstream
    ? heartbeatHandler
    : withNoDataNotice(dependencies.log, heartbeatHandler);
  // Only a gateway hosts classic members.
  const classic = dependencies.hasUpstream
    ? classicMemberHandlers(dependencies)
    : {
        JoinGroup: handleJoinGroup(dependencies),
        Heartbeat: handleClassicHeartbeat(dependencies),
        LeaveGroup: handleLeaveGroup(dependencies),
        SyncGroup: handleSyncGroup(dependencies),
      };
  const handlers = new Map(
    bindHandlers<LocalApi>({
      ...classic,
      ListOffsets: handleListOffsets(dependencies),
      Metadata: handleMetadata(dependencies),
      OffsetCommit: handleOffsetCommit(dependencies),
      OffsetFetch: handleOffsetFetch(dependencies),
      FindCoordinator: handleFindCoordinator(dependencies),
      DescribeGroups: handleDescribeGroups(dependencies),
      ListGroups: handleListGroups(dependencies),
      CreateTopics: handleCreateTopics(dependencies),
      DeleteTopics: handleDeleteTopics(dependencies),
      DescribeConfigs: handleDescribeConfigs(dependencies),
      AlterConfigs: handleAlterConfigs(dependencies),
      CreatePartitions: handleCreatePartitions(dependencies),
      DeleteGroups: handleDeleteGroups(dependencies),
      IncrementalAlterConfigs: handleIncrementalAlterConfigs(dependencies),
      ListPartitionReassignments: handleListPartitionReassignments(dependencies),
      OffsetDelete: handleOffsetDelete(dependencies),
      DescribeCluster: handleDescribeCluster(dependencies),
      ConsumerGroupHeartbeat: handleOtherHeartbeat(dependencies),
      ConsumerGroupDescribe: handleOtherDescribe(dependencies, 'consumer'),
      ListConfigResources: handleListConfigResources(dependencies),
      DescribeTopicPartitions: handleDescribeTopicPartitions(dependencies),
      ShareGroupHeartbeat: handleOtherHeartbeat(dependencies),
      ShareGroupDescribe: handleOtherDescribe(dependencies, 'share'),
      StreamsGroupHeartbeat: heartbeats,
      StreamsGroupDescribe: handleDescribe(dependencies),
      StreamsGroupTopologyDescriptionUpdate: handleTopologyDescription(dependencies),
    }),
  );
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
