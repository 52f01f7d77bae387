import { connect } from 'node:net';
import { expect } from 'chai';
import { shardOf } from '../../machines/model/ids.ts';
import { AdminListenError } from '../../src/admin/server.ts';
import { VERSION } from '../../src/lib/version.ts';
import { AdminFixture, SHARDS, shardStatus } from '../support/server/admin-fixture.ts';

describe('the admin server', () => {
  let stage: AdminFixture;
  beforeEach(async () => {
    stage = await new AdminFixture().open();
  });
  afterEach(() => stage.close());

  it('GET /metrics returns the metrics text', async () => {
    expect(await stage.request('/metrics')).to.deep.equal({
      status: 200,
      type: 'text/plain',
      body: 'a 1\n',
    });
  });

  it('GET / lists the paths', async () => {
    const { body } = await stage.request('/');
    expect(Object.keys(JSON.parse(body).paths)).to.include('/groups/*/journal');
  });

  it('GET /health/live always returns 200', async () => {
    stage.shards = [];
    expect(await stage.requestJson('/health/live')).to.deep.equal({
      status: 200,
      body: { live: true },
    });
  });

  it('GET /health/ready returns 200 only if all shards are active and the upstream was reached', async () => {
    expect(await stage.requestJson('/health/ready')).to.deep.equal({
      status: 200,
      body: { ready: true, shards: { active: 4 }, upstreamReached: true },
    });
    stage.shards = [shardStatus(0), shardStatus(1, 'loading')];
    expect(await stage.requestJson('/health/ready')).to.deep.equal({
      status: 503,
      body: { ready: false, shards: { active: 1, loading: 1 }, upstreamReached: true },
    });
    stage.shards = [shardStatus(0)];
    stage.upstreamReached = false;
    expect((await stage.request('/health/ready')).status).to.equal(503);
    stage.shards = [];
    stage.upstreamReached = true;
    expect((await stage.request('/health/ready')).status).to.equal(503);
  });

  it('GET /status returns the version and advertised addresses', async () => {
    stage.addresses = [
      { host: 'gate', port: 9_092 },
      { host: '::1', port: 9_192 },
    ];
    expect(await stage.requestJson('/status')).to.deep.equal({
      status: 200,
      body: { version: VERSION, addresses: ['gate:9092', '[::1]:9192'] },
    });
  });

  it('GET /charts highlights the current states of a group and its members', async () => {
    const marks = async (name: string) =>
      JSON.parse((await stage.request(`/charts/${name}.json?group=orders`)).body).marks;
    expect(await marks('group')).to.deep.equal({ Reconciling: 'orders' });
    expect(await marks('member')).to.deep.equal({ unrevokedTasks: 'A', unreleasedTasks: 'B' });
    expect(await marks('shard')).to.deep.equal({ active: `shard ${shardOf('orders', SHARDS)}` });
    expect(await marks('description')).to.deep.equal({ none: 'orders' });
    const svg = await stage.request('/charts/group.svg?group=orders');
    expect(svg).to.include({ status: 200, type: 'image/svg+xml' });
    expect(svg.body).to.contain('Reconciling');
    for (const path of ['group.png', 'groups.svg', '.svg', 'group']) {
      expect((await stage.request(`/charts/${path}`)).status, path).to.equal(404);
    }
    expect((await stage.request('/charts/group.svg?group=nobody')).status).to.equal(404);
  });

  it('rejects methods other than GET, request bodies and unknown paths', async () => {
    expect(await stage.request('/groups', { method: 'DELETE' })).to.include({ status: 405 });
    expect(await stage.request('/groups', { body: 'x' })).to.include({ status: 400 });
    expect(await stage.request('/nothing')).to.include({ status: 404 });
  });

  it('logs an internal error without exposing it to the client', async () => {
    stage.failure = new Error('secret path');
    const { status, body } = await stage.request('/groups/orders/journal');
    expect(status).to.equal(500);
    expect(body).not.to.contain('secret');
    expect(stage.logged).to.deep.equal(['Admin request failed']);
  });

  it('returns 503 if a request times out', async () => {
    const never = { read: () => new Promise<never>(() => {}) };
    const slow = await new AdminFixture().open({ journal: never, answerTimeoutMs: 1 });
    const { status } = await slow.request('/groups/orders/journal');
    await slow.close();
    expect(status).to.equal(503);
  });

  it('rejects oversized headers', async () => {
    const { status } = await stage.request(`/${'x'.repeat(9_000)}`);
    expect(status).to.equal(431);
  });

  it('reports a port conflict in one line', async () => {
    const { address } = stage.server;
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
    const socket = connect(stage.server.address);
    const closed = new Promise((resolve) => socket.on('close', resolve));
    await new Promise((resolve) => socket.on('connect', resolve));
    socket.write('GET /health/live HTTP/1.1\r\nhost: x\r\n\r\n');
    await new Promise((resolve) => socket.once('data', resolve));
    await stage.close();
    await closed;
  });
});
