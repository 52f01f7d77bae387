import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect } from 'chai';
import { AdminClient } from '../../src/client/admin.ts';
import { ClusterClient } from '../../src/client/cluster-client.ts';
import { coordinatorLink } from '../../src/client/membership/coordinator-link.ts';
import { connectAdmin, joinGroup } from '../../src/library/client.ts';
import { parseClientOptions } from '../../src/library/client-options.ts';
import { startCoordinator } from '../../src/library/embedded.ts';
import type { Coordinator } from '../../src/library/embedded-api.js';
import { ERROR_CODES } from '../../src/wire/errors.ts';
import { encodeRecordBatches } from '../../src/wire/record-batch.ts';
import { extended } from '../support/extended.ts';
import { FakeIo } from '../support/fake-io.ts';
import { KAFKA_VERSION } from '../support/kafka/java-program.ts';
import { runLibraryScenario, waitForTasks } from '../support/library-scenario.ts';
import {
  runRejoinScenario,
  runStandbyScenario,
  runStaticScenario,
} from '../support/member-scenarios.ts';
import { projectRoot, type RealBroker, startKafka } from '../support/oracle.ts';
import { requireKafka, requireTools } from '../support/prerequisites.ts';
import { waitFor } from '../support/wait-for.ts';

const HOUR_MS = 3_600_000;
const KAFKA_SESSION_TIMEOUT_MS = 50_000;

describe('the client library and commands with a real broker', () => {
  let folder: string | undefined;
  let kafka: RealBroker;
  let gateway: Coordinator;

  before(async function () {
    requireKafka(this);
    folder = mkdtempSync(join(tmpdir(), 'headgate-library-'));
    kafka = await startKafka(KAFKA_VERSION, {
      'group.streams.session.timeout.ms': KAFKA_SESSION_TIMEOUT_MS,
      'group.streams.num.standby.replicas': 1,
    });
    gateway = await startCoordinator({
      settings: {
        port: 0,
        'admin.port': 'off',
        'data.dir': folder,
        'group.streams.num.standby.replicas': 1,
        'upstream.bootstrap.servers': kafka.address,
      },
    });
  });

  after(async () => {
    await gateway?.close();
    await kafka?.stop();
    if (folder !== undefined) rmSync(folder, { recursive: true, force: true });
  });

  it("work with Kafka's coordinator and through a gateway", async () => {
    // The scenarios mostly wait for heartbeats, so they run concurrently.
    const results = await Promise.allSettled([
      runLibraryScenario(kafka.address, 'direct'),
      runLibraryScenario(gateway.bootstrap, 'proxied'),
      runResetScenario(kafka.address, 'direct-reset', KAFKA_SESSION_TIMEOUT_MS),
      runResetScenario(gateway.bootstrap, 'proxied-reset', 45_000),
      runStaticScenario(kafka.address, 'direct-static'),
      runStaticScenario(gateway.bootstrap, 'proxied-static'),
      runRejoinScenario(kafka.address, 'direct-rejoin'),
      runStandbyScenario(kafka.address, 'direct-standby'),
      runStandbyScenario(gateway.bootstrap, 'proxied-standby'),
    ]);
    const failures = results.map((result) =>
      result.status === 'rejected' ? result.reason.stack : 'passed',
    );
    expect(failures, failures.join('\n')).to.deep.equal(results.map(() => 'passed'));
  });

  it('process each record once in the example worker, across a handover', async function () {
    requireTools(this, 'kcat');
    await runRecordWorkers(gateway.bootstrap);
  });
});

extended(() => {
  describe('the Node member with a broker that has only heartbeat version 0', () => {
    it('runs active and standby tasks', async function () {
      requireKafka(this);
      const kafka = await startKafka('4.2.2', { 'group.streams.num.standby.replicas': 1 });
      try {
        await runStandbyScenario(kafka.address, 'old', { isKafka42: true });
      } finally {
        await kafka.stop();
      }
    });
  });
});

