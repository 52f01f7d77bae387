/** Converts between the coordinator's records and Kafka's `__consumer_offsets` format. */

import type { DrainMark } from '../../../machines/model/drain.ts';
import { unreachable } from '../../../machines/model/errors.ts';
import { byCodeUnits } from '../../../machines/model/ids.ts';
import type { MemberMetadata, MemberState } from '../../../machines/model/member.ts';
import { type Migration, STORED_PHASES } from '../../../machines/model/migration.ts';
import type { ActiveTaskIds, TaskIds } from '../../../machines/model/tasks.ts';
import type { KeyValue } from '../../../machines/model/topology.ts';
import type {
  CurrentAssignmentRecord,
  GroupRecord,
  OffsetCommitRecord,
} from '../../../machines/state/records.ts';
import { hasBorrowerMark, withBorrowerMark } from '../direct-mode.ts';
import { Reader } from '../reader.ts';
import { WireError } from '../wire-error.ts';
import { decodeGroupMetadata, encodeGroupMetadata } from './group-metadata-record.ts';
import {
  decodeRecordKey,
  decodeRecordValue,
  encodeRecordKey,
  encodeRecordValue,
  peekRecordType,
  type RecordName,
  type RecordType,
  recordTypeOf,
  type ValueOfRecord,
} from './record-types.ts';
import { decodeTopologies, encodeTopologies } from './topology-record.ts';

/** A serialized record. A null value is a tombstone. */
export type EncodedRecord = { readonly key: Buffer; readonly value: Buffer | null };

/** A record of a classic, consumer or share group. It shows that the group id is in use. */
export type ForeignRecord = {
  readonly type: 'foreign';
  readonly groupType: 'classic' | 'consumer' | 'share';
  readonly groupId: string;
  readonly name: RecordName;
  /** The decoded value, or null for a tombstone. */
  readonly value: unknown;
};

/** A record of an unknown type, which is skipped with a warning during loading. */
export type UnknownRecord = { readonly type: 'unknown'; readonly recordType: number };

const VALUE_VERSION = 0;
const OFFSET_VERSION = 4;
/**
 * The only OffsetCommit value version with an expiry timestamp. It has no leader epoch or topic id.
 */
const EXPIRING_OFFSET_VERSION = 1;
const NEVER_EXPIRES = -1;

/**
 * Encodes a record exactly as Kafka does. Offsets use version 4, or version 1 if they have an
 * explicit expiry timestamp.
 *
 * @param keyPrefix Bytes to prepend to the key, for the store's own use.
 * @throws WireError if the member state is `unknown`, which has no encoding.
 */
export function encodeRecord(record: GroupRecord, keyPrefix?: Uint8Array): EncodedRecord {
  return {
    key: encodeKey(record, keyPrefix),
    value: record.value === null ? null : encodeValue(record),
  };
}

function encodeKey(record: GroupRecord, prefix: Uint8Array | undefined): Buffer {
  const { groupId } = record;
  switch (record.type) {
    case 'groupMetadata':
      return encodeRecordKey('StreamsGroupMetadata', { groupId }, prefix);
    case 'memberMetadata': {
      const { memberId } = record;
      return encodeRecordKey('StreamsGroupMemberMetadata', { groupId, memberId }, prefix);
    }
    case 'targetMetadata':
      return encodeRecordKey('StreamsGroupTargetAssignmentMetadata', { groupId }, prefix);
    case 'targetMember': {
      const { memberId } = record;
      return encodeRecordKey('StreamsGroupTargetAssignmentMember', { groupId, memberId }, prefix);
    }
    case 'currentAssignment': {
      const { memberId } = record;
      return encodeRecordKey('StreamsGroupCurrentMemberAssignment', { groupId, memberId }, prefix);
    }
    case 'topology':
      return encodeRecordKey('StreamsGroupTopology', { groupId }, prefix);
    case 'migration':
      return encodeRecordKey('HeadgateGroupMigration', { groupId }, prefix);
    case 'classicMember':
      return encodeRecordKey(
        'HeadgateClassicMember',
        { groupId, memberId: record.memberId },
        prefix,
      );
    case 'drainMark':
      return encodeRecordKey('HeadgateDrainMark', { groupId, memberId: record.memberId }, prefix);
    case 'offsetCommit': {
      const { topic, partition } = record;
      return encodeRecordKey('OffsetCommit', { group: groupId, topic, partition }, prefix);
    }
    default:
      return unreachable(record);
  }
}

