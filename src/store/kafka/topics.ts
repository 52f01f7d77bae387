/** Creates and validates the topics of the Kafka store. */

import type { Log } from '../../../actors/ports.ts';
import { ERROR_CODES } from '../../wire/errors.ts';
import type { JournalBounds } from '../level/level-journal.ts';
import { StoreError } from '../store-error.ts';
import {
  checkErrorCode,
  missingAclError,
  RetriableError,
  type StoreClient,
  topicAcl,
} from './store-client.ts';

const MIB = 1024 * 1024;
const DAY_MS = 24 * 60 * 60 * 1000;
const REPLICATION_FACTOR = 3;
const CREATE_TIMEOUT_MS = 20_000;
const TOPIC_RESOURCE_TYPE = 2;
/** The bits of Read and Write in a topic's authorized operations. */
const READ_AND_WRITE = (1 << 3) | (1 << 4);
/** The codec cannot read the other compression types. */
const COMPRESSION_TYPES = ['producer', 'uncompressed', 'gzip'];

/** A journal partition is read into memory as a whole, which limits its useful size. */
const JOURNAL_PARTITION_BYTES_MAX = 32 * MIB;

/** Reports which topics exist. Both are looked up on one broker, so the result is consistent. */
export function findTopics(
  client: StoreClient,
): Promise<{ hasState: boolean; hasJournal: boolean; brokerCount: number }> {
  const { stateTopic, journalTopic } = client.names;
  return client.retry(`look up the topic ${stateTopic}`, async () => {
    const { topics, brokers } = await client.brokers.request('any', 'Metadata', {
      topics: [{ name: stateTopic }, { name: journalTopic }],
      allowAutoTopicCreation: false,
    });
    if (brokers.length === 0) throw new RetriableError('the broker has no cluster metadata yet');
    const exists = (topic: string): boolean => {
      const code = topics.find(({ name }) => name === topic)?.errorCode;
      if (code === undefined || code === ERROR_CODES.UNKNOWN_TOPIC_OR_PARTITION) return false;
      checkErrorCode(code, topicAcl(topic));
      return true;
    };
    return {
      hasState: exists(stateTopic),
      hasJournal: exists(journalTopic),
      brokerCount: brokers.length,
    };
  });
}

export function createStateTopic(client: StoreClient, brokerCount: number): Promise<void> {
  return createTopic(client, client.names.stateTopic, brokerCount, {
    'cleanup.policy': 'compact',
    'unclean.leader.election.enable': 'false',
    // The active segment is never compacted, and a new owner has to read all of it.
    'segment.bytes': 16 * MIB,
  });
}

export function createJournalTopic(
  client: StoreClient,
  brokerCount: number,
  { retentionMs, bytesMax }: JournalBounds,
): Promise<void> {
  return createTopic(client, client.names.journalTopic, brokerCount, {
    'cleanup.policy': 'delete',
    'retention.ms': retentionMs,
    'retention.bytes': Math.min(bytesMax, JOURNAL_PARTITION_BYTES_MAX),
    'segment.bytes': 16 * MIB,
    'segment.ms': DAY_MS,
  });
}

async function createTopic(
  client: StoreClient,
  topic: string,
  brokerCount: number,
  ownConfigs: Readonly<Record<string, string | number>>,
): Promise<void> {
  const create = async (replicationFactor: number) => {
    const configs = Object.entries({
      ...ownConfigs,
      'compression.type': 'producer',
      'min.insync.replicas': Math.max(1, replicationFactor - 1),
    }).map(([name, value]) => ({ name, value: String(value) }));
    const { topics } = await client.brokers.request('controller', 'CreateTopics', {
      timeoutMs: CREATE_TIMEOUT_MS,
      topics: [{ name: topic, numPartitions: client.shardCount, replicationFactor, configs }],
    });
    return topics[0];
  };
  await client.retry(`create the topic ${topic}`, async () => {
    // Metadata omits brokers that are offline, so let the controller decide whether it has enough.
    let result = await create(REPLICATION_FACTOR);
    if (result?.errorCode === ERROR_CODES.INVALID_REPLICATION_FACTOR) {
      result = await create(Math.min(brokerCount, REPLICATION_FACTOR));
    }
    if (result === undefined || result.errorCode === ERROR_CODES.TOPIC_ALREADY_EXISTS) return;
    checkErrorCode(result.errorCode, `Create on the topic ${topic}`, result.errorMessage);
  });
  await client.retry(`create the topic ${topic}`, () =>
    client.describeTopic(topic).catch((error: unknown) => {
      throw error instanceof RetriableError
        ? new RetriableError('the brokers do not list it')
        : error;
    }),
  );
}