async function runResetScenario(
  bootstrap: string,
  name: string,
  sessionTimeoutMs: number,
): Promise<void> {
  const io = new FakeIo();
  const headgate = async (args: string) =>
    expect(await io.run(...args.split(' '), '--bootstrap', bootstrap), io.errors).to.equal(0);
  const { addresses, cluster: options } = parseClientOptions({ bootstrap });
  const admin = await AdminClient.connect(addresses, options);
  const cluster = new ClusterClient(addresses, options);
  const nowMs = Date.now();
  try {
    await headgate(`topics create ${name} --partitions 1 --config retention.ms=987654321`);
    const member = await joinGroup({
      bootstrap,
      groupId: name,
      subtopologies: [{ subtopologyId: '0', sourceTopics: [name] }],
      onAssigned() {},
      onRevoked() {},
      onLost() {},
    });
    try {
      await waitForTasks(member, 1);
      const link = coordinatorLink(cluster, { groupId: name, memberId: member.memberId });
      expect(await link.sessionTimeoutMs()).to.equal(sessionTimeoutMs);
      expect((await link.describe(30_000)).assignment.activeTasks).to.deep.equal([
        { subtopologyId: '0', partitions: [0] },
      ]);
    } finally {
      await member.close();
    }
    await produce(
      cluster,
      name,
      [3, 2, 1].map((hours) => nowMs - hours * HOUR_MS),
    );
    await headgate('topics list');
    expect(io.output).to.match(new RegExp(`^${name} +1 +1$`, 'm'));
    const { results } = await cluster.requestAny('DescribeConfigs', {
      resources: [{ resourceType: 2, resourceName: name, configurationKeys: ['retention.ms'] }],
    });
    expect(results[0]?.configs[0]?.value).to.equal('987654321');

    for (const [target, offset] of [
      ['--to-latest', 3n],
      ['--by-duration PT90M', 2n],
      ['--shift-by 99', 3n],
      [`--to-datetime ${new Date(nowMs - 2 * HOUR_MS).toISOString()}`, 1n],
      ['--by-duration PT1M', 3n],
      ['--to-earliest', 0n],
    ] as const) {
      await headgate(`groups reset-offsets ${name} --all-input-topics ${target} --execute`);
      expect((await admin.committedOffsets(name))[0]?.offset, target).to.equal(offset);
    }
  } finally {
    admin.close();
    cluster.close();
  }
}

async function runRecordWorkers(bootstrap: string): Promise<void> {
  const script = join(projectRoot, 'docs/examples/worker/record-worker.mjs');
  const sources = new URL('../support/library-sources.ts', import.meta.url).href;
  const output = { stdout: '', stderr: '' };
  const lines = () => output.stdout.split('\n').slice(0, -1);
  const patiently = { timeoutMs: 60_000, details: () => JSON.stringify(output) };
  const admin = await connectAdmin({ bootstrap });
  await admin.createTopic('jobs', { partitions: 2 }).finally(() => admin.close());
  for (const [round, value] of ['first', 'second'].entries()) {
    for (const partition of ['0', '1']) {
      const kcat = spawn('kcat', ['-P', '-b', bootstrap, '-t', 'jobs', '-p', partition]);
      kcat.stdin.end(`${value}\n`);
      expect(await once(kcat, 'close')).to.deep.equal([0, null]);
    }
    const worker = spawn(process.execPath, ['--import', sources, script, bootstrap]);
    const closed = once(worker, 'close');
    for (const name of ['stdout', 'stderr'] as const) {
      worker[name].on('data', (chunk) => {
        output[name] += chunk;
      });
    }
    try {
      await waitFor('the records', async () => lines().length >= 2 * (round + 1), patiently);
    } finally {
      worker.kill('SIGTERM');
    }
    expect(await closed, output.stderr).to.deep.equal([0, null]);
  }
  expect(lines()).to.have.members(['0@0 "first"', '1@0 "first"', '0@1 "second"', '1@1 "second"']);
}

async function produce(cluster: ClusterClient, name: string, timesMs: readonly number[]) {
  const entries = timesMs.map((timeMs, index) => ({
    offset: BigInt(index),
    timestamp: BigInt(timeMs),
    key: null,
    value: null,
    headers: [],
  }));
  const records = encodeRecordBatches([{ records: entries }]);
  const body = {
    acks: -1,
    timeoutMs: 10_000,
    topicData: [{ name, partitionData: [{ index: 0, records }] }],
  };
  const connection = await cluster.anyBroker();
  await waitFor('the partition leader', async () => {
    const { responses } = await connection.request('Produce', body, { version: 12 });
    return responses[0]?.partitionResponses[0]?.errorCode === ERROR_CODES.NONE || undefined;
  });
}
