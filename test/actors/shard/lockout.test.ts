import { expect } from 'chai';
import { joinHeartbeat } from '../../support/actors/harness.ts';
import { acknowledge, harnessOnFaultyLog } from '../../support/actors/harness-on-faulty-log.ts';
import { idleHeartbeat } from '../../support/machines/idle-heartbeat.ts';
import { ManualClock } from '../../support/manual-clock.ts';

const OUTAGE_MS = 200_000;

describe('a shard whose clients cannot authenticate', () => {
  it('removes no member until one session timeout after the outage', async () => {
    const clock = new ManualClock();
    const endMs = clock.monotonicMs() + OUTAGE_MS;
    const msSinceLockout = () => Math.max(0, clock.monotonicMs() - endMs);
    const { harness } = await harnessOnFaultyLog({ clock, overrides: { msSinceLockout } });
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
});
