import { errorMessage } from '../../machines/lib/error-message.ts';
import { checkDrainBudgets } from '../model/drain-budgets.ts';
import { runRandomDrain } from '../model/placement/random-drain.ts';
import { searchSeed as placement } from '../model/placement/search-seed.ts';
import { searchSeedWithRollout as exploration } from '../model/search-seed.ts';
import { searchSeed as failure } from '../support/ha-simulation/search-seed.ts';
import type { Excused, SearchLimits, Tally } from './tally.ts';

/** Runs one seed, and throws if it violates an invariant. */
export type Model = (seed: number) => Excused | Promise<Excused>;

const drains: Model = (seed) => runRandomDrain(seed).excuses;

export const MODELS = { failure, placement, exploration, drains } satisfies Record<string, Model>;
export type ModelName = keyof typeof MODELS;

/** Gives each model an equal share of the time. Every model runs at least one seed. */
export async function searchModels(
  names: readonly ModelName[],
  { firstSeed, count, durationMs }: SearchLimits,
  tally: Tally,
  models: Readonly<Record<ModelName, Model>> = MODELS,
): Promise<void> {
  for (const name of names) {
    const deadline = Date.now() + durationMs / names.length;
    const bySeed = new Map<number, Excused>();
    let seed = firstSeed;
    do {
      try {
        const excused = await models[name](seed);
        bySeed.set(seed, excused);
        tally.add(name, excused);
      } catch (error) {
        console.log(`Seed ${seed} of the model "${name}" failed: ${errorMessage(error)}\n`);
        tally.add(name, {}, `--models ${name} --seed ${seed} --seeds 1`);
      }
    } while (++seed < firstSeed + count && Date.now() < deadline);
    try {
      if (name === 'drains') checkDrainBudgets(bySeed);
    } catch (error) {
      console.log(`The model "${name}" has exceeded a budget: ${errorMessage(error)}\n`);
      tally.fail(name, `--models ${name} --seed ${firstSeed} --seeds ${seed - firstSeed}`);
    }
  }
}
