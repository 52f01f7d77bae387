import type { JournalResponse } from '../../src/admin/views.ts';
import { formatCursor } from '../../src/history/journal-cursor.ts';
import type { SequencedEntry } from '../../src/store/journal/journal-reader.ts';
import type { Server } from './build.ts';

/** The default limit of the journal's route, with which the fixtures were recorded. */
const ENTRIES_MAX = 100;

/** Returns a group's journal without the entries that a server adds when it opens the store. */
export async function readJournal(get: Server['get'], groupId: string): Promise<JournalResponse> {
  const journal = await get<JournalResponse>(`/groups/${groupId}/journal?limit=${2 * ENTRIES_MAX}`);
  const entries = journal.entries
    .filter(({ cause }) => cause !== 'coordinator loaded' && cause !== 'members heard')
    .slice(-ENTRIES_MAX);
  const last = entries.at(-1) as SequencedEntry | undefined;
  return last === undefined ? journal : { ...journal, entries, cursor: formatCursor(last) };
}
