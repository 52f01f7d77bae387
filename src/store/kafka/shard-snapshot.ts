import type { LogRecord } from '../../wire/record-batch.ts';
import type { Entry } from '../key-values.ts';
import { CLAIM_KEY, type Claim, decodeClaim, toLayoutKey } from './format.ts';
import { PartitionReader, type ReadGoal } from './partition-reader.ts';
import type { StoreClient } from './store-client.ts';

/** The latest value of each key in a state partition. Reading it does not affect the owner. */
export class ShardSnapshot {
  readonly #client: StoreClient;
  readonly #shard: number;
  readonly #isWanted: (layoutKey: Buffer) => boolean;
  readonly #reader: PartitionReader;
  /** Keys are decoded as latin1, so that string order equals byte order. */
  readonly #values = new Map<string, Buffer>();
  #claim: Buffer | undefined;
  #hasRecords = false;

  constructor(client: StoreClient, shard: number, isWanted = (_layoutKey: Buffer) => true) {
    this.#client = client;
    this.#shard = shard;
    this.#isWanted = isWanted;
    const source = { topic: client.names.stateTopic, partition: shard };
    this.#reader = new PartitionReader(client, source, (record) => this.#apply(record));
  }

  get bytes(): number {
    return [...this.#values].reduce((sum, [key, value]) => sum + key.length + value.length, 0);
  }

  /**
   * Reads the new records. Returns the partition's claim record, which identifies the store and its
   * format, or undefined if the partition is empty.
   *
   * @throws StoreError if the read fails, or if this instance must not use the partition.
   */
  async update(goal: ReadGoal, signal?: AbortSignal): Promise<Claim | undefined> {
    await this.#reader.read(goal, signal);
    const { names, shardCount } = this.#client;
    return this.#hasRecords ? decodeClaim(this.#claim, names.stateTopic, shardCount) : undefined;
  }

  /** Returns the layout keys in order, with their values as stored in the topic. */
  entries(): Entry[] {
    return [...this.#values]
      .sort(([a], [b]) => (a < b ? -1 : 1))
      .map(([key, value]) => [Buffer.from(key, 'latin1'), value]);
  }

  #apply({ key, value }: LogRecord): void {
    this.#hasRecords = true;
    if (key === null) return;
    if (key.equals(CLAIM_KEY)) {
      this.#claim = value === null ? undefined : Buffer.from(value);
      return;
    }
    const layoutKey = toLayoutKey(this.#shard, key);
    if (!this.#isWanted(layoutKey)) return;
    if (value === null) this.#values.delete(layoutKey.toString('latin1'));
    else this.#values.set(layoutKey.toString('latin1'), Buffer.from(value));
  }
}
