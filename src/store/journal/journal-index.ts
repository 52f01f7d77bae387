/** The journal's keys, and the index that orders the entries of all groups by age. */

import type { JournalEntry } from '../../../actors/ports.ts';
import type { Entry } from '../key-values.ts';
import { keyOf, prefixes, uint16Key, uint64Key } from '../layout.ts';

/** The stored value of the index. */
type IndexValue = {
  readonly groupId: string;
  readonly atMs: number;
  readonly bytes: number;
  /** Set if the entry records a target assignment or a group deletion. Both affect pruning. */
  readonly kind?: 'assignment' | 'deletion';
};

export type IndexEntry = IndexValue & { readonly sequence: number };

export function toIndexValue(
  { groupId, atMs, report, state }: JournalEntry,
  [key, value]: Entry,
): IndexValue {
  const common = { groupId, atMs, bytes: key.length + value.length };
  if (state === 'Dead') return { ...common, kind: 'deletion' };
  return report === undefined ? common : { ...common, kind: 'assignment' };
}

export function decodeIndexEntry([key, value]: Entry): IndexEntry {
  return { sequence: sequenceOf(key), ...JSON.parse(value.toString('utf8')) };
}

/** The keys of a group's entries from `sequence` on. */
export function entryRange(groupId: string, sequence: number) {
  return { from: entryKey(groupId, sequence), to: entryKey(groupId, Number.MAX_SAFE_INTEGER) };
}

/** The length prefix keeps the key range of group "a" separate from that of group "ab". */
export function entryKey(groupId: string, sequence: number): Buffer {
  const id = Buffer.from(groupId, 'utf8');
  return keyOf(prefixes.journal, uint16Key(id.length), id, uint64Key(sequence));
}

export function orderKey(sequence: number): Buffer {
  return keyOf(prefixes.journalOrder, uint64Key(sequence));
}

/** Returns the sequence in an {@link entryKey} or {@link orderKey}. */
export function sequenceOf(key: Buffer): number {
  return Number(key.readBigUInt64BE(key.length - 8));
}
