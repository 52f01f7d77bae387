import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect } from 'chai';
import type { InstancesResponse } from '../../src/admin/api/types.ts';
import { ScriptedGroup } from '../browser/scripted-group.ts';
import { FakeIo } from '../support/fake-io.ts';
import { FakeDeployment, groupOn, type TestInstance } from '../support/gateway/fake-deployment.ts';
import { RecordingLogger } from '../support/recording-logger.ts';
import { waitFor } from '../support/wait-for.ts';

type Admin = { readonly adminUrl: string };
type Request = { readonly url: string; readonly body?: object };
type Operation = { readonly security?: readonly object[]; readonly responses: object };

const [ADMIN, READ] = ['admin-hunter2-0123456789', 'read-hunter2-0123456789'];
const READ_TOKEN = { 'admin.read.token': READ };
const SETTINGS = {
  'admin.token': ADMIN,
  'ha.peer.secret': 'peer-hunter2-0123456789',
  'ha.heartbeat.interval.ms': '20',
  'offsets.topic.num.partitions': '4',
  'assignor.threads': '1',
  'group.streams.initial.rebalance.delay.ms': '0',
  'group.streams.assignment.interval.ms': '0',
  // The members are silent during the requests, so only a request can change their group.
  'group.streams.max.session.timeout.ms': '600000',
  'group.streams.session.timeout.ms': '600000',
  'group.streams.max.heartbeat.interval.ms': '60000',
  'group.streams.heartbeat.interval.ms': '60000',
};

/** The views that have nothing to show for a streams group without topology descriptions. */
const EMPTY_VIEWS = [
  '/api/classic-group',
  '/groups/{groupId}/topology/diff',
  '/groups/topology/diff',
];

/** Returns a valid request for each route, by its name in `/openapi.json`. */
function requestsFor(
  groupId: string,
  epoch = 0,
): Record<'views' | 'others', ReadonlyMap<string, Request>> {
  const request = (route: string, query = '', body?: object): [string, Request] => [
    route,
    {
      url: `${route.replace('{groupId}', groupId)}?group=${groupId}&${query}`,
      ...(body && { body }),
    },
  ];
  const under = (prefix: string, names: string) =>
    names.split(' ').map((name) => request(prefix + name));
  const processes = { processIds: ['process-b'] };
  return {
    views: new Map([
      request('/'),
      ...under('/', 'openapi.json metrics health/live health/ready status instances groups'),
      ['/console', { url: '/console/' }],
      ['/console/{file}', { url: '/console/main.js' }],
      ['/charts/{file}', { url: `/charts/group.json?group=${groupId}` }],
      ...under('/groups/{groupId}/', 'state problem journal migration scaling'),
      ...under('/groups/{groupId}/', 'topology topology/versions topology/diff'),
      ...under('/groups/', 'topology topology/versions topology/diff'),
      request('/groups/{groupId}/joined', 'clientId=app'),
      ...under('/api/', 'instances groups classic-groups classic-group classic-rebalances events'),
      ...under(
        '/api/',
        'group members tasks config lag rebalances timeline machines machine-events topology',
      ),
      request('/api/task-history', 'task=0_0'),
      request('/api/assignment', `epoch=${epoch}`),
      request('/api/what-if', '', { addInstances: 1 }),
    ]),
    others: new Map([
      request('/store/backup'),
      request('/groups/{groupId}/rebalance', '', {}),
      request('/groups/{groupId}/accept-loss', '', { topics: ['in'] }),
      request('/groups/{groupId}/migration/hand-back', '', {}),
      request('/groups/{groupId}/drain', '', processes),
      request('/groups/{groupId}/undrain', '', processes),
      request('/groups/drain', '', processes),
      request('/groups/undrain', '', processes),
    ]),
  };
}

async function send({ adminUrl }: Admin, token: string, { url, body }: Request) {
  const response = await fetch(adminUrl + url, {
    headers: {
      authorization: `Bearer ${token}`,
      ...(body && { 'content-type': 'application/json' }),
    },
    ...(body && { method: 'POST', body: JSON.stringify(body) }),
  });
  const { status } = response;
  if (response.headers.get('content-type') !== 'text/event-stream')
    return { status, text: Buffer.from(await response.arrayBuffer()).toString('latin1') };
  const events = response.body?.pipeThrough(new TextDecoderStream()).getReader();
  const text = (await events?.read())?.value ?? '';
  await events?.cancel();
  return { status, text };
}

/** Repeats a request while a busy machine makes it run into a time limit. */
function read(admin: Admin, token: string, request: Request) {
  return waitFor(request.url, async () => {
    const response = await send(admin, token, request);
    return response.status !== 503 && response;
  });
}

