import { expect } from 'chai';
import { RefinementChecker } from './check-invariants.ts';
import { generateScenario, SHAPES, type Shape } from './generate-scenario.ts';
import { aggregateMetrics, type SimulationMetrics } from './metrics.ts';
import { simulate } from './simulation.ts';

/** `TEST_SEED` replays one scenario; `TEST_REFINER_SHAPE=LARGE` takes a few larger ones. */
const { TEST_SEED: seed, TEST_REFINER_SHAPE: shapeName = 'CI' } = process.env;
const RUNS: Readonly<Record<string, { readonly shape: Shape; readonly scenarios: number }>> = {
  CI: { shape: SHAPES.CI, scenarios: 100 },
  LARGE: { shape: SHAPES.LARGE, scenarios: 5 },
};
const { shape, scenarios } = RUNS[shapeName] ?? { shape: SHAPES.CI, scenarios: 100 };
const seeds =
  seed === undefined ? Array.from({ length: scenarios }, (_, i) => i + 1) : [Number(seed)];
const isDefaultRun = seed === undefined && shapeName === 'CI';

describe('refiner simulation', () => {
  it('keeps its invariants, converges without moving tasks back and reduces cold handovers (P11, P12)', function () {
    this.timeout(isDefaultRun ? 60_000 : 0);
    const coverage = { checked: 0 };
    const plain: SimulationMetrics[] = [];
    const refined: SimulationMetrics[] = [];
    for (const scenarioSeed of seeds) {
      const scenario = generateScenario(scenarioSeed, shape);
      plain.push(simulate(scenario, false).metrics);
      const checker = new RefinementChecker();
      const { metrics, pingPongs } = simulate(scenario, true, (entry) => checker.check(entry));
      expect(pingPongs, `tasks that moved back with seed ${scenarioSeed}`).to.deep.equal([]);
      coverage.checked += checker.checked;
      refined.push(metrics);
    }
    const totals = { plain: aggregateMetrics(plain), refined: aggregateMetrics(refined) };
    if (!isDefaultRun) {
      console.table(totals);
      return;
    }
    expect(coverage.checked).to.be.greaterThan(1_000);
    // Steps are counted from journal text, so a reworded line would otherwise go unnoticed.
    expect(totals.refined.refinementSteps).to.be.greaterThan(0);
    expectNoRegression(totals.plain, PLAIN);
    expectNoRegression(totals.refined, REFINED);
  });
});

/** Recorded totals without and with the refiner. */
const PLAIN: SimulationMetrics = {
  coldHandovers: 320,
  unavoidable: 51,
  diskOnly: 42,
  taskTicksNotProcessing: 1505,
  ticks: 1014,
  refinementSteps: 0,
  warmupsMax: 0,
  extraReplicasMax: 2,
  wastedWarmups: 0,
};
const REFINED: SimulationMetrics = {
  coldHandovers: 102,
  unavoidable: 51,
  diskOnly: 45,
  taskTicksNotProcessing: 598,
  ticks: 1824,
  refinementSteps: 423,
  warmupsMax: 12,
  extraReplicasMax: 2,
  wastedWarmups: 28,
};

/** Allows sums to exceed the recorded totals by 5%. Peaks must not exceed them at all. */
function expectNoRegression(totals: SimulationMetrics, pinned: SimulationMetrics): void {
  for (const name of Object.keys(pinned) as (keyof SimulationMetrics)[]) {
    const isPeak = name.endsWith('Max');
    const bound = isPeak ? pinned[name] : Math.floor(pinned[name] * 1.05);
    expect(totals[name], name).to.be.at.most(bound);
  }
}
