import { expect } from 'chai';
import { createMetrics } from '../../src/observe/metrics.ts';
import { ManualClock } from '../support/manual-clock.ts';
import { AdminFixture } from '../support/server/admin-fixture.ts';
import { parseSamples } from '../support/server/metric-samples.ts';

function setUp() {
  const clock = new ManualClock();
  const metrics = createMetrics({ processMetrics: false, clock });
  const view = new AdminFixture().groups.get('orders');
  metrics.watchGroups((groupId) => (groupId === 'unloaded' ? undefined : view));
  const nonZero = async () =>
    Object.fromEntries(
      Object.entries(parseSamples(await metrics.text())).filter(
        ([series, value]) => /^headgate_(group|warmup)_/.test(series) && value !== 0,
      ),
    );
  return { clock, groups: metrics.groups, nonZero };
}

describe('group metrics', () => {
  it('report the longest time in each state, which other commits do not reset', async () => {
    const { clock, groups, nonZero } = setUp();
    groups.groupChanged('a', 'NotReady');
    await clock.advance(5_000);
    groups.groupChanged('a', 'NotReady');
    groups.groupChanged('b', 'NotReady');
    await clock.advance(2_000);
    expect(await nonZero()).to.include({ 'headgate_group_state_max_seconds{state="NotReady"}': 7 });
    groups.groupChanged('a', 'Stable');
    expect(await nonZero()).to.include({ 'headgate_group_state_max_seconds{state="NotReady"}': 2 });
  });

  it('time a rebalance across Assigning and Reconciling, and count waiting tasks', async () => {
    const { clock, groups, nonZero } = setUp();
    for (const state of ['Assigning', 'Stable', 'Assigning', 'Reconciling', 'Assigning'] as const) {
      groups.groupChanged('a', state);
      await clock.advance(1_000);
    }
    expect(await nonZero()).to.deep.equal({
      'headgate_group_state_max_seconds{state="Assigning"}': 1,
      headgate_group_rebalancing_max_seconds: 3,
      'headgate_warmup_tasks{status="warmup"}': 1,
      'headgate_warmup_tasks{status="ownerGone"}': 1,
    });
  });

  it('ignore deleted and unloaded groups, and the warm-ups of empty ones', async () => {
    const { clock, groups, nonZero } = setUp();
    for (const id of ['deleted', 'unloaded', 'empty']) groups.groupChanged(id, 'Reconciling');
    groups.groupChanged('deleted', 'Dead');
    groups.groupChanged('empty', 'Empty');
    await clock.advance(1_000);
    expect(await nonZero()).to.deep.equal({ 'headgate_group_state_max_seconds{state="Empty"}': 1 });
  });
});
