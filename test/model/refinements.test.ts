import { expect } from 'chai';
import { extended, IS_EXTENDED } from '../support/extended.ts';
import { isReplay, seeds } from '../support/seeds.ts';
import { loadMutant, type Mutant } from './placement/mutants.ts';
import { FAMILIES, type Family, generateScenario, type Scenario } from './placement/scenario.ts';
import { simulate, simulateOrThrow } from './placement/simulate.ts';

/** The checker is slow, so an ordinary run has only these scenarios. */
const COUNTS: Partial<Record<Family, number>> = { rules: 5, threads: 1 };
const EXTENDED_COUNT = 14;

/** How many scenarios may pass before a mutant counts as undetected. */
const SEARCHED_SEEDS = 20;

/** A process is replaced that has more tasks than its drain has slots. Random scenarios seldom do that. */
const LARGE_DRAIN: Partial<Scenario> = {
  assignor: 'sticky',
  isGateway: true,
  processes: 2,
  threads: 4,
  standbys: 1,
  drainWarmupsMax: 4,
  changelogs: Array.from({ length: 18 }, () => ({ records: 60_000, recordsPerSecond: 4 })),
  events: [
    { kind: 'add', choice: 0, downtimeMs: 0, gapMs: 6000 },
    { kind: 'retire', choice: 0, downtimeMs: 0, gapMs: 'untilSettled' },
  ],
};

/** An ordinary run has only the first, because each takes seconds to load. */
const MUTANTS: readonly Mutant[] = [
  {
    rule: 'the progress that the previous refinement recorded',
    edit: ['warmup/cached-refinement', 'cachedRefinement?.refinement ?? UNREFINED', 'UNREFINED'],
    start: ['rules', 1],
    expectedFailure: /must equal a full refinement/,
  },
  {
    rule: 'the limit on warm-ups',
    edit: [
      'warmup/refine',
      'reports, plans, input)',
      'reports, plans, { ...input, drainWarmupsMax: 100 })',
    ],
    start: ['planned', 1],
    overrides: LARGE_DRAIN,
    expectedFailure: /warm-ups must fit/,
  },
  {
    rule: 'the lower limit outside a drain',
    edit: ['warmup/allocate-slots', 'rank % 2 === 1', 'true'],
    start: ['rules', 1],
    expectedFailure: /only drains may fill/,
  },
  {
    rule: 'the further slots for drains',
    edit: ['warmup/allocate-slots', 'rank % 2 === 1', 'false'],
    start: ['planned', 1],
    overrides: LARGE_DRAIN,
    expectedFailure: /may wait only if all slots are used/,
  },
  {
    rule: 'the warm-ups that outlast a drain',
    edit: ['warmup/allocate-slots', 'rank <= RANKS_PER_TIER', 'false'],
    start: ['planned', 1],
    overrides: LARGE_DRAIN,
    expectedFailure: /may wait only if all slots are used/,
  },
];

function checkedScenario(family: Family, seed: number): Scenario {
  return { ...generateScenario(family, seed), checksRefinements: true };
}

describe('refinements in the placement model', () => {
  for (const family of FAMILIES) {
    const count = IS_EXTENDED ? EXTENDED_COUNT : COUNTS[family];
    if (count === undefined) continue;
    it(`keep their invariants, equal full refinements and converge in the family "${family}"`, () => {
      let checked = 0;
      for (const seed of seeds(count))
        checked += simulateOrThrow(checkedScenario(family, seed)).checkedRefinements;
      if (!isReplay) expect(checked, 'checked refinements').to.be.at.least(100);
    });
  }

  for (const [index, mutant] of MUTANTS.entries()) {
    extended(() => {
      it(`fail without ${mutant.rule}`, async () => {
        const simulateMutant = await loadMutant(mutant);
        const [family, firstSeed] = mutant.start;
        for (let seed = firstSeed; seed < firstSeed + SEARCHED_SEEDS; seed++) {
          const scenario = { ...checkedScenario(family, seed), ...mutant.overrides };
          if (!mutant.expectedFailure.test(simulateMutant(scenario).failure ?? '')) continue;
          expect(simulate(scenario).failure, `seed ${seed} with the rule`).to.equal(undefined);
          return;
        }
        expect.fail(`No scenario failed with ${mutant.expectedFailure}`);
      });
    }, index > 0);
  }
});
