import type { Entry, KeyValues } from '../key-values.ts';
import { GroupSizes } from './group-sizes.ts';
import {
  type Area,
  areaOf,
  decodeEntries,
  decodeIndexEntry,
  entryRange,
  type IndexEntry,
  orderRange,
  scanAreas,
  sequenceOf,
  toIndexValue,
} from './journal-index.ts';
import type { SequencedEntry } from './journal-reader.ts';

type GroupHistory = {
  /** Entries before this sequence are pruned, except for `assignment`. */
  firstSequence: number;
  /** The latest target assignment, unless the group was deleted since. */
  assignment: IndexEntry | undefined;
};

const READ_AHEAD_VALUES = 50;

/**
 * Chooses what to prune from a full journal: the oldest entries of the largest groups. A group's
 * latest target assignment is pruned last, because it explains where the tasks are now.
 */
export class SizePruner {
  readonly #keyValues: KeyValues;
  readonly #sizes = new GroupSizes();
  readonly #groups = new Map<string, GroupHistory>();

  private constructor(keyValues: KeyValues) {
    this.#keyValues = keyValues;
  }

  /** Reads the whole index. The caller reports later changes with `add` and `remove`. */
  static async load(keyValues: KeyValues): Promise<SizePruner> {
    const pruner = new SizePruner(keyValues);
    for await (const chunk of scanAreas(keyValues, (area) => orderRange(area, 0))) {
      for (const stored of chunk) pruner.add(decodeIndexEntry(stored));
    }
    return pruner;
  }

  add(entry: IndexEntry): void {
    const { groupId, sequence, bytes, kind } = entry;
    const group = this.#groups.get(groupId) ?? { firstSequence: sequence, assignment: undefined };
    this.#groups.set(groupId, group);
    this.#sizes.add(groupId, bytes);
    if (kind === undefined) return;
    group.firstSequence = Math.min(group.firstSequence, group.assignment?.sequence ?? sequence);
    group.assignment = kind === 'assignment' ? entry : undefined;
  }

  remove({ groupId, sequence, bytes }: IndexEntry): void {
    const group = this.#groups.get(groupId);
    if (group === undefined) return;
    group.firstSequence = Math.max(group.firstSequence, sequence + 1);
    if (group.assignment?.sequence === sequence) group.assignment = undefined;
    this.#sizes.add(groupId, -bytes);
    if (this.#sizes.of(groupId) === 0) this.#groups.delete(groupId);
  }

  /** Removes up to `countMax` values to free `bytes`. The caller deletes them from the store. */
  async take(bytes: number, countMax: number): Promise<readonly IndexEntry[]> {
    const taken: IndexEntry[] = [];
    const readAhead = new Map<string, Entry[]>();
    for (let freed = 0; freed < bytes && taken.length < countMax;) {
      const groupId = this.#sizes.largest();
      if (groupId === undefined) break;
      if (!readAhead.get(groupId)?.length) readAhead.set(groupId, await this.#readOldest(groupId));
      const stored = readAhead.get(groupId)?.shift();
      const entry = stored ? summarize(stored) : this.#groups.get(groupId)?.assignment;
      if (entry === undefined) break;
      this.remove(entry);
      taken.push(entry);
      freed += entry.bytes;
    }
    return taken;
  }

  async #readOldest(groupId: string): Promise<Entry[]> {
    const { firstSequence = 0, assignment } = this.#groups.get(groupId) ?? {};
    const rangeOf = (area: Area) => entryRange(area, groupId, firstSequence);
    const oldest: Entry[] = [];
    for await (const chunk of scanAreas(this.#keyValues, rangeOf, { limit: READ_AHEAD_VALUES }))
      oldest.push(...chunk);
    // Beyond the limit, the values of one area could skip those of the other.
    return oldest
      .slice(0, READ_AHEAD_VALUES)
      .filter(([key]) => sequenceOf(key) !== assignment?.sequence);
  }
}

function summarize(stored: Entry): IndexEntry {
  const entries = decodeEntries(stored);
  const last = entries.at(-1) as SequencedEntry;
  const { sequence } = last;
  return { sequence, area: areaOf(stored[0]), ...toIndexValue(last, stored, entries.length) };
}
