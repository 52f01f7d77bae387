import { LogError, type RecordBatch } from '../../../actors/ports.ts';
import type { GroupRecord } from '../../../machines/state/records.ts';
import { unlessAborted } from '../../lib/unless-aborted.ts';
import type { Change, Entry } from '../key-values.ts';
import { prefixes } from '../layout.ts';
import { defaultLevelLogBounds, LevelLog } from '../level/level-log.ts';
import { StoreError, singleLineMessage } from '../store-error.ts';
import { toStoredRecord } from './format.ts';
import { recordBytesMax } from './produce.ts';
import { ReadAhead } from './read-ahead.ts';
import { ShardSnapshot } from './shard-snapshot.ts';
import { ShardWriter } from './shard-writer.ts';
import type { ShardedKeyValues } from './sharded-key-values.ts';
import type { SharedLog } from './shared-log.ts';
import type { StoreClient } from './store-client.ts';
import { validateTopic } from './topics.ts';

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

/** The record log of all shards, kept in the state topic. */
export class KafkaLog implements SharedLog {
  readonly #client: StoreClient;
  readonly #storeId: string;
  readonly #keyValues: ShardedKeyValues;
  readonly #shards = new Map<number, Shard>();
  readonly #listeners: ((shard: number, cause: Error) => void)[] = [];
  readonly #readAhead: ReadAhead;
  #validating: Promise<number> | undefined;

  /** @param keyValues receives the configs and descriptions of each acquired shard. */
  constructor(client: StoreClient, storeId: string, keyValues: ShardedKeyValues) {
    this.#client = client;
    this.#storeId = storeId;
    this.#keyValues = keyValues;
    this.#readAhead = new ReadAhead(client);
  }

  readAhead(shard: number, signal: AbortSignal): Promise<void> {
    return this.#readAhead.read(shard, signal);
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
      const messageBytesMax = await unlessAborted(this.#validateTopic(), claim.signal);
      const writer = new ShardWriter({
        client: this.#client,
        shard,
        storeId: this.#storeId,
        messageBytesMax,
        claim,
      });
      const snapshot = this.#readAhead.take(shard) ?? new ShardSnapshot(this.#client, shard);
      const entries = await unlessAborted(writer.acquire(snapshot), claim.signal);
      const records = this.#createRecordLog(writer, entries.filter(isGroupRecord), messageBytesMax);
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
      if (cause instanceof LogError) throw cause;
      throw new LogError('KAFKA_STORAGE_ERROR', singleLineMessage(cause), { cause });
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

  /** The topic may have changed since startup. Concurrent loads share one check. */
  #validateTopic(): Promise<number> {
    this.#validating ??= validateTopic(this.#client, this.#client.names.stateTopic).finally(() => {
      this.#validating = undefined;
    });
    return this.#validating;
  }

  /** @param loaded is emptied by the replay, so that the log does not retain the entries. */
  #createRecordLog(writer: ShardWriter, loaded: Entry[], messageBytesMax: number): LevelLog {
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
      recordBytesMax: recordBytesMax(messageBytesMax),
    });
  }
}

function isGroupRecord([key]: Entry): boolean {
  return key[0] === prefixes.records;
}
