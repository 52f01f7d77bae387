/** Positions in a group's journal, from which a reader can continue. */

import type { JournalReader, SequencedEntry } from '../store/journal/journal-reader.ts';

/**
 * Identifies the last entry that was read. The sequence alone does not, because a memory store, a
 * restored store or a recreated topic numbers its entries afresh.
 */
export type JournalCursor = Pick<SequencedEntry, 'sequence' | 'atMs'>;

/** Precedes every entry. */
export const JOURNAL_START: JournalCursor = { sequence: 0, atMs: 0 };

const SCAN_ENTRIES = 1_000;

export function formatCursor({ sequence, atMs }: JournalCursor): string {
  return `${sequence}-${atMs}`;
}

export function parseCursor(text: string): JournalCursor | undefined {
  const match = /^(\d{1,15})-(\d{1,15})$/.exec(text);
  return match ? { sequence: Number(match[1]), atMs: Number(match[2]) } : undefined;
}

function isAtCursor(entry: JournalCursor | undefined, cursor: JournalCursor): boolean {
  return entry?.sequence === cursor.sequence && entry.atMs === cursor.atMs;
}

/** Reads the entries that follow the cursor's entry or, if that is gone, its time. */
export async function readAfterCursor(
  journal: Pick<JournalReader, 'read'>,
  groupId: string,
  cursor: JournalCursor,
  limit: number,
): Promise<readonly SequencedEntry[]> {
  const readFrom = (sequence: number, count: number) =>
    journal.read(groupId, { after: sequence - 1, limit: count });
  const [first, ...following] = await readFrom(cursor.sequence, limit + 1);
  if (isAtCursor(first, cursor)) return following;
  for (let sequence = 0; ;) {
    const entries = await readFrom(sequence, SCAN_ENTRIES);
    const next = entries.find(({ atMs }) => atMs > cursor.atMs);
    if (next !== undefined) return readFrom(next.sequence, limit);
    const last = entries[SCAN_ENTRIES - 1];
    if (last === undefined) return [];
    sequence = last.sequence + 1;
  }
}
