import { expect } from 'chai';
import { Stalls } from '../../../actors/runtime/stalls.ts';
import { fakeReachability } from '../../support/actors/fake-reachability.ts';
import { joinHeartbeat } from '../../support/actors/harness.ts';
import { acknowledge, harnessOnFaultyLog } from '../../support/actors/harness-on-faulty-log.ts';
import { idleHeartbeat } from '../../support/machines/idle-heartbeat.ts';
import { ManualClock } from '../../support/manual-clock.ts';

const OUTAGE_MS = 200_000;

describe('a shard during an outage of the cluster', () => {
  it('removes no member until one session timeout after the outage', async () => {
    const clock = new ManualClock();
    const endMs = clock.monotonicMs() + OUTAGE_MS;
    const msSinceAllBrokersDown = () => Math.max(0, clock.monotonicMs() - endMs);
    const { harness } = await harnessOnFaultyLog({
      clock,
      overrides: { reachability: fakeReachability({ msSinceAllBrokersDown }) },
    });
    const first = await harness.heartbeat(joinHeartbeat('g', 'A'));
    await harness.heartbeat(acknowledge('g', 'A', first));
    await harness.heartbeat(joinHeartbeat('g', 'B'));
    // A is told to revoke tasks, which starts its rebalance timer.
    await harness.heartbeat(idleHeartbeat('g', 'A', first.memberEpoch));
    await clock.advance(OUTAGE_MS + harness.settings.sessionTimeoutMs - 1_000);
    expect(harness.router.view('g')?.group.members.size).to.equal(2);
    await clock.advance(2_000);
    expect(harness.router.view('g')?.group.members.size).to.equal(0);
  });

  it('still defers the removal after a stall at the end of that time', async () => {
    const clock = new ManualClock();
    const endMs = clock.monotonicMs() + OUTAGE_MS;
    const msSinceAllBrokersDown = () => Math.max(0, clock.monotonicMs() - endMs);
    const pauses = new Stalls(clock);
    const { harness } = await harnessOnFaultyLog({
      clock,
      overrides: { reachability: fakeReachability({ msSinceAllBrokersDown }), pauses },
    });
    await harness.heartbeat(joinHeartbeat('g', 'A'));
    await clock.advance(OUTAGE_MS + harness.settings.sessionTimeoutMs - 2_000);
    clock.pause(4_000);
    pauses.record(4_000);
    await clock.advance(1_000);
    expect(harness.router.view('g')?.group.members.size).to.equal(1);
    await clock.advance(5_000);
    expect(harness.router.view('g')?.group.members.size).to.equal(0);
  });

  for (const [upMs, downMs] of [
    [5_000, 5_000],
    [10_000, 35_000],
    [30_000, 5_000],
  ] as const) {
    it(`removes a dead member after a session timeout of service, if the cluster is up for ${upMs} ms and down for ${downMs} ms in turn`, async () => {
      const clock = new ManualClock();
      const periodMs = upMs + downMs;
      // The offset keeps the changes apart from the checks of the timer.
      const startMs = clock.monotonicMs() - 500;
      const msSinceAllBrokersDown = () =>
        Math.max(0, ((clock.monotonicMs() - startMs) % periodMs) - downMs);
      const { harness } = await harnessOnFaultyLog({
        clock,
        overrides: { reachability: fakeReachability({ msSinceAllBrokersDown }) },
      });
      const { sessionTimeoutMs } = harness.settings;
      await harness.heartbeat(joinHeartbeat('g', 'A'));
      await clock.advance(sessionTimeoutMs);
      let servedMs = 0;
      while (harness.router.view('g')?.group.members.size === 1 && servedMs < OUTAGE_MS) {
        await clock.advance(1_000);
        if (msSinceAllBrokersDown() > 0) servedMs += 1_000;
      }
      expect(servedMs).to.be.within(sessionTimeoutMs, sessionTimeoutMs + 10_000);
    });
  }
});
