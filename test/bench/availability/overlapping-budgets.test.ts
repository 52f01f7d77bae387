import { expect } from 'chai';
import { FIRST_OVERLAPPING_SEED } from '../../../bench/availability/random/generate-case.ts';
import { checkOverlappingBudgets } from '../../../bench/availability/random/overlapping/budgets.ts';
import { enforceBudgets } from '../../search/search-applications.ts';
import { Tally } from '../../search/tally.ts';
import type { Excuses } from '../../support/exceptions.ts';

/** Returns successive cases, of which the first has all the excuses. */
function cases(length: number, excuses: Excuses): Map<number, Excuses> {
  return new Map(
    Array.from({ length }, (_, index) => [FIRST_OVERLAPPING_SEED + index, index ? {} : excuses]),
  );
}

describe('the budgets of overlapping faults', () => {
  it('give a short search the budget of 20 cases', () => {
    for (const id of ['lostHeadgateNode', 'unpolledGrant'] as const) {
      expect(() => checkOverlappingBudgets(cases(5, { [id]: 7 }))).not.to.throw();
      expect(() => checkOverlappingBudgets(cases(20, { [id]: 8 }))).to.throw(
        `${id} was excused 8 times, and its budget is 7. Seeds: ${FIRST_OVERLAPPING_SEED} (8)`,
      );
    }
  });

  it('grow with the length of a search', () => {
    expect(() => checkOverlappingBudgets(cases(40, { sessionTimeout: 26 }))).not.to.throw();
    expect(() => checkOverlappingBudgets(cases(40, { sessionTimeout: 27 }))).to.throw('is 26');
  });

  it('allow no excuse that is not listed', () => {
    expect(() => checkOverlappingBudgets(cases(20, { gatewayFailure: 1 }))).to.throw('is 0');
  });

  it('fail a search that exceeds one, with a command that also replays its void batches', () => {
    const tally = new Tally();
    enforceBudgets(FIRST_OVERLAPPING_SEED, cases(5, { lateWrite: 42 }), tally);
    expect(tally.hasFailures).to.equal(false);
    enforceBudgets(FIRST_OVERLAPPING_SEED - 5, cases(5, { lateWrite: 90 }), tally);
    expect(tally.format()).to.contain(
      `replay: npm run search -- --applications 10 --seed ${FIRST_OVERLAPPING_SEED - 5}`,
    );
  });
});
