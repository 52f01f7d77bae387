/**
 * Suggests a correction for a misspelled name, ignoring case.
 *
 * If exactly one name equals the input with a dotted prefix added, returns that name. Otherwise
 * returns the first name with the smallest edit distance, or undefined if that distance exceeds a
 * third of the input's length.
 */
export function nearestName(input: string, names: readonly string[]): string | undefined {
  const completions = names.filter((name) => `.${name}`.endsWith(`.${input.toLowerCase()}`));
  if (completions.length === 1) return completions[0];
  let best: string | undefined;
  let bestDistance = Math.floor(input.length / 3) + 1;
  for (const name of names) {
    // The length difference is a lower bound on the distance and rules out most names cheaply.
    if (Math.abs(name.length - input.length) >= bestDistance) continue;
    const distance = editDistance(input.toLowerCase(), name.toLowerCase());
    if (distance < bestDistance) {
      best = name;
      bestDistance = distance;
    }
  }
  return best;
}

/** Counts insertions, deletions, substitutions and adjacent swaps (optimal string alignment). */
export function editDistance(from: string, to: string): number {
  let beforeLast: number[] = [];
  let last = Array.from({ length: to.length + 1 }, (_, index) => index);
  for (let row = 1; row <= from.length; row++) {
    const current = [row];
    for (let column = 1; column <= to.length; column++) {
      const same = from[row - 1] === to[column - 1];
      let distance = Math.min(
        (last[column] ?? 0) + 1,
        (current[column - 1] ?? 0) + 1,
        (last[column - 1] ?? 0) + (same ? 0 : 1),
      );
      const swapped = from[row - 1] === to[column - 2] && from[row - 2] === to[column - 1];
      if (row > 1 && column > 1 && swapped) {
        distance = Math.min(distance, (beforeLast[column - 2] ?? 0) + 1);
      }
      current.push(distance);
    }
    beforeLast = last;
    last = current;
  }
  return last[to.length] ?? 0;
}
