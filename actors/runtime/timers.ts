import type { Clock } from '../ports.ts';
import { type TimerKey, TimerMap } from './timer-map.ts';

/** An expired timer. The receiver must call {@link Timers.claim} before acting on it. */
export type FiredTimer<T> = {
  readonly key: TimerKey;
  readonly generation: number;
  readonly payload: T;
};

/** Limits how often a timer may be deferred for one cause. */
export type DeferralLimit = { readonly cause: string; readonly max: number };

type Entry<T> = {
  key: TimerKey;
  payload: T;
  generation: number;
  delayMs: number;
  deadlineMs: number;
  /** How often the timer has been deferred for each cause since it was last armed or rescheduled. */
  deferrals: Map<string, number> | undefined;
  /** The entry's bucket. A postponed entry stays there until that bucket is processed. */
  bucket: number;
};

/** The timer resolution. Sessions last seconds, so many members can share one wake-up. */
const BUCKET_MS = 10;
/**
 * The scheduling horizon, one minute. Entries with later deadlines are requeued once a minute, so a
 * cancelled entry is freed within a minute regardless of its deadline.
 */
const BUCKETS_AHEAD = 6000;

/**
 * The keyed timers of one shard, grouped into time buckets that share one clock timer. Postponing a
 * timer, as every heartbeat does, only updates its entry.
 *
 * An expired timer is queued in the shard's mailbox and may be re-armed or cancelled while it waits
 * there. Re-arming changes the timer's generation number, so {@link claim} can detect both cases.
 */
export class Timers<T> {
  readonly #clock: Clock;
  readonly #onFire: (fired: FiredTimer<T>) => void;
  readonly #entries = new TimerMap<Entry<T>>();
  readonly #buckets = new Map<number, Entry<T>[]>();
  #generation = 0;
  /** All buckets up to and including this one have been processed. */
  #processedBucket: number;
  /** The highest bucket that has ever held an entry. */
  #lastBucket = 0;
  #wakeBucket = Number.POSITIVE_INFINITY;
  #cancelWake: (() => void) | undefined;

  /** @param onFire called after the deadline, which is rounded up to {@link BUCKET_MS}. */
  constructor(clock: Clock, onFire: (fired: FiredTimer<T>) => void) {
    this.#clock = clock;
    this.#onFire = onFire;
    this.#processedBucket = Math.floor(clock.monotonicMs() / BUCKET_MS) - 1;
  }

  get size(): number {
    return this.#entries.size;
  }

