import type { Clock } from '../ports.ts';

/** A timer as it fires. It counts only while {@link Timers.claim} says so. */
export type FiredTimer<T> = {
  readonly key: string;
  readonly generation: number;
  readonly payload: T;
};

type Entry<T> = {
  key: string;
  payload: T;
  generation: number;
  deadlineMs: number;
  /** The bucket it waits in; a later deadline leaves it there until that bucket is looked at. */
  bucket: number;
};

/** Coarse on purpose: a session of seconds does not care, and a bucket holds many members. */
const BUCKET_MS = 10;
/**
 * How far ahead an entry is put, in buckets: a minute. A later deadline is looked at once a minute, so that what is
 * cancelled is forgotten within one, however far away its deadline was.
 */
const BUCKETS_AHEAD = 6000;

/**
 * The timers of one shard, by key. To arm a key again replaces its timer (TMR-1) and costs a map look-up: a
 * heartbeat moves a deadline, it does not touch the clock.
 *
 * A timer that fired is a message like any other and may be overtaken; its generation tells whether it was armed
 * anew or cancelled meanwhile.
 */
export class Timers<T> {
  readonly #clock: Clock;
  readonly #onFire: (fired: FiredTimer<T>) => void;
  readonly #entries = new Map<string, Entry<T>>();
  readonly #buckets = new Map<number, Entry<T>[]>();
  #generation = 0;
  /** Every bucket up to this one has been looked at. */
  #processedBucket: number;
  /** The furthest bucket that anything was put into. */
  #lastBucket = 0;
  #wakeBucket = Number.POSITIVE_INFINITY;
  #cancelWake: (() => void) | undefined;

  /** @param onFire called no sooner than a deadline, at most {@link BUCKET_MS} later than a precise clock would. */
  constructor(clock: Clock, onFire: (fired: FiredTimer<T>) => void) {
    this.#clock = clock;
    this.#onFire = onFire;
    this.#processedBucket = Math.floor(clock.monotonicMs() / BUCKET_MS) - 1;
  }

  get size(): number {
    return this.#entries.size;
  }

  /** Entries in buckets, cancelled ones that are not forgotten yet included. */
  get bucketedCount(): number {
    return [...this.#buckets.values()].reduce((sum, bucket) => sum + bucket.length, 0);
  }

  has(key: string): boolean {
    return this.#entries.has(key);
  }

  /** Ms until the timer of this key; undefined if there is none. */
  remainingMs(key: string): number | undefined {
    const entry = this.#entries.get(key);
    return entry && Math.max(0, entry.deadlineMs - this.#clock.monotonicMs());
  }

  arm(key: string, delayMs: number, payload: T): void {
    const entry = this.#entries.get(key);
    if (entry !== undefined) {
      entry.payload = payload;
      this.reschedule(key, delayMs);
      return;
    }
    const deadlineMs = this.#clock.monotonicMs() + delayMs;
    const created = { key, payload, generation: ++this.#generation, deadlineMs, bucket: 0 };
    this.#entries.set(key, created);
    this.#addToBucket(created);
  }

  /**
   * Moves the deadline of a timer that runs; what it is for stays. A heartbeat does this, so it keeps nothing that it
   * made: what long-lived things hold on to is what a garbage collector has to look at.
   *
   * @returns false if there is no such timer.
   */
  reschedule(key: string, delayMs: number): boolean {
    const entry = this.#entries.get(key);
    if (entry === undefined) return false;
    entry.generation = ++this.#generation;
    entry.deadlineMs = this.#clock.monotonicMs() + delayMs;
    // One that has fired and was not claimed yet is in no bucket any more.
    const hasFired = entry.bucket <= this.#processedBucket;
    if (hasFired || bucketOf(entry.deadlineMs) < entry.bucket) this.#addToBucket(entry);
    return true;
  }

  cancel(key: string): void {
    this.#entries.delete(key);
  }

  /** Whether a fired timer still counts; it is then spent. */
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
    // Buckets that nobody was put into are numbers without an entry; while the clock stood still there may be many.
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
    // Cancelled, replaced, or moved to an earlier bucket since.
    if (this.#entries.get(entry.key) !== entry || entry.bucket !== bucket) return;
    if (entry.deadlineMs > nowMs) this.#addToBucket(entry);
    else this.#onFire({ key: entry.key, generation: entry.generation, payload: entry.payload });
  }
}

/** Rounded up, so that a bucket is never looked at before the deadlines in it. */
function bucketOf(deadlineMs: number): number {
  return Math.ceil(deadlineMs / BUCKET_MS);
}
