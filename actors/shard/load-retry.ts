import type { Clock, Log } from '../ports.ts';

const INITIAL_DELAY_MS = 1_000;
const DELAY_MS_MAX = 30_000;
const LOG_INTERVAL_MS = 60_000;

/**
 * Exponential back-off and rate-limited logging for one shard's failed loads. The delay is bounded
 * but the number of attempts is not, because no other node can serve the shard's groups.
 */
export class LoadRetry {
  readonly #shard: number;
  readonly #clock: Clock;
  readonly #log: Log;
  #failures = 0;
  #loggedAtMs = Number.NEGATIVE_INFINITY;
  #cancelTimer: (() => void) | undefined;

  constructor(shard: number, { clock, log }: { readonly clock: Clock; readonly log: Log }) {
    this.#shard = shard;
    this.#clock = clock;
    this.#log = log;
  }

  get failures(): number {
    return this.#failures;
  }

  /** Counts a failure and calls `retry` after the back-off. */
  schedule(cause: unknown, retry: () => void): void {
    const retryInMs = Math.min(INITIAL_DELAY_MS * 2 ** this.#failures, DELAY_MS_MAX);
    this.#failures++;
    this.#cancelTimer = this.#clock.after(retryInMs, retry);

    const nowMs = this.#clock.monotonicMs();
    if (nowMs - this.#loggedAtMs < LOG_INTERVAL_MS) return;
    this.#loggedAtMs = nowMs;
    this.#log.error(
      { shard: this.#shard, err: cause, failures: this.#failures, retryInMs },
      'Failed to load shard; retrying',
    );
  }

  reset(): void {
    this.#failures = 0;
  }

  cancel(): void {
    this.#cancelTimer?.();
    this.#cancelTimer = undefined;
  }
}
