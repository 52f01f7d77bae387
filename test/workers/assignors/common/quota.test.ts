import { expect } from 'chai';
import { Quota } from '../../../../workers/assignors/common/quota.ts';
import { fc } from '../../../support/fast-check.ts';

describe('Quota', () => {
  it('divides tasks evenly regardless of the order in which members receive them', async () => {
    await fc.assert(
      fc.property(
        fc.integer({ min: 1, max: 6 }),
        fc.nat({ max: 20 }),
        fc.iterator(fc.nat(), { minLength: Number.POSITIVE_INFINITY }),
        (memberCount, taskCount, choices) => {
          const quota = new Quota(taskCount, memberCount);
          const counts: number[] = Array(memberCount).fill(0);
          for (let left = taskCount; left > 0; left--) {
            const open = [...counts.keys()].filter((m) => (counts[m] ?? 0) < quota.limit);
            const member = open[Number(choices.next().value) % open.length] as number;
            const count = (counts[member] ?? 0) + 1;
            counts[member] = count;
            quota.recordCount(count);
          }
          const ceilings = taskCount % memberCount;
          const floor = Math.floor(taskCount / memberCount);
          const even = [...counts.keys()].map((m) => floor + (m < ceilings ? 1 : 0));
          expect(counts.toSorted((a, b) => b - a)).to.deep.equal(even);
        },
      ),
    );
  });

  it('has a limit of 0 without members, and lowers the limit when a task is removed', () => {
    expect(new Quota(5, 0).limit).to.equal(0);
    const quota = new Quota(5, 2);
    quota.removeTask();
    expect(quota.limit).to.equal(2);
  });
});
