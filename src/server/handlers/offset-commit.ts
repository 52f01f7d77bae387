import type { CommitRequest } from '../../../machines/state/commands.ts';
import type { RequestOf, ResponseInput } from '../../wire/apis.ts';
import { errorCode, type WireErrorName } from '../../wire/errors.ts';
import { ZERO_UUID } from '../../wire/reader.ts';
import type { ApiHandler } from '../api-handler.ts';
import type { HandlerDependencies } from '../handler-dependencies.ts';

type RequestTopic = RequestOf<'OffsetCommit'>['topics'][number];
type ResponseTopic = NonNullable<ResponseInput<'OffsetCommit'>['topics']>[number];
type TopicToCommit = CommitRequest['topics'][number];

/** From this version, topics are identified only by id. */
const MIN_VERSION_WITH_TOPIC_IDS = 10;
const DEFAULT_RETENTION = -1n;

/**
 * Handles OffsetCommit. The response uses the request's order and topic identifiers. An existing
 * topic with no requested partitions is omitted.
 */
export function handleOffsetCommit(
  dependencies: Pick<HandlerDependencies, 'coordinator' | 'catalogue' | 'authorizer'>,
): ApiHandler<'OffsetCommit'> {
  const { coordinator, catalogue, authorizer } = dependencies;

  return async (request, { apiVersion, connection }) => {
    const { groupId } = request;
    if (!authorizer.allows(connection, 'READ', 'GROUP', groupId)) {
      return {
        topics: request.topics.map((topic) => errorEntry(topic, 'GROUP_AUTHORIZATION_FAILED')),
      };
    }
    const lookups = request.topics
      .map((requested) => ({ requested, resolved: resolveTopic(requested) }))
      .filter(({ requested, resolved }) => requested.partitions.length > 0 || isUnknown(resolved));
    const topics = lookups.flatMap(({ resolved }) =>
      typeof resolved === 'string' ? [] : [resolved],
    );
    if (topics.length === 0) {
      return {
        topics: lookups.map(({ requested, resolved }) => errorEntry(requested, asError(resolved))),
      };
    }
    const result = await coordinator.commit({
      groupId,
      memberId: request.memberId,
      memberEpoch: request.generationIdOrMemberEpoch,
      instanceId: request.groupInstanceId,
      transactional: false,
      apiVersion,
      retentionMs: retentionOf(request),
      topics,
    });
    // The result contains only the submitted topics, in submission order.
    let next = 0;
    const responseTopics = lookups.map(({ requested, resolved }): ResponseTopic => {
      if (typeof resolved === 'string') return errorEntry(requested, resolved);
      const partitions = result.topics[next]?.partitions ?? [];
      next += 1;
      return {
        name: requested.name,
        topicId: requested.topicId,
        partitions: partitions.map(({ partition, error }) => ({
          partitionIndex: partition,
          errorCode: errorCode(error),
        })),
      };
    });
    return { topics: responseTopics };

    function resolveTopic(requested: RequestTopic): TopicToCommit | WireErrorName {
      const existing =
        apiVersion >= MIN_VERSION_WITH_TOPIC_IDS
          ? catalogue.byId(requested.topicId)
          : catalogue.byName(requested.name);
      if (existing === undefined && apiVersion >= MIN_VERSION_WITH_TOPIC_IDS)
        return 'UNKNOWN_TOPIC_ID';
      const name = existing?.name ?? requested.name;
      if (!authorizer.allows(connection, 'READ', 'TOPIC', name))
        return 'TOPIC_AUTHORIZATION_FAILED';
      return {
        name,
        topicId: existing?.topicId ?? ZERO_UUID,
        partitions: requested.partitions.map((partition) => ({
          partition: partition.partitionIndex,
          offset: partition.committedOffset,
          leaderEpoch: partition.committedLeaderEpoch,
          metadata: partition.committedMetadata ?? '',
        })),
      };
    }
  };
}

/** Returns the retention as a non-negative safe integer, or undefined to use the configured one. */
function retentionOf({ retentionTimeMs }: RequestOf<'OffsetCommit'>): number | undefined {
  if (retentionTimeMs === DEFAULT_RETENTION) return undefined;
  return Math.max(0, Math.min(Number(retentionTimeMs), Number.MAX_SAFE_INTEGER));
}

function isUnknown(resolved: TopicToCommit | WireErrorName): boolean {
  return typeof resolved === 'string' || resolved.topicId === ZERO_UUID;
}

function asError(resolved: TopicToCommit | WireErrorName): WireErrorName {
  return typeof resolved === 'string' ? resolved : 'NONE';
}

function errorEntry(requested: RequestTopic, error: WireErrorName): ResponseTopic {
  return {
    name: requested.name,
    topicId: requested.topicId,
    partitions: requested.partitions.map(({ partitionIndex }) => ({
      partitionIndex,
      errorCode: errorCode(error),
    })),
  };
}
