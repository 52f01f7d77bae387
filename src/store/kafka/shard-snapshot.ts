import type { Entry } from '../key-values.ts';
import { StoreError } from '../store-error.ts';
import type { FetchedBatch } from './fetched-batch.ts';
import {
  CLAIM_KEY,
  type Claim,
  decodeClaim,
  isClaim,
  isWellFormed,
  type StoredRecord,
  toLayoutKey,
} from './format.ts';
import { PartitionReader, TruncatedError } from './partition-reader.ts';
import { ShardState } from './shard-state.ts';
import type { StoreClient } from './store-client.ts';

/**
 * Where a read ends.
 *
 * - `stable`: at the high watermark, without waiting for open transactions.
 * - `written`: at the high watermark, once Headgate's open transactions have ended.
 * - An offset: like `written`, but at that offset.
 */
export type ReadGoal = 'stable' | 'written' | bigint;

/** Who wrote a claim record, and where. */
export type ClaimPosition = {
  readonly offset: bigint;
  readonly producerId: bigint;
  readonly producerEpoch: number;
};

/** What one read from the start of a partition has found. */
class Pass {
  readonly reader: PartitionReader;
  readonly state = new ShardState();
  /** The keys whose latest record is foreign or mirrored, so that an owner must write them again. */
  readonly shadowed = new Set<string>();
  readonly producerIds = new Set<bigint>();
  /** If set, all records outside this producer's transactions are foreign. */
  readonly onlyProducerId: bigint | undefined;
  claim: (ClaimPosition & { readonly value: Buffer; readonly isMirrored: boolean }) | undefined;
  hasForeignClaim = false;
  unreadableOffset: bigint | undefined;
  /** Whether the claim's producer has written an unreadable batch since, which may hold a later one. */
  isClaimOutdated = false;

  constructor(client: StoreClient, partition: number, onlyProducerId?: bigint) {
    this.reader = new PartitionReader(client, { topic: client.names.stateTopic, partition });
    this.onlyProducerId = onlyProducerId;
  }

  apply(batch: FetchedBatch): void {
    const { isTransactional, producerId, producerEpoch } = batch;
    const isOwn = isTransactional && producerId === (this.onlyProducerId ?? producerId);
    const mayBeMirrored = !isTransactional && this.onlyProducerId === undefined;
    const records = batch.records();
    if (isOwn) this.producerIds.add(producerId);
    if (isOwn && records === undefined) {
      this.unreadableOffset = batch.baseOffset;
      this.isClaimOutdated ||= producerId === this.claim?.producerId;
    }
    for (const { offset, key, value } of records ?? []) {
      if (key === null) continue;
      if (key.length === CLAIM_KEY.length && key.equals(CLAIM_KEY)) {
        // Every transaction has a claim, and parsing them all would slow a load down.
        const isRepeated = isOwn && producerId === this.claim?.producerId;
        if (value === null || !(isRepeated || isClaim(value))) continue;
        const isMirrored = mayBeMirrored && (this.claim?.isMirrored ?? true);
        if (!isTransactional && !isMirrored) this.hasForeignClaim = true;
        else {
          this.claim = { offset, producerId, producerEpoch, value: Buffer.from(value), isMirrored };
          this.isClaimOutdated = false;
        }
      } else if (isOwn) {
        this.state.set(key, value);
        if (this.shadowed.size > 0) this.shadowed.delete(key.toString('latin1'));
      } else if (
        mayBeMirrored &&
        (value === null ? this.state.has(key) : isWellFormed(key, value))
      ) {
        this.state.set(key, value);
        this.shadowed.add(key.toString('latin1'));
      } else if (this.state.has(key)) this.shadowed.add(key.toString('latin1'));
    }
  }
}

/**
 * Headgate's records in a state partition. Reading them does not affect the owner.
 *
 * Headgate writes only in transactions, but a mirrored topic has lost them, so the first read also
 * takes other records that are well formed. The last claim holds a checksum of the state. If the
 * state differs, the partition is read again for only the transactions of the claim's producer. That
 * also corrects a read that has missed a tombstone during a compaction. If the state still differs,
 * records have been lost.
 */
export class ShardSnapshot {
  readonly #client: StoreClient;
  readonly #shard: number;
  #pass: Pass;
  /** The offset of the claim for which the partition was last read again. */
  #rereadOffset: bigint | undefined;

  /** @param onlyProducerId is the producer of all live records, if the caller knows it. */
  constructor(client: StoreClient, shard: number, onlyProducerId?: bigint) {
    this.#client = client;
    this.#shard = shard;
    this.#pass = new Pass(client, shard, onlyProducerId);
  }

  get state(): ShardState {
    return this.#pass.state;
  }

  get reader(): PartitionReader {
    return this.#pass.reader;
  }

  get claimPosition(): ClaimPosition | undefined {
    return this.#pass.claim;
  }

