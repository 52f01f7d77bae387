import { expect } from 'chai';
import { systemClock } from '../../src/lib/clock.ts';

const INT_MAX = 2 ** 31 - 1;

describe('systemClock', () => {
  for (const delayMs of [INT_MAX, 10 * INT_MAX, Number.POSITIVE_INFINITY]) {
    it(`after() does not fire early for ${delayMs} ms, which overflows a Node.js timer`, async () => {
      let isCalled = false;
      const cancel = systemClock.after(delayMs, () => {
        isCalled = true;
      });
      await new Promise<void>((resolve) => systemClock.after(5, resolve));
      cancel();
      expect(isCalled).to.equal(false);
    });
  }

  it('after() waits for the full delay and does not fire once cancelled', async () => {
    const startMs = systemClock.monotonicMs();
    let isCalled = false;
    systemClock.after(1, () => {
      isCalled = true;
    })();
    await new Promise<void>((resolve) => systemClock.after(5, resolve));
    expect(systemClock.monotonicMs() - startMs).to.be.at.least(5);
    expect(isCalled).to.equal(false);
  });

  it('soon() runs callbacks in order and defers nested ones to the next iteration', async () => {
    const order: string[] = [];
    const record = (name: string) => () => void order.push(name);
    systemClock.soon(() => {
      order.push('a');
      systemClock.soon(record('after a'));
      setImmediate(record('others'));
    });
    systemClock.soon(record('b'));
    await new Promise<void>((resolve) => systemClock.after(20, resolve));
    expect(order).to.deep.equal(['a', 'b', 'after a', 'others']);
  });

  it('soon() continues after a callback throws', async () => {
    const events: string[] = [];
    const uncaught = process.listeners('uncaughtException');
    process.removeAllListeners('uncaughtException');
    process.once('uncaughtException', (error) => events.push(error.message));
    systemClock.soon(() => {
      throw new Error('thrown');
    });
    systemClock.soon(() => events.push('next'));
    await new Promise<void>((resolve) => systemClock.after(20, resolve));
    for (const listener of uncaught) process.on('uncaughtException', listener);
    expect(events).to.deep.equal(['thrown', 'next']);
  });
});
