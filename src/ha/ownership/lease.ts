import type { Clock, ShardLease } from '../../../actors/ports.ts';

/**
 * The period in which the upstream coordinator cannot have removed this instance from the instance
 * group, so that no other instance can own its shards.
 *
 * Fencing a previous owner's writes is not enough, because an idle member's heartbeat writes
 * nothing. Only the end of the lease stops that owner from answering such heartbeats.
 */
export class Lease implements ShardLease {
  readonly #clock: Clock;
  readonly #onEnd: () => void;
  #term: { readonly endMs: number; readonly cancelTimer: () => void } | undefined;

  /** @param onEnd Called once after each uninterrupted period of holding the lease. */
  constructor(clock: Clock, onEnd: () => void) {
    this.#clock = clock;
    this.#onEnd = onEnd;
  }

  isHeld(): boolean {
    return this.#term !== undefined && this.#clock.monotonicMs() < this.#term.endMs;
  }

  /** Holds the lease until a monotonic time. A time in the past has no effect. */
  extendTo(endMs: number): void {
    if (!this.isHeld()) this.end();
    const remainingMs = endMs - this.#clock.monotonicMs();
    if (remainingMs <= 0) return;
    this.#term?.cancelTimer();
    this.#term = { endMs, cancelTimer: this.#clock.after(remainingMs, () => this.end()) };
  }

  end(): void {
    if (this.#term === undefined) return;
    this.#term.cancelTimer();
    this.#term = undefined;
    this.#onEnd();
  }
}
