import type { PatternSearch } from '../../../machines/model/patterns.ts';

/** Matches topic names with JavaScript regular expressions, which equal RE2 on simple patterns. */
export function searchNames(
  patterns: readonly string[],
  names: Iterable<string>,
  topicsVersion: number,
): PatternSearch {
  const all = [...names].sort();
  const matches = patterns.map((pattern) => {
    const anchored = new RegExp(`^(?:${pattern})$`);
    return { pattern, topics: all.filter((name) => anchored.test(name)) };
  });
  return { kind: 'found', topicsVersion, matches };
}
