import { expect } from 'chai';
import { MUTANTS } from '../support/ha-simulation/mutants.ts';
import { randomRun } from '../support/ha-simulation/random-run.ts';
import { isReplay } from '../support/seeds.ts';

/** The search stops at the first seed that exposes the mutant. */
const MUTANT_SEEDS_MAX = 500;

describe('several instances under random faults', () => {
  for (const mutant of isReplay ? [] : MUTANTS) {
    it(`report "${mutant.violation}" without ${mutant.protection}`, async () => {
      const { firstSeed = 1 } = mutant;
      for (let seed = firstSeed; seed < firstSeed + MUTANT_SEEDS_MAX; seed++) {
        if (!(await randomRun(mutant, seed)).violations.has(mutant.violation)) continue;
        if (mutant.hasControlRun) {
          const { mutate, violation, ...plan } = mutant;
          const { violations } = await randomRun(plan, seed);
          expect([...violations], `seed ${seed} with the protection`).to.deep.equal([]);
        }
        return;
      }
      expect.fail('No seed found the violation');
    });
  }
});
