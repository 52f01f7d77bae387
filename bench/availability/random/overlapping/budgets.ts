/** Limits how often a search of overlapping faults may use each excuse, so that a regression cannot hide behind one. */

import { checkSearchBudgets } from '../../../../test/model/excuse-budget.ts';
import type { Excuses } from '../../../../test/support/exceptions.ts';

const PUBLISHED_CASES = 20;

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

/** @throws If the cases that were judged have used an excuse more often than its budget allows. */
export function checkOverlappingBudgets(bySeed: ReadonlyMap<number, Readonly<Excuses>>): void {
  checkSearchBudgets(PUBLISHED_CASES, PUBLISHED_COUNTS, bySeed);
}
