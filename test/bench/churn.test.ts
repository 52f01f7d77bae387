import { expect } from 'chai';
import { benchChurn } from '../../bench/churn.ts';

describe('benchChurn()', () => {
  it('replaces a member in every group and measures heartbeat latency', async () => {
    const load = { groups: 2, members: 4, tasks: 20, bystanders: 10, beatsPerSecond: 50 };
    const result = await benchChurn({ ...load, seconds: 1, rounds: 1 });
    expect(result.assignments).to.be.within(2, 4);
    expect(result.assignments).to.equal(result.events * load.groups);
    expect(result.churnP99Ms).to.be.above(0);
  });
});
