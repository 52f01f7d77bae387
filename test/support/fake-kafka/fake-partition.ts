import { ERROR_CODES } from '../../../src/wire/errors.ts';
import {
  decodeRecordBatches,
  encodeRecordBatches,
  type RecordBatch,
  type RecordBatchInput,
} from '../../../src/wire/record-batch.ts';

type Aborted = {
  readonly producerId: bigint;
  readonly firstOffset: bigint;
  readonly markerOffset: bigint;
};
type ProducerState = { readonly epoch: number; readonly last?: RecordBatch };

/** The log of one partition, with producer epochs, sequence numbers and transaction markers. */
export class FakePartition {
  batches: RecordBatch[] = [];
  startOffset = 0n;
  endOffset = 0n;
  #aborted: Aborted[] = [];
  readonly #producers = new Map<bigint, ProducerState>();
  /** The first offset of each producer's open transaction, oldest first. */
  readonly #open = new Map<bigint, bigint>();

  get lastStableOffset(): bigint {
    return [...this.#open.values()][0] ?? this.endOffset;
  }

  /** Appends a record, by default outside any transaction. */
  put(key: Buffer, value: Buffer | null, header: Partial<RecordBatchInput> = {}): void {
    const records = [{ offset: 0n, timestamp: 0n, key, value, headers: [] }];
    const { transactional, control, producerId = -1n } = header;
    if (transactional && !control && !this.#open.has(producerId))
      this.#open.set(producerId, this.endOffset);
    for (const batch of decodeRecordBatches(encodeRecordBatches([{ ...header, records }])))
      this.#append(batch);
  }

  /** Commits a record in a transaction of its own. */
  commit(key: Buffer, value: Buffer | null, producerId = 1000n): void {
    this.put(key, value, { producerId, producerEpoch: 0, transactional: true });
    this.writeMarker(producerId, 0, true);
  }

  /** Deletes the batches before an offset, as retention or DeleteRecords does. */
  deleteBefore(offset: bigint): void {
    this.batches = this.batches.filter(({ baseOffset }) => baseOffset >= offset);
    this.startOffset = offset;
  }

  /** Loses the batches from an offset on, as an unclean leader election does. */
  truncate(offset: bigint): void {
    this.batches = this.batches.filter(({ baseOffset }) => baseOffset < offset);
    this.endOffset = offset;
    this.#producers.clear();
  }

  /** Like a broker, it knows only the epochs that it has seen in batches and markers. */
  produce(batch: RecordBatch): { errorCode?: number; baseOffset?: bigint } {
    const { producerId, producerEpoch, baseSequence } = batch;
    if (producerId < 0n) return { baseOffset: this.#append(batch).baseOffset };
    const known = this.#producers.get(producerId);
    if (known && producerEpoch < known.epoch)
      return { errorCode: ERROR_CODES.INVALID_PRODUCER_EPOCH };
    const last = known?.epoch === producerEpoch ? known.last : undefined;
    if (last?.baseSequence === baseSequence) return { baseOffset: last.baseOffset };
    if (known && baseSequence !== (last ? last.baseSequence + last.records.length : 0)) {
      return { errorCode: ERROR_CODES.OUT_OF_ORDER_SEQUENCE_NUMBER };
    }
    if (batch.transactional && !this.#open.has(producerId))
      this.#open.set(producerId, this.endOffset);
    const appended = this.#append(batch);
    this.#producers.set(producerId, { epoch: producerEpoch, last: appended });
    return { baseOffset: appended.baseOffset };
  }

  writeMarker(producerId: bigint, producerEpoch: number, committed: boolean): void {
    const firstOffset = this.#open.get(producerId);
    this.#open.delete(producerId);
    if (!committed && firstOffset !== undefined)
      this.#aborted.push({ producerId, firstOffset, markerOffset: this.endOffset });
    if (this.#producers.get(producerId)?.epoch !== producerEpoch)
      this.#producers.set(producerId, { epoch: producerEpoch });
    const header = { producerId, producerEpoch, transactional: true, control: true };
    this.put(Buffer.of(0, 0, 0, committed ? 1 : 0), Buffer.alloc(6), header);
  }

  /** Serves a Fetch. Like a broker, it truncates the last batch at the size limit. */
  fetch(offset: bigint, bytesMax: number, isReadCommitted = false) {
    const { lastStableOffset, startOffset, endOffset } = this;
    if (offset < startOffset || offset > endOffset)
      return { errorCode: ERROR_CODES.OFFSET_OUT_OF_RANGE };
    const encoded: Buffer[] = [];
    let bytes = 0;
    for (const batch of this.batches) {
      if (batch.baseOffset + BigInt(batch.lastOffsetDelta) < offset) continue;
      if ((isReadCommitted && batch.baseOffset >= lastStableOffset) || bytes >= bytesMax) break;
      const batchBytes = encodeRecordBatches([batch]);
      encoded.push(bytes === 0 ? batchBytes : batchBytes.subarray(0, bytesMax - bytes));
      bytes += batchBytes.length;
    }
    return {
      highWatermark: endOffset,
      lastStableOffset,
      logStartOffset: startOffset,
      abortedTransactions: this.#aborted.filter(({ markerOffset }) => markerOffset >= offset),
      records: Buffer.concat(encoded),
    };
  }

  /**
   * Removes aborted and superseded records below the last stable offset. It keeps tombstones, as a
   * broker does for `delete.retention.ms`, and the marker of each transaction that has records left.
   */
  compact(): void {
    const stable = this.batches.filter(({ baseOffset }) => baseOffset < this.lastStableOffset);
    const committed = stable.filter((batch) => !batch.control && !this.#isAborted(batch));
    const latest = new Map(
      committed
        .flatMap(({ records }) => records)
        .map((record) => [record.key?.toString('hex'), record]),
    );
    const kept = new Set(latest.values());
    const unmarked = new Set<bigint>();
    const cleaned = stable
      .map((batch) => {
        if (batch.control)
          return unmarked.delete(batch.producerId) ? batch : { ...batch, records: [] };
        const records = batch.records.filter((record) => kept.has(record));
        if (records.length > 0) unmarked.add(batch.producerId);
        return { ...batch, records };
      })
      .filter(({ records }, index) => records.length > 0 || index === stable.length - 1);
    this.batches = [...cleaned, ...this.batches.slice(stable.length)];
    this.#aborted = this.#aborted.filter(
      ({ markerOffset }) => markerOffset >= this.lastStableOffset,
    );
  }

  #isAborted({ producerId, baseOffset }: RecordBatch): boolean {
    return this.#aborted.some(
      (range) =>
        range.producerId === producerId &&
        range.firstOffset <= baseOffset &&
        baseOffset < range.markerOffset,
    );
  }

  #append(batch: RecordBatch): RecordBatch {
    const baseOffset = this.endOffset;
    const records = batch.records.map((record) => ({ ...record, offset: this.endOffset++ }));
    const appended = { ...batch, baseOffset, records };
    this.batches.push(appended);
    return appended;
  }
}
