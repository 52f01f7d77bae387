import { getHeapStatistics } from 'node:v8';

/** The rest of the heap holds requests in flight, caches and garbage. */
const GROUP_STATE_SHARE = 0.4;
const SAFE_BUDGET_SHARE = 0.6;
/** V8 collects before garbage takes half of the free heap, so most of this share is live. */
const NEARLY_FULL_SHARE = 0.75;

/** The default of `group.state.max.bytes`. */
export function defaultGroupStateBytesMax(): number {
  return Math.floor(GROUP_STATE_SHARE * getHeapStatistics().heap_size_limit);
}

/** Returns a message if groups could exhaust the heap without exceeding this budget. */
export function findOversizedBudget(budgetBytes: number): string | undefined {
  const limitBytes = getHeapStatistics().heap_size_limit;
  if (budgetBytes <= SAFE_BUDGET_SHARE * limitBytes) return undefined;
  return `group.state.max.bytes is ${budgetBytes}, which is too large to protect a heap of ${limitBytes} bytes. Lower it, or raise the heap limit with --max-old-space-size.`;
}

/** Returns a message if the heap is so full that loading more groups could end the process. */
export function findHeapShortage(): string | undefined {
  const { used_heap_size: usedBytes, heap_size_limit: limitBytes } = getHeapStatistics();
  if (usedBytes < NEARLY_FULL_SHARE * limitBytes) return undefined;
  return `The heap is nearly full, with ${usedBytes} of ${limitBytes} bytes in use. Start more instances, or raise the limit with --max-old-space-size.`;
}
