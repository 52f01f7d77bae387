import type { TopicPartition } from '../../upstream/client.ts';
import { ERROR_CODES } from '../../wire/errors.ts';
import { singleLineMessage } from '../store-error.ts';
import { type Destination, mayHaveBeenExecuted } from './brokers.ts';
import type { StoredRecord } from './format.ts';
import { CHANNEL_COUNT, produce, splitIntoBatches } from './produce.ts';
import {
  checkErrorCode,
  ProducerStateError,
  type StoreClient,
  topicAcl,
  transactionAcl,
} from './store-client.ts';

export type ProducerOptions = {
  readonly transactionalId: string;
  /** The broker aborts a transaction that stays open for longer. */
  readonly transactionTimeoutMs: number;
  /** Spreads producers over the connections to their coordinator. */
  readonly channel: number;
  readonly signal?: AbortSignal | undefined;
};

/** Sequence numbers wrap around after the largest int32. */
const SEQUENCE_MODULUS = 2 ** 31;
const NO_PRODUCER = { producerId: -1n, producerEpoch: -1 };
const NOTHING_TO_ABORT: readonly number[] = [
  ERROR_CODES.INVALID_PRODUCER_ID_MAPPING,
  ERROR_CODES.INVALID_TXN_STATE,
];
const SHARD_TRANSACTION_TIMEOUT_MS = 30_000;

/** Creates the producer of a shard. All owners of the shard use the same transactional id. */
export function shardProducer(
  client: StoreClient,
  shard: number,
  signal?: AbortSignal,
): TransactionalProducer {
  return new TransactionalProducer(client, {
    transactionalId: client.names.shardTransaction(shard),
    transactionTimeoutMs: SHARD_TRANSACTION_TIMEOUT_MS,
    channel: shard,
    signal,
  });
}

/**
 * Writes transactions under one producer epoch. Methods reject with `StoreError`, after which the
 * producer must not be used again, unless it is renewed after a `ProducerStateError`.
 */
export class TransactionalProducer {
  readonly #client: StoreClient;
  readonly #options: ProducerOptions;
  readonly #acl: string;
  readonly #positions = new Map<string, { sequence: number; offset: bigint }>();
  #identity = NO_PRODUCER;
  #coordinatorId: number | undefined;

  constructor(client: StoreClient, options: ProducerOptions) {
    this.#client = client;
    this.#options = options;
    this.#acl = transactionAcl(client.names);
  }

  get identity(): { readonly producerId: bigint; readonly producerEpoch: number } {
    return this.#identity;
  }

