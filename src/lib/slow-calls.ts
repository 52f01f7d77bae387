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

  watch<T>(call: Promise<T>): Promise<T> {
    const entry = { startMs: this.#clock.monotonicMs() };
    this.#pending.add(entry);
    return call.finally(() => {
      const nowMs = this.#clock.monotonicMs();
      this.#pending.delete(entry);
      if (nowMs - entry.startMs >= this.#thresholdMs) this.#lastEndMs = nowMs;
    });
  }

  /** Whether a slow call is pending, or has ended within the period. */
  within(periodMs: number): boolean {
    const nowMs = this.#clock.monotonicMs();
    const [oldest] = this.#pending;
    return (
      nowMs - (oldest?.startMs ?? nowMs) >= this.#thresholdMs || nowMs - this.#lastEndMs <= periodMs
    );
  }
}