function encodeValue(record: GroupRecord): Buffer | null {
  switch (record.type) {
    case 'groupMetadata':
      return record.value && encodeGroupMetadata(record.value);
    case 'memberMetadata':
      return record.value && encodeMember(record.value);
    case 'targetMetadata':
      return (
        record.value &&
        encodeRecordValue('StreamsGroupTargetAssignmentMetadata', VALUE_VERSION, {
          assignmentEpoch: record.value.assignmentEpoch,
          assignmentTimestamp: BigInt(record.value.assignmentTimestampMs),
        })
      );
    case 'targetMember':
      return (
        record.value &&
        encodeRecordValue('StreamsGroupTargetAssignmentMember', VALUE_VERSION, {
          activeTasks: record.value.active,
          standbyTasks: record.value.standby,
          warmupTasks: record.value.warmup,
        })
      );
    case 'currentAssignment':
      return record.value && encodeCurrentAssignment(record.value);
    case 'topology':
      return record.value && encodeTopologies(record.value, record.others, record.previous);
    case 'migration':
      return record.value && encodeMigration(record.value);
    case 'classicMember':
      return (
        record.value && encodeRecordValue('HeadgateClassicMember', VALUE_VERSION, record.value)
      );
    case 'drainMark':
      return record.value && encodeDrainMark(record.value);
    case 'offsetCommit':
      return record.value && encodeOffset(record.value);
    default:
      return unreachable(record);
  }
}

function encodeCurrentAssignment(value: NonNullable<CurrentAssignmentRecord['value']>): Buffer {
  const { memberEpoch, previousMemberEpoch, assigned, pendingRevocation } = value;
  return encodeRecordValue('StreamsGroupCurrentMemberAssignment', VALUE_VERSION, {
    memberEpoch,
    previousMemberEpoch,
    state: stateByte(value.state),
    activeTasks: assigned.active,
    standbyTasks: assigned.standby,
    warmupTasks: assigned.warmup,
    activeTasksPendingRevocation: pendingRevocation.active,
    standbyTasksPendingRevocation: pendingRevocation.standby,
    warmupTasksPendingRevocation: pendingRevocation.warmup,
  });
}

function encodeMigration({ sinceMs, ...rest }: Migration): Buffer {
  return encodeRecordValue('HeadgateGroupMigration', VALUE_VERSION, {
    ...rest,
    sinceTimestamp: BigInt(sinceMs),
  });
}

function encodeOffset(value: NonNullable<OffsetCommitRecord['value']>): Buffer {
  const { offset, leaderEpoch, metadata, commitTimestampMs, expireTimestampMs, topicId } = value;
  const version = expireTimestampMs === NEVER_EXPIRES ? OFFSET_VERSION : EXPIRING_OFFSET_VERSION;
  return encodeRecordValue('OffsetCommit', version, {
    offset,
    leaderEpoch,
    metadata,
    commitTimestamp: BigInt(commitTimestampMs),
    expireTimestamp: BigInt(expireTimestampMs),
    topicId,
  });
}

/**
 * Decodes a record, sorting its task lists and tags into canonical order. A legacy offset commit
 * (record type 0) is returned as an ordinary offset commit.
 *
 * @throws WireError if the record is malformed, or has a known type but an unsupported version. The
 *   caller must then fail the load.
 */
export function decodeRecord(
  key: Buffer,
  value: Buffer | null,
): GroupRecord | ForeignRecord | UnknownRecord {
  const recordType = recordTypeOf(peekRecordType(key));
  if (recordType === undefined) return { type: 'unknown', recordType: peekRecordType(key) };
  switch (recordType.name) {
    case 'LegacyOffsetCommit':
    case 'OffsetCommit':
      return decodeOffsetCommit(recordType.name, key, value);
    case 'StreamsGroupMetadata': {
      const { groupId } = decodeRecordKey(recordType.name, new Reader(key));
      return { type: 'groupMetadata', groupId, value: value && decodeGroupMetadata(value) };
    }
    case 'StreamsGroupMemberMetadata': {
      const ids = decodeRecordKey(recordType.name, new Reader(key));
      return { type: 'memberMetadata', ...ids, value: value && decodeMember(value) };
    }
    case 'StreamsGroupTargetAssignmentMetadata': {
      const { groupId } = decodeRecordKey(recordType.name, new Reader(key));
      return { type: 'targetMetadata', groupId, value: value && decodeTargetMetadata(value) };
    }
    case 'StreamsGroupTargetAssignmentMember': {
      const ids = decodeRecordKey(recordType.name, new Reader(key));
      return { type: 'targetMember', ...ids, value: value && decodeTargetMember(value) };
    }
    case 'StreamsGroupCurrentMemberAssignment': {
      const ids = decodeRecordKey(recordType.name, new Reader(key));
      return { type: 'currentAssignment', ...ids, value: value && decodeCurrentAssignment(value) };
    }
    case 'StreamsGroupTopology': {
      const { groupId } = decodeRecordKey(recordType.name, new Reader(key));
      return { type: 'topology', groupId, ...(value ? decodeTopologies(value) : { value }) };
    }
    case 'HeadgateGroupMigration': {
      const { groupId } = decodeRecordKey(recordType.name, new Reader(key));
      return { type: 'migration', groupId, value: value && decodeMigration(value) };
    }
    case 'HeadgateClassicMember':
      return {
        type: 'classicMember',
        ...decodeRecordKey(recordType.name, new Reader(key)),
        value: value && decodeRecordValue(recordType.name, new Reader(value)).value,
      };
    case 'HeadgateDrainMark':
      return {
        type: 'drainMark',
        ...decodeRecordKey(recordType.name, new Reader(key)),
        value: value && decodeDrainMark(new Reader(value)),
      };
    default:
      return decodeForeign(recordType, key, value);
  }
}

