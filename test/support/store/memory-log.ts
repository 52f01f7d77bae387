import type { RecordBatch, RecordLog } from '../../../actors/ports.ts';
import { LogError } from '../../../actors/ports.ts';
import type { GroupRecord } from '../../../machines/state/records.ts';

/** An in-memory log that is never compacted, so that tests can inspect and truncate its history. */
export class MemoryLog implements RecordLog {
  readonly #batches: RecordBatch[];
  #closed = false;

  constructor(batches: readonly RecordBatch[] = []) {
    this.#batches = [...batches];
  }

  /** The batches of all shards in append order. */
  get batches(): readonly RecordBatch[] {
    return this.#batches;
  }

  /** Returns a new log with the first `count` batches, as a crash at that point would leave it. */
  prefix(count: number): MemoryLog {
    return new MemoryLog(this.#batches.slice(0, count));
  }

  /** Accepts every batch, because this log does not encode records. */
  admit(batch: RecordBatch): RecordBatch {
    return batch;
  }

  async append(batches: readonly RecordBatch[]): Promise<void> {
    if (this.#closed) throw new LogError('KAFKA_STORAGE_ERROR', 'Cannot append: the log is closed');
    this.#batches.push(...batches);
  }

  async load(shard: number, onRecord: (record: GroupRecord) => void): Promise<void> {
    if (this.#closed) throw new LogError('KAFKA_STORAGE_ERROR', 'Cannot load: the log is closed');
    for (const batch of this.#batches) {
      if (batch.shard === shard) for (const record of batch.records) onRecord(record);
    }
  }

  async close(): Promise<void> {
    this.#closed = true;
  }
}
