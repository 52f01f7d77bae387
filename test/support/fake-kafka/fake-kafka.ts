import type { Clock } from '../../../actors/ports.ts';
import { type Brokers, type Destination, VERSION_CAPS } from '../../../src/store/kafka/brokers.ts';
import {
  type ApiName,
  apis,
  decodeRequest,
  decodeResponse,
  encodeRequest,
  encodeResponse,
  type RequestInput,
  type RequestOf,
  type ResponseInput,
  type ResponseOf,
} from '../../../src/wire/apis.ts';
import { ERROR_CODES } from '../../../src/wire/errors.ts';
import { Reader } from '../../../src/wire/reader.ts';
import { decodeRecordBatches } from '../../../src/wire/record-batch.ts';
import { Writer } from '../../../src/wire/writer.ts';
import { ManualClock } from '../manual-clock.ts';
import { ClassicCoordinator } from './classic-coordinator.ts';
import { FakePartition } from './fake-partition.ts';

type Topic = {
  readonly topicId: string;
  readonly configs: Record<string, string | null>;
  readonly partitions: FakePartition[];
};
type Transaction = {
  readonly producerId: bigint;
  epoch: number;
  state: 'empty' | 'open' | 'committing' | 'committed';
  readonly partitions: Set<FakePartition>;
};
type Header = { readonly clientId: string };
type Handlers = {
  [N in ApiName]?: (
    body: RequestOf<N>,
    header: Header,
  ) => ResponseInput<N> | Promise<ResponseInput<N>>;
};

const DEFAULT_CONFIGS = {
  'cleanup.policy': 'delete',
  'compression.type': 'producer',
  'max.message.bytes': '1048588',
};
const UNKNOWN_TOPIC = { errorCode: ERROR_CODES.UNKNOWN_TOPIC_OR_PARTITION };

/**
 * An in-memory Kafka with topics, transactions, classic groups and offsets. It has no sockets, which
 * `FakeCluster` adds, and no randomness. To inject delays and failures, wrap {@link request}.
 */
export class FakeKafka implements Brokers {
  readonly topics = new Map<string, Topic>();
  readonly transactions = new Map<string, Transaction>();
  readonly coordinator: ClassicCoordinator;
  /** Tests may replace a handler. */
  readonly handlers: Handlers;
  /** If set, a commit is acknowledged but stays invisible until {@link writeMarkers} is called. */
  defersMarkers = false;
  fetchBytesMax = Number.MAX_SAFE_INTEGER;
  brokerCount = 1;
  /** This number only appears in Metadata. */
  replicationFactor = 1;
  readonly #topicIds = new Set<string>();
  #lastId = 0;

