import { times } from './times.ts';

/** `TEST_SEED` replays one scenario. */
const replayed = process.env['TEST_SEED'];

/** The seed of every property test, and the first seed of every series of scenarios. */
export const SEED = Number(replayed ?? 1);
if (!Number.isSafeInteger(SEED)) throw new Error(`TEST_SEED must be an integer, not "${replayed}"`);

/**
 * True when a single seed is replayed. Assertions over a whole batch of seeds do not apply then.
 */
export const isReplay = replayed !== undefined;

/**
 * Returns the seeds from 1 to `count`, scaled by {@link times}, or only `TEST_SEED` if it is set.
 */
export function seeds(count: number): readonly number[] {
  if (replayed !== undefined) return [SEED];
  return Array.from({ length: times(count) }, (_, index) => index + 1);
}