function encodeDrainMark({
  expiresAtMs,
  inheritedAtMs = -1,
  isRefused,
  departure,
}: DrainMark): Buffer {
  return encodeRecordValue('HeadgateDrainMark', VALUE_VERSION, {
    expireTimestamp: BigInt(expiresAtMs),
    inheritTimestamp: BigInt(inheritedAtMs),
    departure: departure === undefined ? null : { ...departure, timestamp: BigInt(departure.atMs) },
    isRefused,
  });
}

function decodeDrainMark(reader: Reader): DrainMark {
  const { value } = decodeRecordValue('HeadgateDrainMark', reader);
  const mark = {
    expiresAtMs: Number(value.expireTimestamp),
    ...(value.inheritTimestamp >= 0n && { inheritedAtMs: Number(value.inheritTimestamp) }),
    ...(value.isRefused && { isRefused: true as const }),
  };
  if (value.departure === null) return mark;
  const { timestamp, ...departure } = value.departure;
  return { ...mark, departure: { ...departure, atMs: Number(timestamp) } };
}

function decodeForeign(recordType: RecordType, key: Buffer, value: Buffer | null): ForeignRecord {
  const { name } = recordType;
  const ids: { readonly groupId?: string; readonly group?: string } = decodeRecordKey(
    name,
    new Reader(key),
  );
  const groupType =
    name === 'GroupMetadata' ? 'classic' : name.startsWith('Share') ? 'share' : 'consumer';
  return {
    type: 'foreign',
    groupType,
    groupId: ids.groupId ?? ids.group ?? '',
    name,
    value: value && decodeRecordValue(name, new Reader(value)).value,
  };
}

function decodeOffsetCommit(
  name: 'LegacyOffsetCommit' | 'OffsetCommit',
  key: Buffer,
  bytes: Buffer | null,
): OffsetCommitRecord {
  const { group, topic, partition } = decodeRecordKey(name, new Reader(key));
  return {
    type: 'offsetCommit',
    groupId: group,
    topic,
    partition,
    value: bytes && decodeOffset(bytes),
  };
}

/** Also decodes LegacyOffsetCommit values, which are identical to OffsetCommit version 0. */
function decodeOffset(bytes: Buffer): OffsetCommitRecord['value'] {
  const { value } = decodeRecordValue('OffsetCommit', new Reader(bytes));
  return {
    offset: value.offset,
    leaderEpoch: value.leaderEpoch,
    metadata: value.metadata,
    commitTimestampMs: toTimestampMs(value.commitTimestamp, 'commitTimestamp'),
    expireTimestampMs: toTimestampMs(value.expireTimestamp, 'expireTimestamp'),
    topicId: value.topicId,
  };
}

function decodeMigration(bytes: Buffer): Migration {
  const { sinceTimestamp, ...rest } = decodeRecordValue(
    'HeadgateGroupMigration',
    new Reader(bytes),
  ).value;
  const phase = STORED_PHASES.find((name) => name === rest.phase);
  if (phase === undefined) throw new WireError(`Unknown migration phase "${rest.phase}"`, 0);
  return { ...rest, phase, sinceMs: toTimestampMs(sinceTimestamp, 'sinceTimestamp') };
}

function encodeMember(metadata: MemberMetadata): Buffer {
  const bytes = encodeRecordValue('StreamsGroupMemberMetadata', VALUE_VERSION, metadata);
  return metadata.hasBorrowed ? withBorrowerMark(bytes) : bytes;
}

