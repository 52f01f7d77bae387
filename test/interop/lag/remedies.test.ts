import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import { formatHostPort } from '../../../src/lib/host-port.ts';
import { encodeRecordBatches } from '../../../src/wire/record-batch.ts';
import { extendedSuite } from '../../support/extended.ts';
import { HeadgateProcess } from '../../support/headgate-process.ts';
import { type KafkaCluster, startKafkaCluster } from '../../support/kafka/cluster.ts';
import { KAFKA_VERSION } from '../../support/kafka/java-program.ts';
import { freePorts, type RealBroker, startKafka } from '../../support/oracle.ts';
import { requireKafka } from '../../support/prerequisites.ts';
import { WireClient } from '../../support/server/wire-client.ts';
import { waitFor } from '../../support/wait-for.ts';
import { NEW_SAMPLE_MS } from '../direct/operator.ts';
import { type Addresses, Application } from './application.ts';
import {
  blockWith,
  commits,
  countOutput,
  expectEachOnce,
  follow,
  produceRange,
  stopLast,
  underBothGuarantees,
  warningsWithin,
} from './remedies.ts';
import { type Scenario, startScenarios } from './scenarios.ts';

const WAIT = { timeoutMs: 240_000, pause: () => sleep(2_000) };
/** The gateway of the running suite. */
let gateway: HeadgateProcess;

const BAD_RECORD = underBothGuarantees(
  'bad',
  'skips only the bad record',
  async (app, { start, isExactlyOnce }) => {
    let failures = 0;
    async function fails(config: object): Promise<void> {
      await start('a', { config });
      const uncaught = () =>
        app.rig.client.lines.filter(
          (line) => line.event === 'uncaught' && line.applicationId === app.id,
        );
      await waitFor('the failure', () => uncaught().length > failures, WAIT);
      await stopLast(app, 'a');
      failures = uncaught().length;
    }
    await produceRange(app, 0, 200);
    await app.produce(1, { key: 'bad', value: 'poison' });
    await produceRange(app, 200, 300);
    // A long interval leaves the good records uncommitted under exactly-once too.
    await fails({ 'commit.interval.ms': 9_000 });

    const properties = blockWith('commit.interval.ms=0').trim().split(/\s+/);
    const offset = { 1853: '201' };
    let preview: string;
    do {
      expect(failures).to.be.below(6);
      await fails(Object.fromEntries(properties.map((line) => line.split('='))));
      preview = await follow(app, blockWith('1853 --dry-run'), offset);
    } while (!/ 200 +201$/m.test(preview));
    app.timings.push(`${failures} failed starts`);
    const before = await countOutput(app, 200);
    expect(before.keys).to.equal(200);
    expect(before.records).to.be.at.most(isExactlyOnce ? 200 : failures * 200);
    await follow(app, blockWith('1853 --export-undo'), offset);
    await start('a');
    const records = before.records + 100;
    expect(await countOutput(app, records)).to.deep.equal({ records, keys: 300 });
  },
);

/** Writes a record in a transaction that no coordinator knows. */
async function leaveHangingTransaction({ rig, input }: Application): Promise<void> {
  const value = Buffer.from('hanging');
  const record = { offset: 0n, timestamp: BigInt(Date.now()), key: value, value, headers: [] };
  const producer = { producerId: 900_000n, producerEpoch: 0, baseSequence: 0 };
  const records = encodeRecordBatches([{ ...producer, transactional: true, records: [record] }]);
  const topicData = [{ name: input, partitionData: [{ index: 0, records }] }];
  const client = await WireClient.connect(Number(rig.broker.split(':')[1]));
  const { responses } = await client
    .call('Produce', 9, { transactionalId: 'unknown', acks: -1, timeoutMs: 5_000, topicData })
    .finally(() => client.destroy());
  expect(responses[0]?.partitionResponses[0]?.errorCode).to.equal(0);
}

const HANGING = underBothGuarantees(
  'hanging',
  'aborts a hanging transaction, and not a live one of the same age',
  async (app, { start }) => {
    await produceRange(app, 0, 100);
    await start('a', { config: { 'isolation.level': 'read_committed' } });
    await commits(app, 100);
    await leaveHangingTransaction(app);
    await app.produce(100, { from: 100, keys: 200, transaction: app.id, open: true });
    await Promise.all([app.warns('blockedTask'), sleep(61_000)]);
    const rows = (await follow(app, blockWith('find-hanging'))).split('\n');
    const startOffsets = rows
      .filter((row) => row.startsWith(app.input))
      .map((row) => row.split(/\s+/)[5]);
    expect(startOffsets).to.deep.equal(['100']);
    await follow(app, blockWith('--start-offset'), { OFFSET: '100' });
    await app.rig.client.call('commitTransaction', { transaction: app.id });
    await expectEachOnce(app, 200);
  },
);