  /** Whether compaction would replace some of the records with foreign ones. */
  get isShadowed(): boolean {
    return this.#pass.shadowed.size > 0;
  }

  /** Returns a tombstone for each key that only a mirrored record has deleted. */
  mirroredDeletions(): StoredRecord[] {
    return [...this.#pass.shadowed]
      .map((name) => ({ key: Buffer.from(name, 'latin1'), value: null }))
      .filter(({ key }) => !this.state.has(key));
  }

  /** Whether this producer is known to have written all live records. */
  isWrittenBy(producerId: bigint): boolean {
    const { claim, producerIds } = this.#pass;
    if (this.#claim()?.checksum !== undefined) return claim?.producerId === producerId;
    return [...producerIds].every((id) => id === producerId);
  }

  /**
   * Reads the new records and verifies the state. Returns the partition's claim record, which
   * identifies the store and its format, or undefined if the partition has never been claimed.
   *
   * @throws StoreError if the read fails, or if this instance must not use the partition. Its fault
   *   is `damaged` if records have been lost.
   */
  async update(goal: ReadGoal, signal?: AbortSignal): Promise<Claim | undefined> {
    await this.read(goal, signal);
    while (this.#pass.claim?.offset !== this.#rereadOffset) {
      const { claim, onlyProducerId } = this.#pass;
      // No single producer has written the records of a mirror, or of a release without checksums.
      const checksum = claim?.isMirrored ? undefined : this.#claim()?.checksum;
      if (checksum === undefined ? onlyProducerId === undefined : checksum === this.state.checksum)
        break;
      const producerId = checksum === undefined ? undefined : claim?.producerId;
      this.#pass = new Pass(this.#client, this.#shard, producerId);
      this.#rereadOffset = undefined;
      await this.read(goal, signal);
      if (producerId === undefined || producerId === this.#pass.claim?.producerId)
        this.#rereadOffset = this.#pass.claim?.offset;
    }
    return this.#verify();
  }

  /** Reads the new records without verifying them. */
  async read(goal: ReadGoal, signal?: AbortSignal): Promise<void> {
    const pass = this.#pass;
    const isOwn = (first: FetchedBatch) =>
      first.producerId === pass.claim?.producerId ||
      (first.records() ?? []).some(({ key, value }) => key?.equals(CLAIM_KEY) && isClaim(value));
    try {
      await pass.reader.read({
        onBatch: (batch) => pass.apply(batch),
        endOffset: typeof goal === 'bigint' ? goal : undefined,
        awaits: goal === 'stable' ? undefined : isOwn,
        signal,
      });
    } catch (error) {
      if (!(error instanceof TruncatedError) || pass.reader.position === 0n) throw error;
      this.#pass = new Pass(this.#client, this.#shard, pass.onlyProducerId);
      this.#rereadOffset = undefined;
      await this.read(goal, signal);
    }
  }

  /** Returns the layout keys in order, with their values as stored in the topic. */
  entries(recordKeyPrefix?: Buffer): Entry[] {
    return this.state
      .records(recordKeyPrefix)
      .map(({ key, value }): Entry => [toLayoutKey(this.#shard, key), value])
      .sort(([a], [b]) => a.readUInt8() - b.readUInt8());
  }

  #claim(): Claim | undefined {
    const { names, shardCount } = this.#client;
    const { claim } = this.#pass;
    return claim && decodeClaim(claim.value, names.stateTopic, shardCount);
  }

  #verify(): Claim | undefined {
    const { reader, state, unreadableOffset, isClaimOutdated, hasForeignClaim } = this.#pass;
    const claim = this.#claim();
    const damaged = (reason: string) => damagedShardError(this.#client, this.#shard, reason);
    if (claim?.lost !== undefined) throw damaged(claim.lost);
    if (claim?.checksum === state.checksum && !isClaimOutdated) return claim;
    if (unreadableOffset !== undefined)
      throw damaged(`the batch at offset ${unreadableOffset} cannot be decoded`);
    if (claim?.checksum !== undefined)
      throw damaged(
        `records are missing or changed: ${state.count} found, ${claim.records} written`,
      );
    if (claim !== undefined) return claim;
    // Compaction can move the start offset too, but it never removes the last claim.
    if (reader.startOffset > 0n)
      throw damaged(`the records before offset ${reader.startOffset} have been deleted`);
    if (state.count === 0 && !hasForeignClaim) return undefined;
    throw damaged('it holds records, but no claim that Headgate wrote');
  }
}

export function damagedShardError(
  { names }: StoreClient,
  shard: number,
  reason: string,
): StoreError {
  const text = `Shard ${shard} of the topic ${names.stateTopic} is damaged (${reason}). Restore a backup, or accept the loss with "headgate store repair", which deletes the groups of this shard. See "Lost records" in docs/recovery.md.`;
  return new StoreError('damaged', text);
}
