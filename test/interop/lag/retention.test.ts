import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect } from 'chai';
import { formatHostPort } from '../../../src/lib/host-port.ts';
import { extended } from '../../support/extended.ts';
import { HeadgateProcess } from '../../support/headgate-process.ts';
import { KAFKA_VERSION } from '../../support/kafka/java-program.ts';
import { freePorts, type RealBroker, startKafka } from '../../support/oracle.ts';
import { requireKafka } from '../../support/prerequisites.ts';
import { waitFor } from '../../support/wait-for.ts';
import type { Addresses, Application } from './application.ts';
import { type Scenario, startScenarios } from './scenarios.ts';

/** A round has this many keys, all in one partition. */
const KEYS = 6;
const TEN_DAYS_MS = 10 * 86_400_000;
const COUNT = { shape: 'keyed', config: { 'commit.interval.ms': 1_000 } };

function commits(app: Application, offset: number): Promise<unknown> {
  const poll = async () => {
    const offsets = await app.rig.client.call('offsets', { group: app.id });
    return (offsets as Record<string, number>)[`${app.input}-0`] === offset;
  };
  return waitFor(`the commit of offset ${offset}`, poll, { timeoutMs: 60_000 });
}

/** Expects the warning about a table's topic in a running application, and its end after the repair. */
async function expectExpiringTable(app: Application, topic: string): Promise<void> {
  await app.running();
  expect((await app.warns('unsafeChangelog')).text).to.equal(
    `a table is restored from ${topic}, which deletes old records because it has cleanup.policy=delete and retention.ms=604800000`,
  );
  await app.produce(KEYS);
  await commits(app, KEYS);
  await app.tool(
    'kafka-configs',
    '--alter',
    '--topic',
    topic,
    '--add-config',
    'cleanup.policy=compact',
  );
  await app.recovers();
}

const SCENARIOS: readonly Scenario[] = [
  {
    id: 'global',
    title: "warns about a global table whose topic has the brokers' retention, and keeps running",
    async run(app) {
      await app.createTopics({ [app.input]: 1, [app.output]: 1, 'global-rates': 1 });
      await app.start('a', { ...COUNT, global: 'global-rates' });
      await expectExpiringTable(app, 'global-rates');
    },
  },
  {
    id: 'optimized',
    title: 'does the same for a source topic that serves as a changelog',
    async run(app) {
      await app.createTopics({ [app.input]: 1, [app.output]: 1, 'optimized-rates': 1 });
      const config = { ...COUNT.config, 'topology.optimization': 'all' };
      await app.start('a', { shape: 'join', in2: 'optimized-rates', config });
      await expectExpiringTable(app, 'optimized-rates');
    },
  },
  {
    id: 'backfill',
    title: 'names a few records with old timestamps that retention deletes during a short stop',
    async run(app) {
      const backfill = (count: number) => app.produce(count, { now: false, ts: -TEN_DAYS_MS });
      const expires = (offset: number) =>
        waitFor(`the log to start at ${offset}`, async () => {
          const starts = await app.rig.client.call('startOffsets', { topic: app.input });
          return (starts as number[])[0] === offset;
        });
      // Retention must not delete the first two rounds before the application has read them.
      await app.createTopics(undefined, { 'retention.ms': '-1' });
      await app.start('a', COUNT);
      await app.running();
      await backfill(2 * KEYS);
      await commits(app, 2 * KEYS);
      await app.tool(
        'kafka-configs',
        '--alter',
        '--topic',
        app.input,
        '--delete-config',
        'retention.ms',
      );
      await expires(2 * KEYS);
      await app.close('a');
      await backfill(KEYS);
      await expires(3 * KEYS);
      await app.start('a', COUNT);
      await app.produce(KEYS);
      await commits(app, 4 * KEYS);
      expect((await app.warns('deletedRecords')).text).to.include(
        `up to 6 records may have been deleted unprocessed: offsets 12 to 17 in partition 0 of ${app.input}`,
      );
    },
  },
];

extended(() => {
  describe('retention that deletes what an application needs, on a gateway with default settings', function () {
    this.timeout(180_000);
    let folder: string | undefined;
    let kafka: RealBroker | undefined;
    let addresses: Addresses;

    before(async function () {
      requireKafka(this);
      folder = mkdtempSync(join(tmpdir(), 'headgate-retention-'));
      kafka = await startKafka(KAFKA_VERSION, {
        'log.retention.check.interval.ms': 1_000,
        'log.initial.task.delay.ms': 0,
      });
      const adminPort = await freePorts(1);
      const flags = ['--upstream', kafka.address, '--admin-port', String(adminPort)];
      const address = await HeadgateProcess.serveWithDefaults(folder, ...flags).ready();
      const admin = `127.0.0.1:${adminPort}`;
      addresses = { bootstrap: formatHostPort(address), admin, broker: kafka.address };
    });

    startScenarios(SCENARIOS, () => addresses)();

    after(async () => {
      await HeadgateProcess.killAll('SIGTERM');
      await kafka?.stop();
      if (folder !== undefined) rmSync(folder, { recursive: true, force: true });
    });
  });
});
