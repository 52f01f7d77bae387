import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect } from 'chai';
import { parseAllDocuments } from 'yaml';
import { groupToken } from '../../src/admin/group-token.ts';
import { systemClock } from '../../src/lib/clock.ts';
import { Secret } from '../../src/lib/secret.ts';
import { EARLIEST } from '../../src/wire/messages/list-offsets.ts';
import { FakeIo } from '../support/fake-io.ts';
import type { FakeCluster } from '../support/fake-kafka/fake-cluster.ts';
import { FakeDeployment, groupOn, type TestInstance } from '../support/gateway/fake-deployment.ts';
import { GROUP_SETTINGS } from '../support/machines/in-memory-coordinator.ts';
import { projectRoot } from '../support/oracle.ts';
import { DrainApplication, END_OFFSET } from '../support/server/drain-application.ts';
import { waitFor } from '../support/wait-for.ts';

type Outcome = { readonly code: unknown; readonly out: string };

const ADMIN_TOKEN = 'admin-secret-0123456789';
const manifest = readFileSync(
  join(projectRoot, 'docs/examples/deployment/application.yaml'),
  'utf8',
);
const pod = parseAllDocuments(manifest)[0]?.toJS().spec.template.spec;
const [container] = pod.containers;
const variables = Object.fromEntries(
  container.env.map(({ name, value }: { name: string; value?: string }) => [name, value]),
);

/** The tasks of an empty changelog would move without a warm-up. */
function fillChangelogs(cluster: FakeCluster): void {
  const kafka = cluster.kafka;
  for (const broker of cluster.brokers) {
    broker.on('ListOffsets', (body) => {
      if (!body.topics[0]?.name.endsWith('-changelog')) return kafka.handle('ListOffsets', body);
      const topics = body.topics.map(({ name, partitions }) => ({
        name,
        partitions: partitions.map(({ partitionIndex, timestamp }) => ({
          partitionIndex,
          offset: timestamp === EARLIEST ? 0n : END_OFFSET,
        })),
      }));
      return { topics };
    });
  }
}

