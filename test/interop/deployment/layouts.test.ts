import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect } from 'chai';
import { extended } from '../../support/extended.ts';
import { TrafficMeter } from '../../support/gateway/traffic-meter.ts';
import { LONG_TRANSACTIONS } from '../../support/ha/failover-rig.ts';
import { HeadgateProcess } from '../../support/headgate-process.ts';
import { KAFKA_VERSION } from '../../support/kafka/java-program.ts';
import { LoadClient } from '../../support/kafka/load-client.ts';
import { freePorts, oracleScript, type RealBroker, run, startKafka } from '../../support/oracle.ts';
import { requireKafka } from '../../support/prerequisites.ts';
import { waitFor } from '../../support/wait-for.ts';
import { type Addresses, Application, EXACTLY_ONCE } from '../lag/application.ts';
import { type Scenario, startScenarios } from '../lag/scenarios.ts';

const OLDER_RELEASES = ['4.3.2', '4.2.2'];
/** A store of this size exceeds the acceptable recovery lag of 10,000 records. */
const KEYS = 12_000;
/** The number of keys for the releases that are not measured, and for each second round. */
const FEW_KEYS = 500;
const PARTITIONS = 2;
const CLIENTS = ['admin', 'global-consumer', 'restore-consumer', 'consumer', 'producer'] as const;
const GUARANTEES = {
  'at-least-once': {},
  'exactly-once': { ...EXACTLY_ONCE, ...LONG_TRANSACTIONS },
};

type Guarantee = keyof typeof GUARANTEES;
type Layout = {
  readonly name: string;
  /** The clients that must reach the gateway. No other client may. */
  readonly clients: readonly (typeof CLIENTS)[number][];
  config(addresses: Addresses): Record<string, string>;
};

const NO_OVERRIDES: Layout = { name: 'no overrides', clients: CLIENTS, config: () => ({}) };
const LAYOUT_1: Layout = {
  name: 'layout 1',
  clients: ['admin', 'consumer'],
  config: ({ bootstrap, broker }) => ({
    'bootstrap.servers': broker,
    'main.consumer.bootstrap.servers': bootstrap,
    'admin.bootstrap.servers': bootstrap,
  }),
};
const LAYOUT_2: Layout = {
  name: 'layout 2',
  clients: ['admin', 'consumer', 'producer'],
  config: ({ broker }) => ({
    'restore.consumer.bootstrap.servers': broker,
    'global.consumer.bootstrap.servers': broker,
  }),
};

const meter = new TrafficMeter();
/** The JVMs of the older releases. */
const jvms = new Map<string, LoadClient>();
/** The bytes through the gateway up to the end of the restoration, by application id. */
const measuredBytes = new Map<string, number>();

const idOf = (layout: Layout, guarantee: Guarantee, release = KAFKA_VERSION) =>
  `${layout.name} ${guarantee} ${release}`.replaceAll(/\W/g, '-');

/** Writes `count` keys once each. The output of every key must then be 1, 2 and so on. */
async function countExactly(
  app: Application,
  count: number,
  expected: Record<'records' | 'keys', number>,
): Promise<void> {
  const { client, broker: bootstrap } = app.rig;
  await app.produce(count, { keys: count, bootstrap });
  const read = async () => {
    const fields = { bootstrap, topic: app.output, atLeast: expected.records, brief: true };
    const digest = (await client.call('digest', fields)) as { timedOut: boolean };
    return !digest.timedOut && digest;
  };
  const digest = await waitFor(`the output of ${app.id}`, read, { timeoutMs: 360_000 });
  expect(digest).to.deep.equal({ ...expected, broken: 0, timedOut: false });
}

function restoredRecords({ id, rig }: Application): number {
  return rig.client.lines
    .filter(
      ({ event, partition }) => event === 'restore-end' && partition?.startsWith(`${id}-counts-`),
    )
    .reduce((sum, { records = 0 }) => sum + records, 0);
}

