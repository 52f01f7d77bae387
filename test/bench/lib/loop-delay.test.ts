import { expect } from 'chai';
import { measureLoopBlocking, parseSchedstat } from '../../../bench/lib/loop-delay.ts';

describe('measureLoopBlocking()', () => {
  it('reports how long the work blocked the event loop', async () => {
    const { p50, ownP95, ownMax, idleP50 } = await measureLoopBlocking(5, {
      before: async () => {},
      work: async () => work(10),
    });

    expect(p50).to.be.at.least(2);
    expect(ownP95).to.be.within(2, ownMax);
    expect(idleP50).to.be.below(p50);
  });

  it('excludes time spent waiting for a CPU from ownP95 and ownMax', async () => {
    let [cpuMs, waitedMs] = [0, 0];
    const times = {
      read: () => parseSchedstat(`${cpuMs * 1e6} ${waitedMs * 1e6} 7\n`, cpuMs + waitedMs),
      close() {},
    };
    const { ownP95, ownMax } = await measureLoopBlocking(
      4,
      {
        before: async () => {},
        async work() {
          cpuMs += 21;
          waitedMs += 80;
        },
      },
      times,
    );

    // The meter subtracts its sampling interval of 1 ms.
    expect({ ownP95, ownMax }).to.deep.equal({ ownP95: 20, ownMax: 20 });
  });
});

/** Uses roughly `ms` of CPU time (within a factor of two), regardless of the machine's load. */
function work(ms: number): void {
  for (let i = 0, x = 1; i < ms * 1e6 || x === 0; i++) x = (Math.imul(x, 1_664_525) + i) | 1;
}