/** Waits until an instance has stopped with an error, closes it, and returns the error. */
async function refusalOf(app: Application, name: string): Promise<string> {
  const { client } = app.rig;
  const failure = await client.waitFor('the refusal', () =>
    client.lines.find((line) => line.event === 'uncaught' && line.applicationId === app.id),
  );
  await app.close(name);
  return JSON.stringify(failure);
}

/** Returns the distinct last counts of all keys, once the output has exactly this many records. */
async function lastCounts(app: Application, records: number): Promise<readonly string[]> {
  const fields = { topic: app.output, atLeast: records, quietMs: 3_000, timeoutMs: 100_000 };
  const digest = await app.rig.client.call('digest', fields);
  expect(digest).to.include({ records });
  const { keys } = digest as { keys: Record<string, { last: string }> };
  return [...new Set(Object.values(keys).map(({ last }) => last))];
}

const RESET = underBothGuarantees(
  'reset',
  'resets an application, and spares one whose id begins with its own',
  async (app, { start }) => {
    const neighbour = new Application(app.rig, `${app.id}-eu`);
    const uncached = { shape: 'keyed', config: { 'statestore.cache.max.bytes': 0 } };
    await neighbour.createTopics();
    for (const each of [app, neighbour]) await produceRange(each, 0, 100);
    await Promise.all([start('a', { shape: 'count' }), neighbour.start('a', uncached)]);
    for (const each of [app, neighbour]) {
      await expectEachOnce(each, 100);
      await stopLast(each, 'a');
    }
    const commands = blockWith('delete-internal-topics');
    await follow(app, commands.replaceAll(' --execute', ''));
    await follow(app, commands);
    await produceRange(neighbour, 0, 100);
    // An instance with another name has an empty state directory.
    await Promise.all([start('b', { shape: 'count' }), neighbour.start('b', uncached)]);
    expect(await lastCounts(app, 200)).to.deep.equal(['1']);
    expect(await lastCounts(neighbour, 200)).to.deep.equal(['2']);
    await neighbour.close('b');
  },
);

const LOST_TOPIC = (['accept-loss', 'delete-internal-topics'] as const).flatMap((command) =>
  underBothGuarantees(
    command,
    `starts again after the loss of a changelog with the steps that have ${command}`,
    async (app, { start }) => {
      await produceRange(app, 0, 100);
      await start('a');
      await expectEachOnce(app, 100);
      await stopLast(app, 'a');
      await app.rig.client.call('deleteTopics', { topics: [`${app.id}-counts-changelog`] });
      await produceRange(app, 0, 100);
      await start('b');
      expect(await refusalOf(app, 'b')).to.include('A changelog was deleted');
      await follow(app, blockWith(command));
      await start('b');
      const [records, count] = command === 'accept-loss' ? [200, '1'] : [300, '2'];
      expect(await lastCounts(app, records)).to.deep.equal([count]);
    },
  ),
);

const FULL_STOP = underBothGuarantees(
  'stop',
  'drops a repartition topic in a full stop without a warning, after it notices a late record',
  async (app, { start }) => {
    async function lagAfterWait(): Promise<string> {
      await sleep(NEW_SAMPLE_MS);
      return follow(app, 'headgate groups lag orders');
    }
    await produceRange(app, 0, 100);
    await start('a', { shape: 'count' });
    await expectEachOnce(app, 100);
    await stopLast(app, 'a');
    await app.produce(1, { topic: `${app.id}-regroup-repartition`, key: 'late' });
    expect(await lagAfterWait()).not.to.include('is idle');
    await start('a', { shape: 'count', regroup: 'renamed' });
    expect(await refusalOf(app, 'a')).to.include('#emptying-the-repartition-topics');
    await start('a', { shape: 'count' });
    await expectEachOnce(app, 101);
    await stopLast(app, 'a');
    expect(await lagAfterWait()).to.include('is idle');
    await start('a', { shape: 'count', regroup: 'renamed' });
    await app.running();
    await produceRange(app, 100, 200);
    await expectEachOnce(app, 201);
    expect(await warningsWithin(app, NEW_SAMPLE_MS)).to.deep.equal([]);
  },
);

