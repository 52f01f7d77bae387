import type { Clock } from '../../actors/ports.ts';

export type HedgeOptions<Target, Result> = {
  readonly clock: Pick<Clock, 'after'>;
  readonly attempt: (target: Target) => Promise<Result>;
  /** Called for a target whose attempt is still running after the hedging delay. */
  readonly onSlow: (target: Target) => void;
  /** Releases a result that arrives after another attempt has succeeded. */
  readonly discard?: ((result: Result) => void) | undefined;
};

export const HEDGE_DELAY_MS = 1_000;
/** Limits the extra load on the cluster when a request is slow on every broker. */
const CONCURRENT_ATTEMPTS_MAX = 3;

/**
 * Tries the targets in order and returns the first result. The next attempt starts when one fails
 * or has run for a second. Attempts are not cancelled, so each needs its own deadline.
 *
 * @throws AggregateError with the errors in target order, if every attempt fails.
 */
export function hedge<Target, Result>(
  targets: readonly Target[],
  { clock, attempt, onSlow, discard }: HedgeOptions<Target, Result>,
): Promise<Result> {
  return new Promise((resolve, reject) => {
    const errors: unknown[] = [];
    let started = 0;
    let running = 0;
    let hasResult = false;

    function startNext(): void {
      if (hasResult || running >= CONCURRENT_ATTEMPTS_MAX) return;
      const target = targets[started];
      if (target !== undefined) void run(target, started++);
      else if (running === 0) reject(new AggregateError(errors));
    }

    async function run(target: Target, index: number): Promise<void> {
      running += 1;
      const cancelTimer = clock.after(HEDGE_DELAY_MS, () => {
        onSlow(target);
        startNext();
      });
      try {
        const result = await attempt(target);
        if (hasResult) discard?.(result);
        hasResult = true;
        resolve(result);
      } catch (error) {
        errors[index] = error;
      }
      cancelTimer();
      running -= 1;
      startNext();
    }

    startNext();
  });
}
