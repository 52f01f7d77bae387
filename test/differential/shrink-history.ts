import type { Step } from './history.ts';

/**
 * Minimizes a failing history by removing ever smaller runs of steps (delta debugging). The last
 * step is the one that fails, so it is always kept.
 *
 * @param reproduces Whether the given steps still fail.
 * @param triesMax The maximum number of calls to `reproduces`.
 */
export async function shrinkHistory(
  steps: readonly Step[],
  reproduces: (steps: readonly Step[]) => Promise<boolean>,
  triesMax: number,
): Promise<readonly Step[]> {
  let shortest = steps;
  let tries = 0;
  for (let size = Math.floor(shortest.length / 2); size >= 1;) {
    let dropped = false;
    for (let from = shortest.length - 1 - size; from > -size; from -= size) {
      if (tries++ >= triesMax) return shortest;
      const start = Math.max(0, from);
      const rest = [...shortest.slice(0, start), ...shortest.slice(from + size)];
      if (rest.length === shortest.length || !(await reproduces(rest))) continue;
      shortest = rest;
      dropped = true;
    }
    // Repeat the single-step pass while it helps: one removal can make another step unnecessary.
    if (size > 1) size = Math.floor(size / 2);
    else if (!dropped) size = 0;
  }
  return shortest;
}
