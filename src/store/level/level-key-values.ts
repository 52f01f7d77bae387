import type { Clock, Log } from '../../../actors/ports.ts';
import { LostLogError, type Watermark } from '../integrity/watermark.ts';
import {
  type Change,
  type Entry,
  type KeyRange,
  type KeyValues,
  type ScanOptions,
  sizeOf,
} from '../key-values.ts';
import { SerialQueue } from '../serial-queue.ts';
import { StoreError, singleLineMessage } from '../store-error.ts';
import {
  encodings,
  type Level,
  type OpenStore,
  openChecked,
  openLevel,
  requireIntact,
} from './open-level.ts';
import { WorkBudget } from './work-budget.ts';

/**
 * Limits a scan's chunks, which callers process synchronously. Decoding 100 records takes well
 * under 1 ms.
 */
const CHUNK_ENTRIES = 100;
const CHUNK_BYTES = 1024 * 1024;

/** How much is copied into a LevelDB batch before yielding. This takes under a millisecond. */
const COPY_BUDGET = { countMax: 500, bytesMax: 512 * 1024 };

/** An unresponsive file system must not block startup or shutdown forever. */
const OPEN_TIMEOUT_MS = 30_000;

export type LevelOptions = {
  /** The folder is created if it does not exist. */
  readonly folder: string;
  /** Must match the stored count, because it determines which shard holds each group. */
  readonly shardCount: number;
  /** Opens the store even if it has been imported into Kafka. */
  readonly allowsMoved?: boolean;
  /** Without a clock, opening has no timeout and large writes do not yield to the event loop. */
  readonly clock?: Pick<Clock, 'after' | 'soon'>;
  readonly log?: Log;
};

/**
 * A {@link KeyValues} store in a LevelDB folder, which this process locks exclusively.
 *
 * A failed LevelDB write can leave a partial record that makes recovery drop later writes, or it
 * can reappear after a restart. So before the next write, or on close, the store reopens the
 * database and restores the keys that the failed write touched. Reads fail during this repair.
 *
 * LevelDB keeps writing to a log that has been deleted. Once the store notices that, every write
 * fails. It does not repair itself then, because the folder may hold another store by now.
 */
export class LevelKeyValues implements KeyValues {
  readonly #folder: string;
  readonly #clock: Pick<Clock, 'soon'> | undefined;
  readonly #log: Log | undefined;
  readonly #writes = new SerialQueue();
  readonly #watermark: Watermark;
  #level: Level;
  #closed = false;
  #hasWarned = false;
  #loss: LostLogError | undefined;
  /** The failed write that still needs repair, if any. */
  #failedWrite: readonly Change[] | undefined;
  /** The changes that undo the failed write, once the previous values have been read. */
  #undo: Change[] | undefined;

  private constructor({ level, watermark }: OpenStore, { folder, clock, log }: LevelOptions) {
    this.#level = level;
    this.#watermark = watermark;
    this.#folder = folder;
    this.#clock = clock;
    this.#log = log;
  }

  /**
   * Opens or creates the store.
   *
   * @throws {@link StoreError} with fault `locked`, `wrongShardCount`, `newerFormat`, `foreign`
   *   (not a Headgate database), `damaged` or `unreadable` (which includes a timeout).
   */
  static async open(options: LevelOptions): Promise<LevelKeyValues> {
    const { folder, clock } = options;
    const opening = openChecked(options);
    if (clock === undefined) return new LevelKeyValues(await opening, options);
    let cancel = () => {};
    const timeout = new Promise<never>((_, reject) => {
      cancel = clock.after(OPEN_TIMEOUT_MS, () => {
        const reason = `timed out after ${OPEN_TIMEOUT_MS} ms`;
        reject(new StoreError('unreadable', `Cannot open the store in ${folder}: ${reason}`));
        // Release the lock if the database opens after the timeout.
        opening
          .then((opened) => new LevelKeyValues(opened, options).close())
          .catch(() => undefined);
      });
    });
    try {
      return new LevelKeyValues(await Promise.race([opening, timeout]), options);
    } finally {
      cancel();
    }
  }

  async get(key: Buffer): Promise<Buffer | undefined> {
    this.#throwIfClosed();
    return await this.#level.get(key, encodings).catch(this.#rethrowAs('read'));
  }

