/** `TEST_TIMES=3` runs three times as many random scenarios as the default. */
const TIMES = Number(process.env['TEST_TIMES'] ?? 1);

/** Scales the iteration count of a randomized test by `TEST_TIMES`. */
export function times(count: number): number {
  return count * TIMES;
}
