import type { Log } from '../../../actors/ports.ts';
import { unlessAborted } from '../../lib/unless-aborted.ts';
import type { Entry } from '../key-values.ts';
import { StoreError } from '../store-error.ts';
import type { FetchedBatch } from './fetched-batch.ts';
import { CLAIM_KEY, encodeClaim, type StoredRecord } from './format.ts';
import { hasJournalEntries } from './journal-partition.ts';
import { type PartitionReader, TruncatedError } from './partition-reader.ts';
import { recordBytes, recordBytesMax } from './produce.ts';
import {
  type ClaimPosition,
  damagedShardError,
  type ReadGoal,
  ShardSnapshot,
} from './shard-snapshot.ts';
import { ShardState } from './shard-state.ts';
import { ProducerStateError, type StoreClient } from './store-client.ts';
import { shardProducer, type TransactionalProducer } from './transactional-producer.ts';

export type ShardWriterOptions = {
  readonly client: StoreClient;
  readonly shard: number;
  readonly storeId: string;
  /** Returns the topic's current `max.message.bytes`. */
  readonly messageBytesMax: () => number;
  /** Ends this instance's claim. The writer aborts it when a transaction fails. */
  readonly claim: AbortController;
  readonly log: Pick<Log, 'warn'>;
};

/** The writes that wait for the next transaction. */
type NextTransaction = {
  readonly writes: Set<readonly StoredRecord[]>;
  readonly committed: Promise<void>;
};

/** Follows the partition behind the writer. */
type Tail = { readonly reader: PartitionReader; readonly startOffset: bigint };

const QUEUED_WRITES_MAX = 10_000;
const AUDIT_INTERVAL_MS = 10_000;

/**
 * Writes a shard's partition of the state topic, one transaction at a time. A writer serves one
 * claim, which lasts from acquiring the shard until releasing it or failing to write.
 *
 * Every transaction starts with a claim record that holds a checksum of the resulting state. The
 * writer keeps that state, and writes it again if the partition loses records or if its producer id
 * changes. All live records therefore come from the producer of the last claim.
 */
export class ShardWriter {
  readonly #options: ShardWriterOptions;
  readonly #producer: TransactionalProducer;
  #state = new ShardState();
  #tail: Tail | undefined;
  /** Set if the next transaction must first compare the partition with the state. */
  #isSuspect = false;
  #lastClaim: ClaimPosition | undefined;
  #next: NextTransaction | undefined;
  #idle: Promise<void> = Promise.resolve();
  #cancelAudit: (() => void) | undefined;

