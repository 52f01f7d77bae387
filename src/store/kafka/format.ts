/**
 * The stored format of the Kafka store, which is described in docs/internals/formats.md. Every later
 * release must be able to read it.
 *
 * The rest of Headgate addresses stored data by the LevelDB keys of `layout.ts`, which are called
 * layout keys here. This file converts between layout keys and the records of the state topic.
 */

import { gunzipSync, gzipSync } from 'node:zlib';
import type { JournalEntry } from '../../../actors/ports.ts';
import { shardOf } from '../../../machines/model/ids.ts';
import { decodeRecord } from '../../wire/records/group-record.ts';
import type { Change } from '../key-values.ts';
import { keyOf, prefixes, toJson, uint16Key } from '../layout.ts';
import { StoreError } from '../store-error.ts';

/** Increment this when older builds can no longer read the state topic. */
export const KAFKA_FORMAT_VERSION = 1;

/** This shard also holds the broker configs, so every instance reads it. */
export const FIRST_SHARD = 0;

/** A record key starts with an int16 type. Any type that is not listed here is a group record. */
const RECORD_TYPES = { claim: 30_000, overrides: 30_001, description: 30_002 } as const;
const TYPE_BYTES = 2;
/** The size of the prefix and the shard number in the layout key of a group record. */
const SHARD_PREFIX_BYTES = 3;
const BROKER_RESOURCE_TYPE = 4;
const GZIP_MAGIC = 0x1f8b;
const GROUP_ID_BYTES_MAX = 0xffff;
const DESCRIPTION_BYTES_MAX = 256 * 1024 * 1024;

export const CLAIM_KEY = uint16Key(RECORD_TYPES.claim);
const CONFIG_KEY_PREFIX = uint16Key(RECORD_TYPES.overrides);
export const BROKER_CONFIG_KEY_PREFIX = Buffer.of(...CONFIG_KEY_PREFIX, BROKER_RESOURCE_TYPE);

/** A null value is a tombstone. */
export type StoredRecord = { readonly key: Buffer; readonly value: Buffer | null };

/** The JSON value of the claim record, which an instance commits when it acquires a shard. */
export type Claim = {
  readonly format: number;
  readonly shards: number;
  readonly storeId: string;
  /** Set in the first shard while an import has not committed its records. */
  readonly importing?: true;
  /** The number and checksum of the records after the claim's transaction. Earlier releases omit them. */
  readonly records?: number;
  readonly checksum?: number;
  /** Describes a loss of records that the checksum does not show. */
  readonly lost?: string;
};

/** The JSON value of a journal record: an entry, or a count of entries that are missing. */
export type JournalValue = {
  readonly entry?: JournalEntry;
  readonly missing?: { readonly count: number; readonly latestAtMs: number };
};

export type StoreNames = ReturnType<typeof storeNames>;

/** Derives the names that a deployment uses in Kafka from `ha.name`. */
export function storeNames(name: string) {
  return {
    stateTopic: `${name}-state`,
    journalTopic: `${name}-journal`,
    instanceGroup: `${name}-instances`,
    transactionPrefix: `${name}-`,
    importTransaction: `${name}-import`,
    shardTransaction: (shard: number) => `${name}-shard-${shard}`,
    /** Instances that start together agree on this id without having to communicate. */
    defaultStoreId: `kafka:${name}`,
  };
}

export function encodeClaim(
  shards: number,
  storeId: string,
  details?: Omit<Claim, 'format' | 'shards' | 'storeId'>,
): StoredRecord {
  const claim: Claim = { format: KAFKA_FORMAT_VERSION, shards, storeId, ...details };
  return { key: CLAIM_KEY, value: toJson(claim) };
}

/** Whether a value is a claim of this or any later format. */
export function isClaim(value: Buffer | null): value is Buffer {
  return typeof parseObject<Claim>(value).format === 'number';
}

/** @throws StoreError if the claim is invalid, or has a newer format or another shard count. */
export function decodeClaim(value: Buffer | undefined, topic: string, shardCount: number): Claim {
  const { format, shards, storeId, ...details } = parseObject<Claim>(value);
  if (typeof format === 'number' && format > KAFKA_FORMAT_VERSION) {
    const text = `Cannot use the topic ${topic}: it has format version ${format}, but this build supports up to ${KAFKA_FORMAT_VERSION}. Upgrade Headgate.`;
    throw new StoreError('newerFormat', text);
  }
  if (typeof format !== 'number' || typeof shards !== 'number' || typeof storeId !== 'string') {
    const text = `Cannot use the topic ${topic}: it holds records, but it is not a Headgate store. Use a different ha.name.`;
    throw new StoreError('foreign', text);
  }
  if (shards !== shardCount) {
    const text = `Cannot use the topic ${topic}: it was written with offsets.topic.num.partitions=${shards}, not ${shardCount}. Restore the setting or use a different ha.name.`;
    throw new StoreError('wrongShardCount', text);
  }
  return { format, shards, storeId, ...details };
}

