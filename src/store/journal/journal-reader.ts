import type { JournalEntry } from '../../../actors/ports.ts';
import type { Pruned } from './pruned-entries.ts';

/** A stored entry. All groups share one sequence, so a single group's numbers have gaps. */
export type SequencedEntry = JournalEntry & { readonly sequence: number };

export interface JournalReader {
  /**
   * Returns up to `limit` entries of a group, oldest first: those following sequence `after`, or
   * else the latest. Buffered entries are flushed first. Rejects with `StoreError`.
   */
  read(
    groupId: string,
    options: { readonly limit: number; readonly after?: number },
  ): Promise<readonly SequencedEntry[]>;
  /** Describes the entries that a group has lost, if any. */
  pruned(groupId: string): Promise<Pruned | undefined>;
}
