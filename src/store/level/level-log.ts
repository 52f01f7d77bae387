import { type Clock, type RecordBatch, type RecordLog, LogError } from '../../../actors/ports.ts';
import type { GroupRecord, TargetMemberRecord } from '../../../machines/state/records.ts';
import { decodeRecord, encodeRecord, type ForeignRecord } from '../../wire/records/group-record.ts';
import { targetBytesMax } from '../../wire/records/target-bytes.ts';
import { type Change, type KeyValues, keysUnder, sizeOf } from '../key-values.ts';
import { keyOf, prefixes, uint16Key } from '../layout.ts';
import { singleLineMessage } from '../store-error.ts';
import { WorkBudget } from './work-budget.ts';

/** Bounds of a {@link LevelLog}, in bytes of keys and values. */
export type LevelLogBounds = {
  /** One batch above this is refused with MESSAGE_TOO_LARGE. */
  readonly batchBytesMax: number;
  /** Appends that went down together; a larger one goes down alone. */
  readonly writeBytesMax: number;
  /** Appends that wait; one more is refused with NOT_ENOUGH_REPLICAS, which clients retry. */
  readonly queuedBytesMax: number;
};

/** Room for a group of ten thousand members in one batch, and for some hundred such groups at once. */
export const defaultLevelLogBounds: LevelLogBounds = {
  batchBytesMax: 32 * 1024 * 1024,
  writeBytesMax: 4 * 1024 * 1024,
  queuedBytesMax: 256 * 1024 * 1024,
};

/**
 * Targets made into keys and values in one go, before the event loop has its turn: a fraction of a millisecond. Only targets
 * wait for that: a decision writes few of all other records, but of these as many as its group has members.
 */
const TARGET_ENCODING_BUDGET = { countMax: 100, bytesMax: 256 * 1024 };

/** A batch on its way to keys and values of the store. */
class AdmittedBatch implements RecordBatch {
  readonly shard: number;
  readonly timestampMs: number;
  readonly records: readonly GroupRecord[];
  /** As far as they are made, each in the place of its record. */
  readonly changes: (Change | undefined)[] = [];
  /** How many are not. */
  unencodedCount = 0;
  /** Of targets that are not made yet, the most that they can be. */
  readonly bytes: number;

  /** Makes all but long rows of targets. Throws {@link LogError} when a record has no form on disk. */
  constructor({ shard, timestampMs, records }: RecordBatch) {
    this.shard = shard;
    this.timestampMs = timestampMs;
    this.records = records;
    const budget = new WorkBudget(TARGET_ENCODING_BUDGET);
    let bytes = 0;
    for (const record of records) {
      if (isTarget(record) && budget.isExhausted) {
        this.changes.push(undefined);
        this.unencodedCount++;
        bytes += targetBytesMax(record);
        continue;
      }
      const change = toChange(shard, record);
      const size = sizeOf(change);
      if (isTarget(record)) budget.add(size);
      this.changes.push(change);
      bytes += size;
    }
    this.bytes = bytes;
  }
}

type Append = {
  readonly shard: number;
  readonly batches: readonly AdmittedBatch[];
  readonly bytes: number;
  /** Refused at the door; told in its turn, so that what is behind it falls with it. */
  readonly rejection: LogError | undefined;
  readonly resolve: () => void;
  readonly reject: (error: LogError) => void;
};

/**
 * The log of all shards on an engine of keys and values. Key and value are Kafka's own bytes, so that the store is
 * the compacted log: a later record of a key replaces the one before, a tombstone removes it.
 *
 * Group commit: what is appended while a write is under way, by whatever shard, goes down in the next one, synced.
 * The first append of a turn waits for the rest of that turn. There is no deadline here: a write that is under way
 * cannot be taken back, so giving up on it would leave the caller not knowing what is kept.
 *
 * Source: records-and-configs LG-3 to LG-9, BA-1 to BA-3; design 4, embedded store.
 */
export class LevelLog implements RecordLog {
  readonly #keyValues: KeyValues;
  readonly #clock: Pick<Clock, 'soon'>;
  readonly #bounds: LevelLogBounds;
  #queue: Append[] = [];
  #queuedBytes = 0;
  #draining = false;
  #closed = false;
  #idle: Promise<void> = Promise.resolve();