  /** The number of entries in buckets, including cancelled ones that are not yet freed. */
  get bucketedCount(): number {
    return [...this.#buckets.values()].reduce((sum, bucket) => sum + bucket.length, 0);
  }

  has(key: TimerKey): boolean {
    return this.#entries.get(key) !== undefined;
  }

  remainingMs(key: TimerKey): number | undefined {
    const entry = this.#entries.get(key);
    return entry && Math.max(0, entry.deadlineMs - this.#clock.monotonicMs());
  }

  /** Returns the time since the timer was last armed or rescheduled. */
  elapsedMs(key: TimerKey): number | undefined {
    const entry = this.#entries.get(key);
    return entry && this.#clock.monotonicMs() - (entry.deadlineMs - entry.delayMs);
  }

  /** Starts a timer, replacing any timer with the same key. */
  arm(key: TimerKey, delayMs: number, payload: T): void {
    const entry = this.#entries.get(key);
    if (entry !== undefined) {
      entry.payload = payload;
      this.reschedule(key, delayMs);
      return;
    }
    const deadlineMs = this.#clock.monotonicMs() + delayMs;
    const created = {
      key,
      payload,
      generation: ++this.#generation,
      delayMs,
      deadlineMs,
      deferrals: undefined,
      bucket: 0,
    };
    this.#entries.set(key, created);
    this.#addToBucket(created);
  }

  /**
   * Changes a timer's deadline and keeps its payload. Heartbeats use this instead of `arm`, because
   * storing a new payload in a long-lived entry adds garbage collection work.
   *
   * @returns false if there is no such timer.
   */
  reschedule(key: TimerKey, delayMs: number): boolean {
    const entry = this.#entries.get(key);
    if (entry === undefined) return false;
    entry.generation = ++this.#generation;
    entry.deferrals = undefined;
    entry.delayMs = delayMs;
    entry.deadlineMs = this.#clock.monotonicMs() + delayMs;
    // A timer that has fired but is not yet claimed is no longer in any bucket.
    const hasFired = entry.bucket <= this.#processedBucket;
    if (hasFired || bucketOf(entry.deadlineMs) < entry.bucket) this.#addToBucket(entry);
    return true;
  }

  cancel(key: TimerKey): void {
    this.#entries.delete(key);
  }

  /**
   * Makes an expired timer fire again after `delayMs`, without restarting its elapsed time.
   *
   * @param limit if absent, this deferral is neither limited nor counted.
   * @returns false if the timer is outdated, or has reached the limit.
   */
  defer(fired: FiredTimer<T>, delayMs: number, limit?: DeferralLimit): boolean {
    const entry = this.#entries.get(fired.key);
    if (entry?.generation !== fired.generation) return false;
    if (limit !== undefined) {
      entry.deferrals ??= new Map();
      const count = entry.deferrals.get(limit.cause) ?? 0;
      if (count >= limit.max) return false;
      entry.deferrals.set(limit.cause, count + 1);
    }
    const deadlineMs = this.#clock.monotonicMs() + delayMs;
    entry.delayMs += deadlineMs - entry.deadlineMs;
    entry.deadlineMs = deadlineMs;
    this.#addToBucket(entry);
    return true;
  }

  /** Consumes an expired timer. Returns false if it was re-armed or cancelled after it fired. */
  claim(fired: FiredTimer<T>): boolean {
    const entry = this.#entries.get(fired.key);
    if (entry === undefined || entry.generation !== fired.generation) return false;
    this.#entries.delete(fired.key);
    return true;
  }

  clear(): void {
    this.#entries.clear();
    this.#buckets.clear();
    this.#cancelWake?.();
    this.#cancelWake = undefined;
    this.#wakeBucket = Number.POSITIVE_INFINITY;
  }

  #addToBucket(entry: Entry<T>): void {
    const nowMs = this.#clock.monotonicMs();
    const horizon = bucketOf(nowMs) + BUCKETS_AHEAD;
    entry.bucket = Math.max(
      Math.min(bucketOf(entry.deadlineMs), horizon),
      this.#processedBucket + 1,
    );
    const bucket = this.#buckets.get(entry.bucket);
    if (bucket === undefined) this.#buckets.set(entry.bucket, [entry]);
    else bucket.push(entry);
    if (this.#lastBucket < entry.bucket) this.#lastBucket = entry.bucket;
    this.#scheduleWake(entry.bucket, nowMs);
  }

  #scheduleWake(bucket: number, nowMs: number): void {
    if (bucket >= this.#wakeBucket) return;
    this.#cancelWake?.();
    this.#wakeBucket = bucket;
    const delayMs = Math.max(0, bucket * BUCKET_MS - nowMs);
    this.#cancelWake = this.#clock.after(delayMs, () => this.#wake());
  }

  #wake(): void {
    this.#wakeBucket = Number.POSITIVE_INFINITY;
    this.#cancelWake = undefined;
    const nowMs = this.#clock.monotonicMs();
    const dueBucket = Math.floor(nowMs / BUCKET_MS);
    const firstBucket = this.#processedBucket + 1;
    this.#processedBucket = Math.max(this.#processedBucket, dueBucket);
    // After a long pause, sorting the occupied buckets is cheaper than visiting every index.
    if (dueBucket - firstBucket > 2 * BUCKETS_AHEAD) {
      for (const index of [...this.#buckets.keys()].sort((a, b) => a - b)) {
        if (index <= dueBucket) this.#processBucket(index, nowMs);
      }
    } else {
      for (let index = firstBucket; index <= dueBucket; index++) this.#processBucket(index, nowMs);
    }
    for (let index = dueBucket + 1; index <= this.#lastBucket; index++) {
      if (!this.#buckets.has(index)) continue;
      this.#scheduleWake(index, nowMs);
      break;
    }
  }

  #processBucket(index: number, nowMs: number): void {
    const bucket = this.#buckets.get(index);
    if (bucket === undefined) return;
    this.#buckets.delete(index);
    for (const entry of bucket) this.#fireOrRequeue(entry, index, nowMs);
  }

  #fireOrRequeue(entry: Entry<T>, bucket: number, nowMs: number): void {
    // Skip an entry that was cancelled, replaced or moved to an earlier bucket.
    if (this.#entries.get(entry.key) !== entry || entry.bucket !== bucket) return;
    if (entry.deadlineMs > nowMs) this.#addToBucket(entry);
    else this.#onFire({ key: entry.key, generation: entry.generation, payload: entry.payload });
  }
}

/** Rounds up, so that a bucket is never processed before the deadlines in it. */
function bucketOf(deadlineMs: number): number {
  return Math.ceil(deadlineMs / BUCKET_MS);
}