/** @throws StoreError if the first shard's claim shows a running or interrupted import. */
export function requireNoImport(
  { importing }: Claim,
  { stateTopic, journalTopic }: StoreNames,
): void {
  if (!importing) return;
  const text = `Cannot use the topic ${stateTopic}: an import has not finished. If it was interrupted, run "headgate store import" again, or delete ${stateTopic} and ${journalTopic} to start without any groups.`;
  throw new StoreError('locked', text);
}

/** Returns the shard that stores a layout key, or undefined if the state topic does not hold it. */
export function shardOfKey(key: Buffer, shardCount: number): number | undefined {
  switch (key[0]) {
    case prefixes.records:
      return key.readUInt16BE(1);
    case prefixes.overrides:
      return isBrokerConfig(key) ? FIRST_SHARD : shardOf(key.toString('utf8', 2), shardCount);
    case prefixes.descriptions:
      return shardOf(key.toString('utf8', 3, 3 + key.readUInt16BE(1)), shardCount);
    default:
      return undefined;
  }
}

export function isBrokerConfig(layoutKey: Buffer): boolean {
  return layoutKey[0] === prefixes.overrides && layoutKey[1] === BROKER_RESOURCE_TYPE;
}

export function isConfigRecord({ key }: StoredRecord): boolean {
  return key.subarray(0, TYPE_BYTES).equals(CONFIG_KEY_PREFIX);
}

/** Whether a record of unknown origin has the form of a config, a description or a group record. */
export function isWellFormed(key: Buffer, value: Buffer): boolean {
  const isPair = (pair: unknown) =>
    Array.isArray(pair) && pair.length === 2 && pair.every((text) => typeof text === 'string');
  try {
    switch (key.readUInt16BE()) {
      case RECORD_TYPES.overrides:
        return key.length > TYPE_BYTES && JSON.parse(value.toString('utf8')).every(isPair);
      case RECORD_TYPES.description:
        return value.readUInt16BE() === GZIP_MAGIC;
      default:
        return !['unknown', 'foreign'].includes(decodeRecord(key, value).type);
    }
  } catch {
    return false;
  }
}

export function toStoredRecord(change: Change): StoredRecord {
  const { key } = change;
  const value = change.type === 'put' ? change.value : null;
  const withType = (type: number) => Buffer.concat([uint16Key(type), key.subarray(1)]);
  switch (key[0]) {
    case prefixes.records:
      return { key: key.subarray(SHARD_PREFIX_BYTES), value };
    case prefixes.overrides:
      return { key: withType(RECORD_TYPES.overrides), value };
    case prefixes.descriptions:
      return { key: withType(RECORD_TYPES.description), value: value && gzipSync(value) };
    default:
      throw new RangeError(`The state topic cannot hold the key ${key.toString('hex')}`);
  }
}

export function toLayoutKey(shard: number, recordKey: Buffer): Buffer {
  switch (recordKey.length < TYPE_BYTES ? undefined : recordKey.readUInt16BE()) {
    case RECORD_TYPES.overrides:
      return keyOf(prefixes.overrides, recordKey.subarray(TYPE_BYTES));
    case RECORD_TYPES.description:
      return keyOf(prefixes.descriptions, recordKey.subarray(TYPE_BYTES));
    default:
      return keyOf(prefixes.records, uint16Key(shard), recordKey);
  }
}

export function toLayoutValue(layoutKey: Buffer, recordValue: Buffer): Buffer {
  if (layoutKey[0] !== prefixes.descriptions) return recordValue;
  return gunzipSync(recordValue, { maxOutputLength: DESCRIPTION_BYTES_MAX });
}

export function encodeJournalRecord(groupId: string, value: JournalValue): StoredRecord {
  return { key: Buffer.from(groupId, 'utf8'), value: toJson(value) };
}

/** Returns neither field for a record that Headgate did not write, or that is from a later build. */
export function decodeJournalRecord(key: Buffer | null, value: Buffer | null): JournalValue {
  if (key === null || key.length > GROUP_ID_BYTES_MAX) return {};
  const { entry, missing } = parseObject<JournalValue>(value);
  if (entry?.groupId === key.toString('utf8') && isJournalEntry(entry)) return { entry };
  const isCount = Number.isSafeInteger(missing?.count) && Number.isFinite(missing?.latestAtMs);
  return missing && isCount ? { missing } : {};
}

function isJournalEntry(entry: JournalEntry): boolean {
  const { atMs, groupEpoch, assignmentEpoch, state, cause, because } = entry;
  return (
    [atMs, groupEpoch, assignmentEpoch].every(Number.isFinite) &&
    Array.isArray(because) &&
    [state, cause, ...because].every((text) => typeof text === 'string')
  );
}

function parseObject<T>(value: Buffer | null | undefined): Partial<T> {
  try {
    return JSON.parse(value?.toString('utf8') ?? '{}') ?? {};
  } catch {
    return {};
  }
}
