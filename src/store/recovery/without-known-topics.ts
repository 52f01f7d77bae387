import { decodeRecord, encodeRecord } from '../../wire/records/group-record.ts';
import { WireError } from '../../wire/wire-error.ts';
import type { Entry } from '../key-values.ts';
import { prefixes } from '../layout.ts';

/** The record's key follows the prefix and the shard. */
const RECORD_KEY_OFFSET = 3;
const GROUP_METADATA_TYPE = Buffer.of(0, 17);

/**
 * Removes a group's known topics from an entry that is copied to a new store. The copy may be older
 * than a reset, so its topic ids would stop a healthy group. Any other entry is returned as it is.
 */
export function withoutKnownTopics(entry: Entry): Entry {
  const [key, value] = entry;
  const recordKey = key.subarray(RECORD_KEY_OFFSET);
  if (key[0] !== prefixes.records || !GROUP_METADATA_TYPE.equals(recordKey.subarray(0, 2)))
    return entry;
  try {
    const record = decodeRecord(recordKey, value);
    if (record.type !== 'groupMetadata' || record.value?.knownTopics === undefined) return entry;
    const { knownTopics: _, ...kept } = record.value;
    return [key, encodeRecord({ ...record, value: kept }).value ?? value];
  } catch (error) {
    // The load of its shard reports an unreadable record, which must not prevent the copy of the others.
    if (error instanceof WireError) return entry;
    throw error;
  }
}
