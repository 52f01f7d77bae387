import type { Clock } from '../../../actors/ports.ts';
import { systemClock } from '../../lib/clock.ts';

/**
 * A clock that starts in the past. After {@link replay}, it skips each wait until it has caught up
 * with the system clock, so that the lag sampler has a history as soon as the demo starts.
 *
 * No timer fires before the replay. The diagnosis records the moves of a group once it has a sample,
 * so the demo's first assignments would otherwise excuse the stalled task for a minute.
 */
export class ReplayClock implements Clock {
  readonly #pastMs: number;
  readonly #waiting = new Set<() => void>();
  #skippedMs = 0;
  #onSkip: ((skippedMs: number) => void) | undefined;

  constructor(pastMs: number) {
    this.#pastMs = pastMs;
  }

  /** @param onSkip Receives the total time that has been skipped. */
  replay(onSkip: (skippedMs: number) => void): void {
    this.#onSkip = onSkip;
    for (const callback of this.#waiting) callback();
    this.#waiting.clear();
  }

  readonly nowMs = (): number => systemClock.nowMs() - this.#pastMs + this.#skippedMs;
  readonly monotonicMs = (): number => systemClock.monotonicMs() + this.#skippedMs;
  readonly soon: Clock['soon'] = systemClock.soon;

  readonly after: Clock['after'] = (delayMs, callback) => {
    if (this.#onSkip === undefined) {
      this.#waiting.add(callback);
      return () => this.#waiting.delete(callback);
    }
    const skipMs = Math.min(Math.ceil(delayMs), this.#pastMs - this.#skippedMs);
    if (skipMs <= 0) return systemClock.after(delayMs, callback);
    const immediate = setImmediate(() => {
      this.#skippedMs += skipMs;
      this.#onSkip?.(this.#skippedMs);
      callback();
    });
    return () => clearImmediate(immediate);
  };
}
