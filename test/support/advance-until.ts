import type { ManualClock } from './manual-clock.ts';

/**
 * Advances the clock in steps until the condition holds. Use it when the code under test alternates
 * between real sockets and fake timers.
 */
export async function advanceUntil(
  clock: ManualClock,
  condition: () => boolean,
  stepMs: number,
): Promise<void> {
  while (!condition()) await clock.advance(stepMs);
}
