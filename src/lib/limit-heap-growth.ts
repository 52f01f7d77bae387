import { constants, PerformanceObserver } from 'node:perf_hooks';
import { getHeapStatistics, setFlagsFromString } from 'node:v8';

const GROWTH_PERCENT = 25;
const GROWTH_BYTES_MIN = 48 * 2 ** 20;
/** With this flag value, V8 chooses the growth from the allocation rate. */
const AUTOMATIC = 0;

/**
 * Makes V8 run a full collection when the heap has grown by a quarter or by 48 MiB, whichever is
 * more. V8's default allows up to four times the live size, which wastes memory in a large fleet.
 * A fixed percentage would instead make a small heap collect too often. A heap below 48 MiB keeps
 * the default, which is tighter when little is allocated.
 */
export function limitHeapGrowth(): void {
  new PerformanceObserver((list) => {
    const hasFullCollection = list
      .getEntries()
      .some(
        (entry) =>
          (Reflect.get(entry, 'detail') as { kind: number }).kind ===
          constants.NODE_PERFORMANCE_GC_MAJOR,
      );
    if (!hasFullCollection) return;
    const percent = Math.round((100 * GROWTH_BYTES_MIN) / getHeapStatistics().used_heap_size);
    const growth = percent > 100 ? AUTOMATIC : Math.max(GROWTH_PERCENT, percent);
    // V8 reads this flag at the end of each full collection, so the value applies after the next.
    setFlagsFromString(`--heap-growing-percent=${growth}`);
  }).observe({ type: 'gc' });
}
