import {
  LogError,
  type LogErrorName,
  type RecordBatch,
  type RecordLog,
} from '../../../actors/ports.ts';
import type { GroupRecord } from '../../../machines/state/records.ts';

type Append = {
  readonly number: number;
  readonly batches: readonly RecordBatch[];
  readonly resolve: () => void;
  readonly reject: (error: LogError) => void;
};

/**
 * Wraps a log to inject failures and delays. Appends are numbered from 1 across all shards. A
 * failed append also fails the queued appends of its shard, as {@link RecordLog} requires.
 */
export class FaultyLog implements RecordLog {
  readonly #inner: RecordLog;
  readonly #faults = new Map<number, LogErrorName>();
  #queue: Append[] = [];
  #held = false;
  #draining = false;
  #appendCount = 0;
  #rejectsTarget = false;

  constructor(inner: RecordLog) {
    this.#inner = inner;
  }

  get appendCount(): number {
    return this.#appendCount;
  }

  /** The number of appends paused by {@link hold}. */
  get waiting(): number {
    return this.#queue.length;
  }

  /** Makes the `nth` append since the log was created fail. */
  failAppend(nth: number, error: LogErrorName = 'NOT_ENOUGH_REPLICAS'): void {
    this.#faults.set(nth, error);
  }

  /** Pauses appends until {@link release}. */
  hold(): void {
    this.#held = true;
  }

  release(): void {
    this.#held = false;
    void this.#drain();
  }

  /** Makes `admit` reject the next batch that contains a target assignment. */
  rejectNextTarget(): void {
    this.#rejectsTarget = true;
  }

  admit(batch: RecordBatch): RecordBatch {
    if (this.#rejectsTarget && batch.records.some(({ type }) => type === 'targetMember')) {
      this.#rejectsTarget = false;
      throw new LogError('MESSAGE_TOO_LARGE', 'The batch is too large');
    }
    return this.#inner.admit(batch);
  }

  append(batches: readonly RecordBatch[]): Promise<void> {
    this.#appendCount++;
    const number = this.#appendCount;
    return new Promise((resolve, reject) => {
      this.#queue.push({ number, batches, resolve, reject });
      void this.#drain();
    });
  }

  load(
    shard: number,
    onRecord: (record: GroupRecord) => void,
    onUnknown: (recordType: number) => void,
  ): Promise<void> {
    return this.#inner.load(shard, onRecord, onUnknown);
  }

  close(): Promise<void> {
    return this.#inner.close();
  }

  async #drain(): Promise<void> {
    if (this.#draining) return;
    this.#draining = true;
    // Let all appends of the current tick queue up before processing the first.
    await Promise.resolve();
    while (!this.#held) {
      const next = this.#queue.shift();
      if (next === undefined) break;
      const fault = this.#faults.get(next.number);
      if (fault === undefined)
        await this.#inner.append(next.batches).then(next.resolve, next.reject);
      else this.#fail(next, new LogError(fault, `Append ${next.number}: injected failure`));
    }
    this.#draining = false;
  }

  #fail(first: Append, error: LogError): void {
    const shard = first.batches[0]?.shard;
    const dependent = this.#queue.filter((append) => append.batches[0]?.shard === shard);
    this.#queue = this.#queue.filter((append) => append.batches[0]?.shard !== shard);
    for (const append of [first, ...dependent]) append.reject(error);
  }
}
