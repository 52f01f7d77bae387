import { expect } from 'chai';
import { loadMutant, MUTANTS } from './placement/mutants.ts';
import { generateScenario, generateSimpleScenario } from './placement/scenario.ts';
import { simulate } from './placement/simulate.ts';

/** How many scenarios may pass before a mutant counts as undetected. */
const SEARCHED_SEEDS = 100;

describe('placement model', () => {
  for (const mutant of MUTANTS) {
    it(`fails without ${mutant.rule}`, async () => {
      const simulateMutant = await loadMutant(mutant);
      const [family, firstSeed] = mutant.start;
      const generate = mutant.needsStores ? generateScenario : generateSimpleScenario;
      for (let seed = firstSeed; seed < firstSeed + SEARCHED_SEEDS; seed++) {
        const scenario = { ...generate(family, seed), ...mutant.overrides };
        if (!mutant.expectedFailure.test(simulateMutant(scenario).failure ?? '')) continue;
        expect(simulate(scenario).failure, `seed ${seed} with the rule`).to.equal(undefined);
        return;
      }
      expect.fail(`No scenario failed with ${mutant.expectedFailure}`);
    });
  }
});
