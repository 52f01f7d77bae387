import { expect } from 'chai';
import {
  CONNECTION_FAILURE,
  LOGIN_FAILURE,
  monitorCluster,
  POLL_MS,
} from '../support/gateway/monitor-cluster.ts';
import { ManualClock } from '../support/manual-clock.ts';

describe('the monitor of a cluster whose brokers stop responding', () => {
  /** Returns a monitor whose first poll has just begun, and is answered after `delayMs`. */
  async function polling(delayMs: number) {
    const clock = new ManualClock();
    const cluster = await monitorCluster(clock);
    cluster.delaysMs.push(delayMs);
    await clock.advance(POLL_MS);
    return { clock, cluster, monitor: cluster.monitor };
  }

  it('reports an outage before the poll has failed on every broker, and dates its end', async () => {
    const { clock, monitor } = await polling(60_000);
    await clock.advance(11_000);
    expect(monitor.msSinceAllBrokersDown).to.equal(0);
    await clock.advance(54_000);
    expect(monitor.msSinceAllBrokersDown).to.equal(5_000);
  });

  it('reports no outage after a first contact that succeeded', async () => {
    const { monitor } = await polling(0);
    const never = Number.POSITIVE_INFINITY;
    expect(monitor.latestOutage).to.deep.equal({
      beganMsAgo: never,
      endedMsAgo: never,
      isLockedOut: false,
    });
  });

  it('keeps the start of an outage when the unanswered poll and later polls fail', async () => {
    const { clock, cluster, monitor } = await polling(30_000);
    cluster.failure = CONNECTION_FAILURE;
    cluster.delaysMs.push(0, 30_000);
    for (const beganMsAgo of [15_000, 40_000, 65_000]) {
      await clock.advance(25_000);
      expect(monitor.latestOutage).to.deep.equal({ beganMsAgo, endedMsAgo: 0, isLockedOut: false });
    }
  });

  it('remembers the start and the cause of an outage until the next one', async () => {
    const { clock, cluster, monitor } = await polling(0);
    cluster.failure = LOGIN_FAILURE;
    await clock.advance(5_000);
    cluster.failure = undefined;
    cluster.delaysMs.push(0, 20_000);
    const outages = [];
    for (const ms of [3_000, 10_000, 10_000]) {
      await clock.advance(ms);
      outages.push(monitor.latestOutage);
    }
    expect(outages).to.deep.equal([
      { beganMsAgo: 7_000, endedMsAgo: 2_000, isLockedOut: true },
      { beganMsAgo: 1_000, endedMsAgo: 0, isLockedOut: false },
      { beganMsAgo: 11_000, endedMsAgo: 1_000, isLockedOut: false },
    ]);
  });

  it('takes a slow poll for no outage', async () => {
    const { clock, monitor } = await polling(9_000);
    for (const ms of [8_000, 20_000]) {
      await clock.advance(ms);
      expect(monitor.msSinceAllBrokersDown).to.equal(Number.POSITIVE_INFINITY);
    }
  });
});
