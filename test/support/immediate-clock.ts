import type { Clock } from '../../actors/ports.ts';

/** Runs `soon` callbacks on the real event loop, for tests that need no timers. */
export const immediateClock: Pick<Clock, 'soon'> = {
  soon: (callback) => {
    setImmediate(callback);
  },
};