describe('the preStop hook and the startup probe of the example application, with two instances of Headgate', () => {
  let folder: string;
  let deployment: FakeDeployment;
  let receiver: TestInstance;
  let owner: TestInstance;
  let application: DrainApplication;
  let groupId: string;
  const io = Object.assign(new FakeIo(), { after: systemClock.after });

  before(async () => {
    folder = mkdtempSync(join(tmpdir(), 'headgate-hook-'));
    deployment = await FakeDeployment.open({
      'admin.token': ADMIN_TOKEN,
      'ha.peer.secret': '0123456789abcdef'.repeat(2),
    });
    deployment.cluster.setTopic('in', 6);
    fillChangelogs(deployment.cluster);
    [receiver, owner] = await Promise.all([deployment.start(), deployment.start()]);
    await waitFor('both instances to serve shards', async () => {
      const counts = [receiver, owner].map(
        ({ coordinator }) => coordinator.shards().filter(({ state }) => state === 'active').length,
      );
      return (
        counts.every((count) => count === receiver.coordinator.shards().length / 2) || undefined
      );
    });
    groupId = groupOn(owner, 'orders');
    io.environment = { HEADGATE_ADMIN_TOKEN: ADMIN_TOKEN };
    expect(await io.run('groups', 'token', groupId)).to.equal(0);
    writeFileSync(join(folder, 'token'), io.output);
    const address = receiver.nodeAddresses.get(1) ?? expect.fail('no broker');
    application = await new DrainApplication(address, { groupId }).start('orders-1', 'orders-2');
  });
  after(async () => {
    await application?.stop();
    await deployment.close();
    rmSync(folder, { recursive: true });
  });

  const runProbe = (podName: string) => run(container.startupProbe.exec.command, podName);

  /** Returns what the hook writes to the container's log, because Kubernetes discards its output. */
  async function runHook(podName: string, overrides = {}): Promise<Outcome> {
    const log = join(mkdtempSync(join(folder, 'hook-')), 'log');
    const command = container.lifecycle.preStop.exec.command.map((word: string) =>
      word.replaceAll('/proc/1/fd/1', log),
    );
    const { code } = await run(command, podName, overrides);
    return { code, out: readFileSync(log, 'utf8') };
  }

  /** Runs a command as the kubelet does. Only the address, the group and the mount path differ. */
  function run(command: readonly string[], podName: string, overrides = {}): Promise<Outcome> {
    const [program, ...args] = command.map((word) =>
      word.replace(container.volumeMounts[0].mountPath, folder),
    );
    const urlOf = (name: string) =>
      receiver.adminUrl + new URL(variables[name]).pathname.replace('orders', groupId);
    const env = {
      ...variables,
      PATH: process.env['PATH'],
      POD_NAME: podName,
      DRAIN_URL: urlOf('DRAIN_URL'),
      JOINED_URL: urlOf('JOINED_URL'),
      ...overrides,
    };
    return new Promise((resolve) => {
      execFile(program ?? '', args, { env, timeout: 20_000 }, (error, out) =>
        resolve({ code: error === null ? 0 : (error.code ?? error.signal), out }),
      );
    });
  }

  it('ends within the grace period', () => {
    expect(pod.terminationGracePeriodSeconds).to.be.at.least(
      Number(variables['DRAIN_SECONDS']) + 45,
    );
  });

  it('asks Headgate only until a pod has started, and outlasts the heartbeats of its predecessor', () => {
    expect(container).to.not.have.any.keys('livenessProbe', 'readinessProbe');
    const { initialDelaySeconds, periodSeconds, failureThreshold } = container.startupProbe;
    const { heartbeatIntervalMs } = GROUP_SETTINGS;
    expect(initialDelaySeconds * 1_000).to.be.at.least(2 * heartbeatIntervalMs);
    expect(periodSeconds * failureThreshold).to.be.above(7 * 86_400);
  });

  it('passes the probe only while a process with exactly that client id is in the group', async () => {
    const absent = await runProbe('orders-3');
    expect(absent.code).to.equal(1);
    expect(JSON.parse(absent.out).error).to.contain('has no member with client id "orders-3"');
    await application.start('orders-30');
    const codes = async (...names: string[]) =>
      (await Promise.all(names.map(runProbe))).map(({ code }) => code);
    expect(await codes('orders-1', 'orders-30', 'orders-3', 'orders')).to.deep.equal([0, 0, 1, 1]);
    await application.stop(['orders-30']);
    expect(await codes('orders-30')).to.deep.equal([1]);
    await application.balanced();
  });

  it('waits through a failover until the tasks have moved, as does the command', async () => {
    application.lag = 500_000n;
    let hasEnded = false;
    const hook = runHook('orders-2').finally(() => {
      hasEnded = true;
    });
    const hasMark = async ({ coordinator }: TestInstance) =>
      coordinator.view(groupId)?.group.drainMarks.size === 1 || undefined;
    await waitFor('the mark', () => hasMark(owner));
    const command = io.run(
      'groups',
      'drain',
      groupId,
      '--client-id',
      'orders-2',
      '--admin',
      receiver.adminUrl,
    );
    await waitFor('progress', async () => io.errors.includes('orders-2 is draining') || undefined);
    await owner.stop();
    await waitFor('the failover', () => hasMark(receiver));
    expect([hasEnded, application.activeCount('orders-2')]).to.deep.equal([false, 3]);
    application.lag = 0n;
    const { code, out } = await hook;
    expect([code, application.activeCount('orders-2')]).to.deep.equal([0, 0]);
    expect(out).to.match(/^The drain is complete after \d+ s\.\n$/);
    expect(await command, io.errors).to.equal(0);
  });

  it('fails at once and logs the reason if the drain is refused', async () => {
    for (const [podName, reason] of [
      ['orders-1', 'no other process can take the tasks'],
      ['orders-9', 'has no process with client id'],
    ] as const) {
      const { code, out } = await runHook(podName);
      expect(code).to.equal(1);
      expect(out)
        .to.match(/^The drain failed after \d s: /)
        .and.to.contain(reason);
    }
  });

  it('fails at once and logs the command if a store prevents the drain', async () => {
    const { address } = application;
    const cases = {
      described: { isStatic: true, describedStores: ['store', 'seen'] },
      reported: { reportedStores: { seen: 'unlogged' } },
    };
    for (const [id, options] of Object.entries(cases)) {
      const pinned = await new DrainApplication(address, { groupId: id, ...options }).start(
        'a',
        'b',
      );
      writeFileSync(join(folder, 'token'), groupToken(new Secret(ADMIN_TOKEN), id));
      const DRAIN_URL = `${receiver.adminUrl}/groups/${id}/drain`;
      const { code, out } = await runHook('a', { DRAIN_URL }).finally(() => pinned.stop());
      expect(code).to.equal(1);
      expect(out).to.match(
        /^The drain failed after \d s: .*movable\.stores=seen".*"unmovableStore".* HTTP 409\n$/,
      );
    }
    writeFileSync(join(folder, 'token'), groupToken(new Secret(ADMIN_TOKEN), groupId));
  });

  describe('with a clock that advances 10 s with each request', () => {
    /** Runs the hook against a server that always gives this answer, or against a closed port. */
    async function runAgainst(answer?: string): Promise<Outcome> {
      const bin = mkdtempSync(join(folder, 'bin-'));
      const date = `#!/bin/sh\necho 123456789 >>${bin}/time; wc -c <${bin}/time\n`;
      writeFileSync(join(bin, 'date'), date, { mode: 0o755 });
      writeFileSync(join(bin, 'sleep'), '#!/bin/sh\n', { mode: 0o755 });
      const server = createServer((_, response) => response.writeHead(503).end(answer));
      await once(server.listen(0, '127.0.0.1'), 'listening');
      const { port } = server.address() as AddressInfo;
      if (answer === undefined) server.close();
      const PATH = `${bin}:${process.env['PATH']}`;
      const overrides = { PATH, DRAIN_URL: `http://127.0.0.1:${port}/`, DRAIN_SECONDS: '100' };
      return runHook('orders-1', overrides).finally(() => server.close());
    }

    for (const [title, answer, log] of [
      ['gives up after 30 s without an answer', undefined, /after 30 s: curl: \(7\)/],
      ["gives up after 30 s of a proxy's errors", 'no healthy upstream', /after 30 s: no healthy/],
      ['waits for DRAIN_SECONDS while Headgate asks it to', '{"error":"a"}\n', /after 100 s: {/],
    ] as const) {
      it(title, async () => {
        const { code, out } = await runAgainst(answer);
        expect(code).to.equal(1);
        expect(out).to.match(log);
      });
    }
  });
});
