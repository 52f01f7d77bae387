import type { RequestOf, ResponseInput } from '../../wire/apis.ts';
import { errorCode, type WireErrorName } from '../../wire/errors.ts';
import type { ApiHandler } from '../api-handler.ts';
import type { HandlerDependencies } from '../handler-dependencies.ts';

type RequestTopic = RequestOf<'OffsetDelete'>['topics'][number];
type ResponseTopic = NonNullable<ResponseInput<'OffsetDelete'>['topics']>[number];

/**
 * Handles OffsetDelete.
 *
 * A nonexistent partition gets UNKNOWN_TOPIC_OR_PARTITION even if the group has an offset for it. A
 * group-level error has no topic entries. An existing topic with no requested partitions is
 * omitted.
 */
export function handleOffsetDelete(
  dependencies: Pick<HandlerDependencies, 'coordinator' | 'catalogue' | 'authorizer'>,
): ApiHandler<'OffsetDelete'> {
  const { coordinator, catalogue, authorizer } = dependencies;

  return async ({ groupId, topics }, { connection }) => {
    if (groupId === '') return { errorCode: errorCode('INVALID_GROUP_ID') };
    if (!authorizer.allows(connection, 'DELETE', 'GROUP', groupId)) {
      return { errorCode: errorCode('GROUP_AUTHORIZATION_FAILED') };
    }
    const deletable = topics
      .map(({ name, partitions }) => ({
        name,
        partitions: partitions
          .map(({ partitionIndex }) => partitionIndex)
          .filter((index) => checkPartition(name, index) === undefined),
      }))
      .filter(({ partitions }) => partitions.length > 0);
    // Call the coordinator even with nothing to delete: GROUP_ID_NOT_FOUND takes precedence.
    const result = await coordinator.deleteOffsets({ groupId, topics: deletable });
    if (result.error !== 'NONE') return { errorCode: errorCode(result.error) };
    const results = new Map(
      result.topics.flatMap(({ name, partitions }) =>
        partitions.map(({ partition, error }) => [`${partition} ${name}`, error] as const),
      ),
    );
    const isInResponse = ({ name, partitions }: RequestTopic): boolean =>
      partitions.length > 0 || catalogue.byName(name) === undefined;
    return { topics: topics.filter(isInResponse).map(toResponseTopic) };

    function checkPartition(name: string, index: number): WireErrorName | undefined {
      if (!authorizer.allows(connection, 'READ', 'TOPIC', name))
        return 'TOPIC_AUTHORIZATION_FAILED';
      const count = catalogue.byName(name)?.partitionCount ?? 0;
      return index >= 0 && index < count ? undefined : 'UNKNOWN_TOPIC_OR_PARTITION';
    }

    function toResponseTopic({ name, partitions }: RequestTopic): ResponseTopic {
      return {
        name,
        partitions: partitions.map(({ partitionIndex }) => {
          const error =
            checkPartition(name, partitionIndex) ?? results.get(`${partitionIndex} ${name}`);
          return { partitionIndex, errorCode: errorCode(error ?? 'NONE') };
        }),
      };
    }
  };
}