  constructor(
    keyValues: KeyValues,
    clock: Pick<Clock, 'soon'>,
    bounds: LevelLogBounds = defaultLevelLogBounds,
  ) {
    this.#keyValues = keyValues;
    this.#clock = clock;
    this.#bounds = bounds;
  }

  admit(batch: RecordBatch): RecordBatch {
    return this.#admit(batch);
  }

  append(batches: readonly RecordBatch[]): Promise<void> {
    const shard = batches[0]?.shard;
    if (shard === undefined) return Promise.resolve();
    return new Promise((resolve, reject) => {
      const { batches: admitted, bytes, rejection } = this.#admitAll(shard, batches);
      this.#queuedBytes += bytes;
      this.#queue.push({ shard, batches: admitted, bytes, rejection, resolve, reject });
      if (!this.#draining) this.#startDraining();
    });
  }

  async load(
    shard: number,
    onRecord: (record: GroupRecord) => void,
    onUnknown: (recordType: number) => void,
  ): Promise<void> {
    const prefix = prefixOf(shard);
    try {
      for await (const entries of this.#keyValues.scan(keysUnder(prefix))) {
        for (const [key, value] of entries) {
          const record = decodeRecord(key.subarray(prefix.length), value);
          if (record.type === 'unknown') onUnknown(record.recordType);
          else if (record.type === 'foreign') throw new Error(foreignText(record));
          else onRecord(record);
        }
      }
    } catch (thrown) {
      throw storageError(`Load shard ${shard}`, thrown);
    }
  }

  /** Waits for the appends already called. The engine is closed by whoever opened it. */
  async close(): Promise<void> {
    this.#closed = true;
    await this.#idle;
  }

  #admitAll(
    shard: number,
    batches: readonly RecordBatch[],
  ): Pick<Append, 'batches' | 'bytes' | 'rejection'> {
    const rejectWith = (rejection: LogError) => ({ batches: [], bytes: 0, rejection });
    if (this.#closed) {
      return rejectWith(
        new LogError('KAFKA_STORAGE_ERROR', `Append to shard ${shard}: log is closed`),
      );
    }
    const admitted: AdmittedBatch[] = [];
    let bytes = 0;
    try {
      for (const batch of batches) {
        const admittedBatch = this.#admit(batch);
        admitted.push(admittedBatch);
        bytes += admittedBatch.bytes;
      }
    } catch (thrown) {
      return rejectWith(
        thrown instanceof LogError ? thrown : storageError('Encode records', thrown),
      );
    }
    const { queuedBytesMax } = this.#bounds;
    if (this.#queuedBytes + bytes > queuedBytesMax) {
      const text = `Append to shard ${shard}: ${this.#queuedBytes} bytes are waiting, at most ${queuedBytesMax}`;
      return rejectWith(new LogError('NOT_ENOUGH_REPLICAS', text));
    }
    return { batches: admitted, bytes, rejection: undefined };
  }