/** Checks a topic's partition count, configs and ACLs, and returns its `max.message.bytes`. */
export function validateTopic(client: StoreClient, topic: string): Promise<number> {
  const { shardCount, names } = client;
  const required =
    topic === names.stateTopic
      ? { 'cleanup.policy': ['compact'], 'unclean.leader.election.enable': ['false'] }
      : { 'cleanup.policy': ['delete'] };
  return client.retry(`use the topic ${topic}`, async () => {
    const { partitions, topicAuthorizedOperations: operations } = await client.describeTopic(topic);
    // A broker that does not report the operations sends a negative value or zero.
    if (operations > 0 && (operations & READ_AND_WRITE) !== READ_AND_WRITE) {
      throw missingAclError(topicAcl(topic));
    }
    // Partitions cannot be removed, so surplus ones are ignored. The claim records the shard count.
    if (partitions.length < shardCount)
      throw partitionCountError(topic, partitions.length, shardCount);
    const configs = await describeConfigs(client, topic);
    for (const [name, allowed] of Object.entries({
      ...required,
      'compression.type': COMPRESSION_TYPES,
    })) {
      const value = configs.get(name);
      if (typeof value !== 'string' || allowed.includes(value)) continue;
      const text = `Cannot use the topic ${topic}: it has ${name}=${value}. Set ${name}=${allowed[0]} on the topic, or use a different ha.name.`;
      throw new StoreError('misconfigured', text);
    }
    return Number(configs.get('max.message.bytes') ?? MIB);
  });
}

/**
 * Warns if the state topic is less durable than the cluster allows. That is also the case if Headgate
 * created the topic before all brokers had started.
 */
export async function warnIfUnderReplicated(
  client: StoreClient,
  brokerCount: number,
  log: Log,
): Promise<void> {
  if (brokerCount < REPLICATION_FACTOR) return;
  const topic = client.names.stateTopic;
  const [{ partitions }, configs] = await client.retry(`use the topic ${topic}`, () =>
    Promise.all([client.describeTopic(topic), describeConfigs(client, topic)]),
  );
  const replicas = Math.min(...partitions.map(({ replicaNodes }) => replicaNodes.length));
  const minInSyncReplicas = Number(configs.get('min.insync.replicas') ?? replicas);
  if (replicas >= REPLICATION_FACTOR && minInSyncReplicas > 1) return;
  log.warn(
    { topic, replicas, minInSyncReplicas },
    `The failure of one broker can lose group state or make it unavailable. Give the topic ${topic} ${REPLICATION_FACTOR} replicas and min.insync.replicas=2.`,
  );
}

/** A topic without a claim records no shard count, so its partition count must match exactly. */
export async function requireExactPartitionCount(client: StoreClient): Promise<void> {
  const {
    shardCount,
    names: { stateTopic },
  } = client;
  const { partitions } = await client.retry(`use the topic ${stateTopic}`, () =>
    client.describeTopic(stateTopic),
  );
  if (partitions.length !== shardCount)
    throw partitionCountError(stateTopic, partitions.length, shardCount);
}

function partitionCountError(topic: string, found: number, shardCount: number): StoreError {
  const text = `Cannot use the topic ${topic}: it has ${found} partitions, but offsets.topic.num.partitions is ${shardCount}. Restore the setting or use a different ha.name.`;
  return new StoreError('wrongShardCount', text);
}

async function describeConfigs(
  client: StoreClient,
  topic: string,
): Promise<ReadonlyMap<string, string | null>> {
  const { results } = await client.brokers.request('any', 'DescribeConfigs', {
    resources: [
      { resourceType: TOPIC_RESOURCE_TYPE, resourceName: topic, configurationKeys: null },
    ],
  });
  const [result] = results;
  checkErrorCode(result?.errorCode ?? ERROR_CODES.UNKNOWN_SERVER_ERROR, topicAcl(topic));
  return new Map(result?.configs.map(({ name, value }) => [name, value]));
}
