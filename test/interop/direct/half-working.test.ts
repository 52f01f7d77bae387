import { extendedSuite } from '../../support/extended.ts';
import { PARTIAL_OUTAGES } from './partial-outages.ts';
import { RESTARTS } from './restarts.ts';
import { defineScenarios, type Scenario } from './scenarios.ts';
import { STRANDED } from './stranded.ts';
import { useCluster } from './use-cluster.ts';
import { rejectsBroker } from './wrong-settings.ts';

/** The older broker has transaction protocol 1, and the newer one has protocol 2. */
const ON_OLDER_BROKER = [
  ...['crashes-alos', 'no-service-eos', 'inherited-stays', 'refusing-alos', 'no-brokers-eos'],
  ...['expired-5s', 'short-block-40s', 'short-delivery-40s', 'stranded-eos-25s'],
];
const ALL = [...RESTARTS, ...PARTIAL_OUTAGES, ...STRANDED];

/** Neighbouring scenarios get different clients. */
function defineOn(scenarios: readonly Scenario[], cluster: ReturnType<typeof useCluster>): void {
  defineScenarios(scenarios, (scenario) => cluster(scenarios.indexOf(scenario) % 2));
}

extendedSuite('a Headgate that half works, on Kafka 3.9 with Kafka Streams 4.4 and 4.3', () => {
  const cluster = useCluster('3.9.2', '4.4.0', '4.3.2');
  defineOn(
    ALL.filter(({ id }) => ON_OLDER_BROKER.includes(id)),
    cluster,
  );
});

extendedSuite('a Headgate that half works, on Kafka 4.4 with Kafka Streams 4.4 and 4.2', () => {
  const cluster = useCluster('4.4.0', '4.4.0', '4.2.2');
  const scenarios = ALL.filter(({ id }) => !ON_OLDER_BROKER.includes(id));

  it('stops a thread before it joins a broker that has the streams protocol', () =>
    rejectsBroker('streams-broker', cluster()));

  // Every scenario starts its own Headgate. All of them at once starve the JVMs on two cores.
  const half = Math.ceil(scenarios.length / 2);
  describe('part 1', () => defineOn(scenarios.slice(0, half), cluster));
  describe('part 2', () => defineOn(scenarios.slice(half), cluster));
});
