// Lengthens every timeout of Mocha in a job with low priority, which may get little CPU for minutes.
// Such a job only computes, so its timeouts catch hangs and state no promise.

import Mocha from 'mocha';

const FACTOR = 20;
const { prototype } = Mocha.Runnable;
const timeout: (this: Mocha.Runnable, ...args: never[]) => unknown = prototype.timeout;

// Mocha's option would not reach the tests and hooks that set a timeout of their own.
Object.assign(prototype, {
  timeout(this: Mocha.Runnable, ...args: never[]): unknown {
    const result = timeout.apply(this, args);
    return typeof result === 'number' ? result * FACTOR : result;
  },
});
