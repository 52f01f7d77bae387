import type { Clock } from '../../../actors/ports.ts';
import { systemClock } from '../../lib/clock.ts';

/**
 * A clock that starts in the past. After {@link replay}, it skips each wait until it has caught up
 * with the system clock, so that the lag sampler has a history as soon as the demo starts.
 */
export class ReplayClock implements Clock {
  readonly #pastMs: number;
  #skippedMs = 0;
  #onSkip: ((skippedMs: number) => void) | undefined;

  constructor(pastMs: number) {
    this.#pastMs = pastMs;
  }

  /** @param onSkip Receives the total time that has been skipped. */
  replay(onSkip: (skippedMs: number) => void): void {
    this.#onSkip = onSkip;
  }

  readonly nowMs = (): number => systemClock.nowMs() - this.#pastMs + this.#skippedMs;
  readonly monotonicMs = (): number => systemClock.monotonicMs() + this.#skippedMs;
  readonly soon: Clock['soon'] = systemClock.soon;

  readonly after: Clock['after'] = (delayMs, callback) => {
    const skipMs = Math.min(Math.ceil(delayMs), this.#pastMs - this.#skippedMs);
    if (this.#onSkip === undefined || skipMs <= 0) return systemClock.after(delayMs, callback);
    const immediate = setImmediate(() => {
      this.#skippedMs += skipMs;
      this.#onSkip?.(this.#skippedMs);
      callback();
    });
    return () => clearImmediate(immediate);
  };
}
