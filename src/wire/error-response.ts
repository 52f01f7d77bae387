import type { ApiName, RequestOf, ResponseInput } from './apis.ts';
import { MIN_VERSION_WITH_NULL_PROTOCOL } from './messages/join-group.ts';
import {
  OFFSET_FETCH_GROUP_ERROR_SINCE,
  OFFSET_FETCH_GROUPS_SINCE,
} from './messages/offset-fetch.ts';

/** The message is left out of a response that has no field for it. */
export type RequestError = { readonly errorCode: number; readonly errorMessage: string | null };

/** `body` is called only if the response repeats entries of the request. */
type FailedRequest<N extends ApiName> = { readonly apiVersion: number; body(): RequestOf<N> };

type Builders<Api extends ApiName> = {
  readonly [N in Api]: (request: FailedRequest<N>, error: RequestError) => ResponseInput<N>;
};
type Topics = RequestOf<'OffsetDelete'>['topics'];
type Resources = readonly { readonly resourceType: number; readonly resourceName: string }[];

const NO_OFFSET = -1n;

const BUILDERS = defineBuilders({
  StreamsGroupHeartbeat: atTopLevel,
  StreamsGroupTopologyDescriptionUpdate: atTopLevel,
  JoinGroup: ({ apiVersion }, error) => ({
    ...error,
    protocolName: apiVersion >= MIN_VERSION_WITH_NULL_PROTOCOL ? null : '',
  }),
  SyncGroup: atTopLevel,
  Heartbeat: atTopLevel,
  LeaveGroup: atTopLevel,
  ConsumerGroupHeartbeat: atTopLevel,
  ShareGroupHeartbeat: atTopLevel,

  StreamsGroupDescribe: ({ body }, error) => ({ groups: perGroup(body().groupIds, error) }),
  ConsumerGroupDescribe: ({ body }, error) => ({ groups: perGroup(body().groupIds, error) }),
  // Older versions cannot encode a message.
  DescribeGroups: ({ body }, error) => ({
    groups: perGroup(body().groups, { ...error, errorMessage: null }),
  }),
  ListGroups: atTopLevel,
  DeleteGroups: ({ body }, error) => ({
    results: perGroup([...new Set(body().groupsNames)], error),
  }),

  OffsetCommit: ({ body }, { errorCode }) => ({ topics: perPartition(body().topics, errorCode) }),
  TxnOffsetCommit: ({ body }, { errorCode }) => ({
    topics: perPartition(body().topics, errorCode),
  }),
  OffsetFetch: offsetFetchError,
  OffsetDelete: atTopLevel,

  DescribeConfigs: ({ body }, error) => ({ results: perResource(body().resources, error) }),
  AlterConfigs: ({ body }, error) => ({ responses: perResource(body().resources, error) }),
  IncrementalAlterConfigs: ({ body }, error) => ({
    responses: perResource(body().resources, error),
  }),
  ListConfigResources: atTopLevel,
});

/** The APIs for which {@link errorResponse} can build a response. */
export type RejectableApi = keyof typeof BUILDERS;

/** Builds the response that gives one error for a whole request, like Kafka's `getErrorResponse`. */
export function errorResponse<N extends RejectableApi>(
  api: N,
  request: FailedRequest<N>,
  error: RequestError,
): ResponseInput<N> {
  const builders: Builders<RejectableApi> = BUILDERS;
  return builders[api](request, error);
}

/** Gives every partition of the topics the same error. */
export function perPartition(topics: Topics, errorCode: number) {
  return topics.map(({ name, partitions }) => ({
    name,
    partitions: partitions.map(({ partitionIndex }) => ({ partitionIndex, errorCode })),
  }));
}

function defineBuilders<Api extends ApiName>(builders: Builders<Api>): Builders<Api> {
  return builders;
}

function atTopLevel(_: unknown, error: RequestError): RequestError {
  return error;
}

function perGroup(groupIds: readonly string[], error: RequestError) {
  return groupIds.map((groupId) => ({ groupId, ...error }));
}

function perResource(resources: Resources, error: RequestError) {
  return resources.map(({ resourceType, resourceName }) => ({
    resourceType,
    resourceName,
    ...error,
  }));
}

/** Partitions are omitted where possible, because a client could conclude that they have no offset. */
function offsetFetchError(
  { body, apiVersion }: FailedRequest<'OffsetFetch'>,
  { errorCode }: RequestError,
): ResponseInput<'OffsetFetch'> {
  if (apiVersion >= OFFSET_FETCH_GROUPS_SINCE)
    return { groups: body().groups.map(({ groupId }) => ({ groupId, errorCode })) };
  if (apiVersion >= OFFSET_FETCH_GROUP_ERROR_SINCE) return { errorCode };
  const topics = (body().topics ?? []).map(({ name, partitionIndexes }) => ({
    name,
    partitions: partitionIndexes.map((partitionIndex) => ({
      partitionIndex,
      committedOffset: NO_OFFSET,
      errorCode,
    })),
  }));
  return { topics };
}
