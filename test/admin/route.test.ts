import { expect } from 'chai';
import { fastify } from 'fastify';
import type { Population } from '../../bench/checkout/admin/population.ts';
import { requestsByRoute } from '../../bench/checkout/admin/requests.ts';
import { shardOf } from '../../machines/model/ids.ts';
import { ConsoleApi } from '../../src/admin/api/console-api.ts';
import { LiveUpdates } from '../../src/admin/api/live-updates.ts';
import type { AdminDependencies } from '../../src/admin/dependencies.ts';
import { AdminCalls } from '../../src/admin/relay/admin-calls.ts';
import { type HttpResponse, json, type RouteRequest } from '../../src/admin/route.ts';
import { routesFor } from '../../src/admin/routes.ts';
import type { ShardOwners } from '../../src/ha/relay/shard-owners.ts';
import { unlessAborted } from '../../src/lib/unless-aborted.ts';
import { ManualClock } from '../support/manual-clock.ts';
import { AdminFixture, entry, SHARDS, shardStatus } from '../support/server/admin-fixture.ts';
import { waitFor } from '../support/wait-for.ts';

const apiRoutes = new ConsoleApi({
  history: { subscribe: () => {}, recentPauses: () => [] },
  lag: { subscribe: () => {} },
} as unknown as AdminDependencies).routes();
const routes = routesFor('admin', apiRoutes);

