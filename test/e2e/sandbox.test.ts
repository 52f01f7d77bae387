import { once } from 'node:events';
import { type IncomingMessage, request } from 'node:http';
import { expect } from 'chai';
import type {
  MachineEventsResponse,
  MembersResponse,
  OverviewResponse,
} from '../../src/admin/api/types.ts';
import {
  PROCESS_ACTIONS,
  type SandboxResponse,
  type SandboxTask,
} from '../../src/cli/demo/sandbox-api.ts';
import { FakeIo } from '../support/fake-io.ts';
import { withDemo } from '../support/running-demo.ts';
import { waitFor } from '../support/wait-for.ts';

describe("the demo's sandbox", function () {
  this.timeout(120_000);
  const demo = withDemo();
  const url = (path: string) => new URL(`/api/${path}`, demo.sandboxUrl());
  const get = async <T>(name: string) =>
    (await (await fetch(url(`${name}?group=sandbox`))).json()) as T;
  const { bootstrap } = demo;

  async function post(action: string, body: object = {}, type = 'application/json') {
    const init = { method: 'POST', headers: { 'content-type': type }, body: JSON.stringify(body) };
    const response = await fetch(url(`sandbox/${action}`), init);
    const { error } = (await response.json()) as { error?: string };
    return error === undefined ? response.status : `${response.status} ${error}`;
  }

  async function statuses(): Promise<readonly string[]> {
    return (await get<SandboxResponse>('sandbox')).processes.map(({ status }) => status);
  }

  it('rejects bad requests, posts that a foreign page could send, and too many processes', async () => {
    const first = { process: 'sandbox-1' };
    for (const action of ['start', ...Object.keys(PROCESS_ACTIONS)]) {
      const body = action === 'start' ? {} : first;
      expect(await post(action, body, 'text/plain'), action).to.match(/^415 /);
      expect(await post(action, { ...body, force: true }), action).to.match(/^400 .*"force"/);
      expect((await fetch(url(`sandbox/${action}`))).status, action).to.equal(405);
      const headers = { host: 'other.test', 'content-type': 'application/json' };
      const sent = request(url(`sandbox/${action}`), { method: 'POST', headers, agent: false });
      const [response] = await once(sent.end(JSON.stringify(body)), 'response');
      expect((response as IncomingMessage).resume().statusCode, action).to.equal(403);
    }
    expect(await post('kill')).to.equal("400 body must have required property 'process'");
    expect(await post('kill', { process: 'payments-1' })).to.equal(
      '404 The sandbox has no process "payments-1"',
    );
    expect(await post('resume', first)).to.equal(
      '409 Cannot resume sandbox-1, because it is running',
    );
    expect(await statuses()).to.deep.equal(['running', 'running', 'running']);

    const starts = await Promise.all(Array.from({ length: 5 }, () => post('start')));
    const full = '409 The sandbox is limited to 6 processes. Stop or kill one first.';
    expect(starts.sort()).to.deep.equal([200, 200, 200, full, full]);
    const kills = await Promise.all([post('kill', first), post('kill', first)]);
    expect(kills.sort()).to.deep.equal([200, '409 Cannot kill sandbox-1, because it is killed']);
    expect(await post('start')).to.equal(200);
    // The killed process is listed for as long as it is in the group, but does not count.
    expect((await statuses()).slice(-6)).to.deep.equal(Array(6).fill('running'));
  });

  it('follows a planned move until a frozen receiver holds it, and a killed process until its removal', async () => {
    const tasks = async () => (await get<SandboxResponse>('sandbox')).tasks;
    const isStable = async () => (await get<OverviewResponse>('group')).state === 'Stable';
    // A longer session keeps the frozen members in the group.
    const config = ['groups', 'config', 'sandbox', '--set', 'streams.session.timeout.ms=60000'];
    expect(await new FakeIo().run(...config, bootstrap())).to.equal(0);
    await waitFor('running tasks', async () =>
      (await tasks()).every(({ state }) => state === 'running'),
    );
    expect(await post('start')).to.equal(200);
    const { task, text } = await waitFor('a warm-up', async () => {
      const staged = (await tasks()).find(({ state }) => state === 'staged');
      return staged && (await isStable()) && staged;
    });
    const followed = async (isDone: (found: SandboxTask) => boolean) =>
      (await tasks()).find((found) => found.task === task && isDone(found));
    expect(text).to.match(/^sandbox-\d-t1 keeps the task until sandbox-4-t1 is ready/);
    expect(await post('freeze', { process: text.split('-t1')[0] })).to.equal(200);
    const granted = await waitFor('the grant', () => followed(({ state }) => state === 'granted'));
    expect(granted.isPaused).to.equal(true);
    expect(granted.steps.map(({ from, to }) => [from, to])).to.deep.equal([['staged', 'granted']]);
    expect(await post('freeze', { process: 'sandbox-4' })).to.equal(200);
    await waitFor('the hold', () =>
      followed((found) =>
        found.text.includes('It waits, because sandbox-4-t1 is to receive a task'),
      ),
    );

    // A killed process keeps its row while it is in the group, and a stopped one does not.
    const { processes } = await get<SandboxResponse>('sandbox');
    const [stopped, killed] = processes.flatMap(({ name, status }) =>
      status === 'running' ? name : [],
    );
    expect(await post('stop', { process: stopped })).to.equal(200);
    expect(await post('kill', { process: killed })).to.equal(200);
    // Its tasks have no standby, so the disconnect timeout of 3 s does not remove it.
    const rows = (await get<SandboxResponse>('sandbox')).processes;
    expect(rows.find(({ name }) => name === killed)?.member?.removalInMs).to.be.above(3_000);
    expect(await post('start')).to.equal(200);
    const listed = (await get<SandboxResponse>('sandbox')).processes.map(({ name }) => name);
    expect(listed).to.include(killed).and.not.include(stopped);
  });

  it('resumes a process that was frozen before it acknowledged its assignment', async () => {
    const sandbox = () => get<SandboxResponse>('sandbox');
    const member = async (process: string) =>
      (await sandbox()).processes.find(({ name }) => name === process)?.member;
    const config = ['groups', 'config', 'sandbox', '--set', 'streams.session.timeout.ms=60000'];
    expect(await new FakeIo().run(...config, bootstrap())).to.equal(0);
    await waitFor('running tasks', async () => (await sandbox()).tasks.every((t) => !t.isPaused));
    expect(await post('start')).to.equal(200);
    // A process acknowledges every assignment at once, apart from a revocation.
    const { name } = await waitFor(
      'a revocation',
      async () =>
        (await sandbox()).processes.find((each) => each.member?.tasks.some((t) => t.isRevoking)),
      { timeoutMs: 60_000 },
    );
    expect(await post('freeze', { process: name })).to.equal(200);
    await waitFor(
      'an overdue acknowledgement',
      async () => ((await member(name))?.removalInMs ?? 60_000) < 56_000,
    );
    expect(await post('resume', { process: name })).to.equal(200);
    await waitFor(
      'an active task',
      async () => (await member('sandbox-4'))?.tasks.some(({ role }) => role === 'active'),
      { timeoutMs: 60_000 },
    );
  });

  it('refuses to drain the last process, and resumes it after its group was deleted', async () => {
    const last = { process: 'sandbox-3' };
    for (const process of ['sandbox-1', 'sandbox-2'])
      expect(await post('stop', { process })).to.equal(200);
    expect(await post('drain', last)).to.match(/^409 .*no other process can take the tasks/);
    expect(await post('freeze', last)).to.equal(200);
    const shell = new FakeIo();
    await waitFor(
      'the deletion of the empty group',
      async () =>
        (await get<MembersResponse>('members')).members.length === 0 &&
        (await shell.run('groups', 'delete', 'sandbox', bootstrap())) === 0,
      { timeoutMs: 60_000, details: () => shell.errors },
    );
    expect(await post('resume', last)).to.equal(200);
    await waitFor(
      'the member to run all tasks',
      async () => (await get<Partial<MembersResponse>>('members')).members?.[0]?.held.active === 6,
    );
    const { events } = await get<MachineEventsResponse>('machine-events');
    expect(
      events.flatMap(({ changes }) => changes.flatMap(({ removal }) => removal ?? [])),
    ).to.deep.equal(['left', 'left', 'sessionTimeout']);
  });
});
