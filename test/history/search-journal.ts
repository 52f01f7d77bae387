import type { JournalEntry } from '../../actors/ports.ts';
import { runToCompletion } from '../../machines/lib/run-to-completion.ts';
import type { Group } from '../../machines/model/group.ts';
import { filterJournal, type JournalFilter } from '../../src/history/search.ts';

/** Runs {@link filterJournal} without pauses. */
export function searchJournal(
  entries: readonly JournalEntry[],
  filter: JournalFilter,
  group: Group | undefined,
): readonly JournalEntry[] {
  return runToCompletion(filterJournal(entries, filter, group, []));
}
