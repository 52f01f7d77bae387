import { addExcuses, type Excuses } from '../support/exceptions.ts';
import { SeededRandom } from '../support/seeded-random.ts';
import { WALK_BUDGETS } from './budgets.ts';
import { PLANS, UPDATE_PLANS } from './plans.ts';
import { renderTrace } from './render-trace.ts';
import { walkRollout } from './rollouts.ts';
import { walk } from './walks.ts';

/** Adds the walks of a generated rollout, whose fixed seeds have a test of their own. */
export function searchSeedWithRollout(seed: number): Excuses {
  const total = searchSeed(seed);
  addExcuses(total, walkRollout(seed).excuses);
  return total;
}

/** Takes one random walk in every setup with a large budget, and in one of each list of plans. */
export function searchSeed(seed: number): Excuses {
  const total: Excuses = {};
  const plans = [PLANS, UPDATE_PLANS].flatMap((list) => list[seed % list.length] ?? []);
  for (const setup of [...WALK_BUDGETS, ...plans.map((plan) => plan.setup)]) {
    const steps = setup.budget === undefined ? 60 : 120;
    const { failure, path, excuses } = walk(setup, {
      random: new SeededRandom(seed),
      walks: 1,
      steps,
    });
    if (failure !== undefined) throw new Error(renderTrace(setup, path, failure));
    addExcuses(total, excuses);
  }
  return total;
}
