import type { JournalPort, Log, UnwordedEntry } from '../../../actors/ports.ts';
import { shardOf } from '../../../machines/model/ids.ts';
import { rateLimitedWarnings } from '../../lib/rate-limited-warnings.ts';
import { requestSlicer } from '../../lib/time-slicer.ts';
import { unlessAborted } from '../../lib/unless-aborted.ts';
import { withTimeout } from '../../lib/with-timeout.ts';
import type { JournalReader, SequencedEntry } from '../journal/journal-reader.ts';
import { wordEntry } from '../journal/packed-entries.ts';
import { addPruned, type Pruned } from '../journal/pruned-entries.ts';
import { WriteBuffer } from '../journal/write-buffer.ts';
import { SerialQueue } from '../serial-queue.ts';
import { StoreError, singleLineMessage } from '../store-error.ts';
import { encodeJournalRecord, type StoredRecord } from './format.ts';
import { JournalPartition } from './journal-partition.ts';
import { produce, recordBytes, recordBytesMax, splitIntoBatches } from './produce.ts';
import type { StoreClient } from './store-client.ts';
import type { TopicMonitor } from './topic-monitor.ts';

export type KafkaJournalOptions = {
  readonly client: StoreClient;
  readonly log: Log;
  /** `journal.max.bytes` */
  readonly bytesMax: number;
  readonly topic: Pick<TopicMonitor, 'messageBytesMax' | 'topicId'>;
};

/** `ifDropped` counts the entries that are missing if the record cannot be written. */
type PendingRecord = StoredRecord & { readonly groupId: string; readonly ifDropped: Pruned };

const CACHE_BYTES_MAX = 64 * 1024 * 1024;
/** The maximum number of entries that are encoded without yielding. */
const WRITE_MAX = 250;
const FLUSH_AFTER_MS = 100;
/** How long a read, a backup or a shutdown waits for buffered entries to be written. */
const FLUSH_TIMEOUT_MS = 2_000;
const READ_TIMEOUT_MS = 15_000;
const DROPPED_GROUPS_MAX = 10_000;

/**
 * Stores the journal in the journal topic.
 *
 * Entries are written in the background without a transaction, so a crash can lose the latest ones.
 * A partition is read only on demand. The journal therefore does not delay a takeover, and any
 * instance can read any group's entries.
 */
export class KafkaJournal implements JournalPort, JournalReader {
  readonly #options: KafkaJournalOptions;
  readonly #warnings: Pick<Log, 'warn'>;
  readonly #pending = new WriteBuffer();
  /** The counts of dropped entries by group. They are written with the next entries. */
  readonly #dropped = new Map<string, Pruned>();
  /** The cached partitions, least recently used first. */
  readonly #partitions = new Map<number, JournalPartition>();
  /** Reads run one at a time, so that only one partition grows before the cache is trimmed. */
  readonly #reads = new SerialQueue();
  #cachedTopicId: string | undefined;
  #cancelTimer: (() => void) | undefined;
  #flushing: Promise<void> | undefined;
  #isClosed = false;

  constructor(options: KafkaJournalOptions) {
    this.#options = options;
    this.#warnings = rateLimitedWarnings(options.log, options.client.clock);
  }

