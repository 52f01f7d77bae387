import { expect } from 'chai';
import { ClusterMonitor } from '../../src/upstream/cluster-monitor.ts';
import { ManualClock } from '../support/manual-clock.ts';

const POLL_MS = 1_000;

describe('the monitor of a cluster whose brokers stop responding', () => {
  /** Returns a monitor whose first poll has just begun, and is answered after `delayMs`. */
  async function polling(delayMs: number) {
    const clock = new ManualClock();
    const delaysMs = [0, delayMs];
    const ignore = async () => {};
    const refresh = async () => {
      const ms = delaysMs.shift();
      if (ms) await new Promise<void>((resolve) => clock.after(ms, resolve));
    };
    const monitor = new ClusterMonitor({
      pool: { refresh, useStoredBrokers: ignore, connectAll: ignore, probeAll: ignore },
      clusterMap: { clusterId: null, aliveIds: [] },
      clock,
      log: { info: ignore, warn: ignore },
    } as never);
    await monitor.connect(true);
    void monitor.run(POLL_MS, ignore);
    await clock.advance(POLL_MS);
    return { clock, monitor };
  }

  it('reports an outage before the poll has failed on every broker, and dates its end', async () => {
    const { clock, monitor } = await polling(60_000);
    await clock.advance(11_000);
    expect(monitor.msSinceAllBrokersDown).to.equal(0);
    await clock.advance(54_000);
    expect(monitor.msSinceAllBrokersDown).to.equal(5_000);
  });

  it('takes a slow poll for no outage', async () => {
    const { clock, monitor } = await polling(9_000);
    for (const ms of [8_000, 20_000]) {
      await clock.advance(ms);
      expect(monitor.msSinceAllBrokersDown).to.equal(Number.POSITIVE_INFINITY);
    }
  });
});
