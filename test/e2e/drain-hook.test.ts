import { execFile } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect } from 'chai';
import { parseAllDocuments } from 'yaml';
import { systemClock } from '../../src/lib/clock.ts';
import { EARLIEST } from '../../src/wire/messages/list-offsets.ts';
import { FakeIo } from '../support/fake-io.ts';
import type { FakeCluster } from '../support/fake-kafka/fake-cluster.ts';
import { FakeDeployment, groupOn, type TestInstance } from '../support/gateway/fake-deployment.ts';
import { projectRoot } from '../support/oracle.ts';
import { DrainApplication, END_OFFSET } from '../support/server/drain-application.ts';
import { waitFor } from '../support/wait-for.ts';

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

describe('the preStop hook of the example application, with two instances of Headgate', () => {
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

  /** Runs the hook as the kubelet does. Only the address, the group and the mount path differ. */
  function runHook(podName: string): Promise<{ code: unknown; out: string }> {
    const [program, ...args]: string[] = container.lifecycle.preStop.exec.command.map(
      (word: string) => word.replace(container.volumeMounts[0].mountPath, folder),
    );
    const path = new URL(variables['DRAIN_URL']).pathname.replace('orders', groupId);
    const env = {
      ...variables,
      PATH: process.env['PATH'],
      POD_NAME: podName,
      DRAIN_URL: receiver.adminUrl + path,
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
    expect(JSON.parse(out).processes[0]).to.include({ name: 'orders-2', state: 'safe' });
    expect(await command, io.errors).to.equal(0);
  });

  it('fails at once and prints the reason if the drain is refused', async () => {
    for (const [podName, reason] of [
      ['orders-1', 'no other process can take the tasks'],
      ['orders-9', 'has no process with client id'],
    ] as const) {
      const { code, out } = await runHook(podName);
      expect(code).to.equal(1);
      expect(out).to.contain(reason);
    }
  });
});
