import type { Life, Step } from './life.ts';

/**
 * Removes steps from a failing life until it needs each one that is left. A life takes minutes, so
 * each round tries every single removal at the same time, and then all that have worked together.
 *
 * @param fail Returns for each of the lives whether it still fails.
 */
export async function shrinkLife(
  life: Life,
  fail: (lives: readonly Life[]) => Promise<readonly boolean[]>,
): Promise<Life> {
  const without = (...removed: readonly Step[]): Life => ({
    ...life,
    steps: life.steps.filter((step) => !removed.includes(step)),
  });
  // The last step is the one that fails.
  const candidates = life.steps.slice(0, -1);
  if (candidates.length === 0) return life;
  const stillFails = await fail(candidates.map((step) => without(step)));
  const needless = candidates.filter((_, index) => stillFails[index]);
  if (needless.length === 0) return life;
  const [failsWithoutAll] = needless.length === 1 ? [true] : await fail([without(...needless)]);
  return shrinkLife(without(...needless.slice(0, failsWithoutAll ? undefined : 1)), fail);
}
