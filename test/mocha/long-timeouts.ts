// Lengthens every timeout of Mocha in a job with low priority, which gets little CPU at times.
// The timeouts of such a job catch hangs, and state no promise.

import Mocha from 'mocha';
import { TIMEOUT_FACTOR } from '../support/wait-for.ts';

const { prototype } = Mocha.Runnable;
const timeout: (this: Mocha.Runnable, ...args: never[]) => unknown = prototype.timeout;

// Mocha's option would not reach the tests and hooks that set a timeout of their own.
Object.assign(prototype, {
  timeout(this: Mocha.Runnable, ...args: never[]): unknown {
    const result = timeout.apply(this, args);
    return typeof result === 'number' ? result * TIMEOUT_FACTOR : result;
  },
});
