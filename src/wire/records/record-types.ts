/** The table of record types in `__consumer_offsets`, with codecs for their keys and values. */

import { Codecs } from '../codecs.ts';
import { Reader } from '../reader.ts';
import type { AnyMessage, InputOf, Message } from '../schema.ts';
import { Writer } from '../writer.ts';
import {
  consumerGroupCurrentMemberAssignmentValue,
  consumerGroupMemberMetadataValue,
  consumerGroupMetadataValue,
  consumerGroupPartitionMetadataValue,
  consumerGroupRegularExpressionValue,
  consumerGroupTargetAssignmentMemberValue,
  consumerGroupTargetAssignmentMetadataValue,
} from './consumer-values.ts';
import { classicMemberValue, drainMarkValue, groupMigrationValue } from './headgate-values.ts';
import {
  groupMetadataValue,
  legacyOffsetCommitValue,
  offsetCommitValue,
} from './offset-and-classic-values.ts';
import {
  classicGroupKey,
  groupKey,
  memberKey,
  offsetKey,
  regularExpressionKey,
} from './record-keys.ts';
import {
  shareGroupCurrentMemberAssignmentValue,
  shareGroupMemberMetadataValue,
  shareGroupMetadataValue,
  shareGroupStatePartitionMetadataValue,
  shareGroupTargetAssignmentMemberValue,
  shareGroupTargetAssignmentMetadataValue,
} from './share-values.ts';
import {
  streamsGroupCurrentMemberAssignmentValue,
  streamsGroupMemberMetadataValue,
  streamsGroupMetadataValue,
  streamsGroupTargetAssignmentMemberValue,
  streamsGroupTargetAssignmentMetadataValue,
  streamsGroupTopologyValue,
} from './streams-values.ts';

const schemas = {
  LegacyOffsetCommit: { type: 0, key: offsetKey, value: legacyOffsetCommitValue },
  OffsetCommit: { type: 1, key: offsetKey, value: offsetCommitValue },
  GroupMetadata: { type: 2, key: classicGroupKey, value: groupMetadataValue },
  ConsumerGroupMetadata: { type: 3, key: groupKey, value: consumerGroupMetadataValue },
  ConsumerGroupPartitionMetadata: {
    type: 4,
    key: groupKey,
    value: consumerGroupPartitionMetadataValue,
  },
  ConsumerGroupMemberMetadata: { type: 5, key: memberKey, value: consumerGroupMemberMetadataValue },
  ConsumerGroupTargetAssignmentMetadata: {
    type: 6,
    key: groupKey,
    value: consumerGroupTargetAssignmentMetadataValue,
  },
  ConsumerGroupTargetAssignmentMember: {
    type: 7,
    key: memberKey,
    value: consumerGroupTargetAssignmentMemberValue,
  },
  ConsumerGroupCurrentMemberAssignment: {
    type: 8,
    key: memberKey,
    value: consumerGroupCurrentMemberAssignmentValue,
  },
  ShareGroupMemberMetadata: { type: 10, key: memberKey, value: shareGroupMemberMetadataValue },
  ShareGroupMetadata: { type: 11, key: groupKey, value: shareGroupMetadataValue },
  ShareGroupTargetAssignmentMetadata: {
    type: 12,
    key: groupKey,
    value: shareGroupTargetAssignmentMetadataValue,
  },
  ShareGroupTargetAssignmentMember: {
    type: 13,
    key: memberKey,
    value: shareGroupTargetAssignmentMemberValue,
  },
  ShareGroupCurrentMemberAssignment: {
    type: 14,
    key: memberKey,
    value: shareGroupCurrentMemberAssignmentValue,
  },
  ShareGroupStatePartitionMetadata: {
    type: 15,
    key: groupKey,
    value: shareGroupStatePartitionMetadataValue,
  },
  ConsumerGroupRegularExpression: {
    type: 16,
    key: regularExpressionKey,
    value: consumerGroupRegularExpressionValue,
  },
  StreamsGroupMetadata: { type: 17, key: groupKey, value: streamsGroupMetadataValue },
  StreamsGroupMemberMetadata: { type: 19, key: memberKey, value: streamsGroupMemberMetadataValue },
  StreamsGroupTargetAssignmentMetadata: {
    type: 20,
    key: groupKey,
    value: streamsGroupTargetAssignmentMetadataValue,
  },
  StreamsGroupTargetAssignmentMember: {
    type: 21,
    key: memberKey,
    value: streamsGroupTargetAssignmentMemberValue,
  },
  StreamsGroupCurrentMemberAssignment: {
    type: 22,
    key: memberKey,
    value: streamsGroupCurrentMemberAssignmentValue,
  },
  StreamsGroupTopology: { type: 23, key: groupKey, value: streamsGroupTopologyValue },
  HeadgateGroupMigration: { type: 30100, key: groupKey, value: groupMigrationValue },
  HeadgateClassicMember: { type: 30101, key: memberKey, value: classicMemberValue },
  HeadgateDrainMark: { type: 30102, key: memberKey, value: drainMarkValue },
} as const;