  /** @param clock Ends the sessions and rebalances of classic groups. By default it stands still. */
  constructor(clock: Pick<Clock, 'after'> = new ManualClock()) {
    this.coordinator = new ClassicCoordinator(clock);
    this.handlers = { ...this.#topicHandlers, ...this.coordinator.handlers };
  }

  request<N extends ApiName>(
    _destination: Destination,
    name: N,
    body: RequestInput<N>,
  ): Promise<ResponseOf<N>> {
    return this.exchange(name, VERSION_CAPS[name] ?? apis[name].maxVersion, body);
  }

  /** Executes the request at once. Both messages pass through the codec, which adds defaults. */
  async exchange<N extends ApiName>(
    name: N,
    version: number,
    body: RequestInput<N>,
    header?: Header,
  ): Promise<ResponseOf<N>> {
    const request = new Writer();
    encodeRequest(name, version, body, request);
    const decoded = decodeRequest(name, version, new Reader(request.finish()));
    const response = new Writer();
    encodeResponse(name, version, await this.handle(name, decoded, header), response);
    return decodeResponse(name, version, new Reader(response.finish()));
  }

  handle<N extends ApiName>(
    name: N,
    body: RequestOf<N>,
    header: Header = { clientId: '' },
  ): ResponseInput<N> | Promise<ResponseInput<N>> {
    const handler: Handlers[N] = this.handlers[name];
    if (handler === undefined) throw new Error(`FakeKafka does not implement ${name}`);
    return handler(body, header);
  }

  /** Creates a topic, or replaces it with an empty one that has a new id. */
  createTopic(name: string, partitionCount: number, configs: Topic['configs'] = {}): void {
    // The first id follows from the name, because stored fixtures contain hashes of topic ids.
    const firstId = `${`${name}-`.padEnd(21, 'x').slice(0, 21)}A`;
    const laterId = `${String(++this.#lastId).padStart(21, 't')}A`;
    const topicId = this.#topicIds.has(firstId) ? laterId : firstId;
    this.#topicIds.add(topicId);
    this.topics.set(name, { topicId, configs: { ...DEFAULT_CONFIGS, ...configs }, partitions: [] });
    this.setTopic(name, partitionCount);
  }

  /** Creates a topic, or changes its partition count and keeps its id and records. */
  setTopic(name: string, partitionCount: number): void {
    const topic = this.topics.get(name);
    if (topic === undefined) this.createTopic(name, partitionCount);
    else {
      const partitions = Array.from(
        { length: partitionCount },
        (_, index) => topic.partitions[index] ?? new FakePartition(),
      );
      this.topics.set(name, { ...topic, partitions });
    }
  }

  partition(topic: string, index: number): FakePartition {
    const partition = this.topics.get(topic)?.partitions[index];
    if (partition === undefined) throw new Error(`No partition ${topic}-${index}`);
    return partition;
  }

  compact(): void {
    for (const { configs, partitions } of this.topics.values()) {
      if (configs['cleanup.policy'] === 'compact')
        for (const partition of partitions) partition.compact();
    }
  }

  writeMarkers(): void {
    for (const transaction of this.transactions.values()) {
      if (transaction.state === 'committing') complete(transaction, true);
    }
  }

  readonly #topicHandlers: Handlers = {
    Metadata: ({ topics }) => ({
      brokers: nodeIds(this.brokerCount).map((nodeId) => ({ nodeId, host: 'localhost', port: 0 })),
      topics: (topics?.map(({ name }) => name) ?? [...this.topics.keys()]).map((name) => {
        const topic = this.topics.get(name ?? '');
        if (topic === undefined) return { name, ...UNKNOWN_TOPIC };
        const partitions = topic.partitions.map((_, partitionIndex) => ({
          partitionIndex,
          leaderId: 1,
          replicaNodes: nodeIds(this.replicationFactor),
          isrNodes: nodeIds(this.replicationFactor),
        }));
        return { name, topicId: topic.topicId, partitions };
      }),
    }),
    FindCoordinator: () => ({ nodeId: 1 }),
    CreateTopics: ({ topics }) => ({
      topics: topics.map(({ name, numPartitions, replicationFactor, configs }) => {
        if (replicationFactor > this.brokerCount)
          return { name, errorCode: ERROR_CODES.INVALID_REPLICATION_FACTOR };
        if (this.topics.has(name)) return { name, errorCode: ERROR_CODES.TOPIC_ALREADY_EXISTS };
        this.createTopic(
          name,
          numPartitions,
          Object.fromEntries(configs.map((config) => [config.name, config.value])),
        );
        return { name, numPartitions };
      }),
    }),
    DescribeConfigs: ({ resources }) => ({
      results: resources.map(({ resourceType, resourceName }) => ({
        resourceType,
        resourceName,
        configs: Object.entries(this.topics.get(resourceName)?.configs ?? {}).map(
          ([name, value]) => ({ name, value }),
        ),
      })),
    }),
    InitProducerId: (body) => this.#initProducerId(body),
    AddPartitionsToTxn: (body) => ({
      resultsByTopicV3AndBelow: body.v3AndBelowTopics.map(({ name, partitions }) => ({
        name,
        resultsByPartition: partitions.map((partitionIndex) => ({
          partitionIndex,
          partitionErrorCode: this.#addPartition(
            body,
            this.topics.get(name)?.partitions[partitionIndex],
          ),
        })),
      })),
    }),
    EndTxn: (body) => ({ errorCode: this.#endTransaction(body) }),
    Produce: ({ topicData }) => ({
      responses: topicData.map(({ name, partitionData }) => ({
        name,
        partitionResponses: partitionData.map(({ index, records }) => ({
          index,
          ...this.#produce(name, index, Buffer.from(records ?? [])),
        })),
      })),
    }),
    Fetch: ({ topics, isolationLevel }) => ({
      responses: topics.map(({ topic, partitions }) => ({
        topic,
        partitions: partitions.map(({ partition, fetchOffset, partitionMaxBytes }) => {
          const bytesMax = Math.min(partitionMaxBytes, this.fetchBytesMax);
          const fetched = this.topics
            .get(topic)
            ?.partitions[partition]?.fetch(fetchOffset, bytesMax, isolationLevel === 1);
          return { partitionIndex: partition, ...(fetched ?? UNKNOWN_TOPIC) };
        }),
      })),
    }),
    ListOffsets: ({ topics, isolationLevel }) => ({
      topics: topics.map(({ name, partitions }) => ({
        name,
        partitions: partitions.map(({ partitionIndex, timestamp }) => {
          const partition = this.topics.get(name)?.partitions[partitionIndex];
          const end = isolationLevel === 1 ? partition?.lastStableOffset : partition?.endOffset;
          return {
            partitionIndex,
            offset: (timestamp === -2n ? partition?.startOffset : end) ?? 0n,
          };
        }),
      })),
    }),
  };

  #initProducerId(body: RequestOf<'InitProducerId'>): ResponseInput<'InitProducerId'> {
    const transactionalId = body.transactionalId ?? '';
    const known = this.transactions.get(transactionalId);
    const isCurrent = known?.producerId === body.producerId && known.epoch === body.producerEpoch;
    if (known !== undefined && body.producerId >= 0n && !isCurrent)
      return { errorCode: ERROR_CODES.PRODUCER_FENCED };
    const transaction = this.transactions.get(transactionalId) ?? {
      producerId: BigInt(++this.#lastId),
      epoch: -1,
      state: 'empty',
      partitions: new Set(),
    };
    this.transactions.set(transactionalId, transaction);
    if (transaction.state === 'committing')
      return { errorCode: ERROR_CODES.CONCURRENT_TRANSACTIONS };
    transaction.epoch++;
    if (transaction.state === 'open') {
      complete(transaction, false);
      return { errorCode: ERROR_CODES.CONCURRENT_TRANSACTIONS };
    }
    transaction.state = 'empty';
    return { producerId: transaction.producerId, producerEpoch: transaction.epoch };
  }

  #addPartition(
    body: RequestOf<'AddPartitionsToTxn'>,
    partition: FakePartition | undefined,
  ): number {
    if (partition === undefined) return UNKNOWN_TOPIC.errorCode;
    const transaction = this.#find(
      body.v3AndBelowTransactionalId,
      body.v3AndBelowProducerId,
      body.v3AndBelowProducerEpoch,
    );
    if (typeof transaction === 'number') return transaction;
    transaction.state = 'open';
    transaction.partitions.add(partition);
    return ERROR_CODES.NONE;
  }

  #endTransaction({
    transactionalId,
    producerId,
    producerEpoch,
    committed,
  }: RequestOf<'EndTxn'>): number {
    const transaction = this.#find(transactionalId, producerId, producerEpoch);
    if (typeof transaction === 'number') return transaction;
    if (transaction.state === 'empty' || (transaction.state === 'committed' && !committed))
      return ERROR_CODES.INVALID_TXN_STATE;
    if (committed && this.defersMarkers) transaction.state = 'committing';
    else complete(transaction, committed);
    return ERROR_CODES.NONE;
  }

  /** Returns the producer's transaction, or an error code. */
  #find(transactionalId: string, producerId: bigint, epoch: number): Transaction | number {
    const transaction = this.transactions.get(transactionalId);
    if (transaction?.producerId !== producerId) return ERROR_CODES.INVALID_PRODUCER_ID_MAPPING;
    if (transaction.epoch !== epoch) return ERROR_CODES.PRODUCER_FENCED;
    return transaction.state === 'committing' ? ERROR_CODES.CONCURRENT_TRANSACTIONS : transaction;
  }

  #produce(name: string, index: number, bytes: Buffer): ReturnType<FakePartition['produce']> {
    const topic = this.topics.get(name);
    const partition = topic?.partitions[index];
    if (partition === undefined) return UNKNOWN_TOPIC;
    if (bytes.length > Number(topic?.configs['max.message.bytes']))
      return { errorCode: ERROR_CODES.MESSAGE_TOO_LARGE };
    const [batch] = decodeRecordBatches(bytes);
    return batch === undefined
      ? { errorCode: ERROR_CODES.INVALID_REQUEST }
      : partition.produce(batch);
  }
}

function nodeIds(count: number): number[] {
  return Array.from({ length: count }, (_, index) => index + 1);
}

function complete(transaction: Transaction, committed: boolean): void {
  for (const partition of transaction.partitions)
    partition.writeMarker(transaction.producerId, transaction.epoch, committed);
  transaction.partitions.clear();
  transaction.state = committed ? 'committed' : 'empty';
}