function expectClients(app: Application, layout: Layout): void {
  const clients = meter
    .traffic(`${app.id}-`)
    .map(({ clientId }) => CLIENTS.find((name) => clientId.endsWith(`-${name}`)) ?? clientId);
  expect([...new Set(clients)], 'the clients at the gateway').to.have.members([...layout.clients]);
}

function restoration(layout: Layout, guarantee: Guarantee, release = KAFKA_VERSION): Scenario {
  return {
    id: idOf(layout, guarantee, release),
    title: `counts exactly across a restoration with ${layout.name}, ${guarantee}, on Kafka Streams ${release}`,
    async run({ id, rig }) {
      const client = release === KAFKA_VERSION ? rig.client : (jvms.get(release) ?? expect.fail());
      const app = new Application({ ...rig, client }, id);
      const config = { ...GUARANTEES[guarantee], ...layout.config(rig) };
      const options = { shape: 'count', global: `${id}-global`, config };
      await app.createTopics({ [app.input]: PARTITIONS, [app.output]: 1, [options.global]: 1 });
      await app.produce(1, { topic: options.global });
      const keys = release === KAFKA_VERSION ? KEYS : FEW_KEYS;
      await app.start('a', options);
      await countExactly(app, keys, { records: keys, keys });
      await app.close('a');
      await app.start('b', options);
      await client.waitFor(`${id} to restore`, () => restoredRecords(app) >= keys);
      const traffic = meter.traffic(`${id}-`);
      measuredBytes.set(
        id,
        traffic.reduce((sum, { bytes }) => sum + bytes, 0),
      );
      await countExactly(app, FEW_KEYS, { records: keys + FEW_KEYS, keys });
      await app.close('b');
      expectClients(app, layout);
      expect(traffic.flatMap(({ apis }) => apis)).to.include.members([
        'StreamsGroupHeartbeat',
        guarantee === 'exactly-once' ? 'TxnOffsetCommit' : 'OffsetCommit',
      ]);
    },
  };
}

const OPERATIONS: readonly Scenario[] = [
  {
    id: 'drained',
    title: 'drains a process through a warm-up in layout 1, without a warning at any time',
    async run(app) {
      const options = { shape: 'keyed', config: LAYOUT_1.config(app.rig) };
      await app.createTopics();
      await app.start('a', options);
      await app.running();
      let isOver = false;
      const watch = app.overview('the end of the drain', ({ diagnosis }) => {
        expect(diagnosis.findings.filter(({ severity }) => severity !== 'info')).to.deep.equal([]);
        return isOver;
      });
      const drain = async () => {
        await countExactly(app, KEYS, { records: KEYS, keys: KEYS });
        await app.start('b', options);
        await app.running(2);
        const flags = ['--client-id', 'drained-a', '--timeout', '120', '--admin', app.rig.admin];
        const command = new HeadgateProcess(['groups', 'drain', app.id, ...flags]);
        expect(await command.exited, command.err.join('\n')).to.equal(0);
        await app.close('a');
        await countExactly(app, FEW_KEYS, { records: KEYS + FEW_KEYS, keys: KEYS });
        await app.lag('the commit', ({ total }) => total.records === 0);
        isOver = true;
      };
      await Promise.all([watch, drain()]);
      expect(restoredRecords(app), 'the records that active tasks restored').to.be.below(10_000);
      expectClients(app, LAYOUT_1);
    },
  },
  {
    id: 'steady',
    title: 'has no finding in layout 1 under a steady input',
    async run(app) {
      await app.createTopics({ [app.input]: PARTITIONS, [app.output]: 1 });
      await app.start('a', { shape: 'count', config: LAYOUT_1.config(app.rig) });
      await app.running();
      await app.recovers();
      await app.feed(5);
      await app.staysHealthyForNoticePeriod();
      await app.lag('the processing rate', ({ total }) => (total.processingRate ?? 0) > 0);
    },
  },
  {
    id: 'stalled',
    title: 'reports the lag of a stalled task in layout 1',
    async run(app) {
      await app.createTopics({ [app.input]: PARTITIONS, [app.output]: 1 });
      await app.produce(10);
      await app.start('a', { config: LAYOUT_1.config(app.rig) });
      await app.lag('the commit', ({ total }) => total.records === 0);
      await app.update('a', { blocked: 'processor' });
      await app.produce(3, { partition: 1 });
      expect((await app.warns('stalledTask')).tasks).to.deep.equal(['0_1']);
      await app.lag('the waiting records', ({ total }) => total.records === 3);
      await app.update('a', { blocked: null });
      await app.recovers();
    },
  },
];

