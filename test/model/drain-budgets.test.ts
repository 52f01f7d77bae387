import { expect } from 'chai';
import { MODELS, searchModels } from '../search/search-models.ts';
import { Tally } from '../search/tally.ts';
import { checkDrainBudgets } from './drain-budgets.ts';

/** Returns successive drains, of which every `period`-th is long. */
function drains(firstSeed: number, length: number, period: number) {
  const excusesOf = (index: number) => (index % period === 0 ? { longDrain: 1 } : {});
  return new Map(Array.from({ length }, (_, index) => [firstSeed + index, excusesOf(index)]));
}

describe('the budgets of random drains', () => {
  it('limit the usual seeds, the extended ones and all others', () => {
    for (const [firstSeed, length] of [
      [1, 1],
      [41, 10],
      [401, 100],
    ] as const)
      expect(() => checkDrainBudgets(drains(firstSeed, length, 1))).to.throw(
        `longDrain was excused ${length} times`,
      );
  });

  it('grow with the length of a search', () => {
    expect(() => checkDrainBudgets(drains(401, 20_000, 200))).not.to.throw();
    expect(() => checkDrainBudgets(drains(401, 20_000, 20))).to.throw('longDrain');
  });

  it('fail a search that exceeds one, with the command that replays it', async () => {
    const tally = new Tally();
    const limits = { firstSeed: 5_000, count: 2, durationMs: Number.POSITIVE_INFINITY };
    await searchModels(['drains'], limits, tally, { ...MODELS, drains: () => ({ standalone: 1 }) });
    expect(tally.format().split('\n')).to.deep.equal([
      'drains: 2 run, 1 failed',
      '  excused: standalone (2)',
      '  replay: npm run search -- --models drains --seed 5000 --seeds 2',
    ]);
  });
});