function decodeMember(bytes: Buffer): MemberMetadata {
  const { value } = decodeRecordValue('StreamsGroupMemberMetadata', new Reader(bytes));
  const metadata = { ...value, clientTags: sortByKey(value.clientTags) };
  return hasBorrowerMark(bytes) ? { ...metadata, hasBorrowed: true } : metadata;
}

function decodeTargetMetadata(bytes: Buffer) {
  const { value } = decodeRecordValue('StreamsGroupTargetAssignmentMetadata', new Reader(bytes));
  return {
    assignmentEpoch: value.assignmentEpoch,
    assignmentTimestampMs: toTimestampMs(value.assignmentTimestamp, 'assignmentTimestamp'),
  };
}

function decodeTargetMember(bytes: Buffer) {
  const { value } = decodeRecordValue('StreamsGroupTargetAssignmentMember', new Reader(bytes));
  return {
    active: normalizeTasks(value.activeTasks.map(toTaskIds)),
    standby: normalizeTasks(value.standbyTasks.map(toTaskIds)),
    warmup: normalizeTasks(value.warmupTasks.map(toTaskIds)),
  };
}

type CurrentValue = ValueOfRecord<'StreamsGroupCurrentMemberAssignment'>;
type StoredTasks = CurrentValue['activeTasks'][number];

function decodeCurrentAssignment(bytes: Buffer): CurrentAssignmentRecord['value'] {
  const { value } = decodeRecordValue('StreamsGroupCurrentMemberAssignment', new Reader(bytes));
  const active = (tasks: readonly StoredTasks[]) =>
    normalizeTasks(tasks.map((item) => toActiveTaskIds(item, value.memberEpoch)));
  const withoutEpochs = (tasks: readonly StoredTasks[]) => normalizeTasks(tasks.map(toTaskIds));
  return {
    memberEpoch: value.memberEpoch,
    previousMemberEpoch: value.previousMemberEpoch,
    state: stateOf(value.state),
    assigned: {
      active: active(value.activeTasks),
      standby: withoutEpochs(value.standbyTasks),
      warmup: withoutEpochs(value.warmupTasks),
    },
    pendingRevocation: {
      active: active(value.activeTasksPendingRevocation),
      standby: withoutEpochs(value.standbyTasksPendingRevocation),
      warmup: withoutEpochs(value.warmupTasksPendingRevocation),
    },
  };
}

function toTaskIds({ subtopologyId, partitions }: TaskIds): TaskIds {
  return { subtopologyId, partitions: [...partitions].sort((a, b) => a - b) };
}

/**
 * Sorts active tasks together with their assignment epochs. If the record does not have exactly one
 * epoch per task, every task gets the member epoch.
 */
function toActiveTaskIds(stored: StoredTasks, memberEpoch: number): ActiveTaskIds {
  const { subtopologyId, partitions, assignmentEpochs } = stored;
  const epochs = assignmentEpochs?.length === partitions.length ? assignmentEpochs : undefined;
  const tasks = partitions.map((partition, index) => ({
    partition,
    epoch: epochs?.[index] ?? memberEpoch,
  }));
  tasks.sort((a, b) => a.partition - b.partition);
  return {
    subtopologyId,
    partitions: tasks.map(({ partition }) => partition),
    assignmentEpochs: tasks.map(({ epoch }) => epoch),
  };
}

/** Sorts by subtopology id and drops empty entries, as task lists require. */
function normalizeTasks<T extends TaskIds>(tasks: readonly T[]): readonly T[] {
  return tasks
    .filter(({ partitions }) => partitions.length > 0)
    .sort((a, b) => byCodeUnits(a.subtopologyId, b.subtopologyId));
}

function sortByKey(pairs: readonly KeyValue[]): readonly KeyValue[] {
  return [...pairs].sort((a, b) => byCodeUnits(a.key, b.key));
}

const STATE_BYTES = { stable: 1, unrevokedTasks: 2, unreleasedTasks: 3 } as const;

function stateByte(state: MemberState): number {
  if (state === 'unknown') throw new WireError('Cannot encode the member state "unknown"', 0);
  return STATE_BYTES[state];
}

function stateOf(byte: number): MemberState {
  if (byte === STATE_BYTES.stable) return 'stable';
  if (byte === STATE_BYTES.unrevokedTasks) return 'unrevokedTasks';
  return byte === STATE_BYTES.unreleasedTasks ? 'unreleasedTasks' : 'unknown';
}

/** Converts a timestamp to a number, and rejects one that is not a safe integer as corrupt. */
function toTimestampMs(value: bigint, field: string): number {
  const ms = Number(value);
  if (!Number.isSafeInteger(ms)) {
    throw new WireError(`Timestamp ${value} ms is out of range`, 0).prependPath(field);
  }
  return ms;
}
