/** How a gateway authorizes the part of each request that it answers itself. */

import type { GroupCoordinator } from '../../../actors/group-coordinator.ts';
import { truncateList } from '../../../machines/lib/truncate-list.ts';
import { ApiError } from '../../../machines/model/errors.ts';
import type { Topology } from '../../../machines/model/topology.ts';
import { effectiveTopology } from '../../../machines/topology/resolve-topology.ts';
import { mentionedTopics, validateTopicNames } from '../../../machines/topology/topology.ts';
import { CLUSTER_RESOURCE, type ResourceType, type Right } from '../../security/authorize.ts';
import { type GroupApi, requiredRights } from '../../server/api-traits.ts';
import type { IncomingRequest } from '../../server/dispatch.ts';
import { RESOURCE_TYPES } from '../../server/handlers/config-resources.ts';
import type { RequestOf, ResponseInput, ResponseOf } from '../../wire/apis.ts';
import { perPartition } from '../../wire/error-response.ts';
import { ERROR_CODES } from '../../wire/errors.ts';
import { delayDeniedUpdate } from '../direct/denied-update.ts';
import { altersLocalConfig, describesLocalConfig } from '../handlers/configs.ts';
import { requestedGroups } from '../handlers/offset-fetches.ts';
import type { ClusterAuthorizer } from './cluster-authorizer.ts';

const { GROUP_AUTHORIZATION_FAILED, TOPIC_AUTHORIZATION_FAILED } = ERROR_CODES;

type Context = {
  readonly api: GroupApi;
  readonly apiVersion: number;
  readonly coordinator: GroupCoordinator;
  readonly isBootstrap: boolean;
  /** The groups that the cluster has denied. As in Kafka, their topics are not checked. */
  readonly deniedGroups: ReadonlySet<string>;
};

type DenialContext = {
  readonly coordinator: GroupCoordinator;
  readonly authorizer: Pick<ClusterAuthorizer, 'deniesTransactionalId'>;
  readonly request: IncomingRequest;
};

type AccessRule<N extends GroupApi> = {
  /** Lists the rights to probe. The list is empty if the request is only forwarded. */
  readonly rights: (body: RequestOf<N>, context: Context) => Right[] | Promise<Right[]>;
  /**
   * Responds to a request that lacks some rights, or returns the error code for the whole request.
   * `handle` runs the handler on the part of the request that is allowed.
   *
   * A denial may be left to the handler only if that consults the authorizer before it acts or
   * reveals the state of a group.
   */
  readonly deny:
    | 'in the handler'
    | ((
        body: RequestOf<N>,
        denied: readonly Right[],
        handle: (allowed: RequestOf<N>) => Promise<ResponseOf<N>>,
        context: DenialContext,
      ) => number | Promise<number | ResponseInput<N>>);
  /**
   * Whether the rights are determined again after the groups have been probed. A request can need
   * more if one of its groups is created meanwhile, and a handler denies a right that was not probed.
   */
  readonly isRechecked: boolean;
};

export const ACCESS_RULES: { readonly [N in GroupApi]: AccessRule<N> } = {
  StreamsGroupHeartbeat: { rights: onStreamsMember, deny: denyStreamsMember, isRechecked: false },
  StreamsGroupTopologyDescriptionUpdate: {
    rights: ({ groupId }, { api }) => requiredRights(api, 'GROUP', [groupId]),
    deny: 'in the handler',
    isRechecked: false,
  },
  JoinGroup: { rights: onLocalGroup, deny: denyRequest, isRechecked: false },
  SyncGroup: { rights: onLocalGroup, deny: denyRequest, isRechecked: false },
  Heartbeat: { rights: onLocalGroup, deny: denyRequest, isRechecked: false },
  LeaveGroup: { rights: onLocalGroup, deny: denyRequest, isRechecked: false },
  ConsumerGroupHeartbeat: { rights: onLocalGroup, deny: denyRequest, isRechecked: false },
  ShareGroupHeartbeat: { rights: onLocalGroup, deny: denyRequest, isRechecked: false },

  StreamsGroupDescribe: {
    rights: onGroupsAndTopologies,
    deny: 'in the handler',
    isRechecked: true,
  },
  DescribeGroups: {
    rights: ({ groups }, context) => onLocalGroups(groups, context),
    deny: 'in the handler',
    isRechecked: true,
  },
  ConsumerGroupDescribe: {
    rights: ({ groupIds }, context) => onLocalGroups(groupIds, context),
    deny: 'in the handler',
    isRechecked: true,
  },
  // The client's own upstream listing decides which groups it sees. See `GroupAdminHandlers`.
  ListGroups: {
    rights: (_, { api, isBootstrap }) =>
      requiredRights(api, 'CLUSTER', isBootstrap ? [CLUSTER_RESOURCE] : []),
    deny: 'in the handler',
    isRechecked: false,
  },
  DeleteGroups: {
    rights: ({ groupsNames }, context) => onLocalGroups(groupsNames, context),
    deny: async (body, denied, handle) => {
      const groupIds = namesOf(denied, 'GROUP');
      const response = await handle({
        groupsNames: body.groupsNames.filter((id) => !groupIds.has(id)),
      });
      return { ...response, results: [...groupDenials(groupIds), ...response.results] };
    },
    isRechecked: true,
  },

  OffsetCommit: { rights: onOffsets, deny: denyOffsets, isRechecked: false },
  TxnOffsetCommit: {
    rights: onOffsets,
    // Kafka checks the transactional id first. An allowed commit meets that check when it is forwarded.
    deny: async (body, denied, handle, { authorizer, request }) =>
      namesOf(denied, 'GROUP').size > 0 && (await authorizer.deniesTransactionalId(request, body))
        ? ERROR_CODES.TRANSACTIONAL_ID_AUTHORIZATION_FAILED
        : denyOffsets(body, denied, handle),
    isRechecked: false,
  },
  OffsetDelete: { rights: onOffsets, deny: denyOffsets, isRechecked: false },
  // The offsets come from the cluster, which checks the topics.
  OffsetFetch: {
    rights: (body, context) =>
      onLocalGroups(
        requestedGroups(body, context.apiVersion).map(({ groupId }) => groupId),
        context,
      ),
    deny: async (body, denied, handle) => {
      const groupIds = namesOf(denied, 'GROUP');
      const groups = body.groups.filter(({ groupId }) => !groupIds.has(groupId));
      if (groups.length === 0) return GROUP_AUTHORIZATION_FAILED;
      const response = await handle({ ...body, groups });
      return { ...response, groups: [...groupDenials(groupIds), ...response.groups] };
    },
    isRechecked: false,
  },

  DescribeConfigs: {
    rights: (body, context) => (describesLocalConfig(body) ? onConfigs(body, context) : []),
    deny: 'in the handler',
    isRechecked: false,
  },
  IncrementalAlterConfigs: {
    rights: (body, context) => (altersLocalConfig(body) ? onConfigs(body, context) : []),
    deny: 'in the handler',
    isRechecked: false,
  },
  AlterConfigs: { rights: onConfigs, deny: 'in the handler', isRechecked: false },
  ListConfigResources: {
    rights: (_, { api }) => requiredRights(api, 'CLUSTER', [CLUSTER_RESOURCE]),
    deny: 'in the handler',
    isRechecked: false,
  },
};

