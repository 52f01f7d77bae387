import { setImmediate } from 'node:timers/promises';
import type { GroupProblem } from '../../machines/model/assignment.ts';
import type { BufferPool } from '../buffer/buffer-pool.ts';
import { type EncodedProblem, viewOf, writeProblem } from './encode.ts';
import { EncodedGroup } from './encoded-group.ts';
import type { ProblemView } from './problem-view.ts';

/** The default memory limit for the whole cache. */
const BYTES_MAX = 128 << 20;
/** The approximate number of tasks and offsets to read before yielding to the event loop. */
const READ_BUDGET = 5_000;
/**
 * Encoding a group of this size yields to the event loop even if the group is cached, because every
 * member's epoch may have changed since the last run.
 */
const LARGE_GROUP_MEMBERS = 200;
/**
 * Small groups are cheap to encode again, so few are cached. Otherwise thousands of stable groups
 * would each retain an encoding and an outdated snapshot of their members.
 */
export const SMALL_GROUPS_MAX = 32;

type CacheEntry = {
  readonly view: ProblemView;
  readonly group: EncodedGroup;
  isEncoding: boolean;
  /** False once the group is forgotten, so that a run in progress does not cache it again. */
  isCacheable: boolean;
  /** The size that this entry currently contributes to the cache's total. */
  bytes: number;
};

/** An LRU cache of {@link EncodedGroup}s, bounded by estimated memory usage. */
export class GroupCache {
  readonly #buffers: BufferPool;
  readonly #bytesMax: number;
  /** Ordered from least to most recently used. */
  readonly #entries = new Map<string, CacheEntry>();
  /** The ids of the cached groups below {@link LARGE_GROUP_MEMBERS}, in the same order. */
  readonly #smallGroupIds = new Set<string>();
  #bytes = 0;

  constructor(buffers: BufferPool, { bytesMax = BYTES_MAX } = {}) {
    this.#buffers = buffers;
    this.#bytesMax = bytesMax;
  }

  /** The ids of the cached groups, from least to most recently used. */
  get groupIds(): readonly string[] {
    return [...this.#entries.keys()];
  }

  /**
   * Encodes a problem into a buffer that the caller must release. Yields to the event loop between
   * steps if the group is new, large or has changed substantially.
   */
  async encode(problem: GroupProblem): Promise<EncodedProblem> {
    const entry = this.#getOrCreate(problem);
    // Two runs for one group can overlap, for example after a rollback. The second one encodes from
    // scratch.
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
      return writeProblem(group, problem, this.#buffers);
    } finally {
      if (isCached) {
        entry.isEncoding = false;
        this.#put(problem, entry);
      }
    }
  }

  /** Updates the cached group ahead of a run, reading at most {@link READ_BUDGET} items. */
  prepare(problem: GroupProblem): void {
    const entry = this.#getOrCreate(problem);
    if (entry.isEncoding) return;
    entry.group.update(problem);
    entry.group.readMembers(READ_BUDGET);
    this.#put(problem, entry);
  }

  /** Removes a group, even if it is being encoded. */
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

  /**
   * Marks a group as most recently used, then evicts groups until the cache is within its limit.
   */
  #put({ groupId, members }: GroupProblem, entry: CacheEntry): void {
    if (!entry.isCacheable) return;
    this.#evict(groupId);
    this.#entries.set(groupId, entry);
    entry.bytes = entry.group.bytes;
    this.#bytes += entry.bytes;
    if (members.size < LARGE_GROUP_MEMBERS) this.#smallGroupIds.add(groupId);
    for (const oldestId of this.#smallGroupIds) {
      if (this.#smallGroupIds.size <= SMALL_GROUPS_MAX) break;
      this.#evict(oldestId);
    }
    for (const [oldestId] of this.#entries) {
      if (this.#bytes <= this.#bytesMax) break;
      this.#evict(oldestId);
    }
  }

  #evict(groupId: string): void {
    const entry = this.#entries.get(groupId);
    if (entry === undefined) return;
    this.#entries.delete(groupId);
    this.#smallGroupIds.delete(groupId);
    this.#bytes -= entry.bytes;
  }
}
