import type { GroupCoordinator } from '../../../actors/group-coordinator.ts';
import type { RequestedPartitions } from '../../../machines/state/commands.ts';
import type { RequestOf, ResponseInput } from '../../wire/apis.ts';
import { errorCode } from '../../wire/errors.ts';
import { EARLIEST, LATEST } from '../../wire/messages/list-offsets.ts';
import type { ApiHandler } from '../api-handler.ts';
import type { HandlerDependencies } from '../handler-dependencies.ts';

type RequestTopic = RequestOf<'ListOffsets'>['topics'][number];
type RequestPartition = RequestTopic['partitions'][number];
type ResponsePartition = NonNullable<
  NonNullable<ResponseInput<'ListOffsets'>['topics']>[number]['partitions']
>[number];

const EARLIEST_LOCAL = -4n;
/** Leadership never changes in standalone mode. */
const LEADER_EPOCH = 0;
const MIN_VERSION_WITH_LEADER_EPOCH = 4;

/**
 * Handles ListOffsets in standalone mode, where topics hold no records.
 *
 * A partition starts at 0 and ends at the highest offset that any group has committed, so that
 * tools never show a negative lag. A lookup by timestamp finds no offset.
 */
export function handleListOffsets(
  dependencies: Pick<HandlerDependencies, 'coordinator' | 'catalogue' | 'authorizer'>,
): ApiHandler<'ListOffsets'> {
  const { coordinator, catalogue, authorizer } = dependencies;

  return async ({ topics }, { apiVersion, connection }) => {
    const latest = topics
      .map(({ name, partitions }) => ({
        name,
        partitions: partitions
          .filter(({ timestamp }) => timestamp === LATEST)
          .map(({ partitionIndex }) => partitionIndex),
      }))
      .filter(({ name, partitions }) => partitions.length > 0 && catalogue.byName(name));
    const endOffsets =
      latest.length > 0 ? await fetchEndOffsets(coordinator, latest) : NO_END_OFFSETS;
    return {
      topics: topics.map(({ name, partitions }) => ({
        name,
        partitions: partitions.map((requested) => listOffset(name, requested)),
      })),
    };

    function listOffset(name: string, { partitionIndex, timestamp }: RequestPartition) {
      if (!authorizer.allows(connection, 'DESCRIBE', 'TOPIC', name)) {
        return { partitionIndex, errorCode: errorCode('TOPIC_AUTHORIZATION_FAILED') };
      }
      const count = catalogue.byName(name)?.partitionCount ?? 0;
      if (partitionIndex < 0 || partitionIndex >= count) {
        return { partitionIndex, errorCode: errorCode('UNKNOWN_TOPIC_OR_PARTITION') };
      }
      if (timestamp === LATEST) {
        return offsetEntry(
          partitionIndex,
          endOffsets.get(partitionKey(name, partitionIndex)) ?? 0n,
          apiVersion,
        );
      }
      const isStart = timestamp === EARLIEST || timestamp === EARLIEST_LOCAL;
      return isStart ? offsetEntry(partitionIndex, 0n, apiVersion) : { partitionIndex };
    }
  };
}

function offsetEntry(
  partitionIndex: number,
  offset: bigint,
  apiVersion: number,
): ResponsePartition {
  if (apiVersion < MIN_VERSION_WITH_LEADER_EPOCH) return { partitionIndex, offset };
  return { partitionIndex, offset, leaderEpoch: LEADER_EPOCH };
}

type EndOffsets = ReadonlyMap<string, bigint>;
const NO_END_OFFSETS: EndOffsets = new Map();

function partitionKey(topic: string, partition: number): string {
  return `${partition} ${topic}`;
}

async function fetchEndOffsets(
  coordinator: GroupCoordinator,
  topics: readonly RequestedPartitions[],
): Promise<EndOffsets> {
  const maxOffsets = await coordinator.maxOffsets(topics);
  return new Map(
    topics.flatMap(({ name, partitions }, topicIndex) =>
      partitions.map((partition, index): [string, bigint] => {
        const offset = maxOffsets[topicIndex]?.[index] ?? 0n;
        return [partitionKey(name, partition), offset > 0n ? offset : 0n];
      }),
    ),
  );
}