const BEYOND_END = underBothGuarantees(
  'beyond',
  'resets an offset beyond the end of its partition',
  async (app, { start }) => {
    await produceRange(app, 0, 100);
    await start('a');
    await expectEachOnce(app, 100);
    await stopLast(app, 'a');
    const stoppedAt = new Date().toISOString().replace('Z', '');
    const client = await WireClient.connect(Number(app.rig.bootstrap.split(':')[1]));
    const topics = [
      { name: app.input, partitions: [{ partitionIndex: 0, committedOffset: 1000n }] },
    ];
    await client
      .call('OffsetCommit', 8, { groupId: app.id, topics })
      .finally(() => client.destroy());
    await produceRange(app, 100, 600);
    await commits(app, 1000);
    const [warning] = await warningsWithin(app, 75_000);
    const lag = await follow(app, 'headgate groups lag orders');
    await follow(app, blockWith('--to-datetime'), { '2026-03-01T09:30:00.000': stoppedAt });
    await produceRange(app, 600, 1100);
    await start('a');
    await expectEachOnce(app, 1100);
    await app.recovers();
    expect(warning?.text)
      .to.match(/1,?000/)
      .and.include('600');
    expect(warning?.advice).to.include('reset');
    expect(lag).not.to.include('is idle');
  },
);

const HASTY_DEPLOYMENT = underBothGuarantees(
  'hasty',
  'completes a deployment that outpaced restoration with a drain',
  async (app, { start }) => {
    // Restoring 20 batches takes two minutes.
    const slow = { restoreMs: 6_000 };
    await produceRange(app, 0, 20_000);
    await start('a');
    await commits(app, 20_000);
    await app.close('a');
    await produceRange(app, 20_000, 20_100);
    for (const name of ['b', 'c']) {
      await start(name, slow);
      await sleep(45_000);
      await app.close(name);
    }
    await start('2', slow);
    await app.running();
    const [warning] = await warningsWithin(app, 45_000);
    await app.update('2', { restoreMs: 0 });
    await expectEachOnce(app, 20_100);
    await start('e', slow);
    await app.overview('the new instance', ({ members }) => members === 2);
    await follow(app, blockWith('--client-id orders-2'));
    await app.close('2');
    await produceRange(app, 20_100, 20_200);
    await expectEachOnce(app, 20_200);
    expect(warning?.advice).to.match(/drain/i);
  },
);

const BATCHES: Scenario = {
  id: 'batches',
  title: 'shows a growing backlog, and is not Healthy, when batches exceed the capacity',
  async run(app) {
    await app.createTopics();
    await app.produce(1);
    await app.start('a', { slowMs: 100 });
    await app.running();
    await app.rig.client.call('feed', { topic: app.input, perTick: 1_800, tickMs: 120_000 });
    const startMs = Date.now();
    const samples: { atS: number; verdict: string; lagS: number }[] = [];
    for (let atS = 10; atS <= 290; atS += 10) {
      await sleep(Math.max(0, startMs + atS * 1000 - Date.now()));
      const { verdict = expect.fail('No verdict') } = await app.overview('the verdict', () => true);
      const response = await fetch(`http://${app.rig.admin}/metrics`, {
        headers: { connection: 'close' },
      });
      const gauge = /^headgate_group_lag_seconds\{.*"batches".*\} (.*)$/m.exec(
        await response.text(),
      );
      samples.push({ atS, verdict, lagS: Math.round(Number(gauge?.[1])) });
    }
    await app.update('a', { slowMs: 0 });
    app.timings.push(
      samples.map(({ atS, verdict, lagS }) => `${atS} s: ${verdict}, ${lagS} s behind`).join('; '),
    );
    const lagAt = (seconds: number): number =>
      samples.find(({ atS }) => atS === seconds)?.lagS ?? Number.NaN;
    expect(samples.filter(({ atS, verdict }) => atS >= 120 && verdict === 'Healthy')).to.deep.equal(
      [],
    );
    expect(lagAt(290)).to.be.above(lagAt(50) + 60);
  },
};

const EXPIRY = underBothGuarantees(
  'expiry',
  'imports offsets that were exported before they expired',
  async (app, { start }) => {
    // A group with a changelog would keep its offsets.
    const shape = 'stateless';
    await produceRange(app, 0, 100);
    await start('a', { shape });
    await commits(app, 100);
    await stopLast(app, 'a');
    await produceRange(app, 100, 600);
    await follow(app, blockWith('--export-undo offsets.csv'));
    const { advice } = await app.warns('emptyGroup');
    const fields = { group: app.id, kind: 'consumer', bootstrap: app.rig.broker };
    const hasExpired = async () =>
      JSON.stringify(await app.rig.client.call('offsets', fields)) === '{}';
    await waitFor('the expiry', hasExpired, WAIT);
    await sleep(NEW_SAMPLE_MS);
    const logged = [...gateway.out, ...gateway.err].filter(
      (line) => line.includes(app.input) && /expire/.test(line),
    );
    app.timings.push(...logged);
    await follow(app, blockWith('--from-file offsets.csv'));
    await start('a', { shape, config: { 'auto.offset.reset': 'latest' } });
    await expectEachOnce(app, 600);
    expect(advice).to.include('--export');
    expect(logged).to.have.length(1);
    expect(logged[0]).to.include(`${app.input},0,100`);
  },
);

