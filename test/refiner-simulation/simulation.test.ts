import { expect } from 'chai';
import { RefinementWatch } from './check-invariants.ts';
import { drawScenario, SHAPES, type Shape } from './generate-scenario.ts';
import { type Measures, sumMeasures } from './metrics.ts';
import { simulate } from './simulation.ts';

/** `TEST_SEED` replays one scenario; `TEST_REFINER_SHAPE=LARGE` takes a few larger ones. */
const { TEST_SEED: seed, TEST_REFINER_SHAPE: shapeName = 'CI' } = process.env;
const RUNS: Readonly<Record<string, { readonly shape: Shape; readonly scenarios: number }>> = {
  CI: { shape: SHAPES.CI, scenarios: 100 },
  LARGE: { shape: SHAPES.LARGE, scenarios: 5 },
};
const { shape, scenarios } = RUNS[shapeName] ?? { shape: SHAPES.CI, scenarios: 100 };
const seeds =
  seed === undefined ? Array.from({ length: scenarios }, (_, at) => at + 1) : [Number(seed)];
const isWhole = seed === undefined && shapeName === 'CI';

describe('refiner simulation', () => {
  it('keeps its invariants, converges without moving tasks back and reduces cold handovers (P11, P12)', function () {
    this.timeout(isWhole ? 60_000 : 0);
    const watch = { checked: 0 };
    const plain: Measures[] = [];
    const refined: Measures[] = [];
    for (const each of seeds) {
      const scenario = drawScenario(each, shape);
      plain.push(simulate(scenario, false).measures);
      const laws = new RefinementWatch();
      const { measures, pingPongs } = simulate(scenario, true, (slot) => laws.look(slot));
      expect(pingPongs, `tasks that moved back with seed ${each}`).to.deep.equal([]);
      watch.checked += laws.checked;
      refined.push(measures);
    }
    const totals = { plain: sumMeasures(plain), refined: sumMeasures(refined) };
    if (!isWhole) {
      console.table(totals);
      return;
    }
    expect(watch.checked).to.be.greaterThan(1_000);
    // Steps are counted from journal text, so a reworded line would otherwise go unnoticed.
    expect(totals.refined.refinementSteps).to.be.greaterThan(0);
    holdTo(totals.plain, PLAIN);
    holdTo(totals.refined, REFINED);
  });
});

/** Recorded totals without and with the refiner. */
const PLAIN: Measures = {
  coldHandovers: 320,
  unavoidable: 51,
  diskOnly: 42,
  taskTicksNotProcessing: 1505,
  ticks: 1014,
  refinementSteps: 0,
  warmupsMax: 0,
  extraCopiesMax: 2,
  wastedWarmups: 0,
};
const REFINED: Measures = {
  coldHandovers: 102,
  unavoidable: 51,
  diskOnly: 45,
  taskTicksNotProcessing: 598,
  ticks: 1824,
  refinementSteps: 423,
  warmupsMax: 12,
  extraCopiesMax: 2,
  wastedWarmups: 28,
};

/** Allows sums to exceed the recorded totals by 5%. Peaks must not exceed them at all. */
function holdTo(totals: Measures, pinned: Measures): void {
  for (const name of Object.keys(pinned) as (keyof Measures)[]) {
    const isMost = name.endsWith('Max');
    const bound = isMost ? pinned[name] : Math.floor(pinned[name] * 1.05);
    expect(totals[name], name).to.be.at.most(bound);
  }
}
