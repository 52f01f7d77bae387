import type { Moment } from './partition-tracker.ts';
import type { Point } from './trend.ts';

const SLOTS = 10;
const SPACING_MIN_MS = 14_000;

/** The last few minutes of a subtopology's tasks, in ring buffers that share their times. */
export class RecentPoints {
  readonly #atMs = new Float64Array(SLOTS).fill(Number.NEGATIVE_INFINITY);
  readonly #input: Float64Array;
  readonly #backlog: Float64Array;
  readonly #hasCommitted: Uint8Array;
  #head = 0;

  /** The times and points of `previous` are taken over, so that they stay comparable in a group. */
  constructor(taskCount: number, previous?: RecentPoints) {
    this.#input = new Float64Array(taskCount * SLOTS).fill(Number.NaN);
    this.#backlog = new Float64Array(taskCount * SLOTS);
    this.#hasCommitted = new Uint8Array(taskCount * SLOTS);
    if (previous === undefined) return;
    this.#head = previous.#head;
    this.#atMs.set(previous.#atMs);
    this.#input.set(previous.#input.subarray(0, taskCount * SLOTS));
    this.#backlog.set(previous.#backlog.subarray(0, taskCount * SLOTS));
    this.#hasCommitted.set(previous.#hasCommitted.subarray(0, taskCount * SLOTS));
  }

  forget(task: number): void {
    this.#input.fill(Number.NaN, task * SLOTS, (task + 1) * SLOTS);
    this.forgetBacklogs(task);
  }

  /**
   * Starts a sample. It replaces the newest point if that is close to the one before, so that the
   * points span several commits however often the group is sampled.
   */
  advance({ nowMs, commitIntervalMs }: Moment): void {
    const gapMs = (this.#atMs[this.#head] ?? 0) - (this.#atMs[this.#slot(SLOTS - 1)] ?? 0);
    const isReplaced = gapMs < Math.max(SPACING_MIN_MS, commitIntervalMs / 2.5);
    if (!isReplaced) {
      this.#head = this.#slot(1);
      for (let index = this.#head; index < this.#hasCommitted.length; index += SLOTS)
        this.#hasCommitted[index] = 0;
    }
    this.#atMs[this.#head] = nowMs;
  }

  /** An `input` of NaN leaves a gap. */
  set(task: number, input: number, backlog: number, hasCommitted: boolean): void {
    const index = task * SLOTS + this.#head;
    this.#input[index] = input;
    this.#backlog[index] = backlog;
    if (hasCommitted) this.#hasCommitted[index] = 1;
  }

  /** Backlogs from before an offset reset cannot be compared with later ones. */
  forgetBacklogs(task: number): void {
    this.#backlog.fill(Number.NaN, task * SLOTS, (task + 1) * SLOTS);
    this.#hasCommitted.fill(0, task * SLOTS, (task + 1) * SLOTS);
  }

  /** Removes deleted records from the earlier backlogs, so that they do not count as processed. */
  discount(task: number, records: number): void {
    for (let index = task * SLOTS; index < (task + 1) * SLOTS; index++)
      this.#backlog[index] = (this.#backlog[index] ?? 0) - records;
  }

  /** Oldest first. */
  of(task: number): Point[] {
    const points: Point[] = [];
    for (let step = 1; step <= SLOTS; step++) {
      const slot = this.#slot(step);
      const index = task * SLOTS + slot;
      const input = this.#input[index] ?? Number.NaN;
      if (Number.isNaN(input)) continue;
      points.push({
        atMs: this.#atMs[slot] ?? 0,
        input,
        backlog: this.#backlog[index] ?? 0,
        hasCommitted: this.#hasCommitted[index] === 1,
      });
    }
    return points;
  }

  #slot(step: number): number {
    return (this.#head + step) % SLOTS;
  }
}
