import type { ApiName, RequestInput, ResponseOf } from '../wire/apis.ts';
import { errorName, type WireErrorName } from '../wire/errors.ts';

/** Config values by topic, then by config name. */
export type ConfigsByTopic = ReadonlyMap<string, ReadonlyMap<string, string>>;

/** The configs or the error of each topic. A topic that does not exist appears in neither map. */
export type FetchedTopicConfigs = {
  readonly configs: ConfigsByTopic;
  readonly errors: ReadonlyMap<string, WireErrorName>;
};

type Requester = {
  requestAny<N extends ApiName>(name: N, body: RequestInput<N>): Promise<ResponseOf<N>>;
};

/** Not a topic config in Kafka, but read like one. Its value comes from the topic's metadata. */
export const REPLICATION_FACTOR = 'replication.factor';

const TOPIC_RESOURCE = 2;
const TOPICS_PER_REQUEST = 100;

/**
 * Reads the effective values of the configs named in `wanted`. Values that the broker returns as
 * null, such as sensitive ones, are omitted.
 */
export async function fetchTopicConfigs(
  wanted: ConfigsByTopic,
  cluster: Requester,
): Promise<FetchedTopicConfigs> {
  const resources = [...wanted]
    .map(([resourceName, values]) => ({
      resourceType: TOPIC_RESOURCE,
      resourceName,
      configurationKeys: [...values.keys()].filter((key) => key !== REPLICATION_FACTOR),
    }))
    .filter(({ configurationKeys }) => configurationKeys.length > 0);
  const configs = new Map<string, ReadonlyMap<string, string>>();
  const errors = new Map<string, WireErrorName>();
  for (let start = 0; start < resources.length; start += TOPICS_PER_REQUEST) {
    const { results } = await cluster.requestAny('DescribeConfigs', {
      resources: resources.slice(start, start + TOPICS_PER_REQUEST),
    });
    for (const { resourceName, errorCode, configs: entries } of results) {
      const error = errorName(errorCode);
      const values = entries.flatMap(({ name, value }) =>
        value === null ? [] : [[name, value] as const],
      );
      if (error === 'NONE') configs.set(resourceName, new Map(values));
      else if (error !== 'UNKNOWN_TOPIC_OR_PARTITION') errors.set(resourceName, error);
    }
  }
  for (const [topic, factor] of await fetchReplicationFactors(wanted, cluster)) {
    configs.set(topic, new Map(configs.get(topic)).set(REPLICATION_FACTOR, String(factor)));
  }
  return { configs, errors };
}

/**
 * Returns the replica count of each topic's least replicated partition. A reassignment lists the old
 * and the new replicas until the new ones are in sync, so a count above the wanted one is omitted
 * while any replica is out of sync. Unlike ListPartitionReassignments, this needs no cluster right.
 */
async function fetchReplicationFactors(
  wanted: ConfigsByTopic,
  cluster: Requester,
): Promise<ReadonlyMap<string, number>> {
  const factors = new Map<string, number>();
  const names = [...wanted].filter(([, values]) => values.has(REPLICATION_FACTOR));
  if (names.length === 0) return factors;
  const { topics } = await cluster.requestAny('Metadata', {
    topics: names.map(([name]) => ({ name })),
    allowAutoTopicCreation: false,
  });
  for (const { name, partitions } of topics) {
    if (name === null || partitions.length === 0) continue;
    const factor = partitions.reduce(
      (least, { replicaNodes }) => Math.min(least, replicaNodes.length),
      Number.POSITIVE_INFINITY,
    );
    const isInSync = partitions.every((each) => each.isrNodes.length === each.replicaNodes.length);
    if (isInSync || factor <= Number(wanted.get(name)?.get(REPLICATION_FACTOR)))
      factors.set(name, factor);
  }
  return factors;
}