  constructor(options: ShardWriterOptions) {
    const { client, shard, claim } = options;
    this.#options = options;
    this.#producer = shardProducer(client, shard, claim.signal);
    claim.signal.addEventListener('abort', () => this.#cancelAudit?.());
  }

  /** Whether the shard has been released or lost. */
  get hasEnded(): boolean {
    return this.#options.claim.signal.aborted;
  }

  /** The last claim that this writer has committed. */
  get lastClaim(): ClaimPosition | undefined {
    return this.#lastClaim;
  }

  /**
   * Takes the partition over and returns its entries. The writer takes possession of the snapshot.
   *
   * @param earlier is the last claim that this instance committed when it owned the shard before.
   */
  async acquire(snapshot: ShardSnapshot, earlier?: ClaimPosition): Promise<readonly Entry[]> {
    const { client, shard, storeId, claim } = this.#options;
    const readAndValidate = async (goal: ReadGoal): Promise<void> => {
      const found = (await snapshot.update(goal, claim.signal))?.storeId ?? storeId;
      this.#state = snapshot.state;
      if (found === storeId) return;
      const text = `Cannot use the topic ${client.names.stateTopic}: it holds the store ${found}, but this instance started with ${storeId}. Restart the instance.`;
      throw new StoreError('foreign', text);
    };
    // An instance that cannot use the partition must find out before it fences the owner.
    await readAndValidate('stable');
    await this.#producer.initialize();
    // The previous owner may have changed the claim since the first read.
    await readAndValidate('written');
    // A new leader can report an outdated end offset. Only reading up to our own claim proves that
    // no earlier record is missing.
    const { checksum } = this.#state;
    await this.#begin();
    let position = await this.#send([]);
    await readAndValidate(position.offset);
    const lost = await this.#findLoss(snapshot.claimPosition, earlier);
    const rewritten =
      snapshot.isShadowed || !snapshot.isWrittenBy(position.producerId)
        ? this.#allRecords().concat(snapshot.mirroredDeletions())
        : [];
    if (lost !== undefined || rewritten.length > 0 || checksum !== this.#state.checksum)
      position = await this.#send(rewritten, lost);
    await this.#end(position);
    if (lost !== undefined) throw damagedShardError(client, shard, lost);
    this.#follow(snapshot);
    this.#scheduleAudit();
    return snapshot.entries();
  }

  /** Fences the owner, and replaces the state of a damaged shard with the records that are kept. */
  async reset(damaged: ShardSnapshot, isKept: (record: StoredRecord) => boolean): Promise<void> {
    await this.#producer.initialize();
    await damaged.read('written');
    const records = damaged.state
      .records()
      .map((record) => (isKept(record) ? record : { key: record.key, value: null }));
    await this.#commit(records);
  }

  /** Commits the claim again, in a transaction that begins after this call. */
  confirm(): Promise<void> {
    return this.write([]);
  }

  /** Commits the records atomically. Writes that arrive during a transaction share the next one. */
  async write(records: readonly StoredRecord[]): Promise<void> {
    const { client, shard, messageBytesMax } = this.#options;
    requireFit(records, client.names.stateTopic, messageBytesMax());
    this.#next ??= this.#schedule();
    if (this.#next.writes.size >= QUEUED_WRITES_MAX) {
      throw new StoreError(
        'busy',
        `Shard ${shard} is busy: ${QUEUED_WRITES_MAX} writes are already queued`,
      );
    }
    if (records.length > 0) this.#next.writes.add(records);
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

  async #commit(records: readonly StoredRecord[]): Promise<void> {
    const { checksum } = this.#state;
    // A failed transaction ends the claim, so the state never has to be rolled back.
    for (const { key, value } of records) this.#state.set(key, value);
    const transact = async (repairs: readonly StoredRecord[]): Promise<void> => {
      await this.#begin();
      await this.#end(await this.#send(repairs.concat(records)));
    };
    try {
      await transact(this.#isSuspect ? await this.#findRepairs(checksum, 'unchanged') : []);
    } catch (error) {
      if (!(error instanceof ProducerStateError)) throw error;
      await this.#producer.renew();
      await transact(await this.#findRepairs(checksum, 'renewed'));
    }
  }

  #begin(): Promise<void> {
    const { client, shard } = this.#options;
    return this.#producer.addPartitions(client.names.stateTopic, [shard]);
  }

  /** Sends a claim for the current state, followed by the records. */
  async #send(records: readonly StoredRecord[], lost?: string): Promise<ClaimPosition> {
    const { client, shard, storeId, messageBytesMax } = this.#options;
    const { count, checksum } = this.#state;
    const details = { records: count, checksum, ...(lost !== undefined && { lost }) };
    const offset = await this.#producer.send(
      { topic: client.names.stateTopic, partition: shard },
      [encodeClaim(client.shardCount, storeId, details), ...records],
      messageBytesMax(),
    );
    return { offset, ...this.#producer.identity };
  }

  async #end(claim: ClaimPosition): Promise<void> {
    await this.#producer.commit();
    this.#lastClaim = claim;
  }

  /** Omits records above a lowered `max.message.bytes`, which must not take the shard down. */
  #allRecords(): StoredRecord[] {
    const bytesMax = recordBytesMax(this.#options.messageBytesMax());
    return this.#state.records().filter((record) => recordBytes(record) <= bytesMax);
  }

  /** Describes a loss that leaves a consistent partition behind, which no checksum reveals. */
  async #findLoss(
    found: ClaimPosition | undefined,
    earlier: ClaimPosition | undefined,
  ): Promise<string | undefined> {
    const { client, shard, claim } = this.#options;
    const isBehind =
      earlier !== undefined &&
      (found === undefined ||
        (found.offset < earlier.offset &&
          found.producerId === earlier.producerId &&
          found.producerEpoch <= earlier.producerEpoch));
    if (isBehind) return `it has been truncated before offset ${earlier.offset}`;
    if (found === undefined && (await hasJournalEntries(client, shard, claim.signal)))
      return 'it is empty, although the journal shows that it has held groups';
    return undefined;
  }

