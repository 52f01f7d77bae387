import type { Clock } from '../../actors/ports.ts';

/** The default of `metadata.max.age.ms` in Kafka's clients. */
const MAX_AGE_MS = 300_000;
const ENTRIES_MAX = 100_000;

/** Caches coordinator and leader lookups for a limited time. A full cache is simply cleared. */
export class LookupCache<T> {
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  readonly #entries = new Map<string, { readonly value: T; readonly expiresAtMs: number }>();
  readonly #maxAgeMs: number;

  constructor(clock: Pick<Clock, 'monotonicMs'>, maxAgeMs = MAX_AGE_MS) {
    this.#maxAgeMs = maxAgeMs;
    this.#clock = clock;
  }

  get(key: string): T | undefined {
    const entry = this.#entries.get(key);
    return entry && this.#clock.monotonicMs() < entry.expiresAtMs ? entry.value : undefined;
  }

  set(key: string, value: T): void {
    if (this.#entries.size >= ENTRIES_MAX) this.#entries.clear();
    this.#entries.set(key, { value, expiresAtMs: this.#clock.monotonicMs() + this.#maxAgeMs });
  }

  delete(key: string): void {
    this.#entries.delete(key);
  }
}