/** Returns a function that waits for `count` callers, and then runs the action once for all. */
function barrier(count: number, action: () => Promise<void>): () => Promise<void> {
  let arrivals = 0;
  let result: Promise<void> | undefined;
  return async () => {
    arrivals++;
    await waitFor('the other scenarios', () => arrivals === count, WAIT);
    result ??= action();
    await result;
  };
}

function lostLeaders(cluster: () => KafkaCluster): Scenario[] {
  const killBroker = barrier(4, () => cluster().kill(3));
  const startBroker = barrier(4, () => cluster().restart(3));
  return (['input', 'output'] as const).flatMap((side) =>
    underBothGuarantees(
      side,
      `continues when the only replica of its ${side} returns`,
      async (app, { start, isExactlyOnce }) => {
        await app.rig.client.call('moveLeader', { topic: app[side], broker: 3 });
        await produceRange(app, 0, 100);
        await start('a');
        await commits(app, 100);
        await killBroker();
        if (side === 'output') await produceRange(app, 100, 200);
        const [warning] = await warningsWithin(app, 120_000);
        const unavailable = await follow(app, blockWith('--unavailable-partitions'));
        await startBroker();
        await produceRange(app, side === 'output' ? 200 : 100, 300);
        await commits(app, 300);
        const { records, keys } = await countOutput(app, 300);
        expect(keys).to.equal(300);
        if (isExactlyOnce) expect(records).to.equal(300);
        expect(unavailable).to.include(app[side]);
        expect(`${warning?.text} ${warning?.advice}`).to.include('leader');
      },
    ),
  );
}

type Brokers = Pick<RealBroker, 'address' | 'stop'>;

function defineSuite(
  title: string,
  scenarios: readonly Scenario[],
  startBrokers: () => Promise<Brokers>,
): void {
  describe(title, () => {
    let folder: string | undefined;
    let brokers: Brokers | undefined;
    let addresses: Addresses;

    before(async function () {
      requireKafka(this);
      folder = mkdtempSync(join(tmpdir(), 'headgate-remedies-'));
      brokers = await startBrokers();
      const adminPort = await freePorts(1);
      const flags = ['--upstream', brokers.address, '--admin-port', String(adminPort)];
      gateway = HeadgateProcess.serveWithDefaults(folder, ...flags);
      const bootstrap = formatHostPort(await gateway.ready());
      addresses = { bootstrap, admin: `127.0.0.1:${adminPort}`, broker: brokers.address };
    });

    startScenarios(scenarios, () => addresses)();

    after(async () => {
      await HeadgateProcess.killAll('SIGTERM');
      await brokers?.stop();
      if (folder !== undefined) rmSync(folder, { recursive: true, force: true });
    });
  });
}

extendedSuite("the manual's remedies", () => {
  defineSuite(
    'on one broker',
    [BATCHES, ...HASTY_DEPLOYMENT, ...BAD_RECORD, ...HANGING, ...BEYOND_END],
    // The verification prevents hanging transactions.
    () => startKafka(KAFKA_VERSION, { 'transaction.partition.verification.enable': 'false' }),
  );

  defineSuite('for deleted topics', [...FULL_STOP, ...RESET, ...LOST_TOPIC], () =>
    startKafka(KAFKA_VERSION),
  );

  // After one minute, the offsets would expire before the diagnosis warns of the empty group.
  defineSuite('with a short retention of offsets', EXPIRY, () =>
    startKafka(KAFKA_VERSION, {
      'offsets.retention.minutes': 2,
      'offsets.retention.check.interval.ms': 2_000,
    }),
  );

  let cluster: KafkaCluster;
  defineSuite(
    'on three brokers',
    lostLeaders(() => cluster),
    async () => {
      cluster = await startKafkaCluster(KAFKA_VERSION, { 'min.insync.replicas': 1 });
      return { address: cluster.addresses.slice(0, 2).join(','), stop: cluster.stop };
    },
  );
});
