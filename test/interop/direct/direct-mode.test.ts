import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect } from 'chai';
import {
  type Cluster,
  DirectApplication,
  startDirectClient,
} from '../../support/direct/direct-application.ts';
import { MeteredGateway } from '../../support/direct/metered-gateway.ts';
import { extended } from '../../support/extended.ts';
import { freePorts, oracleScript, type RealBroker, run, startKafka } from '../../support/oracle.ts';
import { requireKafka } from '../../support/prerequisites.ts';
import { rejectionOf } from '../../support/rejection-of.ts';
import { RELEASES, skipWithoutRelease } from '../../support/released-build.ts';
import { LATE_COMMIT } from './late-commit.ts';
import {
  BESIDE_RELEASES,
  CUT_OFF,
  defineScenarios,
  FIFTY_LEAVES,
  KILLED,
  LONG_CUT_OFFS,
  LONG_SCENARIOS,
  PUNCTUATORS,
  SWITCHED,
  UNREACHABLE,
} from './scenarios.ts';
import { SPRING_BOOT } from './spring-scenario.ts';

/** Starts a broker, and a JVM for each release of Kafka Streams. */
function useCluster(brokerVersion: string, ...clientVersions: readonly string[]) {
  const clusters: Cluster[] = [];
  let kafka: RealBroker | undefined;
  let folder: string | undefined;
  before(async function () {
    requireKafka(this);
    folder = mkdtempSync(join(tmpdir(), 'headgate-direct-'));
    kafka = await startKafka(brokerVersion);
    for (const version of clientVersions) {
      const env = { KAFKA_VERSION: version };
      const { code, output } = await run('bash', [oracleScript, 'fetch'], {
        timeoutMs: 300_000,
        env,
      });
      expect(code, output).to.equal(0);
      const client = startDirectClient(kafka.address, { version });
      clusters.push({ brokers: kafka.address, folder, client });
    }
  });
  after(async () => {
    await Promise.all(clusters.map(({ client }) => client.kill()));
    await kafka?.stop();
    if (folder !== undefined) rmSync(folder, { recursive: true, force: true });
  });
  return (index = 0) => clusters[index] ?? expect.fail('The cluster has not started');
}

describe('direct mode on Kafka 3.9, with Kafka Streams 4.4 and 4.2', () => {
  const cluster = useCluster('3.9.2', '4.4.0', '4.2.2');

  defineScenarios([SWITCHED, CUT_OFF, KILLED, UNREACHABLE, LATE_COMMIT], (scenario) =>
    cluster(scenario === UNREACHABLE ? 1 : 0),
  );

  for (const [problem, config, remedy] of [
    [
      'without the wrapper',
      { '__internal.consumer.wrapper__': null },
      /Set __internal.consumer.wrapper__=/,
    ],
    [
      'without the supplier',
      { 'default.client.supplier': null },
      /Set default.client.supplier=.*setClientSupplier/,
    ],
    [
      'without an address',
      { 'headgate.bootstrap.servers': null },
      /Set headgate.bootstrap.servers/,
    ],
    [
      'with a malformed address',
      { 'headgate.bootstrap.servers': 'a:1,b' },
      /"b" is not an address/,
    ],
    ['with the classic protocol', { 'group.protocol': 'classic' }, /Set group.protocol=streams/],
  ] as const) {
    it(`stops an application ${problem} at startup`, async () => {
      const app = new DirectApplication(
        'bad',
        cluster(),
        { bootstrap: 'a:1', admin: '' },
        { config },
      );
      expect(String(await rejectionOf(app.start('a')))).to.match(remedy);
    });
  }

  it('waits for a Headgate that is not running at startup, and says so', async () => {
    const { folder, brokers, client } = cluster();
    const gateway = await MeteredGateway.open(folder, ['--upstream', brokers]);
    const unused = `127.0.0.1:${await freePorts(1)}`;
    const addresses = { bootstrap: `${unused},${gateway.bootstrap}`, admin: gateway.admin };
    const app = new DirectApplication('early', cluster(), addresses, {});
    try {
      gateway.meter.cutOff(app.id);
      const running = app.run('a');
      await client.waitFor('the warning', () =>
        client.log.some((line) => /\[early-a-.*cannot join its group until then/.test(line)),
      );
      gateway.meter.restore();
      await running;
    } finally {
      await app.stop().finally(() => gateway.close());
    }
  });
});

extended(() => {
  describe('direct mode on Kafka 4.4, with Kafka Streams 4.4 and 4.3', () => {
    before(function () {
      for (const release of RELEASES) skipWithoutRelease(this, release);
    });
    const cluster = useCluster('4.4.0', '4.4.0', '4.3.1');
    const onOlderClient = ['frozen', 'poll-timeout', 'ticks-alos'];
    const all = [...PUNCTUATORS, ...LONG_SCENARIOS, FIFTY_LEAVES, SPRING_BOOT];

    // Every scenario starts its own Headgate. All of them at once starve the JVMs on two cores.
    for (const part of [0, 1]) {
      describe(`part ${part + 1}`, () =>
        defineScenarios(
          all.filter((_, index) => index % 2 === part),
          ({ id }) => cluster(onOlderClient.includes(id) ? 1 : 0),
        ));
    }

    // The first instance creates a Kafka store, which is too slow while other scenarios start.
    describe('several instances', () => defineScenarios(BESIDE_RELEASES, () => cluster()));

    describe('long outages', () =>
      defineScenarios(LONG_CUT_OFFS, ({ id }) => cluster(id === 'late-no-lending' ? 1 : 0)));
  });
});
