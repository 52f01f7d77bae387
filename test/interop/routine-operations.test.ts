import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect } from 'chai';
import { formatHostPort } from '../../src/lib/host-port.ts';
import { HeadgateProcess } from '../support/headgate-process.ts';
import { Deployment, KEYS, PARTITIONS } from '../support/kafka/deployment.ts';
import { KAFKA_VERSION } from '../support/kafka/java-program.ts';
import { expectUnknownLag, waitForLag } from '../support/kafka/lag-api.ts';
import { freePorts, kafkaTool, type RealBroker, startKafka } from '../support/oracle.ts';
import { requireKafka } from '../support/prerequisites.ts';
import { waitFor } from '../support/wait-for.ts';
import { FINDING_SCENARIOS } from './lag/finding-scenarios.ts';
import { LAG_SCENARIOS } from './lag/lag-scenarios.ts';
import { RESTORATION_SCENARIOS } from './lag/restoration-scenarios.ts';
import { startScenarios } from './lag/scenarios.ts';
import { VERDICT_SCENARIOS } from './lag/verdict-scenarios.ts';
import { OPEN_TRANSACTION_SCENARIOS } from './open-transaction-scenarios.ts';
import { standbyTakeoverCases } from './standby-takeover-cases.ts';

const GROUP_ID = 'routine';
const COUNT_TASKS = 2 * PARTITIONS;

// Each test continues with the application that the previous one left running.
describe('routine operations on a real application with default settings', function () {
  this.timeout(300_000);
  let folder: string | undefined;
  let kafka: RealBroker | undefined;
  let app: Deployment;
  let bootstrap: string;
  let adminPort: number;

  /** The server answers with status 503 if it is too busy to read the journal in time. */
  function journal(): Promise<string> {
    const read = async () => {
      const response = await fetch(`http://127.0.0.1:${adminPort}/groups/${GROUP_ID}/journal`);
      const text = await response.text();
      return response.status === 503 ? undefined : text;
    };
    return waitFor('the journal', read, { timeoutMs: 60_000 });
  }

  async function expectCounts(topic: string, count: number): Promise<void> {
    expect(await app.finalCounts(topic, count)).to.deep.equal(new Array(KEYS).fill(count));
  }

  before(async function () {
    requireKafka(this);
    folder = mkdtempSync(join(tmpdir(), 'headgate-routine-'));
    kafka = await startKafka(KAFKA_VERSION);
    adminPort = await freePorts(1);
    const flags = ['--upstream', kafka.address, '--admin-port', String(adminPort)];
    bootstrap = formatHostPort(await HeadgateProcess.serveWithDefaults(folder, ...flags).ready());
    app = new Deployment(bootstrap, GROUP_ID);
    await app.createTopics('counts', 'copies', 'recounts');
  });

  const scenarioCases = startScenarios(
    [
      ...VERDICT_SCENARIOS,
      ...RESTORATION_SCENARIOS,
      ...LAG_SCENARIOS,
      ...FINDING_SCENARIOS,
      ...OPEN_TRANSACTION_SCENARIOS,
    ],
    () => ({
      bootstrap,
      admin: `127.0.0.1:${adminPort}`,
      broker: kafka?.address ?? '',
    }),
  );

  after(async () => {
    await app?.destroy();
    await HeadgateProcess.killAll('SIGTERM');
    await kafka?.stop();
    if (folder !== undefined) rmSync(folder, { recursive: true, force: true });
  });

  it('scales out without warming up empty stores', async () => {
    app.start('a', 'count', 'counts');
    await app.balanced(COUNT_TASKS);
    const added = ['b', 'c'].map((name) => app.start(name, 'count', 'counts'));
    await app.balanced(COUNT_TASKS);
    const events = added.flatMap(({ lines }) => lines.map(({ event }) => event));
    expect(events).to.not.include('standby-start');
    expect(await journal()).to.include('warm-up skipped, because the changelog size is within');
  });

  it('scales in', async () => {
    await app.produce(10);
    await app.stop('c');
    await app.balanced(COUNT_TASKS);
  });

  it('keeps exact counts through a rolling restart', async () => {
    await app.produce(10);
    for (const name of ['a', 'b']) {
      await app.stop(name);
      app.start(name, 'count', 'counts');
      await app.balanced(COUNT_TASKS);
    }
    await expectCounts('counts', 20);
  });

  it('tells an instance with a changed topology what to do while the old version runs', async () => {
    const early = app.start('early', 'stateless', 'copies');
    const { error } = await early.waitFor('the rejection', () =>
      early.lines.find(({ event }) => event === 'uncaught'),
    );
    expect(error).to.match(/subtopology "1" was removed.*is idle, and stop all instances/);
    await app.stop('early');
  });

  it('redeploys with a changed topology and resumes from the committed offsets', async () => {
    await Promise.all([app.stop('a'), app.stop('b')]);
    const { code, output } = await kafkaTool('org.apache.kafka.tools.TopicCommand', [
      ...['--bootstrap-server', bootstrap],
      ...['--delete', '--topic', `${GROUP_ID}-regroup-repartition`],
    ]);
    expect(code, output).to.equal(0);
    await app.produce(1);
    app.start('a', 'stateless', 'copies');
    await app.balanced(PARTITIONS);
    expect((await app.read('copies', KEYS)).records).to.equal(KEYS);
    expect(await journal()).to.include('The empty group adopted a changed topology');
  });

  it('counts all input again after the application reset tool has run', async () => {
    await app.stop('a');
    const { code, output } = await kafkaTool('org.apache.kafka.tools.StreamsResetter', [
      ...['--bootstrap-server', bootstrap, '--application-id', GROUP_ID],
      ...['--input-topics', app.inputTopic],
    ]);
    expect(code, output).to.equal(0);
    app.start('clean', 'count', 'recounts');
    await expectCounts('recounts', 21);
    await app.stop('clean');
  });

  describe('under exactly-once', () => {
    standbyTakeoverCases(() => ({ bootstrap, admin: `127.0.0.1:${adminPort}` }));
  });

  describe('lag and diagnosis of the applications that ran meanwhile', () => {
    scenarioCases();

    it('shows the lag as unknown once the broker has stopped', async () => {
      const admin = `127.0.0.1:${adminPort}`;
      await waitForLag(admin, GROUP_ID, 'the lag', ({ total }) => total.records !== null);
      await kafka?.stop();
      kafka = undefined;
      const lag = await waitForLag(
        admin,
        GROUP_ID,
        'no lag',
        ({ total }) => total.records === null,
      );
      expectUnknownLag(lag, /broker|cluster/);
    });
  });
});
