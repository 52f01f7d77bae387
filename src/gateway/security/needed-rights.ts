/** Applies the table of required rights to the part of a request that the gateway answers itself. */

import type { GroupCoordinator } from '../../../actors/group-coordinator.ts';
import { ApiError } from '../../../machines/model/errors.ts';
import type { Topology } from '../../../machines/model/topology.ts';
import { effectiveTopology } from '../../../machines/topology/resolve-topology.ts';
import { mentionedTopics, validateTopicNames } from '../../../machines/topology/topology.ts';
import { CLUSTER_RESOURCE, type Right } from '../../security/authorize.ts';
import { type ProtectedApi, requiredRights } from '../../security/required-rights.ts';
import { RESOURCE_TYPES } from '../../server/handlers/config-resources.ts';
import type { RequestOf } from '../../wire/apis.ts';
import { altersLocalConfig, describesLocalConfig } from '../handlers/configs.ts';
import { requestedGroups } from '../handlers/offset-fetches.ts';

/** The protected APIs, except those that a gateway leaves to the cluster. */
export type GuardedApi = Exclude<
  ProtectedApi,
  | 'FindCoordinator'
  | 'ShareGroupDescribe'
  | 'Metadata'
  | 'DescribeTopicPartitions'
  | 'ListOffsets'
  | 'CreateTopics'
  | 'CreatePartitions'
  | 'DeleteTopics'
  | 'ListPartitionReassignments'
>;

type Context = {
  readonly api: GuardedApi;
  readonly apiVersion: number;
  readonly coordinator: GroupCoordinator;
  readonly isBootstrap: boolean;
  /** The groups that the cluster has denied. As in Kafka, their topics are not checked. */
  readonly deniedGroups: ReadonlySet<string>;
};

/** For each API, lists the rights to probe. The list is empty if the request is only forwarded. */
export const NEEDED_RIGHTS: {
  readonly [N in GuardedApi]: (body: RequestOf<N>, context: Context) => Right[] | Promise<Right[]>;
} = {
  StreamsGroupHeartbeat: ({ groupId, topology }, { api, deniedGroups }) => [
    ...requiredRights(api, 'GROUP', [groupId]),
    ...requiredRights(
      api,
      'TOPIC',
      topology === null || deniedGroups.has(groupId) ? [] : validTopicNames(topology),
    ),
  ],
  StreamsGroupTopologyDescriptionUpdate: ({ groupId }, { api }) =>
    requiredRights(api, 'GROUP', [groupId]),
  JoinGroup: onLocalGroup,
  SyncGroup: onLocalGroup,
  Heartbeat: onLocalGroup,
  LeaveGroup: onLocalGroup,
  ConsumerGroupHeartbeat: onLocalGroup,
  ShareGroupHeartbeat: onLocalGroup,

  StreamsGroupDescribe({ groupIds }, { api, coordinator, deniedGroups }) {
    const topologies = [...new Set(groupIds)].flatMap((groupId) => {
      const view = deniedGroups.has(groupId) ? undefined : coordinator.view(groupId);
      return (view && effectiveTopology(view.group, view.transient)) ?? [];
    });
    return [
      ...requiredRights(api, 'GROUP', groupIds),
      ...requiredRights(api, 'TOPIC', topologies.flatMap(mentionedTopics)),
    ];
  },
  DescribeGroups: ({ groups }, context) => onLocalGroups(groups, context),
  ConsumerGroupDescribe: ({ groupIds }, context) => onLocalGroups(groupIds, context),
  // The client's own upstream listing decides which groups it sees. See `GroupAdminHandlers`.
  ListGroups: (_, { api, isBootstrap }) =>
    requiredRights(api, 'CLUSTER', isBootstrap ? [CLUSTER_RESOURCE] : []),
  DeleteGroups: ({ groupsNames }, context) => onLocalGroups(groupsNames, context),

  OffsetCommit: onOffsets,
  TxnOffsetCommit: onOffsets,
  OffsetDelete: onOffsets,
  // The offsets come from the cluster, which checks the topics.
  OffsetFetch: (body, context) =>
    onLocalGroups(
      requestedGroups(body, context.apiVersion).map(({ groupId }) => groupId),
      context,
    ),

  DescribeConfigs: (body, context) => (describesLocalConfig(body) ? onConfigs(body, context) : []),
  IncrementalAlterConfigs: (body, context) =>
    altersLocalConfig(body) ? onConfigs(body, context) : [],
  AlterConfigs: onConfigs,
  ListConfigResources: (_, { api }) => requiredRights(api, 'CLUSTER', [CLUSTER_RESOURCE]),
};

/** As in Kafka, an invalid topic name is reported before any topic is authorized. */
function validTopicNames(topology: Topology): readonly string[] {
  try {
    validateTopicNames(topology);
    return mentionedTopics(topology);
  } catch (error) {
    if (error instanceof ApiError) return [];
    throw error;
  }
}

/** A group counts as local while its shard is unavailable, because it may be a streams group. */
async function onLocalGroups(
  groupIds: readonly string[],
  { api, coordinator }: Context,
): Promise<Right[]> {
  const isLocal = await Promise.all(
    groupIds.map(async (groupId) => {
      if (coordinator.view(groupId) !== undefined) return true;
      const { error, state } = await coordinator.streamsGroup(groupId);
      return error !== 'NONE' || state !== undefined;
    }),
  );
  return requiredRights(
    api,
    'GROUP',
    groupIds.filter((_, index) => isLocal[index]),
  );
}

function onLocalGroup(
  { groupId }: { readonly groupId: string },
  context: Context,
): Promise<Right[]> {
  return onLocalGroups([groupId], context);
}

async function onOffsets(
  { groupId, topics }: RequestOf<'OffsetDelete'>,
  context: Context,
): Promise<Right[]> {
  const onGroup = await onLocalGroups([groupId], context);
  if (onGroup.length === 0 || context.deniedGroups.has(groupId)) return onGroup;
  return [
    ...onGroup,
    ...requiredRights(
      context.api,
      'TOPIC',
      topics.map(({ name }) => name),
    ),
  ];
}

/** Topic configs are never local. Broker configs need the right on the cluster. */
function onConfigs(
  { resources }: { readonly resources: readonly { resourceType: number; resourceName: string }[] },
  { api }: Context,
): Right[] {
  const ofType = (type: number) => resources.filter(({ resourceType }) => resourceType === type);
  return [
    ...requiredRights(
      api,
      'GROUP',
      ofType(RESOURCE_TYPES.group).map(({ resourceName }) => resourceName),
    ),
    ...requiredRights(
      api,
      'CLUSTER',
      ofType(RESOURCE_TYPES.broker).map(() => CLUSTER_RESOURCE),
    ),
  ];
}
