import { expect } from 'chai';
import { extended } from '../support/extended.ts';
import { seeds } from '../support/seeds.ts';
import { BUDGETS, LONG_BUDGETS } from './budgets.ts';
import { describeExcuses, ExcuseBudget } from './excuse-budget.ts';
import { type Bounds, explore } from './explore.ts';
import { MOVE_KINDS, type MoveKind } from './moves.ts';
import { PLANS, UPDATE_PLANS } from './plans.ts';
import { renderTrace } from './render-trace.ts';
import { rolloutSetup } from './rollouts.ts';
import { searchSeed } from './search-seed.ts';
import type { Setup } from './setup.ts';

/** The minimum number of states across all setups. */
const STATES_MIN = 200_000;
/** A search by depth starts no further level once it has this many states. */
const STATES_MAX = 100_000;
const UNBOUNDED = Number.POSITIVE_INFINITY;
const WALK_SEEDS = 50;
const ROLLOUT_SEED = 2;
/** Each budget is the count that the test printed when it was set, plus a quarter. */
const WALK_EXCUSE_BUDGET = {
  lateLeave: 9,
  receiverFailed: 3,
  removedMemberRuns: 7,
  revocationTimeout: 44,
  sessionTimeout: 393,
};

describe('full model check', () => {
  const moveCounts = new Map<MoveKind, number>();
  const report: string[] = [];
  let totalStates = 0;

  after(() => {
    const kinds = [...moveCounts].map(([kind, count]) => `${kind} ${count}`);
    console.log([...report, kinds.join(', ')].join('\n'));
  });

  /** Returns whether the search reached every state. */
  function check(setup: Setup, bounds: Bounds): boolean {
    const explored = explore(setup, bounds);
    const { states, moves, movesByKind, fairMovesMax, isExhaustive, violation } = explored;
    if (violation !== undefined) {
      throw new Error(renderTrace(setup, violation.path, violation.failure));
    }
    for (const [kind, count] of movesByKind)
      moveCounts.set(kind, (moveCounts.get(kind) ?? 0) + count);
    totalStates += states;
    const depth = isExhaustive ? 'exhaustive' : `${explored.statesByDepth.length - 1} moves deep`;
    report.push(
      `${setup.name}: ${depth}, ${states} states, ${moves} moves, quiescent within ${fairMovesMax}, ${describeExcuses(explored.excuses)}`,
    );
    return isExhaustive;
  }

  for (const setup of BUDGETS) {
    it(`${setup.name}: every state`, () => {
      expect(check(setup, { depthMax: UNBOUNDED, statesMax: STATES_MAX })).to.equal(true);
    });
  }

  extended(() => {
    for (const { setup, fullDepth } of [...PLANS, ...UPDATE_PLANS]) {
      it(`${setup.name}: up to ${fullDepth} moves`, () => {
        check(setup, { depthMax: fullDepth, statesMax: STATES_MAX });
      });
    }

    it('a generated rollout with patterns: up to 6 moves', () => {
      check(rolloutSetup(ROLLOUT_SEED), { depthMax: 6, statesMax: STATES_MAX });
    });

    for (const setup of LONG_BUDGETS) {
      it(`${setup.name}: at least ${STATES_MAX} states, or all`, () => {
        check(setup, { depthMax: UNBOUNDED, statesMax: STATES_MAX });
      });
    }

    it(`covers at least ${STATES_MIN} states and every kind of move`, () => {
      expect(totalStates).to.be.at.least(STATES_MIN);
      expect([...moveCounts.keys()].sort()).to.deep.equal([...MOVE_KINDS].sort());
    });
  });

  it('keeps the promises on random walks with every fault', () => {
    const budget = new ExcuseBudget(WALK_SEEDS, WALK_EXCUSE_BUDGET);
    for (const seed of seeds(WALK_SEEDS)) budget.add(seed, searchSeed(seed));
    report.push(`random walks: ${describeExcuses(budget.total)}`);
    budget.check();
  });

  // The budget applies only to the first seeds. These walks throw on a violation.
  extended(() => {
    for (const part of [0, 1, 2, 3]) {
      it(`keeps the promises on further random walks, part ${part + 1}`, () => {
        const further = seeds(1000).slice(WALK_SEEDS);
        for (const seed of further) if (seed % 4 === part) searchSeed(seed);
      });
    }
  });

  for (const [id, seed] of [
    ['replicaAfterDrain', 91],
    ['topicsNotReady', 114],
  ] as const) {
    it(`counts ${id} on a walk`, () => {
      expect(searchSeed(seed)).to.have.property(id);
    });
  }
});
