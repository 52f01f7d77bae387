import type { Clock } from '../../actors/ports.ts';

/** Waits for `work`, or resolves to undefined after `timeoutMs`. The work is not cancelled. */
export async function withTimeout<T>(
  clock: Pick<Clock, 'after'>,
  timeoutMs: number,
  work: Promise<T>,
): Promise<T | undefined> {
  return new Promise((resolve, reject) => {
    const cancelTimer = clock.after(timeoutMs, () => resolve(undefined));
    work.then(resolve, reject).finally(cancelTimer);
  });
}
