import type { ResponseOf } from '../../wire/apis.ts';
import { ERROR_CODES } from '../../wire/errors.ts';
import { decodeRecordBatches, type LogRecord, type RecordBatch } from '../../wire/record-batch.ts';
import type { Destination } from './brokers.ts';
import {
  checkErrorCode,
  RetriableError,
  type StoreClient,
  type TopicPartition,
  topicAcl,
} from './store-client.ts';

type FetchedPartition = ResponseOf<'Fetch'>['responses'][number]['partitions'][number];

/**
 * Where a read ends.
 *
 * - `stable`: at the first open transaction, without waiting.
 * - `written`: at or after the current high watermark, once the open transactions have ended.
 * - An offset: at or after that offset, once the transactions that began before it have ended.
 */
export type ReadGoal = 'stable' | 'written' | bigint;

const READ_COMMITTED = 1;
const CONSUMER_REPLICA_ID = -1;
const EARLIEST_TIMESTAMP = -2n;
/**
 * Limits how long decoding blocks the event loop. A response's first batch may exceed the limit.
 */
const FETCH_BYTES_MAX = 512 * 1024;
/** This is long enough for the broker to abort the transaction of an owner that has crashed. */
const OPEN_TRANSACTION_TIMEOUT_MS = 45_000;
/** The key of a transaction marker is a version and a type, and type 0 is an abort. */
const ABORT_MARKER_KEY = Buffer.of(0, 0, 0, 0);

/** Reads the committed records of a partition in order. Each read continues the previous one. */
export class PartitionReader {
  readonly #client: StoreClient;
  readonly #source: TopicPartition;
  readonly #onRecord: (record: LogRecord) => void;
  #position = 0n;
  #startOffset = 0n;

  /** @param onRecord must copy the bytes that it keeps, or it retains the whole response. */
  constructor(client: StoreClient, source: TopicPartition, onRecord: (record: LogRecord) => void) {
    this.#client = client;
    this.#source = source;
    this.#onRecord = onRecord;
  }

  /** The broker has deleted the records before this offset. */
  get startOffset(): bigint {
    return this.#startOffset;
  }

  /** Reads to the last stable offset, so that it never ends within a transaction. */
  async read(goal: ReadGoal, signal?: AbortSignal): Promise<void> {
    const { topic, partition } = this.#source;
    let endOffset = typeof goal === 'bigint' ? goal : undefined;
    const advance = async (): Promise<'done' | 'more'> => {
      const before = this.#position;
      const fetched = await this.#client.withLeader(this.#source, (nodeId) =>
        this.#fetch({ nodeId, channel: `fetch ${topic}` }),
      );
      endOffset ??= goal === 'written' ? fetched.highWatermark : 0n;
      this.#deliver(fetched);
      if (this.#position >= fetched.lastStableOffset && this.#position >= endOffset) return 'done';
      if (this.#position > before) return 'more';
      const text = `a transaction is still open at offset ${this.#position}`;
      throw new RetriableError(text, OPEN_TRANSACTION_TIMEOUT_MS);
    };
    for (;;) {
      if ((await this.#client.retry(`read ${topic}-${partition}`, advance, signal)) === 'done')
        return;
    }
  }

  async #fetch(leader: Destination): Promise<FetchedPartition> {
    const { topic, partition } = this.#source;
    const { errorCode, responses } = await this.#client.brokers.request(leader, 'Fetch', {
      // A Fetch that waited on the broker would delay the other partitions on its connection.
      maxWaitMs: 0,
      maxBytes: FETCH_BYTES_MAX,
      isolationLevel: READ_COMMITTED,
      topics: [
        {
          topic,
          partitions: [
            { partition, fetchOffset: this.#position, partitionMaxBytes: FETCH_BYTES_MAX },
          ],
        },
      ],
    });
    checkErrorCode(errorCode, topicAcl(topic));
    const fetched = responses[0]?.partitions[0];
    if (fetched === undefined) throw new RetriableError('the broker is throttling reads');
    if (fetched.errorCode === ERROR_CODES.OFFSET_OUT_OF_RANGE) {
      await this.#skipDeletedRecords(leader);
      return this.#fetch(leader);
    }
    checkErrorCode(fetched.errorCode, topicAcl(topic));
    this.#startOffset = fetched.logStartOffset;
    return fetched;
  }

  async #skipDeletedRecords(leader: Destination): Promise<void> {
    const { topic, partition } = this.#source;
    const { topics } = await this.#client.brokers.request(leader, 'ListOffsets', {
      replicaId: CONSUMER_REPLICA_ID,
      topics: [
        { name: topic, partitions: [{ partitionIndex: partition, timestamp: EARLIEST_TIMESTAMP }] },
      ],
    });
    const earliest = topics[0]?.partitions[0];
    if (earliest !== undefined) checkErrorCode(earliest.errorCode, topicAcl(topic));
    if (earliest === undefined || earliest.offset <= this.#position) {
      throw new RetriableError(`offset ${this.#position} no longer exists`);
    }
    this.#position = earliest.offset;
  }

  /** An aborted transaction spans its producer's batches from its first offset to its marker. */
  #deliver({ records, abortedTransactions, lastStableOffset }: FetchedPartition): void {
    const upcoming = [...(abortedTransactions ?? [])].sort((a, b) =>
      Number(b.firstOffset - a.firstOffset),
    );
    const abortedProducers = new Set<bigint>();
    for (const batch of decodeRecordBatches(records ?? Buffer.alloc(0), 'ignore')) {
      if (batch.baseOffset >= lastStableOffset) return;
      const nextOffset = batch.baseOffset + BigInt(batch.lastOffsetDelta) + 1n;
      const begun = upcoming.splice(
        upcoming.findLastIndex(({ firstOffset }) => firstOffset >= nextOffset) + 1,
      );
      for (const { producerId } of begun) abortedProducers.add(producerId);
      if (isAbortMarker(batch)) abortedProducers.delete(batch.producerId);
      const isAborted = batch.transactional && abortedProducers.has(batch.producerId);
      for (const record of batch.control || isAborted ? [] : batch.records) {
        if (record.offset >= this.#position) this.#onRecord(record);
      }
      if (nextOffset > this.#position) this.#position = nextOffset;
    }
  }
}

function isAbortMarker({ control, records }: RecordBatch): boolean {
  return control && records[0]?.key?.equals(ABORT_MARKER_KEY) === true;
}