type Schemas = typeof schemas;
/** Kafka's name for a record type in `__consumer_offsets`. */
export type RecordName = keyof Schemas;
type Decoded<M> = M extends Message<infer T> ? T : never;
export type KeyOf<N extends RecordName> = Decoded<Schemas[N]['key']>;
export type ValueOfRecord<N extends RecordName> = Decoded<Schemas[N]['value']>;

export type RecordType = {
  readonly name: RecordName;
  /** Written as an int16 before the key. */
  readonly type: number;
  readonly key: AnyMessage;
  readonly value: AnyMessage;
};

/** Kafka's record types and Headgate's own. Kafka has not assigned 9, 18, or 24 and above. */
export const recordTypes = Object.fromEntries(
  Object.entries(schemas).map(([name, table]) => [name, { name, ...table }]),
) as { readonly [N in RecordName]: RecordType };

const byType = new Map<number, RecordType>(
  Object.values(recordTypes).map((recordType) => [recordType.type, recordType]),
);

/** Returns undefined for an unknown record type. */
export function recordTypeOf(type: number): RecordType | undefined {
  return byType.get(type);
}

const keys = codecsOf('key');
const values = codecsOf('value');
const KEY_VERSION = 0;

function codecsOf(side: 'key' | 'value'): { readonly [N in RecordName]: Codecs } {
  const entries = Object.values(recordTypes).map((recordType) => {
    return [recordType.name, new Codecs(`The ${side} of ${recordType.name}`, recordType[side])];
  });
  return Object.fromEntries(entries);
}

const NO_BYTES = new Uint8Array();

/** Encodes the prefix, the record type and the key, in that order. */
export function encodeRecordKey<N extends RecordName>(
  name: N,
  key: InputOf<KeyOf<N>>,
  prefix: Uint8Array = NO_BYTES,
): Buffer {
  scratch.reset();
  scratch.raw(prefix);
  scratch.i16(recordTypes[name].type);
  keys[name].encoder(KEY_VERSION)(scratch, key as object);
  return copyOfScratch();
}

/** Encodes a value, preceded by its version. */
export function encodeRecordValue<N extends RecordName>(
  name: N,
  version: number,
  value: InputOf<ValueOfRecord<N>>,
): Buffer {
  const encode = values[name].encoder(version);
  scratch.reset();
  scratch.i16(version);
  encode(scratch, value as object);
  return copyOfScratch();
}

/** A scratch buffer that grows beyond this size is released after use. */
const SCRATCH_BYTES_MAX = 64 * 1024;

/** All records share one writer, because allocating a writer costs more than encoding a record. */
let scratch = new Writer();

function copyOfScratch(): Buffer {
  const bytes = scratch.copy();
  if (bytes.length > SCRATCH_BYTES_MAX) scratch = new Writer();
  return bytes;
}

/** Returns the record type at the start of a key, without checking that it is known. */
export function peekRecordType(key: Buffer): number {
  return new Reader(key).i16();
}

/**
 * Decodes a key of the given record type. Trailing bytes are left unread.
 *
 * @throws WireError if the key is malformed or has another type.
 */
export function decodeRecordKey<N extends RecordName>(name: N, reader: Reader): KeyOf<N> {
  const type = reader.i16();
  if (type !== recordTypes[name].type) {
    throw reader.error(`The key has record type ${type}, expected ${recordTypes[name].type}`);
  }
  return keys[name].decoder(KEY_VERSION)(reader) as KeyOf<N>;
}

export type DecodedValue<N extends RecordName> = {
  readonly version: number;
  readonly value: ValueOfRecord<N>;
};

/**
 * Decodes a value in the version that its prefix gives. Trailing bytes are left unread.
 *
 * @throws WireError if the value is malformed or its version is unsupported.
 */
export function decodeRecordValue<N extends RecordName>(name: N, reader: Reader): DecodedValue<N> {
  const version = reader.i16();
  const value = values[name].decoder(version)(reader) as ValueOfRecord<N>;
  return { version, value };
}
