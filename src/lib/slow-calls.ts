import type { Clock } from '../../actors/ports.ts';

/** Tells whether any of the watched calls has taken longer than a threshold. */
export class SlowCalls {
  readonly #clock: Clock;
  readonly #thresholdMs: number;
  /** Oldest first. */
  readonly #pending = new Set<{ readonly startMs: number }>();
  #lastEndMs = Number.NEGATIVE_INFINITY;

  constructor(clock: Clock, thresholdMs: number) {
    this.#clock = clock;
    this.#thresholdMs = thresholdMs;
  }

  /** Whether no call is pending. */
  get isIdle(): boolean {
    return this.#pending.size === 0;
  }

  /** Whether a pending call has already reached the threshold. */
  get hasSlowPendingCall(): boolean {
    const [oldest] = this.#pending;
    return oldest !== undefined && this.#clock.monotonicMs() - oldest.startMs >= this.#thresholdMs;
  }

  /** Starts timing a call. The returned function ends the call, and returns whether it was slow. */
  begin(): () => boolean {
    const entry = { startMs: this.#clock.monotonicMs() };
    this.#pending.add(entry);
    return () => {
      const nowMs = this.#clock.monotonicMs();
      this.#pending.delete(entry);
      const wasSlow = nowMs - entry.startMs >= this.#thresholdMs;
      if (wasSlow) this.#lastEndMs = nowMs;
      return wasSlow;
    };
  }

  watch<T>(call: Promise<T>): Promise<T> {
    return call.finally(this.begin());
  }

  /** Whether a slow call is pending, or has ended within the period. */
  within(periodMs: number): boolean {
    return this.hasSlowPendingCall || this.#clock.monotonicMs() - this.#lastEndMs <= periodMs;
  }
}
