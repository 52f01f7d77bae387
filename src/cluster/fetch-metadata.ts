import { byCodeUnits } from '../../machines/model/ids.ts';
import type { TopicMetadata } from '../../machines/model/topics.ts';
import type { UpstreamClient } from '../upstream/client.ts';
import type { ClusterMap } from '../upstream/cluster-map.ts';
import type { ResponseOf } from '../wire/apis.ts';
import { ERROR_CODES } from '../wire/errors.ts';
import type { TopicSnapshot } from './topic-metadata-cache.ts';
import type { FetchAllTopics, FetchTopics } from './upstream-topics.ts';

const MISSING_TOPIC_ERRORS: readonly number[] = [
  ERROR_CODES.UNKNOWN_TOPIC_OR_PARTITION,
  ERROR_CODES.INVALID_TOPIC_EXCEPTION,
];

type MetadataTopic = ResponseOf<'Metadata'>['topics'][number];

/**
 * Fetches topic metadata without auto-creating topics, and updates the broker list.
 *
 * Partition racks use each broker's last known rack, so a broker outage does not change them.
 */
export function topicFetcher(upstream: UpstreamClient, clusterMap: ClusterMap): FetchTopics {
  return async (names, avoid) => {
    const { response, source } = await upstream.metadata(names, avoid);
    return response.topics.map((topic) => toSnapshot(topic, source, clusterMap));
  };
}

/** Like {@link topicFetcher}, but for all topics in the cluster. */
export function allTopicsFetcher(upstream: UpstreamClient, clusterMap: ClusterMap): FetchAllTopics {
  return async (isWanted) => {
    const { response, source } = await upstream.metadata(null);
    const topics = response.topics.filter(
      ({ errorCode: code }) => !MISSING_TOPIC_ERRORS.includes(code),
    );
    return {
      names: topics.flatMap(({ name }) => name ?? []),
      snapshots: topics
        .filter(({ name }) => name !== null && isWanted(name))
        .map((topic) => toSnapshot(topic, source, clusterMap)),
    };
  };
}

function toSnapshot(topic: MetadataTopic, source: string, clusterMap: ClusterMap): TopicSnapshot {
  const name = topic.name ?? '';
  if (MISSING_TOPIC_ERRORS.includes(topic.errorCode)) return { name, source, metadata: 'missing' };
  if (topic.errorCode === ERROR_CODES.TOPIC_AUTHORIZATION_FAILED) {
    return { name, source, metadata: 'forbidden' };
  }
  if (topic.errorCode !== ERROR_CODES.NONE) return { name, source, metadata: 'unavailable' };
  return { name, source, metadata: toTopicMetadata(name, topic, clusterMap) };
}

function toTopicMetadata(
  name: string,
  topic: MetadataTopic,
  clusterMap: ClusterMap,
): TopicMetadata {
  const partitions = [...topic.partitions].sort((a, b) => a.partitionIndex - b.partitionIndex);
  return {
    name,
    topicId: topic.topicId,
    partitionCount: partitions.length,
    racks: partitions.map(({ replicaNodes }) => {
      const racks = replicaNodes.flatMap((nodeId) => clusterMap.rackOf(nodeId) ?? []);
      return [...new Set(racks)].sort(byCodeUnits);
    }),
  };
}
