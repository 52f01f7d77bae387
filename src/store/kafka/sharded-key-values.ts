import { shardOf } from '../../../machines/model/ids.ts';
import { ConfigOverrides } from '../config-overrides.ts';
import type { Change, Entry, KeyRange, KeyValues, ScanOptions } from '../key-values.ts';
import { prefixes } from '../layout.ts';
import { MemoryKeyValues } from '../memory-key-values.ts';
import { StoreError, singleLineMessage } from '../store-error.ts';
import {
  FIRST_SHARD,
  isBrokerConfig,
  shardOfKey,
  toLayoutValue,
  toStoredRecord,
} from './format.ts';
import type { ShardWriter } from './shard-writer.ts';

/** `values` holds the bytes as stored in the topic, so topology descriptions stay compressed. */
type AttachedShard = { readonly writer: ShardWriter; readonly values: MemoryKeyValues };

/**
 * The configs and topology descriptions of the shards that this instance owns. Reads come from
 * memory, and writes are committed to the state topic. A write or scan must stay within one shard.
 *
 * Keys that the state topic does not hold, such as listener ports, last only as long as the process.
 */
export class ShardedKeyValues implements KeyValues {
  readonly overrides = new ConfigOverrides(this);
  readonly #shardCount: number;
  readonly #shards = new Map<number, AttachedShard>();
  readonly #transient = new MemoryKeyValues();

  constructor(shardCount: number) {
    this.#shardCount = shardCount;
  }

  isAttached(shard: number): boolean {
    return this.#shards.has(shard);
  }

  attach(shard: number, writer: ShardWriter, entries: readonly Entry[]): void {
    const configs = entries.filter(([key]) => key[0] === prefixes.overrides);
    if (shard === FIRST_SHARD)
      this.overrides.replace(
        'broker',
        configs.filter(([key]) => isBrokerConfig(key)),
      );
    this.#replaceGroupConfigs(
      shard,
      configs.filter(([key]) => !isBrokerConfig(key)),
    );
    this.#shards.set(shard, { writer, values: new MemoryKeyValues(entries) });
  }

  detach(shard: number): void {
    if (this.#shards.delete(shard)) this.#replaceGroupConfigs(shard, []);
  }

  async get(key: Buffer): Promise<Buffer | undefined> {
    const value = await (this.#shardOf(key)?.values ?? this.#transient).get(key);
    return value && toLayoutValue(key, value);
  }

  async *scan(range: KeyRange, options?: ScanOptions): AsyncGenerator<readonly Entry[]> {
    const values = this.#shardOf(range.from)?.values ?? this.#transient;
    for await (const entries of values.scan(range, options)) {
      for (const [key, value] of entries) yield [[key, toLayoutValue(key, value)]];
    }
  }

  async write(changes: readonly Change[]): Promise<void> {
    const [shard, ...others] = new Set(changes.map(({ key }) => this.#shardOf(key)));
    if (others.length > 0) throw new RangeError('A write must not span several shards');
    if (shard === undefined) return this.#transient.write(changes);
    const records = changes.map(toStoredRecord);
    await shard.writer.write(records).catch((cause: unknown) => {
      if (!shard.writer.hasEnded) throw cause;
      // The next owner of the shard can serve a retry.
      throw new StoreError('closed', singleLineMessage(cause), { cause });
    });
    await shard.values.write(
      changes.map(({ key }, index): Change => {
        const value = records[index]?.value;
        return value ? { type: 'put', key, value } : { type: 'del', key };
      }),
    );
  }

  close(): Promise<void> {
    return this.#transient.close();
  }

  #shardOf(key: Buffer): AttachedShard | undefined {
    const shard = shardOfKey(key, this.#shardCount);
    if (shard === undefined) return undefined;
    const attached = this.#shards.get(shard);
    if (attached !== undefined) return attached;
    throw new StoreError('closed', `This instance does not own shard ${shard}. Try again.`);
  }

  #replaceGroupConfigs(shard: number, entries: readonly Entry[]): void {
    this.overrides.replace(
      'group',
      entries,
      (groupId) => shardOf(groupId, this.#shardCount) === shard,
    );
  }
}
