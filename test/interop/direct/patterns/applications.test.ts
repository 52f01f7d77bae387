import { expect } from 'chai';
import { extendedSuite } from '../../../support/extended.ts';
import { SEED } from '../../../support/seeds.ts';
import { times } from '../../../support/times.ts';
import { type Sample, sampleTopologies } from '../../random-samples.ts';
import { compareOutputs, isComparable, PATTERN_USES } from '../random-outputs.ts';
import { defineScenarios, type Scenario } from '../scenarios.ts';
import { useCluster } from '../use-cluster.ts';
import { FRAMEWORK_PATTERNS } from './framework-scenarios.ts';

const ROUNDS = times(1);
const SEEDS_PER_ROUND = 1_000;

/** Returns another topology for each use of a pattern. */
function selectByUse(samples: readonly Sample[]): readonly Sample[] {
  const selected: Sample[] = [];
  for (const [use, hasUse] of Object.entries(PATTERN_USES)) {
    const found = samples.find((each) => hasUse(each) && !selected.includes(each));
    selected.push(found ?? expect.fail(`No topology has a pattern ${use}`));
  }
  return selected;
}

const RANDOM_PATTERNS: Scenario = {
  id: 'pattern-random',
  title: "gives random topologies with patterns the classic protocol's output",
  options: {},
  async run({ cluster }, gateway) {
    for (let round = 0; round < ROUNDS; round++) {
      const samples = await sampleTopologies(SEED + round * SEEDS_PER_ROUND, SEEDS_PER_ROUND);
      const selected = selectByUse(samples.filter(isComparable));
      console.log(`      seeds ${selected.map(({ seed }) => seed).join(', ')}`);
      await Promise.all(selected.map((sample) => compareOutputs(sample, cluster, gateway)));
    }
  },
};

extendedSuite('source patterns in frameworks and in random topologies', function () {
  this.timeout(600_000 * ROUNDS);
  const cluster = useCluster('4.4.0', '4.4.0');

  defineScenarios([...FRAMEWORK_PATTERNS, RANDOM_PATTERNS], () => cluster());
});
