import type { Clock, JournalEntry, JournalPort, Log } from '../../../actors/ports.ts';
import { type Change, type Entry, type KeyValues, keysUnder } from '../key-values.ts';
import { keyOf, prefixes, toJson, uint16Key, uint64Key } from '../layout.ts';
import { singleLineMessage } from '../store-error.ts';

/** The retention limits. The oldest entries are pruned when either is exceeded. */
export type JournalBounds = {
  /** `journal.retention.ms` */
  readonly retentionMs: number;
  /** `journal.max.bytes`, measured as the uncompressed size of keys and values. */
  readonly bytesMax: number;
};

/** A stored entry. All groups share one sequence, so a single group's numbers have gaps. */
export type SequencedEntry = JournalEntry & { readonly sequence: number };

export interface JournalReader {
  /**
   * Returns up to `limit` entries of a group, oldest first: those following sequence `after`, or
   * else the latest. Buffered entries are flushed first. Rejects with `StoreError`.
   */
  read(
    groupId: string,
    options: { readonly limit: number; readonly after?: number },
  ): Promise<readonly SequencedEntry[]>;
}

/** The maximum number of buffered entries. Further entries are dropped. */
const PENDING_MAX = 10_000;
/** The maximum number of entries per write, which keeps encoding under a millisecond. */
const WRITE_MAX = 250;
/** How many entries may be pruned per entry written. It exceeds 1 so that pruning catches up. */
const PRUNE_PER_WRITTEN = 2;
const PRUNE_MIN = 50;
/** How long entries are buffered so that they can be written together. */
const FLUSH_AFTER_MS = 100;

/** The journal's size and sequence range. They are stored atomically with every write. */
type Totals = {
  readonly bytes: number;
  /** A lower bound on the sequence of the oldest entry. */
  readonly firstSequence: number;
  readonly nextSequence: number;
};

/** The stored value of the index that orders all entries by age. */
type IndexEntry = { readonly groupId: string; readonly atMs: number; readonly bytes: number };

/**
 * Stores the journal in the key-value store.
 *
 * `write` only buffers an entry. Entries are flushed in the background without fsync, so a power
 * loss can lose the latest ones. If the store cannot keep up, entries are dropped with one warning.
 */
export class LevelJournal implements JournalPort, JournalReader {
  readonly #keyValues: KeyValues;
  readonly #clock: Pick<Clock, 'nowMs' | 'after'>;
  readonly #log: Log;
  readonly #bounds: JournalBounds;
  #totals: Totals;
  /** A lower bound on the oldest entry's timestamp, used to skip needless pruning scans. */
  #oldestMs = Number.NEGATIVE_INFINITY;
  #pending: JournalEntry[] = [];
  #dropped = 0;
  #cancelTimer: (() => void) | undefined;
  #flushing: Promise<void> | undefined;
  #closed = false;

  private constructor(options: JournalOptions, totals: Totals) {
    this.#keyValues = options.keyValues;
    this.#clock = options.clock;
    this.#log = options.log;
    this.#bounds = options.bounds;
    this.#totals = totals;
  }

  /** Opens the journal and continues its stored sequence. Rejects with `StoreError`. */
  static async open(options: JournalOptions): Promise<LevelJournal> {
    const stored = await options.keyValues.get(keyOf(prefixes.journalTotals));
    const totals: Totals =
      stored === undefined
        ? { bytes: 0, firstSequence: 0, nextSequence: 0 }
        : JSON.parse(stored.toString('utf8'));
    return new LevelJournal(options, totals);
  }

  /** The total size of the stored entries. */
  get bytes(): number {
    return this.#totals.bytes;
  }

  write(entry: JournalEntry): void {
    if (this.#closed) return;
    if (this.#pending.length >= PENDING_MAX) {
      this.#drop(1, 'the write buffer is full');
      return;
    }
    this.#pending.push(entry);
    if (this.#flushing === undefined) this.#scheduleFlush();
  }

  async read(
    groupId: string,
    { limit, after }: { readonly limit: number; readonly after?: number },
  ): Promise<readonly SequencedEntry[]> {
    await this.flush();
    const prefix = groupPrefix(groupId);
    const range = keysUnder(prefix);
    const scan =
      after === undefined
        ? this.#keyValues.scan(range, { limit, backwards: true })
        : this.#keyValues.scan(
            { ...range, from: Buffer.concat([prefix, uint64Key(after + 1)]) },
            { limit },
          );
    const entries: SequencedEntry[] = [];
    for await (const chunk of scan) {
      for (const [key, value] of chunk) {
        const sequence = Number(key.readBigUInt64BE(prefix.length));
        entries.push({ sequence, ...JSON.parse(value.toString('utf8')) });
      }
    }
    return after === undefined ? entries.reverse() : entries;
  }

  /** Resolves when all buffered entries are stored or dropped. Never rejects. */
  async flush(): Promise<void> {
    this.#cancelTimer?.();
    this.#cancelTimer = undefined;
    // A flush in progress may have started before the latest entries arrived.
    await this.#flushing;
    this.#flushing ??= this.#writePending().finally(() => {
      this.#flushing = undefined;
      if (this.#pending.length > 0) this.#scheduleFlush();
    });
    await this.#flushing;
  }

