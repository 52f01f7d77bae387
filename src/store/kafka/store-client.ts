import type { Clock } from '../../../actors/ports.ts';
import { backOffMs } from '../../../machines/lib/back-off.ts';
import { invariant } from '../../../machines/model/errors.ts';
import { sleep } from '../../lib/clock.ts';
import type { TopicPartition } from '../../upstream/client.ts';
import { formatErrorCode, UpstreamError } from '../../upstream/upstream-error.ts';
import type { ResponseOf } from '../../wire/apis.ts';
import { ERROR_CODES } from '../../wire/errors.ts';
import {
  type CoordinatorKind,
  findCoordinators,
  lookupAdvice,
} from '../../wire/find-coordinators.ts';
import { StoreError, singleLineMessage } from '../store-error.ts';
import { type Brokers, FIND_COORDINATOR_VERSION } from './brokers.ts';
import { type StoreNames, storeNames } from './format.ts';

export type StoreClientOptions = {
  readonly brokers: Brokers;
  readonly clock: Clock;
  /** `ha.name` */
  readonly name: string;
  readonly shardCount: number;
  /** Shortens all retries, for a caller that must report a failure by a deadline of its own. */
  readonly retryTimeoutMsMax?: number;
};

export type TopicMetadata = ResponseOf<'Metadata'>['topics'][number];

const RETRY_TIMEOUT_MS = 30_000;
/** A broker with outdated metadata can briefly report that an existing topic is unknown. */
const MISSING_TOPIC_TIMEOUT_MS = 5_000;
/** CONCURRENT_TRANSACTIONS is routine after a commit and lasts only a few milliseconds. */
const BACK_OFF = { firstMs: 2, maxMs: 200 };

const RETRIABLE_ERRORS: readonly number[] = [
  ERROR_CODES.UNKNOWN_TOPIC_OR_PARTITION,
  ERROR_CODES.LEADER_NOT_AVAILABLE,
  ERROR_CODES.NOT_LEADER_OR_FOLLOWER,
  ERROR_CODES.REQUEST_TIMED_OUT,
  ERROR_CODES.REPLICA_NOT_AVAILABLE,
  ERROR_CODES.NETWORK_EXCEPTION,
  ERROR_CODES.COORDINATOR_LOAD_IN_PROGRESS,
  ERROR_CODES.COORDINATOR_NOT_AVAILABLE,
  ERROR_CODES.NOT_COORDINATOR,
  ERROR_CODES.NOT_ENOUGH_REPLICAS,
  ERROR_CODES.NOT_ENOUGH_REPLICAS_AFTER_APPEND,
  ERROR_CODES.NOT_CONTROLLER,
  ERROR_CODES.CONCURRENT_TRANSACTIONS,
  ERROR_CODES.KAFKA_STORAGE_ERROR,
  ERROR_CODES.FENCED_LEADER_EPOCH,
  ERROR_CODES.OFFSET_NOT_AVAILABLE,
  ERROR_CODES.THROTTLING_QUOTA_EXCEEDED,
];
const PRODUCER_STATE_ERRORS: readonly number[] = [
  ERROR_CODES.INVALID_PRODUCER_ID_MAPPING,
  ERROR_CODES.OUT_OF_ORDER_SEQUENCE_NUMBER,
];
const AUTHORIZATION_ERRORS: readonly number[] = [
  ERROR_CODES.TOPIC_AUTHORIZATION_FAILED,
  ERROR_CODES.GROUP_AUTHORIZATION_FAILED,
  ERROR_CODES.TRANSACTIONAL_ID_AUTHORIZATION_FAILED,
];

/** A failure that {@link StoreClient.retry} retries for up to `timeoutMs`. */
export class RetriableError extends Error {
  readonly timeoutMs: number;

  constructor(message: string, timeoutMs = RETRY_TIMEOUT_MS) {
    super(message);
    this.timeoutMs = timeoutMs;
  }
}

export class MissingTopicError extends RetriableError {}

/**
 * The cluster has forgotten a producer or some of its writes, because the transactional id has
 * expired or the partition has been truncated. The transaction has not been committed.
 */
export class ProducerStateError extends StoreError {}

/**
 * Throws unless the code is NONE.
 *
 * @param acl describes the permission that the request needs, such as "Read on the topic t".
 */
export function checkErrorCode(code: number, acl: string, detail?: string | null): void {
  if (code === ERROR_CODES.NONE) return;
  const name = formatErrorCode(code);
  if (AUTHORIZATION_ERRORS.includes(code)) throw missingAclError(acl);
  if (code === ERROR_CODES.PRODUCER_FENCED || code === ERROR_CODES.INVALID_PRODUCER_EPOCH) {
    throw new Error(`another writer has taken over, or the transaction timed out (${name})`);
  }
  const text = detail ? `${name} (${detail})` : name;
  if (PRODUCER_STATE_ERRORS.includes(code))
    throw new ProducerStateError('failed', `The cluster has forgotten the producer: ${text}`);
  throw RETRIABLE_ERRORS.includes(code) ? new RetriableError(text) : new Error(text);
}

export function missingAclError(acl: string): StoreError {
  const text = `Cannot use the Kafka store: the cluster denied access. Grant Headgate's principal ${acl}.`;
  return new StoreError('forbidden', text);
}

