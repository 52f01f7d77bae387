/** Limits how often random drains may use each exception, in the tests and in the search. */

import type { ExceptionId, Excuses } from '../support/exceptions.ts';
import { ExcuseBudget } from './excuse-budget.ts';

export const USUAL_SEEDS = 40;
export const EXTENDED_SEEDS = 400;
const RATE_SEEDS = 1_000;

type Budgets = readonly [usual: number, extended: number, rate: number];

/**
 * The budgets of the usual and the extended seeds are their counts plus at most a quarter. The rate
 * applies to any 1,000 seeds, so it must allow for chance: it is twice the average of 3,000
 * seeds, plus 10.
 */
const BUDGETS: { readonly [Id in ExceptionId]?: Budgets } = {
  busyReceiver: [2, 4, 14],
  crowdedReplica: [0, 3, 22],
  deadOwner: [0, 2, 12],
  grantedTaskFellBehind: [0, 5, 34],
  longDrain: [0, 5, 22],
  memberDown: [119, 1_124, 4_389],
  outdatedReplica: [0, 0, 13],
  overtakenStandby: [3, 8, 35],
  receiverBeganToDrain: [0, 0, 10],
  reopenedStandby: [2, 2, 16],
  standbyMadeWay: [0, 5, 39],
  unreportedStandby: [0, 0, 29],
  warmupTimeout: [0, 52, 162],
};

/**
 * @param bySeed The excuses of each drain that has run. Fewer than 1,000 drains get the budget of 1,000.
 * @throws If an exception was used more often than one of its budgets allows.
 */
export function checkDrainBudgets(bySeed: ReadonlyMap<number, Readonly<Excuses>>): void {
  const check = (lastSeed: number, limitOf: (budgets: Budgets) => number): void => {
    const limits = Object.entries(BUDGETS).map(([id, budgets]) => [id, limitOf(budgets)]);
    const budget = new ExcuseBudget(lastSeed, Object.fromEntries(limits));
    for (const [seed, excuses] of bySeed) budget.add(seed, excuses);
    budget.check();
  };
  check(USUAL_SEEDS, ([usual]) => usual);
  check(EXTENDED_SEEDS, ([, extended]) => extended);
  const scale = Math.max(1, bySeed.size / RATE_SEEDS);
  check(Number.POSITIVE_INFINITY, ([, , rate]) => Math.floor(scale * rate));
}
