import { ERROR_CODES } from '../wire/errors.ts';
import { CONSUMER_REPLICA_ID, READ_COMMITTED } from '../wire/messages/list-offsets.ts';
import type { TopicPartition, UpstreamClient } from './client.ts';
import { fetchGroupOffsets } from './fetch-group-offsets.ts';
import { formatErrorCode } from './upstream-error.ts';

/** An offset, or why there is none. */
export type ListedOffset = bigint | { readonly reason: string };

/**
 * Asks the leaders for the partitions' offsets at a timestamp. By default, the latest is the last
 * stable offset.
 *
 * @throws UpstreamError if the leaders cannot be looked up.
 */
export async function listOffsets(
  upstream: Pick<UpstreamClient, 'requestLeaders'>,
  partitions: readonly TopicPartition[],
  timestamp: bigint,
  isolationLevel: number = READ_COMMITTED,
): Promise<(partition: TopicPartition) => ListedOffset> {
  const responses = await upstream.requestLeaders(
    partitions,
    'ListOffsets',
    (leaderPartitions) => ({
      replicaId: CONSUMER_REPLICA_ID,
      isolationLevel,
      topics: Array.from(groupByTopic(leaderPartitions), ([name, indexes]) => ({
        name,
        partitions: Array.from(indexes, (partitionIndex) => ({ partitionIndex, timestamp })),
      })),
    }),
  );
  const offsets = new Map<string, ListedOffset>();
  for (const topic of responses.flatMap(({ topics }) => topics)) {
    for (const { partitionIndex, errorCode, offset } of topic.partitions) {
      const key = `${topic.name}:${partitionIndex}`;
      if (errorCode !== ERROR_CODES.NONE) offsets.set(key, { reason: formatErrorCode(errorCode) });
      else if (offset >= 0n) offsets.set(key, offset);
    }
  }
  return ({ topic, partition }) =>
    offsets.get(`${topic}:${partition}`) ?? { reason: 'no leader returned an offset' };
}

/**
 * Asks a group's coordinator for its committed offsets. A partition without a commit has offset 0.
 *
 * @throws UpstreamError if the coordinator cannot be reached, or returns an error for the group.
 */
export async function committedOffsets(
  upstream: Pick<UpstreamClient, 'withCoordinator'>,
  groupId: string,
  partitions: readonly TopicPartition[],
): Promise<(partition: TopicPartition) => ListedOffset> {
  const topics = Array.from(groupByTopic(partitions), ([name, indexes]) => ({
    name,
    partitionIndexes: [...indexes],
  }));
  const fetched = await fetchGroupOffsets(upstream, groupId, { topics });
  const offsets = new Map<string, ListedOffset>();
  for (const topic of fetched) {
    for (const { partitionIndex, errorCode, committedOffset } of topic.partitions) {
      const key = `${topic.name}:${partitionIndex}`;
      if (errorCode !== ERROR_CODES.NONE) offsets.set(key, { reason: formatErrorCode(errorCode) });
      else offsets.set(key, committedOffset < 0n ? 0n : committedOffset);
    }
  }
  return ({ topic, partition }) =>
    offsets.get(`${topic}:${partition}`) ?? {
      reason: 'the coordinator returned no committed offset',
    };
}

/** Groups partitions by topic and removes duplicates, which brokers reject. */
export function groupByTopic(partitions: readonly TopicPartition[]): Map<string, Set<number>> {
  const byTopic = new Map<string, Set<number>>();
  for (const { topic, partition } of partitions) {
    byTopic.getOrInsertComputed(topic, () => new Set()).add(partition);
  }
  return byTopic;
}
