import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect } from 'chai';
import { groupToken } from '../../src/admin/group-token.ts';
import type { GroupStateResponse } from '../../src/admin/views.ts';
import { systemClock } from '../../src/lib/clock.ts';
import type { HostPort } from '../../src/lib/host-port.ts';
import { Secret } from '../../src/lib/secret.ts';
import { FakeIo } from '../support/fake-io.ts';
import { FakeCluster } from '../support/fake-kafka/fake-cluster.ts';
import { HeadgateProcess } from '../support/headgate-process.ts';
import { freePorts } from '../support/oracle.ts';
import { DrainApplication } from '../support/server/drain-application.ts';
import { waitFor } from '../support/wait-for.ts';

const TOKEN = 'admin-secret-0123456789';
const TASKS = 4;
const SWAP_REASON =
  /because load balancing swapped 0_\d \(\d+ records\/s\) with 0_\d \(0 records\/s\): the input of orders-1-t1 was \d+ records\/s and that of orders-2-t1 0 records\/s/;

// Each test continues with the group that the previous one left.
describe('load balancing and requested rebalances in a gateway', function () {
  this.timeout(120_000);
  let folder: string;
  let cluster: FakeCluster;
  let server: HeadgateProcess;
  let application: DrainApplication;
  let admin: string;
  let input: NodeJS.Timeout | undefined;

  function serve(): Promise<HostPort> {
    const flags = [
      ...[`--data-dir=${folder}`, '--port=0', `--admin-port=${admin.split(':')[1]}`],
      ...[`--upstream=127.0.0.1:${cluster.broker(1).port}`, `--set=admin.token=${TOKEN}`],
      '--set=group.streams.initial.rebalance.delay.ms=0',
    ];
    server = new HeadgateProcess(['serve', ...flags]);
    return server.ready();
  }

  async function groups(line: string, token = TOKEN) {
    const io = new FakeIo();
    io.environment = { HEADGATE_ADMIN: admin, HEADGATE_ADMIN_TOKEN: token };
    const code = await io.run('groups', ...line.split(' '));
    return { code, text: io.output + io.errors };
  }

  async function get(path: string): Promise<string> {
    const headers = { authorization: `Bearer ${TOKEN}` };
    return (await fetch(`http://${admin}/groups/orders/${path}`, { headers })).text();
  }

  const state = async (): Promise<GroupStateResponse> => JSON.parse(await get('state'));

  before(async () => {
    folder = mkdtempSync(join(tmpdir(), 'headgate-load-'));
    cluster = await FakeCluster.open(systemClock);
    for (const topic of ['in', 'orders-store-changelog']) cluster.setTopic(topic, TASKS);
    admin = `127.0.0.1:${await freePorts(1)}`;
    application = new DrainApplication(await serve(), { taskCount: TASKS });
    await application.start('orders-1', 'orders-2');
  });

  after(async () => {
    clearInterval(input);
    await application?.stop();
    await HeadgateProcess.killAll();
    await cluster?.stop();
    rmSync(folder, { recursive: true, force: true });
  });

  it('swaps a hot task, and gives the measured rates as the reason of the move', async () => {
    const tasksOf = async (processId: string) => {
      const member = (await state()).members.find((row) => row.processId === processId);
      return member?.assigned.active ?? [];
    };
    const hot = await tasksOf('p-orders-1');
    input = setInterval(() => {
      for (const task of hot)
        cluster.kafka.partition('in', Number(task.slice(2))).endOffset += 500n;
    }, 50);
    const refused = await groups('config orders --set streams.load.window.ms=600');
    expect(refused.text).to.contain('expected 0 (no balancing by load) or a whole number from');
    expect((await groups('config orders --set streams.load.window.ms=10000')).code).to.equal(0);
    const moved = await waitFor(
      'a hot task to move',
      async () => (await tasksOf('p-orders-2')).find((task) => hot.includes(task)),
      { timeoutMs: 90_000 },
    );
    await application.balanced();
    await waitFor('the move to be explained', async () =>
      (await groups(`why orders --task ${moved}`)).text
        .split('\n')
        .some((line) => line.includes('moved from orders-1-t1') && SWAP_REASON.test(line)),
    );
  });

  it('runs the assignor on request, but only with the admin token', async () => {
    for (const token of ['wrong', groupToken(new Secret(TOKEN), 'orders')])
      expect((await groups('rebalance orders', token)).code).to.equal(1);
    const { code, text } = await groups('rebalance orders --json');
    expect(code, text).to.equal(0);
    const { groupEpoch } = JSON.parse(text);
    await waitFor('a new target', async () => (await state()).assignmentEpoch >= groupEpoch);
    await waitFor('its reason in the journal', async () =>
      (await groups('why orders --steps')).text.includes(
        'because an operator requested a rebalance',
      ),
    );
  });

  it('does not rebalance an unknown or empty group', async () => {
    await application.stop();
    for (const [groupId, message] of [
      ['other', 'Cannot find streams group "other"'],
      ['orders', 'Cannot rebalance group "orders": it has no members.'],
    ] as const) {
      const { code, text } = await groups(`rebalance ${groupId}`);
      expect(text).to.contain(message);
      expect(code).to.equal(1);
    }
  });

  it('keeps the reasons of both rebalances in the journal after a restart', async () => {
    expect(await server.kill('SIGTERM')).to.equal(0);
    await serve();
    expect(await get('journal')).to.match(/Load balancing swapped.*An operator requested/);
  });
});
