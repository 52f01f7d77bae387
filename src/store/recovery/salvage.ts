import type { KeyVersion } from '../integrity/encoding.ts';
import { readIntactVersions } from '../integrity/read-intact-versions.ts';
import type { Entry } from '../key-values.ts';
import { encodeHeader, HEADER_KEY, prefixes } from '../layout.ts';
import { requireStoppedStore } from '../level/open-level.ts';
import { createStore } from './create-store.ts';

const SALVAGED_PREFIXES: ReadonlySet<number | undefined> = new Set([
  prefixes.header,
  prefixes.topics,
  prefixes.overrides,
  prefixes.addresses,
  prefixes.identity,
]);
/** The record type follows the prefix and the shard. */
const RECORD_TYPE_OFFSET = 3;
const OFFSET_COMMIT_TYPE = 1;

/**
 * Copies the latest intact offsets, topics, config overrides, gateway addresses and identity from a
 * damaged store into a new one.
 *
 * Members and assignments are left out, because an incomplete set of their records could give a
 * task two owners. They are rebuilt when applications rejoin.
 *
 * @param options.shardCount is used only if the header is lost.
 */
export async function salvageStore(options: {
  readonly from: string;
  readonly to: string;
  readonly shardCount: number;
}): Promise<{ offsets: number; topics: number; overrides: number }> {
  await requireStoppedStore(options.from);
  const header = { key: HEADER_KEY, sequence: -1n, value: encodeHeader(options.shardCount) };
  const latest = new Map<string, KeyVersion>([[HEADER_KEY.toString('latin1'), header]]);
  for await (const { key, sequence, value } of readIntactVersions(options.from)) {
    const id = key.toString('latin1');
    if (!isSalvaged(key) || sequence < (latest.get(id)?.sequence ?? 0n)) continue;
    // Copy the bytes, so that they do not keep their whole file in memory.
    latest.set(id, { key: Buffer.from(key), sequence, value: value && Buffer.from(value) });
  }
  const entries = [...latest.values()].flatMap(({ key, value }): Entry[] =>
    value === null ? [] : [[key, value]],
  );
  await createStore(options.to, entries);
  const count = (prefix: number) => entries.filter(([key]) => key[0] === prefix).length;
  return {
    offsets: count(prefixes.records),
    topics: count(prefixes.topics),
    overrides: count(prefixes.overrides),
  };
}

function isSalvaged(key: Buffer): boolean {
  if (key[0] !== prefixes.records) return SALVAGED_PREFIXES.has(key[0]);
  return key.readInt16BE(RECORD_TYPE_OFFSET) === OFFSET_COMMIT_TYPE;
}