  /** Flushes the buffer. The caller remains responsible for closing the key-value store. */
  async close(): Promise<void> {
    this.#closed = true;
    await this.flush();
  }

  #scheduleFlush(): void {
    this.#cancelTimer ??= this.#clock.after(FLUSH_AFTER_MS, () => {
      void this.flush();
    });
  }

  async #writePending(): Promise<void> {
    try {
      for (let remaining = this.#pending.length; remaining > 0; remaining -= WRITE_MAX) {
        const count = Math.min(remaining, WRITE_MAX);
        await this.#writeEntries(this.#pending.slice(0, count));
        this.#pending.splice(0, count);
        await this.#prune(Math.max(PRUNE_MIN, PRUNE_PER_WRITTEN * count));
      }
      if (this.#dropped > 0) this.#log.info({ dropped: this.#dropped }, 'Journal writes resumed');
      this.#dropped = 0;
    } catch (thrown) {
      this.#drop(this.#pending.length, singleLineMessage(thrown));
      this.#pending = [];
    }
  }

  /** Counts dropped entries, and warns only once until a flush succeeds. */
  #drop(count: number, reason: string): void {
    if (this.#dropped === 0) this.#log.warn({ reason }, 'Dropping journal entries');
    this.#dropped += count;
  }

  async #writeEntries(entries: readonly JournalEntry[]): Promise<void> {
    const { firstSequence } = this.#totals;
    let { bytes, nextSequence } = this.#totals;
    const changes: Change[] = [];
    for (const entry of entries) {
      const sequence = uint64Key(nextSequence);
      const key = Buffer.concat([groupPrefix(entry.groupId), sequence]);
      const value = toJson(entry);
      const indexEntry: IndexEntry = {
        groupId: entry.groupId,
        atMs: entry.atMs,
        bytes: key.length + value.length,
      };
      changes.push({ type: 'put', key, value });
      changes.push({ type: 'put', key: orderKey(nextSequence), value: toJson(indexEntry) });
      bytes += indexEntry.bytes;
      nextSequence++;
    }
    await this.#persist(changes, { bytes, firstSequence, nextSequence });
  }

  /** Deletes up to `countMax` of the oldest entries, stopping once the retention limits are met. */
  async #prune(countMax: number): Promise<void> {
    let { bytes, firstSequence } = this.#totals;
    const { nextSequence } = this.#totals;
    const cutoffMs = this.#clock.nowMs() - this.#bounds.retentionMs;
    const isRetained = (atMs: number) => atMs >= cutoffMs && bytes <= this.#bounds.bytesMax;
    if (isRetained(this.#oldestMs)) return;
    const changes: Change[] = [];
    for (const [key, value] of await this.#readOldest(countMax)) {
      const indexEntry: IndexEntry = JSON.parse(value.toString('utf8'));
      this.#oldestMs = indexEntry.atMs;
      if (isRetained(indexEntry.atMs)) break;
      const sequence = key.subarray(ORDER_PREFIX_BYTES);
      const entryKey = Buffer.concat([groupPrefix(indexEntry.groupId), sequence]);
      changes.push({ type: 'del', key }, { type: 'del', key: entryKey });
      bytes -= indexEntry.bytes;
      firstSequence = Number(sequence.readBigUInt64BE()) + 1;
    }
    if (changes.length > 0) await this.#persist(changes, { bytes, firstSequence, nextSequence });
  }

  async #readOldest(limit: number): Promise<readonly Entry[]> {
    const { firstSequence, nextSequence } = this.#totals;
    const range = { from: orderKey(firstSequence), to: orderKey(nextSequence) };
    const oldest: Entry[] = [];
    for await (const entries of this.#keyValues.scan(range, { limit })) oldest.push(...entries);
    return oldest;
  }

  async #persist(changes: readonly Change[], totals: Totals): Promise<void> {
    const key = keyOf(prefixes.journalTotals);
    await this.#keyValues.write([...changes, { type: 'put', key, value: toJson(totals) }], {
      sync: false,
    });
    this.#totals = totals;
  }
}

export type JournalOptions = {
  readonly keyValues: KeyValues;
  readonly clock: Pick<Clock, 'nowMs' | 'after'>;
  readonly log: Log;
  readonly bounds: JournalBounds;
};

/** The length prefix keeps the key range of group "a" separate from that of group "ab". */
function groupPrefix(groupId: string): Buffer {
  const id = Buffer.from(groupId, 'utf8');
  return keyOf(prefixes.journal, uint16Key(id.length), id);
}

/** The offset of the sequence in an {@link orderKey}. */
const ORDER_PREFIX_BYTES = 1;

function orderKey(sequence: number): Buffer {
  return keyOf(prefixes.journalOrder, uint64Key(sequence));
}
