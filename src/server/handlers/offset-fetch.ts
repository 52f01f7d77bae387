import type { OffsetFetchResponse } from '../../../machines/state/commands.ts';
import type { RequestOf, ResponseInput } from '../../wire/apis.ts';
import { errorCode, type WireErrorName } from '../../wire/errors.ts';
import { ZERO_UUID } from '../../wire/reader.ts';
import type { ApiHandler } from '../api-handler.ts';
import type { HandlerDependencies } from '../handler-dependencies.ts';
import type { Requester } from '../security/authorizer.ts';

type Dependencies = Pick<HandlerDependencies, 'coordinator' | 'catalogue' | 'authorizer'>;
type RequestGroup = RequestOf<'OffsetFetch'>['groups'][number];
type RequestTopic = NonNullable<RequestGroup['topics']>[number];
type ResponseGroup = NonNullable<ResponseInput<'OffsetFetch'>['groups']>[number];
type ResponseTopic = NonNullable<ResponseGroup['topics']>[number];
type ResponsePartition = NonNullable<ResponseTopic['partitions']>[number];

const MIN_VERSION_WITH_GROUPS = 8;
const MIN_VERSION_WITH_TOP_LEVEL_ERROR = 2;
const MIN_VERSION_WITH_TOPIC_IDS = 10;

/**
 * Handles OffsetFetch, which takes one group up to version 7 and a list from version 8. A partition
 * without a committed offset gets offset -1 and no error, even if the group does not exist.
 */
export function handleOffsetFetch(dependencies: Dependencies): ApiHandler<'OffsetFetch'> {
  return async (request, { apiVersion, connection }) => {
    const options = { apiVersion, connection, stable: request.requireStable };
    if (apiVersion >= MIN_VERSION_WITH_GROUPS) {
      const groups = request.groups.map((group) => fetchGroup(dependencies, group, options));
      return { groups: await Promise.all(groups) };
    }
    const topics = request.topics?.map((topic) => ({ ...topic, topicId: ZERO_UUID })) ?? null;
    const requested = { groupId: request.groupId, memberId: null, memberEpoch: -1, topics };
    return toSingleGroupResponse(
      requested,
      await fetchGroup(dependencies, requested, options),
      apiVersion,
    );
  };
}

/** Version 1 has no top-level error code, so it repeats a group error on each partition. */
function toSingleGroupResponse(
  requested: RequestGroup,
  group: ResponseGroup,
  apiVersion: number,
): ResponseInput<'OffsetFetch'> {
  const { errorCode: code = 0, topics = [] } = group;
  if (apiVersion >= MIN_VERSION_WITH_TOP_LEVEL_ERROR) return { errorCode: code, topics };
  if (code === 0) return { topics };
  const failed = requested.topics?.map(({ name, partitionIndexes }) => ({
    name,
    partitions: partitionIndexes.map((index) => noOffsetEntry(index, code)),
  }));
  return { topics: failed ?? [] };
}

type FetchOptions = {
  readonly apiVersion: number;
  readonly connection: Requester;
  readonly stable: boolean;
};

async function fetchGroup(
  dependencies: Dependencies,
  requested: RequestGroup,
  options: FetchOptions,
): Promise<ResponseGroup> {
  const { coordinator, catalogue, authorizer } = dependencies;
  const { apiVersion, connection, stable } = options;
  const { groupId, memberId, memberEpoch } = requested;
  if (!authorizer.allows(connection, 'DESCRIBE', 'GROUP', groupId)) {
    return { groupId, errorCode: errorCode('GROUP_AUTHORIZATION_FAILED') };
  }
  const isById = apiVersion >= MIN_VERSION_WITH_TOPIC_IDS;
  const lookups =
    requested.topics?.map((topic) => ({ topic, resolved: resolveTopic(topic) })) ?? null;
  const topics =
    lookups?.flatMap(({ topic, resolved }) =>
      resolved.error === 'NONE'
        ? [{ name: resolved.name, partitions: topic.partitionIndexes }]
        : [],
    ) ?? null;
  const result = await coordinator.fetchOffsets(
    { groupId, memberId, memberEpoch, topics },
    { stable },
  );
  if (result.error !== 'NONE') return { groupId, errorCode: errorCode(result.error) };
  if (lookups === null) return { groupId, topics: result.topics.flatMap(toVisibleTopic) };
  const byName = indexOffsets(result.topics);
  return {
    groupId,
    topics: lookups.map(({ topic, resolved }) => {
      const fetched = byName.get(resolved.name);
      const partitions =
        resolved.error === 'NONE' && fetched !== undefined
          ? inRequestOrder(topic, fetched)
          : topic.partitionIndexes.map((index) => noOffsetEntry(index, errorCode(resolved.error)));
      return { name: topic.name, topicId: topic.topicId, partitions };
    }),
  };

  function resolveTopic(topic: RequestTopic): {
    readonly name: string;
    readonly error: WireErrorName;
  } {
    const name = isById ? catalogue.byId(topic.topicId)?.name : topic.name;
    if (name === undefined) return { name: '', error: 'UNKNOWN_TOPIC_ID' };
    const isAllowed = authorizer.allows(connection, 'DESCRIBE', 'TOPIC', name);
    return { name, error: isAllowed ? 'NONE' : 'TOPIC_AUTHORIZATION_FAILED' };
  }

  /**
   * Converts one topic of a request for all offsets. The topic is omitted if the client may not
   * describe it, or if the response needs a topic id and the topic no longer exists.
   */
  function toVisibleTopic(fetched: FetchedTopic): readonly ResponseTopic[] {
    const { name } = fetched;
    const topicId = catalogue.byName(name)?.topicId ?? ZERO_UUID;
    if (!authorizer.allows(connection, 'DESCRIBE', 'TOPIC', name, 'filter')) return [];
    if (isById && topicId === ZERO_UUID) return [];
    return [{ name, topicId, partitions: fetched.partitions.map(offsetEntry) }];
  }
}

type FetchedTopic = OffsetFetchResponse['topics'][number];

type OffsetsByPartition = Map<number, FetchedTopic['partitions'][number]>;

/** Indexes offsets by topic and partition. A request may list the same topic more than once. */
function indexOffsets(topics: readonly FetchedTopic[]): Map<string, OffsetsByPartition> {
  const byName = new Map<string, OffsetsByPartition>();
  for (const { name, partitions } of topics) {
    const offsets = byName.getOrInsertComputed(name, () => new Map());
    for (const offset of partitions) offsets.set(offset.partition, offset);
  }
  return byName;
}

function inRequestOrder(requested: RequestTopic, byIndex: OffsetsByPartition): ResponsePartition[] {
  return requested.partitionIndexes.map((index) => {
    const offset = byIndex.get(index);
    return offset === undefined ? noOffsetEntry(index, 0) : offsetEntry(offset);
  });
}

function offsetEntry(offset: FetchedTopic['partitions'][number]): ResponsePartition {
  return {
    partitionIndex: offset.partition,
    committedOffset: offset.offset,
    committedLeaderEpoch: offset.leaderEpoch,
    metadata: offset.metadata,
    errorCode: errorCode(offset.error),
  };
}

function noOffsetEntry(partitionIndex: number, code: number): ResponsePartition {
  return {
    partitionIndex,
    committedOffset: -1n,
    committedLeaderEpoch: -1,
    metadata: '',
    errorCode: code,
  };
}