  #admit(batch: RecordBatch): AdmittedBatch {
    if (batch instanceof AdmittedBatch) return batch;
    const admitted = new AdmittedBatch(batch);
    const { batchBytesMax } = this.#bounds;
    if (admitted.bytes > batchBytesMax) {
      const text = `Append to shard ${batch.shard}: a batch of ${admitted.bytes} bytes, at most ${batchBytesMax}`;
      throw new LogError('MESSAGE_TOO_LARGE', text);
    }
    return admitted;
  }

  #startDraining(): void {
    this.#draining = true;
    this.#idle = new Promise((resolve) => {
      this.#clock.soon(() => {
        void this.#drain().finally(resolve);
      });
    });
  }

  async #drain(): Promise<void> {
    while (this.#queue.length > 0) {
      const appends = await this.#encodeRemaining(this.#takeForOneWrite());
      if (appends.length > 0) await this.#write(appends);
      const rejection = this.#queue[0]?.rejection;
      if (rejection !== undefined) this.#fail(this.#queue.splice(0, 1), rejection);
    }
    this.#draining = false;
  }

  /** From the front, up to the bound or the first refused one; at least one that is not refused. */
  #takeForOneWrite(): readonly Append[] {
    let bytes = 0;
    let count = 0;
    for (const append of this.#queue) {
      if (append.rejection !== undefined) break;
      bytes += append.bytes;
      if (count > 0 && bytes > this.#bounds.writeBytesMax) break;
      count++;
    }
    return this.#queue.splice(0, count);
  }

  /**
   * Makes the targets that were left, some at a time. What cannot be made fails, and what was decided on top of it.
   *
   * @returns the appends that can be written.
   */
  async #encodeRemaining(appends: readonly Append[]): Promise<readonly Append[]> {
    let writable = appends;
    for (const append of appends) {
      const { shard, batches } = append;
      if (batches.every(({ unencodedCount }) => unencodedCount === 0) || !writable.includes(append))
        continue;
      try {
        for (const batch of batches) await this.#encodeTargets(batch);
      } catch (thrown) {
        const failed = writable
          .slice(writable.indexOf(append))
          .filter((other) => other.shard === shard);
        writable = writable.filter((other) => !failed.includes(other));
        this.#fail(failed, thrown instanceof LogError ? thrown : storageError('Encode', thrown));
      }
    }
    return writable;
  }

  async #encodeTargets(batch: AdmittedBatch): Promise<void> {
    const { shard, records, changes } = batch;
    if (batch.unencodedCount === 0) return;
    await this.#yieldToEventLoop();
    const budget = new WorkBudget(TARGET_ENCODING_BUDGET);
    for (const [index, record] of records.entries()) {
      if (changes[index] !== undefined) continue;
      if (budget.isExhausted) {
        await this.#yieldToEventLoop();
        budget.reset();
      }
      const change = toChange(shard, record);
      changes[index] = change;
      batch.unencodedCount--;
      budget.add(sizeOf(change));
    }
  }

  #yieldToEventLoop(): Promise<void> {
    return new Promise((resolve) => this.#clock.soon(resolve));
  }

  async #write(appends: readonly Append[]): Promise<void> {
    const changes: Change[] = [];
    for (const { batches } of appends) {
      for (const batch of batches) {
        for (const change of batch.changes as readonly Change[]) changes.push(change);
      }
    }
    try {
      await this.#keyValues.write(changes, { sync: true });
    } catch (thrown) {
      this.#fail(appends, storageError('Append to the log', thrown));
      return;
    }
    for (const append of appends) this.#releaseBytes(append).resolve();
  }

  /** What stands behind a lost append of the same shard was decided on top of it, and falls with it. */
  #fail(failed: readonly Append[], error: LogError): void {
    const shards = new Set(failed.map((append) => append.shard));
    const dependent = this.#queue.filter((append) => shards.has(append.shard));
    this.#queue = this.#queue.filter((append) => !shards.has(append.shard));
    for (const append of [...failed, ...dependent]) this.#releaseBytes(append).reject(error);
  }

  #releaseBytes(append: Append): Append {
    this.#queuedBytes -= append.bytes;
    return append;
  }
}

function isTarget(record: GroupRecord): record is TargetMemberRecord {
  return record.type === 'targetMember';
}

/** What the keys of a shard's records begin with, made once: one for each shard is all that there can be. */
const shardPrefixes: Buffer[] = [];

function prefixOf(shard: number): Buffer {
  const prefix = shardPrefixes[shard] ?? keyOf(prefixes.records, uint16Key(shard));
  shardPrefixes[shard] = prefix;
  return prefix;
}

/** @throws LogError when the record has no form on disk. */
function toChange(shard: number, record: GroupRecord): Change {
  try {
    const { key, value } = encodeRecord(record, prefixOf(shard));
    return value === null ? { type: 'del', key } : { type: 'put', key, value };
  } catch (thrown) {
    const text = `Encode records of shard ${shard}: ${singleLineMessage(thrown)}`;
    throw new LogError('UNKNOWN_SERVER_ERROR', text, { cause: thrown });
  }
}

/** Nothing here writes such records, and the id cannot be two kinds of group at once (LOG-1). */
function foreignText({ groupId, groupType }: ForeignRecord): string {
  return `group "${groupId}" has records of a ${groupType} group, wanted streams`;
}

function storageError(action: string, thrown: unknown): LogError {
  return new LogError('KAFKA_STORAGE_ERROR', `${action}: ${singleLineMessage(thrown)}`, {
    cause: thrown,
  });
}
