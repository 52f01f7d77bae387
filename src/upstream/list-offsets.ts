import { ERROR_CODES } from '../wire/errors.ts';
import { CONSUMER_REPLICA_ID } from '../wire/messages/list-offsets.ts';
import type { TopicPartition, UpstreamClient } from './client.ts';
import { formatErrorCode } from './upstream-error.ts';

/** An offset, or why there is none. */
export type ListedOffset = bigint | { readonly reason: string };

/**
 * Asks the leaders for the partitions' offsets at a timestamp, including uncommitted records.
 *
 * @throws UpstreamError if the leaders cannot be looked up.
 */
export async function listOffsets(
  upstream: Pick<UpstreamClient, 'requestLeaders'>,
  partitions: readonly TopicPartition[],
  timestamp: bigint,
): Promise<(partition: TopicPartition) => ListedOffset> {
  const responses = await upstream.requestLeaders(
    partitions,
    'ListOffsets',
    (leaderPartitions) => ({
      replicaId: CONSUMER_REPLICA_ID,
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

/** Groups partitions by topic and removes duplicates, which brokers reject. */
function groupByTopic(partitions: readonly TopicPartition[]): Map<string, Set<number>> {
  const byTopic = new Map<string, Set<number>>();
  for (const { topic, partition } of partitions) {
    byTopic.set(topic, (byTopic.get(topic) ?? new Set<number>()).add(partition));
  }
  return byTopic;
}
