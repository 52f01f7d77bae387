/** Limits how often a search of overlapping faults may use each excuse, so that a regression cannot hide behind one. */

import { ExcuseBudget } from '../../../../test/model/excuse-budget.ts';
import type { Excuses } from '../../../../test/support/exceptions.ts';

const RATE_CASES = 20;

/**
 * The uses of each excuse in the 20 cases of the published search, which the README describes. That
 * search was judged without `lostHeadgateNode` and `unpolledGrant`, and had one failure of each kind.
 * An excuse that is not listed must not be used at all.
 */
const PUBLISHED_COUNTS: Readonly<Excuses> = {
  disconnectTimeout: 2,
  lateWrite: 42,
  lostHeadgateNode: 1,
  noMetadata: 0,
  removedMemberRuns: 23,
  revocationTimeout: 0,
  sessionTimeout: 4,
  takeoverTimeout: 44,
  unpolledGrant: 1,
};

/** A rate must allow for chance. One fault strikes all five groups of a batch, so it can add five uses. */
function rateOf(publishedCount: number): number {
  return 2 * publishedCount + 5;
}

/**
 * @param bySeed The excuses of each case that was judged. Fewer than 20 cases get the budget of 20.
 * @throws If an excuse was used more often than its budget allows.
 */
export function checkOverlappingBudgets(bySeed: ReadonlyMap<number, Readonly<Excuses>>): void {
  const scale = Math.max(1, bySeed.size / RATE_CASES);
  const limits = Object.entries(PUBLISHED_COUNTS).map(([id, count]) => [
    id,
    Math.floor(scale * rateOf(count)),
  ]);
  const budget = new ExcuseBudget(Number.POSITIVE_INFINITY, Object.fromEntries(limits));
  for (const [seed, excuses] of bySeed) budget.add(seed, excuses);
  budget.check("Read those seeds' journals in the logs.");
}
