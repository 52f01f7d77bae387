import { extendedSuite } from '../../support/extended.ts';
import { INSTANCE_HOSTS, InstanceSet } from '../../support/ha/instance-set.ts';
import { KAFKA_VERSION } from '../../support/kafka/java-program.ts';
import { type Broker, useCluster } from '../direct/use-cluster.ts';
import {
  expectNoRefusal,
  expectRefusal,
  RECREATED_CHANGELOG_REFUSAL,
  REFUSALS,
  type Refusal,
  RUNNING_GROUP_REFUSAL,
  STOPPED_GROUP_REFUSAL,
} from './expectations.ts';
import { defaultGrowthTests } from './growth-cases.ts';
import { everyKey } from './round-application.ts';
import { READ_REPARTITION } from './scenarios.ts';
import { type ConcurrentTest, concurrently, type Site, useSite } from './site.ts';
import { nth, testOf, VARIANTS } from './variants.ts';

/** Compaction starts within a second, and no producer creates a topic that has been deleted. */
function brokerOf(version: string): Broker {
  return {
    version,
    settings: {
      'log.cleaner.backoff.ms': 1_000,
      'log.cleaner.min.cleanable.ratio': 0.01,
      'auto.create.topics.enable': 'false',
    },
  };
}

/** The passes 0 to 3 give a scenario every variant, and each way out both guarantees. */
function refusalTest(site: () => Site, refusal: Refusal, pass: number): ConcurrentTest {
  const index = REFUSALS.findIndex(({ scenario }) => scenario === refusal.scenario);
  const recovery = nth(refusal.recoveries, Math.floor(pass / 2));
  const variant = nth(VARIANTS, index + pass);
  const outcome = `stops, and continues after ${recovery.wayOut.title},`;
  return testOf(site, refusal.scenario, variant, outcome, (app) =>
    expectRefusal(app, refusal, recovery),
  );
}

function everyScenario(site: () => Site, pass: number): readonly ConcurrentTest[] {
  return [
    ...REFUSALS.map((refusal) => refusalTest(site, refusal, pass)),
    testOf(site, READ_REPARTITION, nth(VARIANTS, pass), 'continues', (app) =>
      expectNoRefusal(app, READ_REPARTITION, everyKey(1, 2, 3, 4)),
    ),
  ];
}

describe('real applications that would lose state, on Kafka 4.4.0', () => {
  const site = useSite(brokerOf('4.4.0'));
  // A deleted changelog fails differently under each guarantee.
  const both = refusalTest(site, RUNNING_GROUP_REFUSAL, 1);
  describe('in one variant', () =>
    concurrently([...everyScenario(site, 0), both, ...defaultGrowthTests(site)]));
  extendedSuite('in the other variants', () => {
    const tests = [1, 2, 3].flatMap((pass) => everyScenario(site, pass));
    concurrently(tests.filter(({ title }) => title !== both.title));
  });
});

extendedSuite('real applications that would lose state, on Kafka 3.9.2', () => {
  const site = useSite(brokerOf('3.9.2'));
  concurrently([1, 2].flatMap((pass) => everyScenario(site, pass)));
});

extendedSuite('real applications whose producers create a deleted changelog again', () => {
  const site = useSite({ version: '4.4.0' });
  concurrently([0, 1, 2, 3].map((pass) => refusalTest(site, RECREATED_CHANGELOG_REFUSAL, pass)));
});

extendedSuite('a real application that has lost state, on several instances', () => {
  let instances: InstanceSet;
  after(() => instances?.destroy());
  const cluster = useCluster(brokerOf('4.4.0'), KAFKA_VERSION);
  before(async () => {
    const flags = ['--upstream', cluster().brokers];
    instances = await InstanceSet.create({ flags, hasBalancer: false });
    await instances.start(...INSTANCE_HOSTS);
    await instances.settled();
  });
  const site = (): Site => ({
    cluster: cluster(),
    coordinator: {
      bootstrap: instances.bootstrap,
      get admin() {
        return instances.adminAddress(nth(instances.hosts, 0));
      },
    },
  });

  const { scenario, recoveries } = STOPPED_GROUP_REFUSAL;
  const outcome = 'stops after a failover between the loss and the restart';
  concurrently([
    testOf(site, scenario, nth(VARIANTS, 3), outcome, (app) =>
      expectRefusal(app, STOPPED_GROUP_REFUSAL, recoveries[0], async () => {
        const { owner } = await instances.locate(app.id);
        await instances.stop(owner, 'SIGKILL');
        await instances.settled();
      }),
    ),
  ]);
});
