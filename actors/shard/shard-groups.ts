import { PersistentMap } from '../../machines/lib/persistent-map.ts';
import { invariant } from '../../machines/model/errors.ts';
import type { GroupEntry, GroupState } from '../../machines/model/group.ts';
import { NO_PATTERNS } from '../../machines/model/patterns.ts';
import type { JournalDraft, RecordBatch } from '../ports.ts';
import type { GroupEntries } from './messages.ts';
import type { PendingEntry } from './ordered-journal.ts';

/** A response that waits for a write. `fail` is called if the write fails or times out. */
export type PendingReply = { readonly send: () => void; readonly fail: (cause: unknown) => void };

/** The changes of one scheduler tick, which are appended, committed or rolled back as a unit. */
export type PendingWrite = {
  /** The shard's groups with this write applied. */
  after: GroupEntries;
  readonly batches: RecordBatch[];
  readonly replies: PendingReply[];
  readonly journal: (JournalDraft | PendingEntry)[];
  /** The changed groups, each with its entry from before the write, for rollback. */
  readonly touched: Map<string, GroupEntry | undefined>;
  readonly startedAtMs: number;
};

/**
 * The groups of one shard: the applied state (`entries`), the committed state, and the writes in
 * flight between them. Entries are immutable, so commits and rollbacks only swap references.
 */
export class ShardGroups {
  entries: GroupEntries = PersistentMap.empty();
  committed: GroupEntries = PersistentMap.empty();
  /** The writes submitted to the log and not yet durable, oldest first. */
  readonly inFlight: PendingWrite[] = [];
  /** The latest in-flight write of each group. The group's responses must wait for it. */
  readonly #lastWrite = new Map<string, PendingWrite>();

  get(groupId: string): GroupEntry | undefined {
    return this.entries.get(groupId);
  }

  /** Stores an entry, or removes it if it has neither a group nor offsets. */
  put(entry: GroupEntry): void {
    this.entries =
      entry.group === undefined && entry.offsets.size === 0
        ? this.entries.delete(entry.groupId)
        : this.entries.set(entry.groupId, entry);
  }

  /** Creates an empty write for the current tick. */
  begin(nowMs: number): PendingWrite {
    return {
      after: this.entries,
      batches: [],
      replies: [],
      journal: [],
      touched: new Map(),
      startedAtMs: nowMs,
    };
  }

  /** Marks a write as in flight. */
  submit(write: PendingWrite): void {
    write.after = this.entries;
    this.inFlight.push(write);
    for (const groupId of write.touched.keys()) this.#lastWrite.set(groupId, write);
  }

  /** Returns the latest in-flight write to a group, or to any group if `groupId` is undefined. */
  lastWriteTo(groupId: string | undefined): PendingWrite | undefined {
    return groupId === undefined ? this.inFlight.at(-1) : this.#lastWrite.get(groupId);
  }

  commit(write: PendingWrite): void {
    invariant(
      this.inFlight[0] === write,
      'writes must be committed in the order in which they were submitted',
    );
    this.inFlight.shift();
    this.#untrack(write);
    this.committed = this.inFlight.length === 0 ? this.entries : write.after;
  }

  /**
   * Makes the applied state the committed state if no write is in flight. Changes that affect only
   * in-memory state have no write of their own, and become visible to readers in this way.
   */
  commitIfIdle(): void {
    if (this.inFlight.length === 0) this.committed = this.entries;
  }

  /**
   * Undoes all in-flight writes and returns them, oldest first. Groups that those writes did not
   * touch keep their transient changes.
   *
   * A restored group refreshes its topic metadata. It also gets a new incarnation number, so it
   * ignores assignor runs and topic pattern searches that started before the rollback.
   */
  rollBack(nextIncarnation: () => number): PendingWrite[] {
    const discarded = this.inFlight.splice(0);
    for (const write of discarded.toReversed()) {
      for (const [groupId, entry] of write.touched) {
        this.entries =
          entry === undefined ? this.entries.delete(groupId) : this.entries.set(groupId, entry);
      }
    }
    for (const groupId of new Set(discarded.flatMap((write) => [...write.touched.keys()]))) {
      const entry = this.entries.get(groupId);
      if (entry === undefined) continue;
      const incarnation = nextIncarnation();
      const { patterns, silenceWatch } = entry.transient;
      const transient = {
        ...entry.transient,
        refreshDue: true,
        incarnation,
        run: undefined,
        // The evidence that a suspect is alive may have been undone.
        connectionLoss: undefined,
        silenceWatch: silenceWatch && { ...silenceWatch, isRolledBack: true },
        // Search again: a running search will be ignored, and a topic change may have been undone.
        patterns:
          patterns === NO_PATTERNS ? patterns : { ...patterns, due: true, searching: false },
      };
      this.put({ ...entry, transient });
    }
    this.committed = this.entries;
    this.#lastWrite.clear();
    return discarded;
  }

  clear(): void {
    this.entries = PersistentMap.empty();
    this.committed = PersistentMap.empty();
    this.inFlight.length = 0;
    this.#lastWrite.clear();
  }

  #untrack(write: PendingWrite): void {
    for (const groupId of write.touched.keys()) {
      if (this.#lastWrite.get(groupId) === write) this.#lastWrite.delete(groupId);
    }
  }
}

/** Counts groups, members and offsets for the gauges. States without groups are reported as 0. */
export function countGroups(entries: GroupEntries): {
  groups: number;
  simpleGroups: number;
  members: number;
  committedOffsets: number;
  groupsByState: Record<GroupState, number>;
} {
  const groupsByState: Record<GroupState, number> = {
    Empty: 0,
    NotReady: 0,
    Assigning: 0,
    Reconciling: 0,
    Stable: 0,
    Dead: 0,
  };
  let groups = 0;
  let simpleGroups = 0;
  let members = 0;
  let committedOffsets = 0;
  for (const entry of entries.values()) {
    for (const partitions of entry.offsets.values()) committedOffsets += partitions.size;
    if (entry.group === undefined) {
      simpleGroups++;
      continue;
    }
    groups++;
    members += entry.group.members.size;
    groupsByState[entry.group.state]++;
  }
  return { groups, simpleGroups, members, committedOffsets, groupsByState };
}
