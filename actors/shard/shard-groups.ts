import { PersistentMap } from '../../machines/lib/persistent-map.ts';
import { invariant } from '../../machines/model/errors.ts';
import type { GroupEntry, GroupState } from '../../machines/model/group.ts';
import { NO_PATTERNS } from '../../machines/model/patterns.ts';
import type { JournalEntry, RecordBatch } from '../ports.ts';
import type { GroupEntries } from './messages.ts';
import type { PendingEntry } from './ordered-journal.ts';

/** A reply that leaves when its turn is committed, and what it becomes when the turn is lost. */
export type PendingReply = { readonly send: () => void; readonly fail: (cause: unknown) => void };

/** What one drain of the mailbox decided: appended together, committed together, lost together. */
export type PendingWrite = {
  after: GroupEntries;
  readonly batches: RecordBatch[];
  readonly replies: PendingReply[];
  readonly journal: (JournalEntry | PendingEntry)[];
  /** The groups it wrote to, each as it was before its first record. */
  readonly touched: Map<string, GroupEntry | undefined>;
  readonly startedAtMs: number;
};

/**
 * The groups of one shard: as decided (`slots`), as committed, and the turns between the two. Values never change,
 * so the committed state is a pointer and a roll-back is another.
 */
export class ShardGroups {
  entries: GroupEntries = PersistentMap.empty();
  committed: GroupEntries = PersistentMap.empty();
  /** Oldest first; each is with the log. */
  readonly inFlight: PendingWrite[] = [];
  /** The newest turn that wrote to a group, for answers that must not overtake it (BA-4). */
  readonly #lastWrite = new Map<string, PendingWrite>();

  get(groupId: string): GroupEntry | undefined {
    return this.entries.get(groupId);
  }

  /** A slot with neither group nor offsets is no slot. */
  put(entry: GroupEntry): void {
    this.entries =
      entry.group === undefined && entry.offsets.size === 0
        ? this.entries.delete(entry.groupId)
        : this.entries.set(entry.groupId, entry);
  }

  /** Starts the turn that the next decisions belong to. */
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

  /** The turn is with the log now. */
  submit(write: PendingWrite): void {
    write.after = this.entries;
    this.inFlight.push(write);
    for (const groupId of write.touched.keys()) this.#lastWrite.set(groupId, write);
  }

  /** The newest turn an answer about this group has to wait for; without a group: about anything. */
  lastWriteTo(groupId: string | undefined): PendingWrite | undefined {
    return groupId === undefined ? this.inFlight.at(-1) : this.#lastWrite.get(groupId);
  }

  commit(write: PendingWrite): void {
    invariant(
      this.inFlight[0] === write,
      'turns are committed in the order they were handed over (BA-1)',
    );
    this.inFlight.shift();
    this.#untrack(write);
    this.committed = this.inFlight.length === 0 ? this.entries : write.after;
  }

  /** Nothing is under way: what was decided without records is as good as committed. */
  commitIfIdle(): void {
    if (this.inFlight.length === 0) this.committed = this.entries;
  }

  /**
   * Takes back every turn that is not committed (BA-3) and hands them over, oldest first. Groups that only changed
   * in memory keep that: nothing of theirs was lost. The others look at their topics anew (H-5), those that match patterns
   * too, and begin another incarnation: a run or a search that ended or started in what was lost is neither waited for nor
   * taken for a later one (OFF-2).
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
      const { patterns } = entry.transient;
      const transient = {
        ...entry.transient,
        refreshDue: true,
        incarnation,
        run: undefined,
        // What a search that is out finds will be dropped, and topics may have changed in what was lost.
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

/** Counts for the gauges (MT-1, MT-3): every state is there, also with 0. */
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
