import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { type IncomingMessage, request } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import type { DrainResponse } from '../../src/admin/api/types.ts';
import { groupToken } from '../../src/admin/group-token.ts';
import type { GroupStateResponse } from '../../src/admin/views.ts';
import { Secret } from '../../src/lib/secret.ts';
import { FakeIo } from '../support/fake-io.ts';
import { DrainApplication } from '../support/server/drain-application.ts';
import {
  closeCoordinators,
  createTopics,
  type OpenCoordinator,
  openCoordinator,
} from '../support/server/open-coordinator.ts';
import { waitFor } from '../support/wait-for.ts';

const ADMIN_TOKEN = 'admin-secret-0123456789';
const tokenOf = (groupId: string, secret = ADMIN_TOKEN) => groupToken(new Secret(secret), groupId);

describe('the drain routes and commands', () => {
  let folder: string;
  let coordinator: OpenCoordinator;
  let application: DrainApplication;
  let settings: Record<string, string>;
  let admin: string;

  before(async () => {
    folder = mkdtempSync(join(tmpdir(), 'headgate-drain-'));
    setTokens(ADMIN_TOKEN, ADMIN_TOKEN);
    settings = {
      'admin.token': `\${directory:${folder}:token}`,
      'admin.previous.token': `\${directory:${folder}:previous}`,
    };
    coordinator = await openCoordinator(join(folder, 'data'), settings);
    settings['admin.port'] = String(coordinator.running.adminAddress?.port);
    admin = `127.0.0.1:${settings['admin.port']}`;
    await createTopics(coordinator.connection, { in: 6 });
  });
  beforeEach(async () => {
    application = await new DrainApplication(coordinator.running.address).start(
      'orders-1',
      'orders-2',
    );
    application.lag = 500_000n;
  });
  afterEach(() => application.stop());
  after(async () => {
    await closeCoordinators();
    rmSync(folder, { recursive: true });
  });

  function setTokens(current: string, previous: string): void {
    writeFileSync(join(folder, 'token'), current);
    writeFileSync(join(folder, 'previous'), previous);
  }

  async function restart(): Promise<void> {
    coordinator = await openCoordinator(join(folder, 'data'), settings);
    application.address = coordinator.running.address;
  }

  async function post(path: string, body: object, token = tokenOf('orders')) {
    const response = await fetch(`http://${admin}/groups/${path}`, {
      method: 'POST',
      headers: { authorization: `Bearer ${token}`, 'content-type': 'application/json' },
      body: JSON.stringify(body),
    });
    return {
      status: response.status,
      ...((await response.json()) as DrainResponse & { code?: string }),
    };
  }

  /** Starts a `groups` command, whose clock advances only in `until`. */
  function start(line: string, token = tokenOf('orders'), isTerminal = false) {
    const io = new FakeIo();
    io.isTerminal = isTerminal;
    io.environment = { HEADGATE_ADMIN: admin, HEADGATE_ADMIN_TOKEN: token };
    let code: number | undefined;
    void io.run('groups', ...line.split(' ')).then((result) => {
      code = result;
    });
    // The command's clock waits for its first response, and then must not get far ahead.
    const pause = () => sleep(20).then(() => io.clock.advance(io.errors === '' ? 0 : 100));
    const running = { pause, details: () => io.errors };
    return {
      io,
      prints: (pattern: RegExp) =>
        waitFor(`"${line}" to print ${pattern}`, () => pattern.test(io.errors), running),
      exit: async () => ({
        code: await waitFor(`"${line}" to exit`, () => code, running),
        out: io.output,
        err: io.errors,
      }),
    };
  }

  const run = (line: string, token?: string) => start(line, token).exit();
  const groupEpoch = () => coordinator.running.coordinator.view('orders')?.group.groupEpoch;

  it('shows progress while the tasks keep running, and exits with 0 when they have moved', async () => {
    const command = start('drain orders --client-id orders-2', tokenOf('orders'), true);
    await command.prints(
      /^ +\d+ s {2}orders-2 is draining, with 3 active tasks to go\. 0_\d is warming up on orders-1-t1 \(500,000 records behind\)\.$/m,
    );
    expect(application.activeCount('orders-2')).to.equal(3);
    const described = await run(`describe orders --admin ${admin}`, ADMIN_TOKEN);
    expect(described.out).to.contain('orders-2 is draining, with 3 active tasks to go');
    const { members }: Pick<GroupStateResponse, 'members'> = {
      members: JSON.parse((await run('members orders --json', ADMIN_TOKEN)).out),
    };
    expect(
      members.filter(({ draining }) => draining).map(({ processId }) => processId),
    ).to.deep.equal(['p-orders-2']);
    application.lag = 0n;
    expect(await command.exit()).to.include({ code: 0, out: 'orders-2 is safe to stop.\n' });
    expect(application.activeCount('orders-2')).to.equal(0);
    expect(await post('orders/drain', { clientIds: ['orders-2'] })).to.include({
      status: 200,
      safe: true,
    });
  });

  it('names the remaining tasks at a timeout, keeps the mark, and removes it with --undo', async () => {
    const waiting = start('drain orders --process-id p-orders-2');
    await waiting.prints(/active tasks to go/);
    const { code, out, err } = await run('drain orders --client-id orders-2 --timeout 3s --json');
    expect(code).to.equal(1);
    expect(err.slice(err.indexOf('Timed out')).replace(/0_\d/g, 'T').split('\n')).to.deep.equal([
      'Timed out after 3 s. The drain continues. Run the command again to wait for it, or add --undo to end it.',
      'orders-2 is draining, with 3 active tasks to go.',
      '  T (active) is warming up on orders-1-t1 (500,000 records behind).',
      '  T (active) is warming up on orders-1-t1 (500,000 records behind).',
      '  T (active) is waiting for a warm-up slot.',
      '',
    ]);
    expect(JSON.parse(out).processes[0]).to.include({ name: 'orders-2', state: 'draining' });
    expect(await run('drain orders --client-id orders-2 --undo')).to.deep.equal({
      code: 0,
      out: 'orders-2 is no longer draining, and can get tasks again.\n',
      err: '',
    });
    expect(await run('drain orders --client-id orders-2 --undo')).to.deep.equal({
      code: 0,
      out: 'orders-2 was not draining, so nothing has changed.\n',
      err: '',
    });
    expect(await post('orders/drain', { processIds: ['p-orders-2'], checkOnly: true })).to.include({
      status: 409,
      code: 'notDraining',
    });
    const undone = await waiting.exit();
    expect(undone.code).to.equal(1);
    expect(undone.err).to.contain('orders-2 is not draining: the drain was undone');
    expect(coordinator.running.coordinator.view('orders')?.group.drainMarks.size).to.equal(0);
  });

  it('drains several processes, of which one leaves, across a restart of Headgate', async () => {
    application.lag = 0n;
    await application.start('orders-3');
    application.lag = 500_000n;
    const command = start('drain orders --client-id orders-2 --process-id p-orders-3');
    await command.prints(/orders-3 is draining/);
    await coordinator.close();
    await command.prints(/connection refused.*Retrying/);
    await command.io.clock.advance(60_000);
    await restart();
    await waitFor('both marks', async () => {
      const { processes } = await post('orders/drain', {
        processIds: ['p-orders-2', 'p-orders-3'],
        checkOnly: true,
      });
      return (
        (processes?.every(({ waitingFor }) => waitingFor.length > 0) &&
          processes.some(({ waitingFor }) => waitingFor[0]?.lag)) ||
        undefined
      );
    });
    await application.stop(['orders-3']);
    application.lag = 0n;
    expect(await command.exit()).to.include({
      code: 0,
      out: 'orders-2 is safe to stop.\norders-3 has left the group.\n',
    });
  });

  it('stops waiting at an interrupt, and fails when the last other process leaves', async () => {
    const [interrupted, waiting] = [1, 2].map(() => start('drain orders --client-id orders-2'));
    await interrupted?.prints(/is draining/);
    await waiting?.prints(/is draining/);
    interrupted?.io.requestStop();
    expect((await interrupted?.exit())?.err).to.contain('Interrupted. The drain continues.');
    await application.stop(['orders-1']);
    const { code, err } = (await waiting?.exit()) ?? {};
    expect(code).to.equal(1);
    expect(err).to.contain('because no other process can take them');
    expect(await post('orders/drain', { clientIds: ['orders-2'] })).to.include({
      status: 409,
      code: 'lastProcess',
    });
    expect(await post('orders/drain', { processIds: ['p-orders-2'], checkOnly: true })).to.include({
      status: 409,
      code: 'suspended',
    });
  });

  it('gives up on a server that has never responded, but waits for one that is starting', async () => {
    await coordinator.close();
    const abandoned = start('drain orders --client-id orders-2');
    await abandoned.prints(/connection refused.*Retrying/);
    await abandoned.io.clock.advance(20_000);
    expect((await abandoned.exit()).code).to.equal(1);
    const early = start('drain orders --client-id orders-2');
    await early.prints(/Retrying/);
    await restart();
    application.lag = 0n;
    expect((await early.exit()).code).to.equal(0);
  });

  it('rejects bad requests with the reason, and changes nothing', async () => {
    await application.join('copy', 'orders-1');
    const epoch = groupEpoch();
    const one = { clientIds: ['orders-2'] };
    const codes: (string | undefined)[] = [];
    for (const [path, body, token, status, message] of [
      [
        'orders/drain',
        { clientIds: ['orders-2', 'x'] },
        undefined,
        404,
        'no process with client id "x"',
      ],
      ['orders/drain', { clientIds: ['orders-1'] }, undefined, 400, 'p-copy, p-orders-1'],
      [
        'orders/drain',
        { ...one, processIds: ['p-copy', 'p-orders-1'] },
        undefined,
        409,
        'no other process',
      ],
      ['orders/drain', {}, undefined, 400, 'selects no process'],
      ['orders/drain', { clientId: 'orders-2' }, undefined, 400, '"clientId"'],
      ['orders/drain', { clientIds: 'orders-2' }, undefined, 400, 'clientIds must be array'],
      ['orders/drain', { ...one, checkOnly: true }, undefined, 400, '"processIds" alone'],
      ['orders/undrain', { hosts: ['h'] }, undefined, 404, 'no process with host "h"'],
      ['none/drain', one, ADMIN_TOKEN, 404, 'Cannot find streams group "none"'],
      ['orders/drain', one, tokenOf('billing'), 401, 'for group "billing", not "orders"'],
      ['orders/undrain', one, tokenOf('billing'), 401, 'for group "billing", not "orders"'],
      ['orders/drain', one, tokenOf('orders', 'other'), 401, 'not derived from this admin.token'],
      ['orders/drain', one, '', 401, "Send the group's token"],
    ] as const) {
      const response = await post(path, body, token);
      expect(response.status, message).to.equal(status);
      expect(response.error).to.contain(message);
      codes.push(response.code);
    }
    expect(codes.filter(Boolean)).to.deep.equal([
      'unknownProcess',
      'ambiguousProcess',
      'lastProcess',
      'unknownProcess',
      'unknownGroup',
    ]);
    for (const [line, token, code, message] of [
      ['drain orders', undefined, 2, 'Select a process'],
      ['drain orders --host h --undo --active-only', undefined, 2, 'cannot be used with'],
      ['drain orders --host h --timeout 0', undefined, 2, 'seconds above 0'],
      ['drain orders --host h --timeout 5min', undefined, 2, 'a duration such as 90s'],
      ['drain orders --host h --timeout 5m', undefined, 1, 'no process with host'],
      ['drain orders --instance-id \u001b[2J', undefined, 1, 'instance id "\\u001b[2J"'],
      ['drain orders --client-id orders-2', tokenOf('billing'), 1, 'for group "billing"'],
    ] as const) {
      const result = await run(line, token);
      expect(result.code, line).to.equal(code);
      expect(result.err).to.contain(message);
    }
    expect(groupEpoch()).to.equal(epoch);
  });

  it('accepts a group token on no other route, and no post that a foreign page could send', async () => {
    const headers = { authorization: `Bearer ${tokenOf('orders')}` };
    const { paths } = JSON.parse(await coordinator.get('/openapi.json'));
    const opened: string[] = [];
    for (const [path, operations] of Object.entries<object>(paths)) {
      for (const [method, { security }] of Object.entries(operations)) {
        if (security === undefined) continue;
        const url = `http://${admin}${path.replace(/{\w+}/g, 'orders')}?group=orders`;
        if ((await fetch(url, { method, headers })).status !== 401) opened.push(path);
      }
    }
    expect(opened).to.deep.equal(
      ['drain', 'undrain', 'joined', 'accept-loss', 'scaling'].map(
        (name) => `/groups/{groupId}/${name}`,
      ),
    );
    const body = '{"clientIds":["orders-2"]}';
    const plain = await fetch(`http://${admin}/groups/orders/drain`, {
      method: 'POST',
      headers,
      body,
    });
    expect(plain.status).to.equal(415);
  });

  it('acts on the group in the path if the request target is an absolute URL', async () => {
    const statusOf = async (path: string, token: string) => {
      const headers = { authorization: `Bearer ${token}`, 'content-type': 'application/json' };
      const options = { ...coordinator.running.adminAddress, method: 'POST', path, headers };
      const sent = request(options).end('{"clientIds":["orders-2"]}');
      const [response] = (await once(sent, 'response')) as [IncomingMessage];
      return response.resume().statusCode;
    };
    const epoch = groupEpoch();
    expect(await statusOf('http://orders/groups/billing/drain', tokenOf('billing'))).to.equal(404);
    expect(groupEpoch()).to.equal(epoch);
    expect(await statusOf(`http://${admin}/groups/orders/undrain`, tokenOf('orders'))).to.equal(
      200,
    );
  });

  it('accepts the group tokens of both admin tokens during a rotation', async () => {
    const next = 'next-secret-0123456789';
    const printed = await run('token orders', next);
    const statusOf = async (token: string) =>
      (await post('orders/undrain', { clientIds: ['orders-2'] }, token)).status;
    expect(await statusOf(printed.out.trim())).to.equal(401);
    setTokens(next, ADMIN_TOKEN);
    await waitFor(
      'the new token',
      async () => (await statusOf(printed.out.trim())) === 200 || undefined,
    );
    expect(await statusOf(tokenOf('orders'))).to.equal(200);
    expect((await run('token billing', tokenOf('orders'))).code).to.equal(2);
    expect((await run('token billing', '')).err).to.contain('Pass the value of admin.token');
  });
});
