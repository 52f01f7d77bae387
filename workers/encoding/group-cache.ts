import { setImmediate } from 'node:timers/promises';
import type { GroupProblem } from '../../machines/model/assignment.ts';
import type { BufferPool } from '../buffer/buffer-pool.ts';
import { type EncodedProblem, viewOf, writeProblem } from './encode.ts';
import { EncodedGroup } from './encoded-group.ts';
import type { ProblemView } from './problem-view.ts';

/** Bytes kept at most, of all groups together. */
const BYTES_MAX = 128 << 20;
/** Tasks and offsets read in one go; the event loop has its turn before the next ones. */
const READ_BUDGET = 5_000;
/** A group of so many members is written down in steps, too: each may have taken note of an epoch since. */
const LARGE_GROUP_MEMBERS = 200;

type CacheEntry = {
  readonly view: ProblemView;
  readonly group: EncodedGroup;
  /** A run is being written down. */
  isEncoding: boolean;
  /** Its group may be asked for again. */
  isCacheable: boolean;
  /** As they were counted. */
  bytes: number;
};

/** Groups in numbers, each kept from run to run, those that have not been asked for the longest forgotten first. */
export class GroupCache {
  readonly #buffers: BufferPool;
  readonly #bytesMax: number;
  /** The one asked for last comes last. */
  readonly #entries = new Map<string, CacheEntry>();
  #bytes = 0;

  constructor(buffers: BufferPool, { bytesMax = BYTES_MAX } = {}) {
    this.#buffers = buffers;
    this.#bytesMax = bytesMax;
  }

  /** The ids of the groups kept, the one asked for last at the end. */
  get groupIds(): readonly string[] {
    return [...this.#entries.keys()];
  }

  /**
   * Writes a problem into a buffer of its own. The event loop has its turn before each step of a group that is new here,
   * before the first and the last one of a large group, and where much has changed since the group was last asked for.
   */
  async encode(problem: GroupProblem, { withOffsets = false } = {}): Promise<EncodedProblem> {
    const entry = this.#getOrCreate(problem);
    // Two runs of one group under way at once, as after a roll-back: the second one starts from nothing.
    const group = entry.isEncoding ? new EncodedGroup(entry.view) : entry.group;
    const isCached = group === entry.group;
    if (isCached) entry.isEncoding = true;
    const isNew = group.isEmpty;
    const isExpensive = isNew || problem.members.size >= LARGE_GROUP_MEMBERS;
    try {
      if (isExpensive) await setImmediate();
      group.update(problem);
      if (isNew) await setImmediate();
      while (!group.readMembers(READ_BUDGET)) await setImmediate();
      if (isNew) await setImmediate();
      group.updateIndex();
      if (isExpensive) await setImmediate();
      return writeProblem(group, problem, this.#buffers, withOffsets);
    } finally {
      if (isCached) {
        entry.isEncoding = false;
        this.#put(problem.groupId, entry);
      }
    }
  }

  /** Follows a problem without writing it down; reads no more than one go. */
  prepare(problem: GroupProblem): void {
    const entry = this.#getOrCreate(problem);
    if (entry.isEncoding) return;
    entry.group.update(problem);
    entry.group.readMembers(READ_BUDGET);
    this.#put(problem.groupId, entry);
  }

  /** Keeps nothing of a group any more, nor of a run of it that is being written down. */
  forget(groupId: string): void {
    const entry = this.#entries.get(groupId);
    if (entry !== undefined) entry.isCacheable = false;
    this.#evict(groupId);
  }

  #getOrCreate(problem: GroupProblem): CacheEntry {
    const { groupId } = problem;
    const view = viewOf(problem);
    const entry = this.#entries.get(groupId);
    if (entry?.view === view) return entry;
    this.forget(groupId);
    const created: CacheEntry = {
      view,
      group: new EncodedGroup(view),
      isEncoding: false,
      isCacheable: true,
      bytes: 0,
    };
    this.#entries.set(groupId, created);
    return created;
  }

  /** Keeps a group as the one asked for last, at the cost of others if need be. */
  #put(groupId: string, entry: CacheEntry): void {
    if (!entry.isCacheable) return;
    this.#evict(groupId);
    this.#entries.set(groupId, entry);
    entry.bytes = entry.group.bytes;
    this.#bytes += entry.bytes;
    for (const [oldestId] of this.#entries) {
      if (this.#bytes <= this.#bytesMax) break;
      this.#evict(oldestId);
    }
  }

  #evict(groupId: string): void {
    const entry = this.#entries.get(groupId);
    if (entry === undefined) return;
    this.#entries.delete(groupId);
    this.#bytes -= entry.bytes;
  }
}
