import { times } from './times.ts';

/** `TEST_SEED` replays one scenario. */
const replayed = process.env['TEST_SEED'];

/**
 * True when a single seed is replayed. Assertions over a whole batch of seeds do not apply then.
 */
export const isReplay = replayed !== undefined;

/**
 * Returns the seeds from 1 to `count`, scaled by {@link times}, or only `TEST_SEED` if it is set.
 */
export function seeds(count: number): readonly number[] {
  if (replayed !== undefined) return [Number(replayed)];
  return Array.from({ length: times(count) }, (_, index) => index + 1);
}
