import { expect } from 'chai';
import { timeoutExcluding } from './cpu-wait.ts';

describe('timeoutExcluding', () => {
  /** Returns how often the waiting time was read before the timeout expired. */
  async function readsUntilExpiry(growthMs: (read: number) => number) {
    let [reads, waitedMs] = [0, 0];
    const read = () => {
      waitedMs += growthMs(++reads);
      return waitedMs;
    };
    await new Promise<void>((resolve) => timeoutExcluding(read, 2, resolve));
    return reads;
  }

  it('expires after one period if the process did not wait for a CPU', async () => {
    expect(await readsUntilExpiry(() => 0)).to.equal(2);
  });

  it('adds a period for the time that the process waited', async () => {
    expect(await readsUntilExpiry((read) => (read === 2 ? 2 : 0))).to.equal(4);
  });

  it('expires after four periods if the process keeps waiting', async () => {
    expect(await readsUntilExpiry(() => 2)).to.equal(8);
  });
});
