import { type Log, LogError, type RecordBatch } from '../../../actors/ports.ts';
import type { GroupRecord } from '../../../machines/state/records.ts';
import { rateLimitedWarnings } from '../../lib/rate-limited-warnings.ts';
import { unlessAborted } from '../../lib/unless-aborted.ts';
import type { Change, Entry } from '../key-values.ts';
import { prefixes } from '../layout.ts';
import { defaultLevelLogBounds, LevelLog } from '../level/level-log.ts';
import { StoreError, singleLineMessage } from '../store-error.ts';
import { toStoredRecord } from './format.ts';
import { recordBytesMax } from './produce.ts';
import { ReadAhead } from './read-ahead.ts';
import { type ClaimPosition, ShardSnapshot } from './shard-snapshot.ts';
import { ShardWriter } from './shard-writer.ts';
import type { ShardedKeyValues } from './sharded-key-values.ts';
import type { SharedLog } from './shared-log.ts';
import type { StoreClient } from './store-client.ts';
import { TopicMonitor } from './topic-monitor.ts';

type OwnedShard = {
  readonly state: 'owned';
  readonly claim: AbortController;
  readonly writer: ShardWriter;
  /** Encodes and queues the group records, exactly as it does for LevelDB. */
  readonly records: LevelLog;
};
type Shard = { readonly state: 'acquiring'; readonly claim: AbortController } | OwnedShard;

/** The backlog of one shard can hold two batches of the maximum size. */
const QUEUED_BYTES_MAX = 2 * defaultLevelLogBounds.batchBytesMax;
/** The number of records that a load applies before it yields to the event loop. */
const REPLAY_CHUNK_ENTRIES = 100;
/** A damaged shard counts for this long after a load, which its owner keeps repeating. */
const DAMAGE_REPORT_MS = 90_000;
/** With a lower `delete.retention.ms`, a tombstone could vanish between a read-ahead and its load. */
const TOMBSTONE_RETENTION_MS_MIN = 600_000;

/** The record log of all shards, kept in the state topic. */
export class KafkaLog implements SharedLog {
  readonly #client: StoreClient;
  readonly #storeId: string;
  readonly #keyValues: ShardedKeyValues;
  readonly #shards = new Map<number, Shard>();
  readonly #listeners: ((shard: number, cause: Error) => void)[] = [];
  readonly #readAhead: ReadAhead;
  readonly #topic: TopicMonitor;
  readonly #warnings: Pick<Log, 'warn'>;
  /** The last claim that this instance committed to each shard that it no longer owns. */
  readonly #lastClaims = new Map<number, ClaimPosition>();
  readonly #damagedAtMs = new Map<number, number>();
  #checkingTopic: Promise<unknown> | undefined;

  /** @param keyValues receives the configs and descriptions of each acquired shard. */
  constructor(
    client: StoreClient,
    storeId: string,
    keyValues: ShardedKeyValues,
    log: Pick<Log, 'warn'> = { warn() {} },
    topic = new TopicMonitor(client, client.names.stateTopic, log),
  ) {
    this.#client = client;
    this.#storeId = storeId;
    this.#keyValues = keyValues;
    this.#topic = topic;
    this.#warnings = rateLimitedWarnings(log, client.clock);
    this.#readAhead = new ReadAhead(client);
  }