  /**
   * Reads the partition, and returns the records that restore the state in it.
   *
   * @param checksum is that of the committed state.
   */
  async #findRepairs(checksum: number, producer: 'unchanged' | 'renewed'): Promise<StoredRecord[]> {
    const { client, shard, claim, log } = this.#options;
    const topic = client.names.stateTopic;
    this.#isSuspect = false;
    // This rejects a topic that has been created again.
    await client.requireTopic(topic, claim.signal);
    const snapshot = new ShardSnapshot(client, shard, this.#lastClaim?.producerId);
    await snapshot.read('written', claim.signal);
    const found = snapshot.claimPosition?.offset ?? -1n;
    const written = this.#lastClaim?.offset ?? found;
    // The coordinator cannot fence a renewed writer if it has forgotten the later owner too.
    const isSameId = snapshot.claimPosition?.producerId === this.#lastClaim?.producerId;
    if (found > written && (isSameId || producer === 'renewed')) {
      const text = `Cannot write to ${topic}-${shard}: another writer has taken over`;
      throw new StoreError('failed', text);
    }
    this.#follow(snapshot);
    const isLost = snapshot.state.checksum !== checksum || found < written;
    if (isLost || snapshot.isShadowed) {
      log.warn(
        { topic, shard },
        isLost
          ? `The topic ${topic} has lost records, which this instance writes again from memory. Check the topic's cleanup.policy and unclean.leader.election.enable.`
          : `Another producer has overwritten records in the topic ${topic}, which this instance writes again from memory. Deny it Write on the topic.`,
      );
    } else if (producer === 'unchanged') return [];
    const deleted = snapshot.state.records().filter(({ key }) => !this.#state.has(key));
    return this.#allRecords().concat(deleted.map(({ key }) => ({ key, value: null })));
  }

  #follow({ reader }: ShardSnapshot): void {
    this.#tail = { reader, startOffset: reader.firstStartOffset };
  }

  #scheduleAudit(): void {
    const { client, claim } = this.#options;
    if (claim.signal.aborted) return;
    this.#cancelAudit = client.clock.after(AUDIT_INTERVAL_MS, () => void this.#audit());
  }

  async #audit(): Promise<void> {
    if (this.#tail && (await this.#hasChanged(this.#tail))) {
      this.#isSuspect = true;
      // A failed write reports itself by ending the claim.
      await this.confirm().catch(() => {});
    }
    this.#scheduleAudit();
  }

  /** Whether records have been deleted, truncated or overwritten since the last call. */
  async #hasChanged({ reader, startOffset }: Tail): Promise<boolean> {
    let isOverwritten = false;
    const onBatch = (batch: FetchedBatch): void => {
      if (batch.producerId === this.#producer.identity.producerId) return;
      isOverwritten ||= (batch.records() ?? []).some(
        ({ key }) => key !== null && (this.#state.has(key) || key.equals(CLAIM_KEY)),
      );
    };
    const written = this.#lastClaim?.offset ?? -1n;
    try {
      await reader.read({ onBatch, signal: this.#options.claim.signal });
    } catch (error) {
      return isOverwritten || error instanceof TruncatedError;
    }
    return isOverwritten || reader.startOffset !== startOffset || reader.position <= written;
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
  throw new StoreError('misconfigured', text);
}
