import { expect } from 'chai';
import { benchRefine } from '../../bench/refine.ts';

describe('benchRefine()', () => {
  it('plans a warm-up for every moving task', async () => {
    const limits = { warmSeconds: 0, measureSeconds: 0 };
    const results = [];
    for (const oneMovesIn of [0, 10, 1]) {
      const benchCase = { members: 20, tasks: 100, oneMovesIn };
      const { moving, check, anewUs, reportUs } = await benchRefine(benchCase, limits);
      expect(Math.min(anewUs, reportUs)).to.be.above(0);
      results.push([moving, check]);
    }
    expect(results).to.deep.equal([
      [0, 0],
      [10, 10],
      [100, 100],
    ]);
  });
});