function onStreamsMember(
  { groupId, topology }: RequestOf<'StreamsGroupHeartbeat'>,
  { api, deniedGroups }: Context,
): Right[] {
  const topics = topology === null || deniedGroups.has(groupId) ? [] : validTopicNames(topology);
  return [...requiredRights(api, 'GROUP', [groupId]), ...requiredRights(api, 'TOPIC', topics)];
}

function onGroupsAndTopologies(
  { groupIds }: RequestOf<'StreamsGroupDescribe'>,
  { api, coordinator, deniedGroups }: Context,
): Right[] {
  const topologies = [...new Set(groupIds)].flatMap((groupId) => {
    const view = deniedGroups.has(groupId) ? undefined : coordinator.view(groupId);
    return (view && effectiveTopology(view.group, view.transient)) ?? [];
  });
  return [
    ...requiredRights(api, 'GROUP', groupIds),
    ...requiredRights(api, 'TOPIC', topologies.flatMap(mentionedTopics)),
  ];
}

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

async function denyStreamsMember(
  body: RequestOf<'StreamsGroupHeartbeat'>,
  denied: readonly Right[],
  _handle: unknown,
  { coordinator, request }: DenialContext,
): Promise<number | ResponseInput<'StreamsGroupHeartbeat'>> {
  const code = denyRequest(body, denied);
  if (code !== TOPIC_AUTHORIZATION_FAILED) return code;
  const detail = `DESCRIBE is not authorized on ${truncateList([...namesOf(denied, 'TOPIC')])}`;
  request.explainRefusal?.(detail);
  const errorMessage = await delayDeniedUpdate(coordinator, request, body, detail);
  if (errorMessage === undefined) return code;
  return { errorCode: ERROR_CODES.COORDINATOR_LOAD_IN_PROGRESS, errorMessage };
}

function denyRequest(_: unknown, denied: readonly Right[]): number {
  return namesOf(denied, 'GROUP').size > 0
    ? GROUP_AUTHORIZATION_FAILED
    : TOPIC_AUTHORIZATION_FAILED;
}

async function denyOffsets<Body extends RequestOf<'OffsetDelete'>>(
  body: Body,
  denied: readonly Right[],
  handle: (allowed: Body) => Promise<Pick<ResponseOf<'OffsetDelete'>, 'topics'>>,
) {
  if (namesOf(denied, 'GROUP').size > 0) return GROUP_AUTHORIZATION_FAILED;
  const names = namesOf(denied, 'TOPIC');
  const forbidden = body.topics.filter(({ name }) => names.has(name));
  const response = await handle({
    ...body,
    topics: body.topics.filter(({ name }) => !names.has(name)),
  });
  return {
    ...response,
    topics: [...perPartition(forbidden, TOPIC_AUTHORIZATION_FAILED), ...response.topics],
  };
}

function groupDenials(groupIds: ReadonlySet<string>) {
  return [...groupIds].map((groupId) => ({ groupId, errorCode: GROUP_AUTHORIZATION_FAILED }));
}

function namesOf(rights: readonly Right[], type: ResourceType): ReadonlySet<string> {
  return new Set(rights.filter((right) => right.type === type).map(({ name }) => name));
}