extended(() => {
  describe('applications whose clients partly bypass a gateway with default settings', function () {
    this.timeout(600_000);
    let folder: string | undefined;
    let kafka: RealBroker | undefined;
    let addresses: Addresses;

    before(async function () {
      requireKafka(this);
      folder = mkdtempSync(join(tmpdir(), 'headgate-layouts-'));
      kafka = await startKafka(KAFKA_VERSION);
      const port = await freePorts(5);
      const [meterPort, adminPort] = [port + 2, port + 4];
      await meter.listen(meterPort, port, 2);
      await HeadgateProcess.serveWithDefaults(
        folder,
        ...['--upstream', kafka.address, '--port', String(port), '--admin-port', String(adminPort)],
        ...['--set', `advertised.port=${meterPort}`],
      ).ready();
      const broker = kafka.address;
      addresses = { bootstrap: `127.0.0.1:${meterPort}`, admin: `127.0.0.1:${adminPort}`, broker };
    });

    after(async () => {
      await HeadgateProcess.killAll('SIGTERM');
      meter.close();
      await kafka?.stop();
      if (folder !== undefined) rmSync(folder, { recursive: true, force: true });
    });

    const bothLayouts = (release: string) => [
      restoration(LAYOUT_1, 'at-least-once', release),
      restoration(LAYOUT_2, 'exactly-once', release),
    ];

    describe('older releases', () => {
      before(async () => {
        for (const release of OLDER_RELEASES) {
          const options = { timeoutMs: 300_000, env: { KAFKA_VERSION: release } };
          const { code, output } = await run('bash', [oracleScript, 'fetch'], options);
          expect(code, output).to.equal(0);
          jvms.set(release, new LoadClient(addresses.broker, undefined, [], release));
        }
      });

      after(() => Promise.all([...jvms.values()].map((jvm) => jvm.kill())));

      startScenarios(OLDER_RELEASES.flatMap(bothLayouts), () => addresses)();
    });

    describe('operations', () => {
      startScenarios(OPERATIONS, () => addresses)();
    });

    describe('the measured release', () => {
      const baselines = [
        restoration(NO_OVERRIDES, 'at-least-once'),
        restoration(NO_OVERRIDES, 'exactly-once'),
      ];
      startScenarios([...baselines, ...bothLayouts(KAFKA_VERSION)], () => addresses)();

      it('sends fewer bytes through the gateway in each layout', () => {
        for (const [layout, guarantee] of [
          [LAYOUT_1, 'at-least-once'],
          [LAYOUT_2, 'exactly-once'],
        ] as const) {
          const bytesOf = (of: Layout) =>
            measuredBytes.get(idOf(of, guarantee)) ?? expect.fail(`${of.name} was not measured`);
          const [bytes, allBytes] = [bytesOf(layout), bytesOf(NO_OVERRIDES)];
          const share = `${((100 * bytes) / allBytes).toFixed(1)}%`;
          console.log(
            `        ${layout.name}, ${guarantee}: ${bytes} of ${allBytes} bytes, ${share}`,
          );
          expect(bytes).to.be.below(allBytes);
        }
      });
    });
  });
});
