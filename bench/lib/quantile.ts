/** The value that a share of all values do not exceed, to two places; 0 where there are none. */
export function quantile(values: readonly number[], fraction: number): number {
  const sorted = values.toSorted((a, b) => a - b);
  return Number((sorted[Math.floor((sorted.length - 1) * fraction)] ?? 0).toFixed(2));
}