  /** Checks that the transactional id is authorized, without fencing its current producer. */
  checkAccess(): Promise<void> {
    // Finding the coordinator needs only Describe. EndTxn needs Write, and the broker checks that
    // before it rejects the invalid producer id.
    return this.#requestCoordinator('reach the coordinator', async (coordinator) => {
      const body = {
        transactionalId: this.#options.transactionalId,
        ...NO_PRODUCER,
        committed: false,
      };
      const { errorCode } = await this.#client.brokers.request(coordinator, 'EndTxn', body);
      return errorCode === ERROR_CODES.TRANSACTIONAL_ID_AUTHORIZATION_FAILED
        ? errorCode
        : ERROR_CODES.NONE;
    });
  }

  /** Fences all earlier producers with this transactional id, and aborts their open transaction. */
  initialize(): Promise<void> {
    const { transactionalId, transactionTimeoutMs } = this.#options;
    return this.#requestCoordinator('initialize the producer', async (coordinator) => {
      const body = { transactionalId, transactionTimeoutMs, ...this.#identity };
      const { errorCode, producerId, producerEpoch } = await this.#client.brokers.request(
        coordinator,
        'InitProducerId',
        body,
      );
      if (errorCode === ERROR_CODES.NONE) this.#identity = { producerId, producerEpoch };
      return errorCode;
    });
  }

  /**
   * Aborts the open transaction and takes a new epoch or producer id. The request names the current
   * ones, so it fails instead of fencing a later producer that the coordinator knows (KIP-360).
   */
  async renew(): Promise<void> {
    const body = { transactionalId: this.#options.transactionalId, ...this.#identity };
    await this.#requestCoordinator('abort a transaction', async (coordinator) => {
      const { brokers } = this.#client;
      const { errorCode } = await brokers.request(coordinator, 'EndTxn', {
        ...body,
        committed: false,
      });
      return NOTHING_TO_ABORT.includes(errorCode) ? ERROR_CODES.NONE : errorCode;
    });
    await this.initialize();
    this.#positions.clear();
  }

  /** Adds a topic's partitions to the transaction, which begins with the first such call. */
  addPartitions(topic: string, partitions: readonly number[]): Promise<void> {
    return this.#requestCoordinator('begin a transaction', async (coordinator) => {
      const response = await this.#client.brokers.request(coordinator, 'AddPartitionsToTxn', {
        v3AndBelowTransactionalId: this.#options.transactionalId,
        v3AndBelowProducerId: this.#identity.producerId,
        v3AndBelowProducerEpoch: this.#identity.producerEpoch,
        v3AndBelowTopics: [{ name: topic, partitions }],
      });
      const code = response.resultsByTopicV3AndBelow
        .flatMap(({ resultsByPartition }) => resultsByPartition)
        .map(({ partitionErrorCode }) => partitionErrorCode)
        .find((code) => code !== ERROR_CODES.NONE && code !== ERROR_CODES.OPERATION_NOT_ATTEMPTED);
      if (code === ERROR_CODES.TOPIC_AUTHORIZATION_FAILED) checkErrorCode(code, topicAcl(topic));
      // The lookup throws a clearer error if the topic has been deleted.
      if (code === ERROR_CODES.UNKNOWN_TOPIC_OR_PARTITION) await this.#client.describeTopic(topic);
      return code ?? ERROR_CODES.NONE;
    });
  }

  /** Writes to a partition of the transaction, and returns the offset of the first record. */
  async send(
    target: TopicPartition,
    records: readonly StoredRecord[],
    messageBytesMax: number,
  ): Promise<bigint> {
    const { transactionalId, signal } = this.#options;
    const name = `${target.topic}-${target.partition}`;
    const position = this.#positions.get(name) ?? { sequence: 0, offset: 0n };
    this.#positions.set(name, position);
    let firstOffset: bigint | undefined;
    for (const batch of splitIntoBatches(records, messageBytesMax)) {
      // A retry has the same sequence number, so the broker does not append the batch twice.
      const identity = { transactionalId, ...this.#identity, baseSequence: position.sequence };
      const offset = await this.#client.retry(
        `write to ${name}`,
        () => produce(this.#client, target, batch, identity),
        signal,
      );
      if (offset < position.offset) {
        const text = `Cannot write to ${name}: the partition has lost records, because it was truncated or its topic was created again.`;
        throw new ProducerStateError('failed', text);
      }
      firstOffset ??= offset;
      position.sequence = (position.sequence + batch.length) % SEQUENCE_MODULUS;
      position.offset = offset + BigInt(batch.length);
    }
    return firstOffset ?? position.offset;
  }

  commit(): Promise<void> {
    const { transactionalId } = this.#options;
    return this.#requestCoordinator('commit a transaction', async (coordinator) => {
      try {
        const body = { transactionalId, ...this.#identity, committed: true };
        return (await this.#client.brokers.request(coordinator, 'EndTxn', body)).errorCode;
      } catch (cause) {
        if (!mayHaveBeenExecuted(cause)) throw cause;
        // Do not retry: the unanswered request could arrive later and commit half of the next
        // transaction (KIP-890). Only a new producer epoch makes it harmless.
        throw new Error(`its outcome is unknown (${singleLineMessage(cause)})`, { cause });
      }
    });
  }

  /** @param send makes one attempt and returns the error code of the response. */
  #requestCoordinator(
    action: string,
    send: (coordinator: Destination) => Promise<number>,
  ): Promise<void> {
    const { transactionalId, channel, signal } = this.#options;
    const attempt = async (): Promise<void> => {
      const nodeId =
        this.#coordinatorId ??
        (await this.#client.findCoordinator('transaction', transactionalId, this.#acl));
      signal?.throwIfAborted();
      this.#coordinatorId = undefined;
      const code = await send({ nodeId, channel: `transactions ${channel % CHANNEL_COUNT}` });
      if (code === ERROR_CODES.NONE || code === ERROR_CODES.CONCURRENT_TRANSACTIONS) {
        this.#coordinatorId = nodeId;
      }
      checkErrorCode(code, this.#acl);
    };
    return this.#client.retry(`${action} of ${transactionalId}`, attempt, signal);
  }
}
