import { at, type Workspace } from '../../buffer/layout.ts';
import { type RunContext, STALE_OFFSET } from '../common/context.ts';
import type { LeastLoaded, LeastLoadedScratch } from '../common/least-loaded.ts';
import { hasCapacity, isNewValue, type RackPass } from './rack-pass.ts';

/**
 * From how many groups of equal tags on it is tried to do without a look at all of them, how many processes are looked at for
 * that, and into how many parts they are told apart at most. They decide which of two ways to the same result is taken;
 * tests change them, to go both.
 */
export const TAG_INDEX_LIMITS = { groupThreshold: 128, maxProbes: 16, maxBuckets: 64 };

/**
 * Finds the process for a standby where there are many groups of equal tags, as with a key that tells hosts apart: nearly
 * all of them bring new values then, so that one of the first in the order of load does. Where none of those few does, all
 * groups have to be looked at.
 *
 * Processes are told apart by their values of the keys that have few: a rack may be fuller than all others, and one look
 * tells whether it brings anything.
 *
 * Source: assignors 5.
 */
export class TagIndex {
  readonly #processes: LeastLoaded;
  readonly #bucketCount: number;
  /** By key: 1 = processes of one part have one value of it. */
  readonly #isBucketKey: Uint8Array;
  /** By key: the values of processes that have a fresh member. */
  readonly #values: readonly ReadonlySet<number>[];
  /** By key: 1 = some process may bring a new value of it. */
  readonly #isRequired: Uint8Array;
  /** Processes passed over in a look, and their marks. */
  readonly #skipped: Int32Array;
  readonly #savedMarks: Int32Array;

  /**
   * @param createQueues makes what finds the least loaded processes of other groups than those of equal tags, by the same order.
   * @returns undefined where groups of equal tags are few.
   */
  static createIfNeeded(
    run: Pick<RunContext, 'workspace' | 'members'>,
    createQueues: (group: Int32Array, scratch: LeastLoadedScratch) => LeastLoaded,
  ): TagIndex | undefined {
    return run.workspace.size.tagGroups > TAG_INDEX_LIMITS.groupThreshold
      ? new TagIndex(run, createQueues)
      : undefined;
  }

  private constructor(
    { workspace, members }: Pick<RunContext, 'workspace' | 'members'>,
    createQueues: (group: Int32Array, scratch: LeastLoadedScratch) => LeastLoaded,
  ) {
    const { size, tagValue, count } = workspace;
    const values = Array.from({ length: size.tagKeys }, () => new Set<number>());
    for (let p = 0; p < size.processes; p++) {
      if (at(count, members.leastLoaded(p)) >= STALE_OFFSET) continue;
      for (const [key, set] of values.entries()) {
        const value = at(tagValue, p * size.tagKeys + key);
        if (value !== -1) set.add(value);
      }
    }
    this.#values = values;
    this.#isBucketKey = new Uint8Array(size.tagKeys);
    const bucket = new Int32Array(size.processes);
    this.#bucketCount = this.#assignBuckets(workspace, bucket);
    this.#processes = createQueues(bucket, allocateScratch(workspace));
    this.#isRequired = new Uint8Array(size.tagKeys);
    this.#skipped = new Int32Array(TAG_INDEX_LIMITS.maxProbes);
    this.#savedMarks = new Int32Array(TAG_INDEX_LIMITS.maxProbes);
  }

  /** Whether some process that does not hold the task has a new value of the key. */
  hasNewValue({ workspace, holderCount }: RackPass, key: number): boolean {
    const { tagValue, holders, size } = workspace;
    const values = this.#values[key] as ReadonlySet<number>;
    let used = 0;
    for (let i = 0; i < holderCount; i++) {
      const value = at(tagValue, at(holders, i) * size.tagKeys + key);
      let isCounted = !values.has(value);
      for (let j = 0; j < i && !isCounted; j++) {
        isCounted = at(tagValue, at(holders, j) * size.tagKeys + key) === value;
      }
      if (!isCounted) used++;
    }
    return used < values.size;
  }

