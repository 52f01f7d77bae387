import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import type { Diagnosis } from '../../../src/admin/api/types.ts';
import { extendedSuite } from '../../support/extended.ts';
import { Deployment } from '../../support/kafka/deployment.ts';
import { KAFKA_VERSION } from '../../support/kafka/java-program.ts';
import { type RealBroker, startKafka } from '../../support/oracle.ts';
import { requireKafka } from '../../support/prerequisites.ts';
import { withDefaultCoordinator } from '../../support/server/default-coordinator.ts';
import { createTopics } from '../../support/server/open-coordinator.ts';
import { waitFor } from '../../support/wait-for.ts';

type Gateway = Parameters<Parameters<typeof withDefaultCoordinator>[1]>[0];
type Scenario = {
  readonly title: string;
  readonly applicationId: string;
  readonly config?: Record<string, string | number>;
  readonly lacksCoordinator?: boolean;
  run(application: Deployment, gateway: Gateway): Promise<void>;
};

const WAIT = { timeoutMs: 120_000, pause: () => sleep(500) };

async function findings({ admin }: Gateway, groupId: string): Promise<string[]> {
  const response = await fetch(`http://${admin}/api/group?group=${groupId}`);
  const { diagnosis } = (await response.json()) as { diagnosis?: Diagnosis };
  return diagnosis?.findings.map(({ severity, kind }) => `${severity} ${kind}`) ?? [];
}

const SCENARIOS: readonly Scenario[] = [
  {
    title: 'follows a rolling restart that replaces the output topic',
    applicationId: 'report',
    async run(application, gateway) {
      const { connection, groups } = gateway;
      const lacksOutput = async () =>
        (await findings(gateway, 'report')).includes('warning missingOutputTopic');
      await createTopics(connection, { 'report.v2': 1 });
      application.start('old', 'stateless', 'report.v1');
      await waitFor('the old output to be reported as missing', lacksOutput, WAIT);
      application.start('new', 'stateless', 'report.v2');
      await application.balanced(2);
      await application.stop('old');
      await waitFor(
        'the new description',
        async () => (await groups('topology', 'report')).includes('report.v2'),
        WAIT,
      );
      await waitFor('the finding to end', async () => !(await lacksOutput()), WAIT);
      expect(await groups('topology', 'report')).not.to.contain('report.v1');
    },
  },
  {
    title: 'keeps a refused internal topic an error while its creation is retried',
    applicationId: 'replicated',
    config: { 'replication.factor': 3 },
    async run(application, gateway) {
      const error = 'error missingInternalTopics';
      const failures = () =>
        gateway.log.texts('warn').filter((text) => text === 'Failed to create internal topics');
      application.start('a', 'count', 'counts');
      await waitFor(
        'the error',
        async () => (await findings(gateway, 'replicated')).includes(error),
        WAIT,
      );
      await waitFor(
        'three retries',
        async () => {
          expect(await findings(gateway, 'replicated')).to.include(error);
          return failures().length > 3;
        },
        WAIT,
      );
    },
  },
  {
    title: 'names the broker setting that leaves the cluster without a coordinator',
    applicationId: 'trial',
    lacksCoordinator: true,
    async run(application, { log }) {
      application.start('a', 'stateless', 'out');
      await waitFor(
        'the warning',
        () => log.texts('warn').some((text) => text.includes('offsets.topic.replication.factor')),
        WAIT,
      );
    },
  },
];

extendedSuite('what a gateway reports about a real application', () => {
  const brokers: RealBroker[] = [];
  let results: Promise<void>[];

  function run(scenario: Scenario): Promise<void> {
    const { applicationId, config = {}, lacksCoordinator } = scenario;
    const upstream = brokers[lacksCoordinator ? 1 : 0]?.address ?? '';
    return withDefaultCoordinator({ 'upstream.bootstrap.servers': upstream }, async (gateway) => {
      const application = new Deployment(gateway.bootstrap, applicationId, { config });
      try {
        await createTopics(gateway.connection, { [application.inputTopic]: 2 });
        await scenario.run(application, gateway);
      } finally {
        await application.destroy();
      }
    });
  }

  before(async function () {
    requireKafka(this);
    brokers.push(await startKafka(KAFKA_VERSION));
    brokers.push(await startKafka(KAFKA_VERSION, { 'offsets.topic.replication.factor': 3 }));
    // The scenarios mostly wait, so they run side by side.
    results = SCENARIOS.map(run);
    await Promise.allSettled(results);
  });
  after(() => Promise.all(brokers.map((broker) => broker.stop())));

  for (const [index, { title }] of SCENARIOS.entries()) it(title, () => results[index]);
});
