import { constants, PerformanceObserver } from 'node:perf_hooks';

type Period = { readonly startMs: number; endMs: number };

const PERIODS_MAX = 1_000;

/**
 * Records when V8 runs a full garbage collection, from the start of marking. If its helper threads
 * fall behind, the main thread marks objects whenever it allocates, which prolongs any work.
 */
export class FullCollections {
  readonly #periods: Period[] = [];

  constructor() {
    new PerformanceObserver((list) => {
      for (const entry of list.getEntries()) {
        const { kind } = Reflect.get(entry, 'detail') as { kind: number };
        const isEnd = kind === constants.NODE_PERFORMANCE_GC_MAJOR;
        if (!isEnd && kind !== constants.NODE_PERFORMANCE_GC_INCREMENTAL) continue;
        let period = this.#periods.at(-1);
        if (period?.endMs !== Number.POSITIVE_INFINITY) {
          period = { startMs: entry.startTime, endMs: Number.POSITIVE_INFINITY };
          if (this.#periods.push(period) > PERIODS_MAX) this.#periods.shift();
        }
        if (isEnd) period.endMs = entry.startTime + entry.duration;
      }
    }).observe({ type: 'gc' });
  }

  /** The times are those of `performance.now()`. */
  overlap(startMs: number, endMs: number): boolean {
    return this.#periods.some((period) => period.startMs < endMs && period.endMs > startMs);
  }
}
