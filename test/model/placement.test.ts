import { expect } from 'chai';
import { IS_EXTENDED } from '../support/extended.ts';
import { isReplay, seeds } from '../support/seeds.ts';
import { loadMutant, MUTANTS } from './placement/mutants.ts';
import { type Family, generateScenario, generateSimpleScenario } from './placement/scenario.ts';
import { type Result, simulate, simulateOrThrow } from './placement/simulate.ts';

/** For each family, the number of scenarios and what they must put to the test. */
const RUNS: readonly (readonly [Family, number, readonly (keyof Result['coverage'])[]])[] = [
  ['planned', 8, ['handovers', 'drainHandovers', 'safeProcesses']],
  ['restarts', 10, []],
  ['drains', 8, ['drainHandovers', 'safeProcesses']],
  ['stalls', 6, ['handovers', 'drainHandovers']],
  ['faults', 18, ['handovers', 'drainHandovers', 'safeProcesses']],
  ['lies', 10, ['safeProcesses']],
  ['threads', 20, ['handovers', 'threadMoves']],
  ['outages', 14, ['handovers', 'drainHandovers', 'safeProcesses']],
];

/** How many scenarios may pass before a mutant counts as undetected. */
const SEARCHED_SEEDS = 100;

describe('placement model', () => {
  const excuses: Record<string, number> = {};
  after(() => {
    for (const [name, count] of Object.entries(excuses).sort())
      console.log(`      excused ${count} times: ${name}`);
  });

  for (const [family, count, covered] of RUNS) {
    const list = seeds(IS_EXTENDED ? 10 * count : count);
    it(`keeps the promises and converges in ${list.length} scenarios of the family "${family}"`, function () {
      if (IS_EXTENDED) this.timeout(600_000);
      const results = list.map((seed) => simulateOrThrow(generateScenario(family, seed), excuses));
      for (const name of isReplay ? [] : covered) {
        const total = results.reduce((sum, { coverage }) => sum + coverage[name], 0);
        expect(total, name).to.be.at.least(5);
      }
    });
  }

  for (const [title, seed] of [
    ['finishes a handover whose receiver is drained', 77],
    ['keeps a standby that has caught up since its last report', 128],
  ] as const) {
    it(title, () => {
      simulateOrThrow(generateSimpleScenario('stalls', seed), excuses);
    });
  }

  for (const [title, family, seed] of [
    ['a standby that made way for an owner whom the next target replaces', 'planned', 867_276_638],
    ['a detour of stores on disk beside an expired changelog', 'restarts', 1_063_398_538],
    ['a standby released for a slow replica, standalone', 'drains', 1_063_398_542],
    ['a replica that a busy changelog outpaces', 'stalls', 1_063_398_560],
    ['a stalled replica that resumes during its handover, standalone', 'stalls', 1_063_398_564],
    ['a standby that a slow assignor run gives to a sibling', 'drains', 307_904_081],
    ['a standby closed for a cancelled move, standalone', 'faults', 307_904_155],
    ['a restoration after a misjudged handover, standalone', 'stalls', 307_904_174],
    ['a pause beside a misjudged task, standalone', 'planned', 307_904_188],
    ['a standby whose replacement is outpaced', 'stalls', 307_904_252],
    ['a handover that a new target redirects', 'planned', 307_904_283],
    ['a standby released during an unseen restoration, standalone', 'outages', 279_832_743],
    ['a standby between two threads that a new target overtakes', 'planned', 340_874_378],
    ['such a standby in a drain', 'stalls', 340_874_495],
    ['no drained process as safe while it is the only one', 'drains', 340_874_370],
    ['a copy closed after a slightly misjudged handover, standalone', 'threads', 237_831_672],
    ['a standby released beside an expired changelog, standalone', 'stalls', 785_320_107],
  ] as const) {
    it(`counts ${title}`, () => {
      simulateOrThrow(generateScenario(family, seed), excuses);
    });
  }

  it('runs the assignor again for a rescued task, although its plan was replaced meanwhile', () => {
    simulateOrThrow(generateScenario('restarts', 633_233_620), excuses);
  });

  it('keeps in-memory state on its thread in the first target after a failover', () => {
    simulateOrThrow(generateScenario('drains', 574_285_939), excuses);
  });

  it('does not take a task back from a detour whose end offset is unknown', () => {
    for (const seed of [279_832_728, 279_832_743])
      simulateOrThrow(generateScenario('threads', seed), excuses);
  });

  it('carries out the third interruption of a restoration', () => {
    simulateOrThrow(generateScenario('restarts', 785_320_033), excuses);
  });

  it('moves an idle standby to the thread that takes over before the task is revoked', () => {
    simulateOrThrow(generateScenario('planned', 912_100_081), excuses);
  });

  it('keeps the copy of a holder that has just taken over when its task moves again', () => {
    simulateOrThrow(generateScenario('stalls', 785_320_106), excuses);
  });

  it('keeps a standby until an in-memory replica has caught up on its new thread', () => {
    simulateOrThrow(generateScenario('planned', 540_900_075), excuses);
  });

  it('waits for a standby of a busy changelog that is still gaining', () => {
    simulateOrThrow(generateScenario('lies', 540_900_035), excuses);
  });

  it('runs the assignor again for a rescued task that had no owner, or whose warm-up has begun', () => {
    for (const seed of [41, 237_831_630])
      simulateOrThrow(generateScenario('restarts', seed), excuses);
  });

  it('does not take a restoration for the rest of a handover whose receiver has gone', () => {
    simulateOrThrow(generateScenario('faults', 129_327_427), excuses);
    simulateOrThrow(generateScenario('drains', 446_911_247), excuses);
  });

  it('rescues several tasks in turn without waiting for regular heartbeats', () => {
    simulateOrThrow(generateScenario('drains', 785_320_113), excuses);
  });

  it('does not keep a released task waiting while its receiver demotes one task after another', () => {
    simulateOrThrow(generateScenario('planned', 108_777_292), excuses);
  });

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
