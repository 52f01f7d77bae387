/**
 * Speeds up rack-aware standby placement (see racks.ts) when there are many tag groups, which are
 * sets of processes with identical tags.
 */

import { at, type Workspace } from '../../buffer/layout.ts';
import { type RunContext, STALE_OFFSET } from '../common/context.ts';
import type { LeastLoaded, LeastLoadedScratch } from '../common/least-loaded.ts';
import { hasCapacity, isNewValue, type RackPass } from './rack-pass.ts';

/**
 * The index is used if there are more than `groupThreshold` tag groups. It has at most `maxBuckets`
 * buckets and examines at most `maxProbes` processes in each. The limits affect speed but never the
 * assignment, which tests verify by varying them.
 */
export const TAG_INDEX_LIMITS = { groupThreshold: 128, maxProbes: 16, maxBuckets: 64 };

/**
 * Finds a process for a rack-aware standby without scanning every tag group.
 *
 * A high-cardinality tag such as the host name creates many groups, nearly all of which add a new
 * value. Probing the few least loaded processes therefore usually succeeds. Processes are bucketed
 * by their low-cardinality tags, such as the zone, so that one probe can rule out a whole zone. If
 * the probes are inconclusive, the caller falls back to a full scan.
 */
export class TagIndex {
  readonly #processes: LeastLoaded;
  readonly #bucketCount: number;
  /** Per key: 1 if all processes in a bucket have the same value. */
  readonly #isBucketKey: Uint8Array;
  /** Per key: its values among the eligible processes. */
  readonly #values: readonly ReadonlySet<number>[];
  /** Per key: 1 if the current search requires a new value. */
  readonly #isRequired: Uint8Array;
  /** The processes that the current search has marked temporarily, and their original marks. */
  readonly #skipped: Int32Array;
  readonly #savedMarks: Int32Array;

  /**
   * Returns an index, or undefined if there are few enough tag groups to scan.
   *
   * @param createQueues Orders the processes by the caller's measure of load, in the given groups.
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

  /** Whether an eligible process has a value for the key that no holder of the task has. */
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
   * Returns the least loaded process with spare capacity that adds a new value for `key` and, where
   * possible, for each later key in order. Returns -1 if the search is inconclusive.
   */
  find(pass: RackPass, key: number): number {
    const { tagKeys } = pass.workspace.size;
    for (let k = key; k < tagKeys; k++) this.#isRequired[k] = this.hasNewValue(pass, k) ? 1 : 0;
    let best = this.#findMatch(pass, key);
    if (best !== NO_MATCH) return best;
    // No process satisfies all keys at once, so add the keys greedily in priority order.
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

  /** Whether the process adds a new value for every key that the latest {@link find} required. */
  matches(pass: RackPass, key: number, process: number): boolean {
    for (let k = key; k < this.#isRequired.length; k++) {
      if (this.#isRequired[k] === 1 && !isNewValue(pass, process, k)) return false;
    }
    return true;
  }

  /** Returns the least loaded matching process, {@link NO_MATCH}, or -1 if inconclusive. */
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
        // If the least loaded match is full, the others probably are too. The full scan decides.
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

  /** Whether a tag value that the whole bucket shares rules out the process, and so the bucket. */
  #isBucketExcluded(pass: RackPass, key: number, process: number): boolean {
    for (let k = key; k < this.#isRequired.length; k++) {
      if (this.#isRequired[k] === 0 || this.#isBucketKey[k] === 0) continue;
      if (!isNewValue(pass, process, k)) return true;
    }
    return false;
  }

  /**
   * Groups the processes into buckets by their tag values, skipping any key that would result in
   * more than `maxBuckets` buckets. Returns the number of buckets.
   */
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

/** No process adds all the required values. */
const NO_MATCH = -2;

/** Allocates the index's queues. The workspace's queue arrays are in use for the tag groups. */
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