  /** The size of the cached entries. */
  get bytes(): number {
    return [...this.#partitions.values()].reduce((sum, { bytes }) => sum + bytes, 0);
  }

  write(entry: UnwordedEntry): void {
    if (this.#isClosed || this.#options.bytesMax === 0) return;
    const dropped = this.#pending.add(entry);
    if (dropped !== undefined) this.#drop([lossOf(dropped)], 'the write buffer is full');
    // A flush that is in progress also writes this entry. If each entry scheduled its own flush,
    // they would pile up while Kafka rejects writes.
    if (this.#flushing !== undefined) return;
    this.#cancelTimer ??= this.#options.client.clock.after(
      FLUSH_AFTER_MS,
      () => void this.#flush(),
    );
  }

  async read(
    groupId: string,
    options: { readonly limit: number; readonly after?: number },
  ): Promise<readonly SequencedEntry[]> {
    return requestSlicer.run((await this.#partitionOf(groupId)).entries(groupId, options));
  }

  async pruned(groupId: string): Promise<Pruned | undefined> {
    const stored = await requestSlicer.run((await this.#partitionOf(groupId)).pruned(groupId));
    const dropped = this.#dropped.get(groupId);
    return dropped === undefined ? stored : addPruned(dropped, stored);
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    await this.flush();
  }

  /** Waits a limited time for the buffered entries to be stored or dropped. Never rejects. */
  async flush(): Promise<void> {
    await withTimeout(this.#options.client.clock, FLUSH_TIMEOUT_MS, this.#flush());
  }

  async #partitionOf(groupId: string): Promise<JournalPartition> {
    const { clock, names, shardCount } = this.#options.client;
    const shard = shardOf(groupId, shardCount);
    await this.flush();
    const deadline = new AbortController();
    const cancelTimer = clock.after(READ_TIMEOUT_MS, () => {
      const text = `Cannot read ${names.journalTopic}-${shard} within ${READ_TIMEOUT_MS} ms`;
      deadline.abort(new StoreError('failed', text));
    });
    return this.#reads.run(() => this.#updateCache(shard, deadline.signal)).finally(cancelTimer);
  }

  async #updateCache(shard: number, signal: AbortSignal): Promise<JournalPartition> {
    const bytesMax = Math.min(this.#options.bytesMax, CACHE_BYTES_MAX);
    const { topicId } = this.#options.topic;
    if (topicId !== this.#cachedTopicId) this.#partitions.clear();
    this.#cachedTopicId = topicId;
    const partition =
      this.#partitions.get(shard) ?? new JournalPartition(this.#options.client, shard, bytesMax);
    // If the update fails, the partition stays out of the cache and the next read starts afresh.
    this.#partitions.delete(shard);
    await unlessAborted(partition.update(signal), signal);
    this.#partitions.set(shard, partition);
    for (const cached of this.#partitions.keys()) {
      if (this.bytes <= bytesMax) break;
      this.#partitions.delete(cached);
    }
    return partition;
  }

  /** Resolves when the buffer is empty. Never rejects. */
  async #flush(): Promise<void> {
    this.#cancelTimer?.();
    this.#cancelTimer = undefined;
    if (this.#pending.size > 0) this.#flushing ??= this.#writeUntilEmpty();
    await this.#flushing;
  }

  async #writeUntilEmpty(): Promise<void> {
    try {
      while (this.#pending.size > 0) await this.#writeEntries(this.#pending.take(WRITE_MAX));
    } finally {
      this.#flushing = undefined;
    }
  }

  async #writeEntries(entries: readonly UnwordedEntry[]): Promise<void> {
    const { client } = this.#options;
    const { messageBytesMax } = this.#options.topic;
    const records: PendingRecord[] = [
      ...Array.from(this.#dropped, ([groupId, missing]) => ({
        ...encodeJournalRecord(groupId, { missing }),
        groupId,
        ifDropped: missing,
      })),
      ...entries.map((entry) => ({
        ...encodeJournalRecord(entry.groupId, { entry: wordEntry(entry) }),
        ...lossOf(entry),
      })),
    ];
    this.#dropped.clear();
    const byShard = new Map<number, PendingRecord[]>();
    for (const record of records) {
      if (recordBytes(record) > recordBytesMax(messageBytesMax)) {
        this.#drop([record], `an entry exceeds max.message.bytes of ${client.names.journalTopic}`);
        continue;
      }
      const shard = shardOf(record.groupId, client.shardCount);
      byShard.getOrInsert(shard, []).push(record);
    }
    await Promise.all(
      Array.from(byShard, ([shard, shardRecords]) => this.#send(shard, shardRecords)),
    );
  }

  async #send(partition: number, records: readonly PendingRecord[]): Promise<void> {
    const { client } = this.#options;
    const { messageBytesMax } = this.#options.topic;
    const topic = client.names.journalTopic;
    for (const batch of splitIntoBatches(records, messageBytesMax)) {
      await client
        .retry(`write to ${topic}-${partition}`, () => produce(client, { topic, partition }, batch))
        .catch((error: unknown) => this.#drop(batch, singleLineMessage(error)));
    }
  }

  #drop(losses: readonly Loss[], reason: string): void {
    this.#warnings.warn({ reason }, 'Dropping journal entries');
    for (const { groupId, ifDropped } of losses) {
      if (this.#dropped.size >= DROPPED_GROUPS_MAX && !this.#dropped.has(groupId)) continue;
      this.#dropped.set(groupId, addPruned(ifDropped, this.#dropped.get(groupId)));
    }
  }
}

type Loss = Pick<PendingRecord, 'groupId' | 'ifDropped'>;

function lossOf({ groupId, atMs }: UnwordedEntry): Loss {
  return { groupId, ifDropped: { count: 1, latestAtMs: atMs } };
}
