import { expect } from 'chai';
import { DirectApplication } from '../../support/direct/direct-application.ts';
import { MeteredGateway } from '../../support/direct/metered-gateway.ts';
import { extended } from '../../support/extended.ts';
import { freePorts } from '../../support/oracle.ts';
import { rejectionOf } from '../../support/rejection-of.ts';
import { killed } from '../crash-scenarios.ts';
import { DRAINED_AFTER_REJOIN, DRAINED_RESTART } from './drains.ts';
import { LATE_COMMIT } from './late-commit.ts';
import { REFUSED } from './partial-outages.ts';
import { CRASH_LOOP } from './restarts.ts';
import { ABORTED_CANARY } from './rollback-scenarios.ts';
import {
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
import { GUARDED_UPDATE } from './topology-scenarios.ts';
import { resetPolicies } from './unequal-scenarios.ts';
import { closeDuringOutage, OTHER_CLUSTER } from './unusable-headgate.ts';
import { useCluster } from './use-cluster.ts';
import { defineWrongSettings } from './wrong-settings.ts';

describe('direct mode on Kafka 3.9, with Kafka Streams 4.4 and 4.2', () => {
  const cluster = useCluster('3.9.2', '4.4.0', '4.2.2');

  // These tests come first, so that they run while the scenarios wait.
  defineWrongSettings(cluster);

  defineScenarios(
    [
      SWITCHED,
      CUT_OFF,
      KILLED,
      UNREACHABLE,
      closeDuringOutage('closing'),
      LATE_COMMIT,
      CRASH_LOOP,
      REFUSED,
      OTHER_CLUSTER,
      GUARDED_UPDATE,
      ABORTED_CANARY,
      resetPolicies('unequal'),
      killed('crash', 'gateway'),
    ],
    (scenario) => cluster(scenario === UNREACHABLE || scenario === REFUSED ? 1 : 0),
  );

  for (const [problem, config, remedy] of [
    [
      'without the wrapper',
      { '__internal.consumer.wrapper__': null },
      /Call Headgate.configure.* or set __internal.consumer.wrapper__=/,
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

  // A starved exactly-once thread commits after every few records, so it can go minutes without a
  // poll. It applies no assignment meanwhile, which would outlast the drain's timeout.
  describe('once the other scenarios have ended', () =>
    defineScenarios([DRAINED_RESTART, DRAINED_AFTER_REJOIN], () => cluster()));
});

extended(() => {
  describe('direct mode on Kafka 4.4, with Kafka Streams 4.4 and 4.3', () => {
    const cluster = useCluster('4.4.0', '4.4.0', '4.3.2');
    const onOlderClient = ['frozen', 'poll-timeout', 'ticks-alos', 'late-no-lending', 'backlog'];
    const all = [...PUNCTUATORS, ...LONG_SCENARIOS, FIFTY_LEAVES, SPRING_BOOT];

    // Every scenario starts its own Headgate. All of them at once starve the JVMs on two cores.
    for (const part of [0, 1]) {
      describe(`part ${part + 1}`, () =>
        defineScenarios(
          all.filter((_, index) => index % 2 === part),
          ({ id }) => cluster(onOlderClient.includes(id) ? 1 : 0),
        ));
    }

    describe('long outages', () =>
      defineScenarios(LONG_CUT_OFFS, ({ id }) => cluster(onOlderClient.includes(id) ? 1 : 0)));
  });
});
