import { expect } from 'chai';
import { times } from '../support/times.ts';
import { loadMutant, MUTANTS } from './placement/mutants.ts';
import { type Family, generateScenario } from './placement/scenario.ts';
import { type Result, simulate } from './placement/simulate.ts';

/** For each family, the number of scenarios and what they must put to the test. */
const RUNS: readonly (readonly [Family, number, readonly (keyof Result['coverage'])[]])[] = [
  ['planned', 8, ['handovers', 'drainHandovers', 'safeProcesses']],
  ['restarts', 15, []],
  ['drains', 10, ['drainHandovers', 'safeProcesses']],
  ['stalls', 6, ['handovers', 'drainHandovers']],
  ['faults', 30, ['handovers', 'drainHandovers', 'safeProcesses']],
  ['lies', 15, ['safeProcesses']],
];

/** How many scenarios may pass before a mutant counts as undetected. */
const SEARCHED_SEEDS = 100;

describe('placement model', () => {
  for (const [family, count, covered] of RUNS) {
    it(`keeps the invariants and converges in ${times(count)} scenarios of the family "${family}"`, () => {
      const results: Result['coverage'][] = [];
      for (let seed = 1; seed <= times(count); seed++) {
        const scenario = generateScenario(family, seed);
        const { failure, history, coverage } = simulate(scenario);
        if (failure !== undefined)
          throw new Error([failure, JSON.stringify(scenario), ...history.slice(-200)].join('\n'));
        results.push(coverage);
      }
      for (const name of covered) {
        const total = results.reduce((sum, coverage) => sum + coverage[name], 0);
        expect(total, name).to.be.at.least(5);
      }
    });
  }

  for (const [title, seed] of [
    ['finishes a handover whose receiver is drained', 77],
    ['keeps a standby that has caught up since its last report', 128],
  ] as const) {
    it(title, () => {
      expect(simulate(generateScenario('stalls', seed)).failure).to.equal(undefined);
    });
  }

  for (const mutant of MUTANTS) {
    it(`fails without ${mutant.rule}`, async () => {
      const simulateMutant = await loadMutant(mutant);
      const [family, firstSeed] = mutant.start;
      for (let seed = firstSeed; seed < firstSeed + SEARCHED_SEEDS; seed++) {
        const scenario = generateScenario(family, seed);
        if (!mutant.expectedFailure.test(simulateMutant(scenario).failure ?? '')) continue;
        expect(simulate(scenario).failure, `seed ${seed} with the rule`).to.equal(undefined);
        return;
      }
      expect.fail(`No scenario failed with ${mutant.expectedFailure}`);
    });
  }
});