  /**
   * The least loaded process with room that brings a new value of the key and of as many lower ones as can be had, the
   * earlier the key the more it counts. -1: nobody knows.
   */
  find(pass: RackPass, key: number): number {
    const { tagKeys } = pass.workspace.size;
    for (let k = key; k < tagKeys; k++) this.#isRequired[k] = this.hasNewValue(pass, k) ? 1 : 0;
    let best = this.#findMatch(pass, key);
    if (best !== NO_MATCH) return best;
    // Not all at once.
    const available = this.#isRequired.slice();
    this.#isRequired.fill(0, key + 1);
    for (let k = key; k < tagKeys; k++) {
      if (available[k] === 0) continue;
      this.#isRequired[k] = 1;
      const match = this.#findMatch(pass, key);
      if (match === -1) return -1;
      if (match === NO_MATCH) this.#isRequired[k] = 0;
      else best = match;
    }
    return best === NO_MATCH ? -1 : best;
  }

  /** Whether a process brings what one that was found by {@link find} just now does. */
  matches(pass: RackPass, key: number, process: number): boolean {
    for (let k = key; k < this.#isRequired.length; k++) {
      if (this.#isRequired[k] === 1 && !isNewValue(pass, process, k)) return false;
    }
    return true;
  }

  /** The least loaded process that is as new; {@link NO_MATCH} is, or -1: nobody knows. */
  #findMatch(pass: RackPass, key: number): number {
    let best = NO_MATCH;
    for (let bucket = 0; bucket < this.#bucketCount; bucket++) {
      const process = this.#findInBucket(pass, key, bucket);
      if (process === -1) return -1;
      if (process === NO_MATCH) continue;
      if (best === NO_MATCH || this.#processes.precedes(process, best)) best = process;
    }
    return best;
  }

  #findInBucket(pass: RackPass, key: number, bucket: number): number {
    const { task, workspace } = pass;
    const { marks } = workspace;
    let match = -1;
    let skippedCount = 0;
    while (skippedCount < this.#skipped.length) {
      const process = this.#processes.firstUnmarked(task, bucket);
      if (process === -1 || this.#isBucketExcluded(pass, key, process)) {
        match = NO_MATCH;
        break;
      }
      if (this.matches(pass, key, process)) {
        // Others of its group are no more asked then; where it has no room there is none, as a rule.
        if (hasCapacity(pass, process)) match = process;
        break;
      }
      this.#skipped[skippedCount] = process;
      this.#savedMarks[skippedCount++] = at(marks, process);
      marks[process] = task;
    }
    for (let i = 0; i < skippedCount; i++) marks[at(this.#skipped, i)] = at(this.#savedMarks, i);
    return match;
  }

  /** Whether nobody of a process's part is as new. */
  #isBucketExcluded(pass: RackPass, key: number, process: number): boolean {
    for (let k = key; k < this.#isRequired.length; k++) {
      if (this.#isRequired[k] === 0 || this.#isBucketKey[k] === 0) continue;
      if (!isNewValue(pass, process, k)) return true;
    }
    return false;
  }

  /** Fills in the part of each process: by all keys that make no more than {@link TAG_INDEX_LIMITS} allows. Returns how many there are. */
  #assignBuckets({ size, tagValue }: Workspace, bucket: Int32Array): number {
    let bucketCount = 1;
    for (let key = 0; key < size.tagKeys; key++) {
      const ids = new Map<string, number>();
      const refined = bucket.map((current, p) => {
        const name = `${current} ${at(tagValue, p * size.tagKeys + key)}`;
        const id = ids.get(name) ?? ids.size;
        ids.set(name, id);
        return id;
      });
      if (ids.size > TAG_INDEX_LIMITS.maxBuckets) continue;
      bucket.set(refined);
      bucketCount = ids.size;
      this.#isBucketKey[key] = 1;
    }
    return bucketCount;
  }
}

/** No process is as new as is asked for. */
const NO_MATCH = -2;

/** Bins of groups lie in that of the problem at the same time. */
function allocateScratch({ size, marks, buckets }: Workspace): LeastLoadedScratch {
  const perProcess = (): Int32Array => new Int32Array(size.processes);
  return {
    item: perProcess(),
    window: perProcess(),
    skipped: perProcess(),
    isSkipped: new Uint8Array(size.processes),
    spare: perProcess(),
    marks,
    dropped: new Uint8Array(size.processes),
    buckets,
  };
}
