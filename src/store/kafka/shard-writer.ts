import { unlessAborted } from '../../lib/unless-aborted.ts';
import type { Entry } from '../key-values.ts';
import { StoreError } from '../store-error.ts';
import { encodeClaim, type StoredRecord } from './format.ts';
import type { ReadGoal } from './partition-reader.ts';
import { recordBytes, recordBytesMax } from './produce.ts';
import type { ShardSnapshot } from './shard-snapshot.ts';
import type { StoreClient } from './store-client.ts';
import { shardProducer, type TransactionalProducer } from './transactional-producer.ts';

export type ShardWriterOptions = {
  readonly client: StoreClient;
  readonly shard: number;
  readonly storeId: string;
  readonly messageBytesMax: number;
  /** Ends this instance's claim. The writer aborts it when a transaction fails. */
  readonly claim: AbortController;
};

/** The writes that wait for the next transaction. */
type NextTransaction = {
  readonly writes: Set<readonly StoredRecord[]>;
  readonly committed: Promise<void>;
};

const QUEUED_WRITES_MAX = 10_000;

/**
 * Writes a shard's partition of the state topic, one transaction at a time. A writer serves one
 * claim, which lasts from acquiring the shard until releasing it or failing to write.
 */
export class ShardWriter {
  readonly #options: ShardWriterOptions;
  readonly #producer: TransactionalProducer;
  readonly #claimRecords: readonly StoredRecord[];
  #next: NextTransaction | undefined;
  #idle: Promise<void> = Promise.resolve();

  constructor(options: ShardWriterOptions) {
    const { client, shard, storeId, claim } = options;
    this.#options = options;
    this.#producer = shardProducer(client, shard, claim.signal);
    this.#claimRecords = [encodeClaim(client.shardCount, storeId)];
  }

  /** Takes the partition over and returns its entries. */
  async acquire(snapshot: ShardSnapshot): Promise<readonly Entry[]> {
    const { client, storeId, claim } = this.#options;
    const readAndValidate = async (goal: ReadGoal): Promise<void> => {
      const found = (await snapshot.update(goal, claim.signal))?.storeId ?? storeId;
      if (found === storeId) return;
      const text = `Cannot use the topic ${client.names.stateTopic}: it holds the store ${found}, but this instance started with ${storeId}. Restart the instance.`;
      throw new StoreError('foreign', text);
    };
    // An instance that cannot use the partition must find out before it fences the owner.
    await readAndValidate('stable');
    await this.#producer.initialize();
    // The previous owner may have changed the claim since the first read.
    await readAndValidate('written');
    // A new leader can report an outdated end offset. Only reading our own claim proves that no
    // earlier record is missing.
    await readAndValidate(await this.#commit(this.#claimRecords));
    return snapshot.entries();
  }

  /** Commits the claim again, in a transaction that begins after this call. */
  confirm(): Promise<void> {
    return this.write(this.#claimRecords);
  }

  /** Commits the records atomically. Writes that arrive during a transaction share the next one. */
  async write(records: readonly StoredRecord[]): Promise<void> {
    const { client, shard, messageBytesMax } = this.#options;
    requireFit(records, client.names.stateTopic, messageBytesMax);
    this.#next ??= this.#schedule();
    if (this.#next.writes.size >= QUEUED_WRITES_MAX) {
      throw new StoreError(
        'busy',
        `Shard ${shard} is busy: ${QUEUED_WRITES_MAX} writes are already queued`,
      );
    }
    this.#next.writes.add(records);
    await this.#next.committed;
  }

  #schedule(): NextTransaction {
    const { claim } = this.#options;
    const writes = new Set<readonly StoredRecord[]>();
    const committed = this.#idle.then(async () => {
      this.#next = undefined;
      await unlessAborted(this.#commit([...writes].flat()), claim.signal);
    });
    this.#idle = committed.catch((error: unknown) => claim.abort(error));
    return { writes, committed };
  }

  async #commit(records: readonly StoredRecord[]): Promise<bigint> {
    const { client, shard, messageBytesMax } = this.#options;
    const topic = client.names.stateTopic;
    await this.#producer.addPartitions(topic, [shard]);
    const endOffset = await this.#producer.send(
      { topic, partition: shard },
      records,
      messageBytesMax,
    );
    await this.#producer.commit();
    return endOffset;
  }
}

/** @throws StoreError if a record exceeds the topic's `max.message.bytes`. */
export function requireFit(
  records: readonly StoredRecord[],
  topic: string,
  messageBytesMax: number,
): void {
  const oversized = records.find((record) => recordBytes(record) > recordBytesMax(messageBytesMax));
  if (oversized === undefined) return;
  const text = `Cannot write a record of ${recordBytes(oversized)} bytes to the topic ${topic}, which has max.message.bytes=${messageBytesMax}. Raise that limit.`;
  throw new StoreError('failed', text);
}
