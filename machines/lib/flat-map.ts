/** Equivalent to `items.flatMap(expand)`, which V8 does not optimize. Use it on the request path. */
export function flatMap<T, U>(items: readonly T[], expand: (item: T) => readonly U[]): U[] {
  const result: U[] = [];
  for (const item of items) {
    for (const value of expand(item)) result.push(value);
  }
  return result;
}
