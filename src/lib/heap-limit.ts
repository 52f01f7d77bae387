import { getHeapSpaceStatistics, getHeapStatistics } from 'node:v8';

const MIB = 2 ** 20;
/** The rest of the heap holds requests in flight, caches and garbage. */
const GROUP_STATE_SHARE = 0.4;
const SAFE_BUDGET_SHARE = 0.6;
/** V8 collects before garbage takes half of the free heap, so most of this share is live. */
const NEARLY_FULL_SHARE = 0.75;
/** A process can run on a few percent of its old generation, so a lower share would refuse stores that fit. */
const EXHAUSTED_SHARE = 0.98;

/**
 * Returns the part of the heap limit that long-lived objects can use. V8 reports only the sum of both
 * generations. It keeps the young one below a tenth of that, unless a flag shrinks the old one.
 */
export function oldGenerationBytesMax(
  { execArgv, env }: Pick<NodeJS.Process, 'execArgv' | 'env'> = process,
  limitBytes = getHeapStatistics().heap_size_limit,
): number {
  // The last flag wins, the command line overrides the variable, and a percentage overrides a size.
  const flags = [env['NODE_OPTIONS'] ?? '', ...execArgv].join(' ').replaceAll('_', '-');
  if (flags.includes('-max-old-space-size-percentage')) return limitBytes;
  const mebibytes = Number([...flags.matchAll(/-max-old-space-size="?(\d+)/g)].at(-1)?.[1]);
  return mebibytes > 0 ? Math.min(mebibytes * MIB, limitBytes) : limitBytes;
}

/** The default of `group.state.max.bytes`. */
export function defaultGroupStateBytesMax(): number {
  return Math.floor(GROUP_STATE_SHARE * oldGenerationBytesMax());
}

/** Returns a message if groups could exhaust the heap without exceeding this budget. */
export function findOversizedBudget(budgetBytes: number): string | undefined {
  const limitBytes = oldGenerationBytesMax();
  if (budgetBytes <= SAFE_BUDGET_SHARE * limitBytes) return undefined;
  return `group.state.max.bytes is ${budgetBytes}, which is too large to protect a heap of ${limitBytes} bytes. Lower it, or raise the heap limit with --max-old-space-size.`;
}

/**
 * Returns a warning well before `findHeapShortage` refuses a load. It counts the young generation too,
 * because one collection can promote enough of that to end the process between two checks.
 */
export function findHeapPressure(): string | undefined {
  const usedBytes = getHeapStatistics().used_heap_size;
  const oldBytesMax = oldGenerationBytesMax();
  if (usedBytes < NEARLY_FULL_SHARE * oldBytesMax) return undefined;
  return `The heap is filling up while groups load, with ${usedBytes} of ${oldBytesMax} bytes in use. The process may run out of memory. Raise the limit with --max-old-space-size.`;
}

/** Returns a message if the heap is so full that loading more groups could end the process. */
export function findHeapShortage(): string | undefined {
  const { used_heap_size: usedBytes, heap_size_limit: limitBytes } = getHeapStatistics();
  const oldBytes = getHeapSpaceStatistics()
    .filter(({ space_name: name }) => !name.startsWith('new_'))
    .reduce((total, space) => total + space.space_used_size, 0);
  const oldBytesMax = oldGenerationBytesMax();
  if (usedBytes < NEARLY_FULL_SHARE * limitBytes && oldBytes < EXHAUSTED_SHARE * oldBytesMax)
    return undefined;
  return `The heap is nearly full, with ${usedBytes} of ${oldBytesMax} bytes in use. Start more instances, or raise the limit with --max-old-space-size.`;
}
