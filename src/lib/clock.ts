import type { Clock } from '../../actors/ports.ts';

/** Node.js fires a timer immediately if its delay exceeds 2^31 - 1 ms, so long waits are split. */
const TIMER_MS_MAX = 2 ** 30;

/** The {@link Clock} backed by Node.js timers. */
export const systemClock: Clock = {
  nowMs: () => Date.now(),
  monotonicMs: () => performance.now(),
  after,
  soon(callback) {
    setImmediate(callback);
  },
};

/** Resolves after `delayMs` have passed on the given clock. The wait cannot be cancelled. */
export function sleep(clock: Pick<Clock, 'after'>, delayMs: number): Promise<void> {
  return new Promise((resolve) => clock.after(delayMs, resolve));
}

function after(delayMs: number, callback: () => void): () => void {
  if (delayMs > TIMER_MS_MAX) {
    let cancel = after(TIMER_MS_MAX, () => {
      cancel = after(delayMs - TIMER_MS_MAX, callback);
    });
    return () => cancel();
  }
  // A Node.js timer can fire a fraction of a millisecond early, so add one millisecond.
  const timer = setTimeout(callback, Math.ceil(delayMs) + 1);
  return () => clearTimeout(timer);
}