/** Finds the leaders of the store's topics and retries requests. */
export class StoreClient {
  readonly brokers: Brokers;
  readonly clock: Clock;
  readonly names: StoreNames;
  readonly shardCount: number;
  readonly #metadata = new Map<string, Promise<TopicMetadata>>();
  readonly #retryTimeoutMsMax: number;
  #stateTopicId: string | undefined;
  #isClosed = false;

  constructor({ brokers, clock, name, shardCount, retryTimeoutMsMax }: StoreClientOptions) {
    this.#retryTimeoutMsMax = retryTimeoutMsMax ?? Number.POSITIVE_INFINITY;
    this.brokers = brokers;
    this.clock = clock;
    this.names = storeNames(name);
    this.shardCount = shardCount;
  }

  /**
   * Repeats `attempt` after connection failures and retriable errors. Rejects with `StoreError`.
   *
   * @param action completes the phrase "Cannot ..." in the error message.
   */
  async retry<T>(action: string, attempt: () => Promise<T>, signal?: AbortSignal): Promise<T> {
    const startMs = this.clock.monotonicMs();
    for (let failures = 0; ; failures++) {
      signal?.throwIfAborted();
      if (this.#isClosed) throw new StoreError('closed', 'The store is closed');
      try {
        return await attempt();
      } catch (cause) {
        if (cause instanceof StoreError) throw cause;
        const timeoutMs = Math.min(retryTimeoutMs(cause), this.#retryTimeoutMsMax);
        if (this.clock.monotonicMs() - startMs >= timeoutMs) {
          throw new StoreError('failed', `Cannot ${action}: ${describeFailure(cause)}`, {
            cause,
          });
        }
      }
      await sleep(this.clock, backOffMs(BACK_OFF, failures));
    }
  }

  /** Runs `work` with the id of a partition's leader. A failure drops the cached leaders. */
  async withLeader<T>(
    { topic, partition }: TopicPartition,
    work: (nodeId: number) => Promise<T>,
  ): Promise<T> {
    const lookup = this.#metadata.get(topic) ?? this.describeTopic(topic);
    this.#metadata.set(topic, lookup);
    try {
      const { partitions } = await lookup;
      const leaderId =
        partitions.find((entry) => entry.partitionIndex === partition)?.leaderId ?? -1;
      if (leaderId < 0) throw new RetriableError('the partition has no leader');
      return await work(leaderId);
    } catch (error) {
      if (this.#metadata.get(topic) === lookup) this.#metadata.delete(topic);
      throw error;
    }
  }

  /** Fetches the metadata of a topic that must exist. It never creates the topic. */
  async describeTopic(topic: string): Promise<TopicMetadata> {
    const { topics } = await this.brokers.request('any', 'Metadata', {
      topics: [{ name: topic }],
      allowAutoTopicCreation: false,
      includeTopicAuthorizedOperations: true,
    });
    const [metadata] = topics;
    if (metadata === undefined || metadata.errorCode === ERROR_CODES.UNKNOWN_TOPIC_OR_PARTITION) {
      const text = `the topic ${topic} has been deleted. See "Deleted topics" in docs/recovery.md.`;
      throw new MissingTopicError(text, MISSING_TOPIC_TIMEOUT_MS);
    }
    checkErrorCode(metadata.errorCode, topicAcl(topic));
    if (topic !== this.names.stateTopic) return metadata;
    this.#stateTopicId ??= metadata.topicId;
    if (metadata.topicId === this.#stateTopicId) return metadata;
    const text = `Cannot use the topic ${topic}: it was deleted and created again while this instance was running. Restart the instance.`;
    throw new StoreError('foreign', text);
  }

  /** Like {@link describeTopic}, with retries. Rejects with `StoreError`. */
  requireTopic(topic: string, signal?: AbortSignal): Promise<TopicMetadata> {
    return this.retry(`use the topic ${topic}`, () => this.describeTopic(topic), signal);
  }

  /** Returns the node id of the coordinator of a group or a transactional id. */
  async findCoordinator(kind: CoordinatorKind, key: string, acl: string): Promise<number> {
    const [coordinator] = await findCoordinators(kind, [key], FIND_COORDINATOR_VERSION, (body) =>
      this.brokers.request('any', 'FindCoordinator', body),
    );
    invariant(coordinator !== undefined, 'a lookup that is not batched has a result for each key');
    checkErrorCode(coordinator.errorCode, acl, lookupAdvice(kind, coordinator.errorCode));
    return coordinator.nodeId;
  }

  /** Stops all retries. */
  close(): void {
    this.#isClosed = true;
  }
}

/** Describes all permissions that the store needs on one of its topics. */
export function topicAcl(topic: string): string {
  return `Read, Write and DescribeConfigs on the topic ${topic}`;
}

export function transactionAcl({ transactionPrefix }: StoreNames): string {
  return `Write on the transactional ids that start with "${transactionPrefix}"`;
}

function describeFailure(cause: unknown): string {
  const text = singleLineMessage(cause);
  return cause instanceof UpstreamError && cause.fault === 'unsupported'
    ? `${text}. If the cluster lacks this API, run a single instance with store=level.`
    : text;
}

function retryTimeoutMs(cause: unknown): number {
  if (cause instanceof RetriableError) return cause.timeoutMs;
  return cause instanceof UpstreamError && cause.fault !== 'unsupported' ? RETRY_TIMEOUT_MS : 0;
}
