import { connect } from 'node:net';
import { expect } from 'chai';
import { shardOf } from '../../machines/model/ids.ts';
import { AdminListenError } from '../../src/admin/server.ts';
import { VERSION } from '../../src/lib/version.ts';
import { AdminFixture, SHARDS, shardStatus } from '../support/server/admin-fixture.ts';

describe('the admin server', () => {
  let fixture: AdminFixture;
  beforeEach(async () => {
    fixture = await new AdminFixture().open();
  });
  afterEach(() => fixture.close());

  it('GET /metrics returns the metrics text', async () => {
    expect(await fixture.request('/metrics')).to.deep.equal({
      status: 200,
      type: 'text/plain',
      body: 'a 1\n',
    });
  });

  it('GET / lists the paths', async () => {
    const { body } = await fixture.request('/');
    expect(Object.keys(JSON.parse(body).paths)).to.include('/groups/*/journal');
  });

  it('GET /groups returns 503 instead of an incomplete list while the store loads', async () => {
    for (const state of ['initial', 'loading'] as const) {
      fixture.shards = [shardStatus(0), shardStatus(1, state)];
      expect(await fixture.requestJson('/groups')).to.deep.equal({
        status: 503,
        body: { error: 'Cannot list all groups: the store has not been loaded yet. Try again.' },
      });
    }
  });

  it('GET /health/live always returns 200', async () => {
    fixture.shards = [];
    expect(await fixture.requestJson('/health/live')).to.deep.equal({
      status: 200,
      body: { live: true },
    });
  });

  it('GET /health/ready returns 200 only if all shards are active and the upstream was reached', async () => {
    expect(await fixture.requestJson('/health/ready')).to.deep.equal({
      status: 200,
      body: { ready: true, shards: { active: 4 }, upstreamReached: true },
    });
    fixture.shards = [shardStatus(0), shardStatus(1, 'loading')];
    expect(await fixture.requestJson('/health/ready')).to.deep.equal({
      status: 503,
      body: { ready: false, shards: { active: 1, loading: 1 }, upstreamReached: true },
    });
    fixture.shards = [shardStatus(0)];
    fixture.upstreamReached = false;
    expect((await fixture.request('/health/ready')).status).to.equal(503);
    fixture.shards = [];
    fixture.upstreamReached = true;
    expect((await fixture.request('/health/ready')).status).to.equal(503);
  });

  it('GET /status returns the version and advertised addresses', async () => {
    fixture.addresses = [
      { host: 'gate', port: 9_092 },
      { host: '::1', port: 9_192 },
    ];
    expect(await fixture.requestJson('/status')).to.deep.equal({
      status: 200,
      body: { version: VERSION, addresses: ['gate:9092', '[::1]:9192'] },
    });
  });

  it('GET /charts highlights the current states of a group and its members', async () => {
    const marks = async (name: string) =>
      JSON.parse((await fixture.request(`/charts/${name}.json?group=orders`)).body).marks;
    expect(await marks('group')).to.deep.equal({ Reconciling: 'orders' });
    expect(await marks('member')).to.deep.equal({ unrevokedTasks: 'A', unreleasedTasks: 'B' });
    expect(await marks('shard')).to.deep.equal({ active: `shard ${shardOf('orders', SHARDS)}` });
    expect(await marks('description')).to.deep.equal({ none: 'orders' });
    const svg = await fixture.request('/charts/group.svg?group=orders');
    expect(svg).to.include({ status: 200, type: 'image/svg+xml' });
    expect(svg.body).to.contain('Reconciling');
    for (const path of ['group.png', 'groups.svg', '.svg', 'group']) {
      expect((await fixture.request(`/charts/${path}`)).status, path).to.equal(404);
    }
    expect((await fixture.request('/charts/group.svg?group=nobody')).status).to.equal(404);
  });

  it('rejects methods other than GET, request bodies and unknown paths', async () => {
    expect(await fixture.request('/groups', { method: 'DELETE' })).to.include({ status: 405 });
    expect(await fixture.request('/groups', { body: 'x' })).to.include({ status: 400 });
    expect(await fixture.request('/nothing')).to.include({ status: 404 });
  });

  it('logs an internal error without exposing it to the client', async () => {
    fixture.failure = new Error('secret path');
    const { status, body } = await fixture.request('/groups/orders/journal');
    expect(status).to.equal(500);
    expect(body).not.to.contain('secret');
    expect(fixture.logged).to.deep.equal(['Admin request failed']);
  });

  it('returns 503 if a request times out', async () => {
    const never = () => new Promise<never>(() => {});
    const journal = { read: never, pruned: never };
    const slow = await new AdminFixture().open({ journal, responseTimeoutMs: 1 });
    const { status } = await slow.request('/groups/orders/journal');
    await slow.close();
    expect(status).to.equal(503);
  });

  it('rejects oversized headers', async () => {
    const { status } = await fixture.request(`/${'x'.repeat(9_000)}`);
    expect(status).to.equal(431);
  });

  it('reports a port conflict in one line', async () => {
    const { address } = fixture.server;
    const failed = await new AdminFixture()
      .open({ listen: address })
      .catch((error: unknown) => error);
    expect(failed).to.be.instanceOf(AdminListenError);
    expect(failed)
      .to.have.property('message')
      .that.equals(
        `Cannot listen on 127.0.0.1:${address.port} for the admin server: the port is in use (--admin-port)`,
      );
  });

  it('close() resolves even if a client keeps its connection open', async () => {
    const socket = connect(fixture.server.address);
    const closed = new Promise((resolve) => socket.on('close', resolve));
    await new Promise((resolve) => socket.on('connect', resolve));
    socket.write('GET /health/live HTTP/1.1\r\nhost: x\r\n\r\n');
    await new Promise((resolve) => socket.once('data', resolve));
    await fixture.close();
    await closed;
  });
});
