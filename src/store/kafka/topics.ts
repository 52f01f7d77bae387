/** Creates and validates the topics of the Kafka store. */

import type { Log } from '../../../actors/ports.ts';
import { formatErrorCode, UpstreamError } from '../../upstream/upstream-error.ts';
import { ERROR_CODES } from '../../wire/errors.ts';
import type { JournalBounds } from '../level/level-journal.ts';
import { StoreError, singleLineMessage } from '../store-error.ts';
import {
  checkErrorCode,
  missingAclError,
  RetriableError,
  type StoreClient,
  type TopicMetadata,
  topicAcl,
} from './store-client.ts';

export type TopicConfigs = ReadonlyMap<string, string | null>;
type ConfigValues = Readonly<Record<string, string | number>>;
type Warnings = Pick<Log, 'warn'> | undefined;

const MIB = 1024 * 1024;
const HOUR_MS = 60 * 60 * 1000;
export const MESSAGE_BYTES_DEFAULT = MIB;
export const REPLICATION_FACTOR = 3;
const BROKER_DEFAULT = -1;
const CREATE_TIMEOUT_MS = 20_000;
/** A request to the controller times out only after 30 s, which would leave no time for a retry. */
const UNANSWERED_CREATE_RETRY_MS = 60_000;
const TOPIC_RESOURCE_TYPE = 2;
/** The bits of Read and Write in a topic's authorized operations. */
const READ_AND_WRITE = (1 << 3) | (1 << 4);
/** The errors with which a cluster rejects the configs of a new topic. */
const POLICY_ERRORS: readonly number[] = [
  ERROR_CODES.POLICY_VIOLATION,
  ERROR_CODES.INVALID_CONFIG,
  ERROR_CODES.INVALID_REQUEST,
];
/** The rejections that no other choice of configs can avoid. */
const FINAL_ERRORS: readonly number[] = [
  ERROR_CODES.INVALID_PARTITIONS,
  ERROR_CODES.INVALID_TOPIC_EXCEPTION,
];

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

export function createStateTopic(
  client: StoreClient,
  brokerCount: number,
  log: Warnings,
): Promise<void> {
  return createTopic(client, log, client.names.stateTopic, brokerCount, 'compact', {
    'unclean.leader.election.enable': 'false',
    // The active segment is never compacted, and a new owner has to read all of it.
    'segment.ms': 6 * HOUR_MS,
    'segment.bytes': 16 * MIB,
  });
}

export function createJournalTopic(
  client: StoreClient,
  brokerCount: number,
  { retentionMs, bytesMax }: JournalBounds,
  log: Warnings,
): Promise<void> {
  return createTopic(client, log, client.names.journalTopic, brokerCount, 'delete', {
    'retention.ms': retentionMs,
    'retention.bytes': Math.min(bytesMax, JOURNAL_PARTITION_BYTES_MAX),
    'segment.ms': 24 * HOUR_MS,
    'segment.bytes': 16 * MIB,
  });
}

/**
 * Creates a topic with as many of the preferred configs as the cluster's policy accepts. A policy
 * gives its reasons only as text, so the combinations are tried in turn.
 */
async function createTopic(
  client: StoreClient,
  log: Warnings,
  topic: string,
  brokerCount: number,
  cleanupPolicy: string,
  preferred: ConfigValues,
): Promise<void> {
  const action = `create the topic ${topic}`;
  const rejection = (reasons: string) => {
    const text = `Cannot ${action}: the cluster rejects it (${reasons}). For a new store, lower offsets.topic.num.partitions if the cluster limits partitions, or change ha.name if it has a naming rule. Otherwise, create the topic yourself with ${client.shardCount} partitions and cleanup.policy=${cleanupPolicy}. See "Topics" in docs/reference/gateway.md.`;
    return new StoreError('misconfigured', singleLineMessage(text));
  };
  /** Returns the cluster's objection, or undefined if the topic exists. */
  const create = (replicationFactor: number, values: ConfigValues) =>
    client.retry(action, async () => {
      const configs = Object.entries({ 'cleanup.policy': cleanupPolicy, ...values }).map(
        ([name, value]) => ({ name, value: String(value) }),
      );
      const response = client.brokers.request('controller', 'CreateTopics', {
        timeoutMs: CREATE_TIMEOUT_MS,
        topics: [{ name: topic, numPartitions: client.shardCount, replicationFactor, configs }],
      });
      const { topics } = await response.catch((error: unknown) => {
        const hasTimedOut = error instanceof UpstreamError && error.fault === 'timeout';
        throw hasTimedOut ? new RetriableError(error.message, UNANSWERED_CREATE_RETRY_MS) : error;
      });
      const [result] = topics;
      if (result === undefined || result.errorCode === ERROR_CODES.TOPIC_ALREADY_EXISTS) return;
      const { errorCode, errorMessage } = result;
      const text = `${formatErrorCode(errorCode)}: ${errorMessage}`;
      if (FINAL_ERRORS.includes(errorCode)) throw rejection(text);
      const isTooWide = errorCode === ERROR_CODES.INVALID_REPLICATION_FACTOR;
      if (isTooWide || POLICY_ERRORS.includes(errorCode)) return { isTooWide, text };
      checkErrorCode(errorCode, `Create on the topic ${topic}`, errorMessage);
      return undefined;
    });
  const objections = new Set<string>();
  const lastObjections = () => [...objections].slice(-3).join('; ');
  // Metadata omits brokers that are offline, so let the controller decide whether it has enough.
  const factors = [REPLICATION_FACTOR, Math.min(brokerCount, REPLICATION_FACTOR), BROKER_DEFAULT];
  for (const factor of new Set(factors)) {
    const optional = {
      ...(factor !== BROKER_DEFAULT && { 'min.insync.replicas': Math.max(1, factor - 1) }),
      ...preferred,
      'compression.type': 'producer',
      // A broker rejects a record whose own timestamp is over an hour ahead of its clock.
      'message.timestamp.type': 'LogAppendTime',
    };
    for (const values of subsetsOf(optional)) {
      const objection = await create(factor, values);
      if (objection === undefined) {
        const omitted = Object.keys(optional).filter((name) => !(name in values));
        if (factor === BROKER_DEFAULT)
          omitted.unshift('the replication factor', 'min.insync.replicas');
        if (omitted.length > 0) {
          const text = `The topic ${topic} has the broker's defaults for ${omitted.join(', ')}, because the cluster rejects Headgate's values (${lastObjections()}). Set the closest values that it allows. See "Topics" in docs/reference/gateway.md.`;
          log?.warn({ topic }, singleLineMessage(text));
        }
        return awaitTopic(client, topic);
      }
      objections.add(objection.text);
      if (objection.isTooWide) break;
    }
  }
  throw rejection(lastObjections());
}