/** Calls every route with the read-only token, and checks that the group and the store are as before. */
async function expectOnlyViews(admin: Admin, groupId: string): Promise<void> {
  const state = { url: `/groups/${groupId}/state` };
  const { assignmentEpoch } = JSON.parse((await read(admin, ADMIN, state)).text);
  const { views, others } = requestsFor(groupId, assignmentEpoch);
  const { paths } = JSON.parse((await send(admin, READ, { url: '/openapi.json' })).text);
  expect([...views.keys(), ...others.keys()]).to.have.members(Object.keys(paths));
  const snapshot = async () => [
    await read(admin, ADMIN, { url: `/groups/${groupId}/journal` }),
    await read(admin, ADMIN, state),
    await read(admin, ADMIN, { url: '/store/backup' }),
  ];
  const before = await snapshot();
  expect(before.map(({ status }) => status)).to.deep.equal([200, 200, 200]);

  for (const [route, request] of [...views, ...others]) {
    const method = request.body ? 'post' : 'get';
    expect(paths[route], route).to.have.keys(method);
    const { security, responses }: Operation = paths[route][method];
    const { status, text } = await read(admin, READ, request);
    expect(text, route).not.to.contain('hunter2');
    const isDeclared = security?.some((scheme) => 'readToken' in scheme) ?? true;
    expect([isDeclared, !('403' in responses)], route).to.deep.equal([
      views.has(route),
      views.has(route),
    ]);
    if (others.has(route))
      expect([status, JSON.parse(text).code], route).to.deep.equal([403, 'readOnly']);
    else if (EMPTY_VIEWS.includes(route))
      expect({ status, text }, route).to.deep.equal(await read(admin, ADMIN, request));
    else expect(status, `${route}: ${text.slice(0, 200)}`).to.equal(200);
  }
  expect(await snapshot()).to.deep.equal(before);

  const rebalance = { url: `/groups/${groupId}/rebalance`, body: {} };
  expect(await send(admin, ADMIN, rebalance)).to.include({ status: 200 });
  expect(await snapshot()).not.to.deep.equal(before);
}

describe('the read-only token', function () {
  this.timeout(120_000);
  let deployment: FakeDeployment;
  let folder: string;

  beforeEach(async () => {
    folder = mkdtempSync(join(tmpdir(), 'headgate-'));
    deployment = await FakeDeployment.open(SETTINGS);
  });
  afterEach(async () => {
    await deployment.close();
    rmSync(folder, { recursive: true });
  });

  async function startGroup({ address }: TestInstance, groupId: string): Promise<string> {
    const connection = await deployment.connect(address);
    await new ScriptedGroup(connection, { groupId, topics: ['in'] }).grow('a', 'b');
    return groupId;
  }

  async function shareShards(...instances: readonly Admin[]): Promise<void> {
    for (const instance of instances) {
      await waitFor('two instances to share the shards', async () => {
        const { text } = await read(instance, ADMIN, { url: '/instances' });
        const { shards }: InstancesResponse = JSON.parse(text);
        const owners = new Set(shards.map(({ owner }) => owner));
        return owners.size === 2 && shards.every(({ state }) => state === 'active');
      });
    }
  }

  it('opens every view and changes nothing, and the commands say why a change is refused', async () => {
    const gateway = await deployment.start({ ...READ_TOKEN, store: 'level', 'data.dir': folder });
    await expectOnlyViews(gateway, await startGroup(gateway, 'orders'));

    const io = new FakeIo();
    io.environment = {
      HEADGATE_ADMIN: gateway.adminUrl,
      HEADGATE_ADMIN_TOKEN: READ,
      HEADGATE_ADMIN_READ_TOKEN: READ,
    };
    expect(await io.run('groups', 'why', 'orders'), io.errors).to.equal(0);
    const backup = join(folder, 'backup');
    for (const command of [
      ['groups', 'rebalance', 'orders'],
      ['groups', 'drain', 'orders', '--process-id', 'process-b'],
      ['groups', 'migration', 'orders', '--hand-back'],
      ['store', 'backup', backup],
    ]) {
      expect(await io.run(...command), io.errors).to.equal(1);
      expect(io.errors).to.contain('The token is read-only');
    }
    expect(existsSync(backup)).to.equal(false);

    io.environment = { HEADGATE_ADMIN_TOKEN: ADMIN, HEADGATE_ADMIN_READ_TOKEN: READ };
    expect(await io.run('config'), io.errors).to.equal(0);
    expect(io.output).to.match(/admin\.read\.token.*\[hidden\]/);
    expect(io.output + JSON.stringify(deployment.log.lines)).not.to.contain('hunter2');
  });

  it('has the same rights through a relay, and only the receiving instance logs a request', async () => {
    const log = new RecordingLogger();
    const owner = await deployment.start();
    const receiver = await deployment.start(READ_TOKEN, { log });
    await shareShards(owner, receiver);
    const groupId = await startGroup(owner, groupOn(owner, 'orders'));
    await expectOnlyViews(receiver, groupId);

    const rebalances = ({ lines }: RecordingLogger) =>
      lines.filter(({ fields }) => 'route' in fields && String(fields.route).endsWith('rebalance'));
    const fields = {
      client: '/127.0.0.1',
      method: 'POST',
      route: '/groups/{groupId}/rebalance',
      groupId,
    };
    expect(rebalances(log)).to.deep.equal([
      {
        level: 'warn',
        text: 'Admin request refused',
        fields: { ...fields, tokenKind: 'read-only', status: 403, code: 'readOnly' },
      },
      {
        level: 'info',
        text: 'Admin request',
        fields: { ...fields, tokenKind: 'admin', status: 200 },
      },
    ]);
    expect(rebalances(deployment.log)).to.deep.equal([]);
  });
});