describe('admin routes', () => {
  let fixture: AdminFixture;
  beforeEach(() => {
    fixture = new AdminFixture();
  });
  afterEach(() => fixture.close());

  function post(path: string, body: object): Promise<Response> {
    const { host, port } = fixture.server.address;
    const headers = { 'content-type': 'application/json' };
    return fetch(`http://${host}:${port}${path}`, {
      method: 'POST',
      headers,
      body: JSON.stringify(body),
    });
  }

  it("return 503 while their group's shard is not loaded, except for the journal", async () => {
    await fixture.open({ apiRoutes: apiRoutes.map((route) => ({ ...route, isLiveView: false })) });
    const shard = shardOf('orders', SHARDS);
    fixture.shards = fixture.shards.with(shard, shardStatus(shard, 'failed'));
    fixture.journal = [entry({})];
    const error = `Cannot read group "orders": shard ${shard} is not loaded (failed)`;
    const others: string[] = [];
    for (const { path, query, body } of routes) {
      if (!path.includes(':groupId') && query?.['group'] === undefined) continue;
      if (path.at(-1) === 'events') continue;
      const name = `/${path.join('/').replace(':groupId', 'orders')}`;
      const url = `${name}?group=orders&task=0_0&epoch=1&clientId=a`;
      const request = path.at(-1) === 'accept-loss' ? { topics: ['in'] } : {};
      const response = body
        ? await post(url, request).then(async (raw) => ({
            status: raw.status,
            body: await raw.text(),
          }))
        : await fixture.request(url);
      if (response.status !== 503 || JSON.parse(response.body).error !== error)
        others.push(`${name} ${response.status}`);
    }
    expect(others).to.deep.equal(['/groups/orders/journal 200']);
    expect(await fixture.request('/charts/group.json')).to.include({ status: 200 });
  });

  it('build a shared view again for a client that waits, if the one that began it has gone', async () => {
    const live = new LiveUpdates<HttpResponse>({
      fingerprint: async () => [],
      clock: new ManualClock(),
      log: fixture.log,
    });
    live.subscribe('orders');
    let [builds, requests] = [0, 0];
    const view = {
      ...(apiRoutes.find(({ path }) => path[1] === 'timeline') ?? expect.fail()),
      handle: async ({ signal }: RouteRequest) =>
        ++builds === 1 ? unlessAborted(new Promise<never>(() => {}), signal) : json({ builds }),
    };
    const share: typeof live.share = (...args) => {
      requests++;
      return live.share(...args);
    };
    await fixture.open({ apiRoutes: [view], live: { subscribe: live.subscribe, share } });
    const { host, port } = fixture.server.address;
    const path = '/api/timeline?group=orders';
    const first = new AbortController();
    fetch(`http://${host}:${port}${path}`, { signal: first.signal }).catch(() => {});
    await waitFor('the first build', () => builds === 1 || undefined);
    const second = fixture.requestJson(path);
    await waitFor('the second request', () => requests === 2 || undefined);
    first.abort();
    expect(await second).to.deep.equal({ status: 200, body: { builds: 2 } });
    live.close();
  });

  it('take the group from the query only if the path has none', async () => {
    await fixture.open();
    for (const [path, groupId] of Object.entries({
      '/groups/topology/versions?group=..': '..',
      '/groups/topology/topology/versions?group=..': 'topology',
      '/groups/topology/state': 'topology',
      '/groups/drain/state': 'drain',
    }))
      expect((await fixture.requestJson(path)).body, path)
        .to.have.property('error')
        .that.contains(`"${groupId}"`);
    const response = await post('/groups/drain/drain', {});
    expect(await response.text()).to.contain('The request selects no process');
  });

  const INVALID_QUERIES = {
    '/groups/topology/versions': 'Missing query parameter "group"',
    '/groups?limit=1e3': 'Invalid limit "1e3": expected an integer from 1 to 10000',
    '/groups?limit=0&limit=1': 'Invalid limit "0": expected an integer from 1 to 10000',
    '/groups/orders/journal?limit=1001': 'Invalid limit "1001": expected an integer from 1 to 1000',
    '/groups/orders/topology?version=': 'Invalid version "": expected a version number',
    '/groups/orders/topology/diff?format=svg': 'Invalid format "svg": expected one of text, json',
    '/api/assignment?group=orders&epoch=-1': 'Invalid epoch "-1": expected a non-negative integer',
    '/api/assignment?group=orders&epoch=': 'Missing query parameter "epoch"',
    '/api/tasks': 'Missing query parameter "group"',
  };

  it('reject an invalid query, also when another instance has relayed it', async () => {
    await fixture.open({ apiRoutes });
    const owners = { servesAll: () => true } as unknown as ShardOwners;
    const local = { routes, dependencies: {} as AdminDependencies, fingerprint: async () => [] };
    const { admin } = new AdminCalls(local, owners, fixture.log).handlers();
    for (const [url, error] of Object.entries(INVALID_QUERIES)) {
      expect(await fixture.requestJson(url)).to.deep.equal({ status: 400, body: { error } });
      const path = url.replace(/\?.*/, '').split('/').slice(1);
      const route = path.join('/').replace('orders', ':groupId');
      const request = Buffer.from(JSON.stringify({ url, body: null }));
      const result = await admin?.({ shards: [], route, request }, undefined as never);
      expect([result?.response?.status, JSON.parse(String(result?.response?.body))]).to.deep.equal([
        400,
        { error },
      ]);
    }
  });

  it('describe their parameters in /openapi.json', async () => {
    await fixture.open({ apiRoutes });
    const { paths } = JSON.parse((await fixture.request('/openapi.json')).body);
    expect(paths['/groups'].get.parameters.at(-1)).to.deep.include({
      name: 'limit',
      required: false,
      schema: { type: 'integer', minimum: 1, maximum: 10_000, default: 1_000 },
    });
    expect(paths['/api/tasks'].get.parameters[0]).to.include({ name: 'group', required: true });
    expect(paths['/groups/{groupId}/state'].get.responses).to.have.keys(
      '200',
      '404',
      '503',
      'default',
    );
  });

  it('each have a request in the benchmark of the event loop', async () => {
    await fixture.open({ apiRoutes });
    const { paths } = JSON.parse((await fixture.request('/openapi.json')).body);
    const requests = requestsByRoute({ processIds: [], oldest: {} } as unknown as Population);
    expect(Object.keys(requests)).to.include.members(Object.keys(paths));
  });

  it('send drain responses that match their schema in /openapi.json', async () => {
    const wait = {
      task: '0_0',
      role: 'active',
      memberId: 'A',
      destination: 'B',
      status: 'warmup',
    } as const;
    const process = { processId: 'process-A', memberIds: ['A'], awaitsAssignment: false };
    const outcome = async () =>
      ({
        kind: 'progress',
        isSafe: false,
        warnings: ['few processes'],
        processes: [
          {
            ...process,
            state: 'draining',
            expiresAtMs: 5,
            tasks: [
              { ...wait, lag: 7n },
              { ...wait, lag: undefined },
            ],
          },
          { ...process, state: 'notDraining', expiresAtMs: undefined, tasks: [] },
        ],
      }) as const;
    await fixture.open({ drains: { start: outcome, undo: outcome, progress: outcome } });
    const { paths } = JSON.parse((await fixture.request('/openapi.json')).body);
    const validator = fastify({ ajv: { customOptions: { coerceTypes: false } } });
    for (const name of ['drain', 'undrain']) {
      const { schema } =
        paths[`/groups/{groupId}/${name}`].post.responses[200].content['application/json'];
      validator.post(`/${name}`, { schema: { body: schema } }, async () => 'valid');
    }
    for (const name of ['drain', 'undrain']) {
      const response = await post(`/groups/orders/${name}`, { processIds: ['process-A'] });
      const body = (await response.json()) as object;
      const validate = async (payload: object) =>
        (await validator.inject({ method: 'POST', url: `/${name}`, payload })).body;
      expect(await validate(body)).to.equal('valid');
      expect(await validate({ ...body, processes: [{}] })).to.contain('processId');
    }
  });
});