  async *scan(range: KeyRange, options: ScanOptions = {}): AsyncGenerator<readonly Entry[]> {
    this.#throwIfClosed();
    const iterator = this.#iterator(range, options);
    try {
      for (;;) {
        const chunk = await iterator.nextv(CHUNK_ENTRIES).catch(this.#rethrowAs('read'));
        if (chunk.length === 0) return;
        yield chunk;
      }
    } finally {
      await iterator.close();
    }
  }

  #iterator(range: KeyRange, options: ScanOptions) {
    try {
      return this.#level.iterator({
        ...encodings,
        gte: range.from,
        lt: range.to,
        reverse: options.backwards ?? false,
        limit: options.limit ?? -1,
        highWaterMarkBytes: CHUNK_BYTES,
      });
    } catch (thrown) {
      // The database is closed while a failed write is being repaired.
      return this.#rethrowAs('read')(thrown);
    }
  }

  async write(changes: readonly Change[], options: { readonly sync: boolean }): Promise<void> {
    this.#throwIfClosed();
    await this.#writes.run(async () => {
      await this.#repair();
      if (this.#loss !== undefined) this.#rethrowAs('write')(this.#loss);
      await this.#writeAll(this.#level, changes, options).catch((thrown) => {
        this.#failedWrite = changes;
        return this.#rethrowAs('write')(thrown);
      });
    });
  }

  async close(): Promise<void> {
    this.#closed = true;
    await this.#writes.run(async () => {
      // Close even if the repair fails. The original failure has already been reported.
      await this.#repair().catch(() => undefined);
      await this.#watermark.close();
      await this.#level.close();
    });
  }

  /** Undoes a failed write, if any. A repair that fails is retried before the next write. */
  async #repair(): Promise<void> {
    if (this.#failedWrite === undefined || this.#loss !== undefined) return;
    try {
      if (!this.#watermark.isInFolder()) {
        this.#loss = new LostLogError();
        return;
      }
      this.#undo ??= await readUndoChanges(this.#level, this.#failedWrite);
      await this.#level.close();
      this.#level = await this.#reopenAndUndo(this.#undo);
      this.#failedWrite = undefined;
      this.#undo = undefined;
    } catch (thrown) {
      this.#rethrowAs('repair')(thrown);
    }
  }

  /** Reopens the database and applies the undo changes before any reader can see it. */
  async #reopenAndUndo(undo: readonly Change[]): Promise<Level> {
    await requireIntact(this.#folder);
    // Do not recreate a deleted folder: that would silently lose acknowledged writes.
    const level = await openLevel(this.#folder, { createIfMissing: false });
    try {
      await this.#writeAll(level, undo, { sync: true });
      return level;
    } catch (thrown) {
      await level.close();
      throw thrown;
    }
  }

  /**
   * Writes the changes atomically. A chained batch blocks the event loop much less than an array
   * batch, and allows yielding while it is built.
   */
  async #writeAll(
    level: Level,
    changes: readonly Change[],
    options: { readonly sync: boolean },
  ): Promise<void> {
    const batch = level.batch();
    try {
      const budget = new WorkBudget(COPY_BUDGET);
      for (const change of changes) {
        if (budget.isExhausted) {
          await this.#yieldToEventLoop();
          budget.reset();
        }
        if (change.type === 'put') batch.put(change.key, change.value);
        else batch.del(change.key);
        budget.add(sizeOf(change));
      }
      await batch.write(options);
      // LevelDB does not sync an empty batch.
      if (changes.length > 0) this.#advanceWatermark(options);
    } finally {
      await batch.close();
    }
  }

  #advanceWatermark(options: { readonly sync: boolean }): void {
    try {
      this.#watermark.advance(options);
    } catch (err) {
      if (err instanceof LostLogError) {
        this.#loss = err;
        throw err;
      }
      // The write has taken effect, so it must not fail. The old watermark remains valid.
      if (!this.#hasWarned) this.#log?.warn({ err }, 'Cannot update the store watermark');
      this.#hasWarned = true;
    }
  }

  #yieldToEventLoop(): Promise<void> {
    return new Promise((resolve) => {
      if (this.#clock === undefined) resolve();
      else this.#clock.soon(resolve);
    });
  }

  #rethrowAs(action: string): (thrown: unknown) => never {
    return (thrown) => {
      const text = `Cannot ${action} the store in ${this.#folder}: ${singleLineMessage(thrown)}`;
      throw new StoreError('failed', text, { cause: thrown });
    };
  }

  #throwIfClosed(): void {
    if (this.#closed) throw new StoreError('closed', 'The store is closed');
  }
}

/**
 * Returns the changes that undo a failed write. A failed write never reaches LevelDB's memtable, so
 * reads still return the previous values.
 */
async function readUndoChanges(level: Level, changes: readonly Change[]): Promise<Change[]> {
  const keys = changes.map((change) => change.key);
  const values = await level.getMany(keys, encodings);
  return keys.map((key, index) => {
    const value = values[index];
    return value === undefined ? { type: 'del', key } : { type: 'put', key, value };
  });
}
