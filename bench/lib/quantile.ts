/** Returns a quantile (0.5 is the median) rounded to two decimals, or 0 if there are no values. */
export function quantile(values: readonly number[], fraction: number): number {
  const sorted = values.toSorted((a, b) => a - b);
  return Number((sorted[Math.floor((sorted.length - 1) * fraction)] ?? 0).toFixed(2));
}