/** Yields all subsets, starting with the whole. An earlier entry outweighs all later ones. */
function* subsetsOf(values: ConfigValues): Generator<ConfigValues> {
  const entries = Object.entries(values);
  for (let omitted = 0; omitted < 2 ** entries.length; omitted++) {
    yield Object.fromEntries(
      entries.filter((_, index) => ((omitted >> (entries.length - 1 - index)) & 1) === 0),
    );
  }
}

async function awaitTopic(client: StoreClient, topic: string): Promise<void> {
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
  return client.retry(`use the topic ${topic}`, async () => {
    checkAccess(client, topic, await client.describeTopic(topic));
    const configs = await describeConfigs(client, topic);
    for (const { name, value, required } of findUnsafeConfigs(client, topic, configs)) {
      const text = `Cannot use the topic ${topic}: it has ${name}=${value}. Set ${name}=${required} on the topic, or use a different ha.name.`;
      throw new StoreError('misconfigured', text);
    }
    return Number(configs.get('max.message.bytes') ?? MESSAGE_BYTES_DEFAULT);
  });
}

/** @throws StoreError unless Headgate can read and write a partition for every shard. */
export function checkAccess(
  { shardCount }: StoreClient,
  topic: string,
  { partitions, topicAuthorizedOperations: operations }: TopicMetadata,
): void {
  // A broker that does not report the operations sends a negative value or zero.
  if (operations > 0 && (operations & READ_AND_WRITE) !== READ_AND_WRITE)
    throw missingAclError(topicAcl(topic));
  // Partitions cannot be removed, so surplus ones are ignored. The claim records the shard count.
  if (partitions.length < shardCount)
    throw partitionCountError(topic, partitions.length, shardCount);
}

/** Lists the configs with which a topic can lose records. */
export function findUnsafeConfigs({ names }: StoreClient, topic: string, configs: TopicConfigs) {
  const rules =
    topic === names.stateTopic
      ? ([
          ['cleanup.policy', 'compact'],
          ['unclean.leader.election.enable', 'false'],
        ] as const)
      : ([['cleanup.policy', 'delete']] as const);
  return rules
    .map(([name, required]) => ({ name, required, value: configs.get(name) ?? required }))
    .filter(({ value, required }) => value !== required);
}

/** A topic without a claim records no shard count, so its partition count must match exactly. */
export async function requireExactPartitionCount(client: StoreClient): Promise<void> {
  const {
    shardCount,
    names: { stateTopic },
  } = client;
  const { partitions } = await client.requireTopic(stateTopic);
  if (partitions.length !== shardCount)
    throw partitionCountError(stateTopic, partitions.length, shardCount);
}

export function partitionCountError(topic: string, found: number, shardCount: number): StoreError {
  const text = `Cannot use the topic ${topic}: it has ${found} partitions, but offsets.topic.num.partitions is ${shardCount}. Restore the setting or use a different ha.name.`;
  return new StoreError('wrongShardCount', text);
}

export async function describeConfigs(client: StoreClient, topic: string): Promise<TopicConfigs> {
  const { results } = await client.brokers.request('any', 'DescribeConfigs', {
    resources: [
      { resourceType: TOPIC_RESOURCE_TYPE, resourceName: topic, configurationKeys: null },
    ],
  });
  const [result] = results;
  checkErrorCode(result?.errorCode ?? ERROR_CODES.UNKNOWN_SERVER_ERROR, topicAcl(topic));
  return new Map(result?.configs.map(({ name, value }) => [name, value]));
}
