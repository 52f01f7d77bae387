import type { Clock } from '../../actors/ports.ts';
import { systemClock } from './clock.ts';

/** A computation that yields wherever it may be paused. */
export type Work<T> = Generator<void, T>;

/** Runs the computations of one request. They take no further step once `signal` aborts. */
export type RequestSlicer = {
  readonly signal?: AbortSignal;
  run<T>(work: Work<T>): Promise<T>;
};

/**
 * Slices are short because handling a heartbeat takes several event loop iterations, and each
 * iteration can be delayed by one slice.
 */
const SLICE_MS = 0.2;

/**
 * Runs long computations without blocking the event loop. Each event loop iteration gives one time
 * slice to one computation, in round-robin order.
 */
export class TimeSlicer {
  readonly #clock: Pick<Clock, 'monotonicMs' | 'soon'>;
  /** Each function takes one step and returns whether its computation has ended. */
  readonly #queue: (() => boolean)[] = [];

  constructor(clock: Pick<Clock, 'monotonicMs' | 'soon'>) {
    this.#clock = clock;
  }

  /** If the signal aborts, `work` takes no further step, and the promise rejects with its reason. */
  run<T>(work: Work<T>, signal?: AbortSignal): Promise<T> {
    return new Promise((resolve, reject) => {
      if (this.#queue.length === 0) this.#clock.soon(() => this.#runSlice());
      this.#queue.push(() => {
        try {
          signal?.throwIfAborted();
          const { done, value } = work.next();
          if (done === true) resolve(value);
          return done === true;
        } catch (error) {
          reject(error);
          return true;
        }
      });
    });
  }

  until(signal: AbortSignal): RequestSlicer {
    return { signal, run: (work) => this.run(work, signal) };
  }

  /** Waits for a slice, in which the caller runs until its next `await`. */
  async turn(): Promise<void> {
    await this.run(mapInSteps([], () => undefined));
  }

  #runSlice(): void {
    const step = this.#queue.shift();
    if (step === undefined) return;
    const endMs = this.#clock.monotonicMs() + SLICE_MS;
    let hasEnded = step();
    while (!hasEnded && this.#clock.monotonicMs() < endMs) hasEnded = step();
    if (!hasEnded) this.#queue.push(step);
    if (this.#queue.length > 0) this.#clock.soon(() => this.#runSlice());
  }
}

/** All work for admin requests shares this slicer, so that concurrent requests do not add up. */
export const requestSlicer = new TimeSlicer(systemClock);

/** An asynchronous loop over cheap items yields to the event loop after this many of them. */
export const ITEMS_PER_TURN = 256;

export function* mapInSteps<T, U>(items: Iterable<T>, convert: (item: T) => U): Work<U[]> {
  const results: U[] = [];
  for (const item of items) {
    results.push(convert(item));
    yield;
  }
  return results;
}
