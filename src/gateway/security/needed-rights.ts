/** Applies the table of required rights to the part of a request that the gateway answers itself. */

import type { GroupCoordinator } from '../../../actors/group-coordinator.ts';
import { ApiError } from '../../../machines/model/errors.ts';
import type { Topology } from '../../../machines/model/topology.ts';
import { effectiveTopology } from '../../../machines/topology/resolve-topology.ts';
import { mentionedTopics, validateTopicNames } from '../../../machines/topology/topology.ts';
import {
  CLUSTER_RESOURCE,
  OPERATIONS_BY_RESOURCE_TYPE,
  type Right,
} from '../../security/authorize.ts';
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
  /** Probes rights that can make others unnecessary, and resolves to whether all are allowed. */
  readonly holds: (rights: readonly Right[]) => Promise<boolean>;
};

/** For each API, lists the rights to probe. The list is empty if the request is only forwarded. */
export const NEEDED_RIGHTS: {
  readonly [N in GuardedApi]: (body: RequestOf<N>, context: Context) => Right[] | Promise<Right[]>;
} = {
  StreamsGroupHeartbeat: ({ groupId, topology }, { api }) => [
    ...requiredRights(api, 'GROUP', [groupId]),
    ...requiredRights(api, 'TOPIC', topology === null ? [] : validTopicNames(topology)),
  ],
  StreamsGroupTopologyDescriptionUpdate: ({ groupId }, { api }) =>
    requiredRights(api, 'GROUP', [groupId]),
  JoinGroup: onLocalGroup,
  SyncGroup: onLocalGroup,
  Heartbeat: onLocalGroup,
  LeaveGroup: onLocalGroup,
  ConsumerGroupHeartbeat: onLocalGroup,
  ShareGroupHeartbeat: onLocalGroup,

  StreamsGroupDescribe({ groupIds, includeAuthorizedOperations }, { api, coordinator }) {
    const views = [...new Set(groupIds)].flatMap((groupId) => coordinator.view(groupId) ?? []);
    const topologies = views.flatMap(
      ({ group, transient }) => effectiveTopology(group, transient) ?? [],
    );
    return [
      ...requiredRights(api, 'GROUP', groupIds),
      ...requiredRights(api, 'TOPIC', topologies.flatMap(mentionedTopics)),
      ...(includeAuthorizedOperations
        ? otherOperations(views.map(({ group }) => group.groupId))
        : []),
    ];
  },
  async DescribeGroups({ groups, includeAuthorizedOperations }, context) {
    const rights = await onLocalGroups(groups, context);
    return includeAuthorizedOperations
      ? [...rights, ...otherOperations(rights.map(({ name }) => name))]
      : rights;
  },
  ConsumerGroupDescribe: ({ groupIds }, context) => onLocalGroups(groupIds, context),
  async ListGroups(_, { api, coordinator, holds }) {
    const onCluster = requiredRights(api, 'CLUSTER', [CLUSTER_RESOURCE]);
    return (await holds(onCluster))
      ? onCluster
      : [...onCluster, ...requiredRights(api, 'GROUP', coordinator.groupIds())];
  },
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
  if (onGroup.length === 0) return [];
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

/** Returns the rights besides DESCRIBE that make up a group's AuthorizedOperations field. */
function otherOperations(groupIds: readonly string[]): Right[] {
  return OPERATIONS_BY_RESOURCE_TYPE.GROUP.filter((operation) => operation !== 'DESCRIBE').flatMap(
    (operation) => groupIds.map((name): Right => ({ operation, type: 'GROUP', name })),
  );
}