  /** Lists the shards that this instance cannot load because they have lost records. */
  damagedShards(): number[] {
    const sinceMs = this.#client.clock.monotonicMs() - DAMAGE_REPORT_MS;
    return [...this.#damagedAtMs].flatMap(([shard, atMs]) => (atMs > sinceMs ? [shard] : []));
  }

  async readAhead(shard: number, signal: AbortSignal): Promise<void> {
    // A checksum would reveal the missed tombstone, but earlier releases write none.
    const retentionMs = this.#topic.numberOf('delete.retention.ms') ?? TOMBSTONE_RETENTION_MS_MIN;
    if (retentionMs >= TOMBSTONE_RETENTION_MS_MIN) await this.#readAhead.read(shard, signal);
  }

  admit(batch: RecordBatch): RecordBatch {
    return this.#owned(batch.shard).records.admit(batch);
  }

  async append(batches: readonly RecordBatch[]): Promise<void> {
    const shard = batches[0]?.shard;
    if (shard === undefined) return;
    const { records, claim } = this.#owned(shard);
    try {
      await records.append(batches);
    } catch (error) {
      claim.abort(error);
      throw error;
    }
  }

  async load(
    shard: number,
    onRecord: (record: GroupRecord) => void,
    onUnknown: (recordType: number) => void,
  ): Promise<void> {
    this.release(shard);
    const claim = new AbortController();
    this.#shards.set(shard, { state: 'acquiring', claim });
    claim.signal.addEventListener('abort', () => this.#onClaimEnded(shard, claim));
    try {
      await unlessAborted(this.#checkTopic(), claim.signal);
      const writer = new ShardWriter({
        client: this.#client,
        shard,
        storeId: this.#storeId,
        messageBytesMax: () => this.#topic.messageBytesMax,
        claim,
        log: this.#warnings,
      });
      claim.signal.addEventListener('abort', () => {
        if (writer.lastClaim !== undefined) this.#lastClaims.set(shard, writer.lastClaim);
      });
      const snapshot = this.#readAhead.take(shard) ?? new ShardSnapshot(this.#client, shard);
      const acquiring = writer.acquire(snapshot, this.#lastClaims.get(shard));
      const entries = await unlessAborted(acquiring, claim.signal);
      this.#damagedAtMs.delete(shard);
      const records = this.#createRecordLog(writer, entries.filter(isGroupRecord));
      await records.load(shard, onRecord, onUnknown);
      claim.signal.throwIfAborted();
      this.#keyValues.attach(
        shard,
        writer,
        entries.filter((entry) => !isGroupRecord(entry)),
      );
      this.#shards.set(shard, { state: 'owned', claim, writer, records });
    } catch (cause) {
      claim.abort(cause);
      if (cause instanceof StoreError && cause.fault === 'damaged')
        this.#damagedAtMs.set(shard, this.#client.clock.monotonicMs());
      if (cause instanceof LogError) throw cause;
      // The log appends a cause's message, which would repeat the text.
      const options = { cause: cause instanceof StoreError ? cause.cause : cause };
      throw new LogError('KAFKA_STORAGE_ERROR', singleLineMessage(cause), options);
    }
  }

  async confirm(shard: number): Promise<void> {
    await this.#owned(shard).writer.confirm();
  }

  release(shard: number): void {
    const released = this.#shards.get(shard);
    this.#shards.delete(shard);
    const text = `This instance released shard ${shard} before the operation was confirmed. Try again.`;
    released?.claim.abort(new StoreError('closed', text));
  }

  onLost(listener: (shard: number, cause: Error) => void): void {
    this.#listeners.push(listener);
  }

  /** Releases all shards. The shard actors wait for their writes before the log is closed. */
  async close(): Promise<void> {
    this.#readAhead.clear();
    for (const shard of [...this.#shards.keys()]) this.release(shard);
  }

  #owned(shard: number): OwnedShard {
    const found = this.#shards.get(shard);
    if (found?.state === 'owned') return found;
    throw new LogError('KAFKA_STORAGE_ERROR', `This instance does not own shard ${shard}`);
  }

  #onClaimEnded(shard: number, claim: AbortController): void {
    const wasOwned = this.#shards.get(shard)?.state === 'owned';
    this.#shards.delete(shard);
    this.#keyValues.detach(shard);
    if (wasOwned) for (const listener of this.#listeners) listener(shard, claim.signal.reason);
  }

  /** The topic may have been deleted or created again. Concurrent loads share one check. */
  #checkTopic(): Promise<unknown> {
    this.#checkingTopic ??= this.#client.requireTopic(this.#topic.topic).finally(() => {
      this.#checkingTopic = undefined;
    });
    return this.#checkingTopic;
  }

  /** @param loaded is emptied by the replay, so that the log does not retain the entries. */
  #createRecordLog(writer: ShardWriter, loaded: Entry[]): LevelLog {
    const topic = this.#topic;
    const { clock } = this.#client;
    const partition = {
      write: (changes: readonly Change[]) => writer.write(changes.map(toStoredRecord)),
      async *scan() {
        const entries = loaded.splice(0);
        for (let index = 0; index < entries.length; index += REPLAY_CHUNK_ENTRIES) {
          if (index > 0) await new Promise<void>((resolve) => clock.soon(resolve));
          yield entries.slice(index, index + REPLAY_CHUNK_ENTRIES);
        }
      },
    };
    return new LevelLog(partition, clock, {
      ...defaultLevelLogBounds,
      queuedBytesMax: QUEUED_BYTES_MAX,
      get recordBytesMax() {
        return recordBytesMax(topic.messageBytesMax);
      },
    });
  }
}

function isGroupRecord([key]: Entry): boolean {
  return key[0] === prefixes.records;
}
