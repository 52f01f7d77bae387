import {
  type TopicMetadata,
  type TopicsView,
  UNKNOWN_TOPIC_ID,
} from '../../../machines/model/topics.ts';
import type {
  CopartitionGroup,
  Subtopology,
  TopicInfo,
  Topology,
} from '../../../machines/model/topology.ts';

/** Builds an internal topic whose partition count and replication factor default to unspecified. */
export function topicInfo(name: string, overrides: Partial<TopicInfo> = {}): TopicInfo {
  return { name, partitions: 0, replicationFactor: 0, topicConfigs: [], ...overrides };
}

/** Builds a copartition group. Omitted lists are empty. */
export function copartition(group: Partial<CopartitionGroup>): CopartitionGroup {
  return { sourceTopics: [], sourceTopicRegex: [], repartitionSourceTopics: [], ...group };
}

/** Builds a subtopology. Omitted lists are empty. */
export function subtopology(
  subtopologyId: string,
  overrides: Partial<Omit<Subtopology, 'subtopologyId'>> = {},
): Subtopology {
  return {
    subtopologyId,
    sourceTopics: [],
    sourceTopicRegex: [],
    stateChangelogTopics: [],
    repartitionSinkTopics: [],
    repartitionSourceTopics: [],
    copartitionGroups: [],
    ...overrides,
  };
}

/** Builds a subtopology that reads the topic `in` by default. */
export function sourceSubtopology(id: string, overrides: Partial<Subtopology> = {}): Subtopology {
  return subtopology(id, { sourceTopics: ['in'], ...overrides });
}

/** Builds a topology with epoch 0. */
export function topology(...subtopologies: readonly Subtopology[]): Topology {
  return { epoch: 0, subtopologies };
}

/** Builds topic metadata from partition counts. Topic ids are derived from the names. */
export function topicsOf(counts: Readonly<Record<string, number>>): TopicsView {
  const topics = new Map(
    Object.entries(counts).map(([name, partitionCount]): [string, TopicMetadata] => [
      name,
      { name, topicId: topicIdOf(name), partitionCount, racks: Array(partitionCount).fill([]) },
    ]),
  );
  return { topic: (name) => topics.get(name) };
}

export function topicIdOf(name: string): string {
  return (name.replaceAll(/[^A-Za-z0-9]/g, '_') + UNKNOWN_TOPIC_ID).slice(
    0,
    UNKNOWN_TOPIC_ID.length,
  );
}

/** One stateless subtopology that reads `in`. */
export const STATELESS: Topology = topology(subtopology('0', { sourceTopics: ['in'] }));

/** One subtopology that reads `in` and has a state store. */
export const STATEFUL: Topology = topology(
  subtopology('0', {
    sourceTopics: ['in'],
    stateChangelogTopics: [topicInfo('app-store-changelog')],
  }),
);

/** `0` reads `in` and writes a repartition topic; `1` reads that and keeps state. */
export const REPARTITIONED: Topology = topology(
  subtopology('0', { sourceTopics: ['in'], repartitionSinkTopics: ['app-r-repartition'] }),
  subtopology('1', {
    repartitionSourceTopics: [topicInfo('app-r-repartition')],
    stateChangelogTopics: [topicInfo('app-agg-changelog')],
  }),
);
