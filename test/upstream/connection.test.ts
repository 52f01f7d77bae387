import { createServer, type Server, type Socket } from 'node:net';
import { expect } from 'chai';
import { UpstreamConnection } from '../../src/upstream/connection.ts';
import type { UpstreamError } from '../../src/upstream/upstream-error.ts';
import { apis } from '../../src/wire/apis.ts';
import { ERROR_CODES } from '../../src/wire/errors.ts';
import { encodeRequestFrame } from '../../src/wire/headers.ts';
import { FakeBroker } from '../support/fake-kafka/fake-broker.ts';
import { ManualClock } from '../support/manual-clock.ts';
import { rejectionOf } from '../support/rejection-of.ts';
import { waitFor } from '../support/wait-for.ts';

const HEARTBEAT = { groupId: 'g', generationId: 1, memberId: 'm' };

function heartbeatFrame(correlationId: number): Buffer {
  return encodeRequestFrame('Heartbeat', 4, { correlationId, clientId: 'c' }, HEARTBEAT).subarray(
    4,
  );
}

async function faultOf(work: Promise<unknown>): Promise<string> {
  return ((await rejectionOf(work)) as UpstreamError).fault;
}

describe('UpstreamConnection', () => {
  let clock: ManualClock;
  let broker: FakeBroker;
  let connection: UpstreamConnection | undefined;
  let server: Server | undefined;

  function open(
    port: number,
    { firstCorrelationId = 0, signal }: { firstCorrelationId?: number; signal?: AbortSignal } = {},
  ): Promise<UpstreamConnection> {
    return UpstreamConnection.open(
      { host: '127.0.0.1', port },
      {
        clock,
        connectTimeoutMs: 1_000,
        requestTimeoutMs: 30_000,
        inFlightMax: 3,
        clientId: 'headgate',
        software: { name: 'test-client', version: '1.2' },
        firstCorrelationId,
        ...(signal === undefined ? {} : { signal }),
      },
    );
  }

  beforeEach(async () => {
    clock = new ManualClock();
    broker = await FakeBroker.open({ nodeId: 1, clusterId: 'k', clock });
    broker.on('Heartbeat', () => ({ errorCode: ERROR_CODES.REBALANCE_IN_PROGRESS }));
  });

  afterEach(async () => {
    connection?.close();
    await broker.stop();
    server?.close();
    server = undefined;
  });

  it("open() sends the software name and records the broker's versions", async () => {
    connection = await open(broker.port);
    expect(broker.requests('ApiVersions')).to.deep.equal([
      {
        clientSoftwareName: 'test-client',
        clientSoftwareVersion: '1.2',
        clusterId: null,
        nodeId: -1,
      },
    ]);
    expect(connection.versions.ranges.get(apis.Heartbeat.key)).to.deep.equal({ min: 0, max: 4 });
    expect(connection.versions.finalizedFeaturesEpoch).to.equal(7n);
  });

  it('open() retries with the ApiVersions version that the broker supports (KIP-511)', async () => {
    broker.versions = new Map([...broker.versions, [apis.ApiVersions.key, { min: 0, max: 2 }]]);
    connection = await open(broker.port);
    expect(broker.received.map(({ version }) => version)).to.deep.equal([4, 2]);
    expect(connection.versions.ranges.get(apis.ApiVersions.key)).to.deep.equal({ min: 0, max: 2 });
  });

  it('open() rejects if the connection is refused', async () => {
    const { port } = broker;
    await broker.stop();
    expect(await faultOf(open(port))).to.equal('unreachable');
  });

  it('open() rejects if the peer is not a Kafka broker', async () => {
    server = createServer((socket) => socket.end('HTTP/1.1 400 Bad Request\r\n\r\n'));
    const port = await listen(server);
    expect(await faultOf(open(port))).to.equal('unreachable');
  });

  it('open() rejects if the handshake times out', async () => {
    const sockets: Socket[] = [];
    server = createServer((socket) => sockets.push(socket));
    const opening = faultOf(open(await listen(server)));
    await waitFor('the connection', () => sockets.length === 1);
    await clock.advance(30_000);
    expect(await opening).to.equal('unreachable');
  });

  it("forward() restores the client's correlation id", async () => {
    connection = await open(broker.port);
    const ids = [5, 5, -1];
    const responses = await Promise.all(ids.map((id) => connection?.forward(heartbeatFrame(id))));
    expect(responses.map((response) => response?.readInt32BE(0))).to.deep.equal(ids);
    expect(broker.received.slice(1).map((request) => request.correlationId)).to.deep.equal([
      1, 2, 3,
    ]);
  });

  it('wraps correlation ids around as an int32', async () => {
    connection = await open(broker.port, { firstCorrelationId: 2 ** 31 - 2 });
    const responses = [];
    for (const id of [1, 2, 3]) {
      responses.push((await connection.forward(heartbeatFrame(id))).readInt32BE(0));
    }
    expect(responses).to.deep.equal([1, 2, 3]);
    expect(broker.received.map((request) => request.correlationId)).to.deep.equal([
      2 ** 31 - 2,
      2 ** 31 - 1,
      -(2 ** 31),
      -(2 ** 31) + 1,
    ]);
  });

  it('request() uses the highest common version and decodes the response', async () => {
    broker.versions = new Map([...broker.versions, [apis.Heartbeat.key, { min: 0, max: 2 }]]);
    connection = await open(broker.port);
    expect(await connection.request('Heartbeat', HEARTBEAT)).to.deep.equal({
      throttleTimeMs: 0,
      errorCode: ERROR_CODES.REBALANCE_IN_PROGRESS,
    });
    expect(broker.received.at(-1)?.version).to.equal(2);
  });

  it('request() rejects if there is no common version', async () => {
    broker.versions = new Map([...broker.versions, [apis.Heartbeat.key, { min: 5, max: 9 }]]);
    connection = await open(broker.port);
    expect(await faultOf(connection.request('Heartbeat', HEARTBEAT))).to.equal('unsupported');
  });

  it('recognizes the listener of a controller, which has no Metadata API', async () => {
    broker.versions = new Map([...broker.versions].filter(([key]) => key !== apis.Metadata.key));
    connection = await open(broker.port);
    const failure = await connection.request('Metadata', { topics: [] }).catch(String);
    expect(failure).to.contain("Use the address of a broker's listener");
  });

  it('rejects requests beyond the in-flight limit', async () => {
    broker.on('Heartbeat', () => new Promise(() => undefined));
    connection = await open(broker.port);
    const lost = [1, 2, 3].map((id) =>
      faultOf(connection?.forward(heartbeatFrame(id)) as Promise<Buffer>),
    );
    expect(await faultOf(connection.forward(heartbeatFrame(4)))).to.equal('full');
    connection.close();
    expect(await Promise.all(lost)).to.deep.equal(['lost', 'lost', 'lost']);
  });

  it('closes and rejects all in-flight requests when one times out', async () => {
    broker.on('Heartbeat', () => new Promise(() => undefined));
    connection = await open(broker.port);
    const outcomes = [
      faultOf(connection.forward(heartbeatFrame(1))),
      faultOf(connection.request('Heartbeat', HEARTBEAT, { timeoutMs: 500 })),
    ];
    await waitFor('2 Heartbeat requests', () => broker.requests('Heartbeat').length === 2);
    await clock.advance(500);
    expect(await Promise.all(outcomes)).to.deep.equal(['timeout', 'timeout']);
    expect(connection.isOpen).to.equal(false);
  });

  it('closes if a response has the wrong correlation id', async () => {
    broker.onFrame(apis.Heartbeat.key, () => Buffer.from([0, 0, 0, 7, 0, 0, 0, 99, 0, 0, 0]));
    connection = await open(broker.port);
    expect(await faultOf(connection.forward(heartbeatFrame(1)))).to.equal('lost');
  });

  it('open() can be aborted while connecting and during the handshake', async () => {
    const sockets: Socket[] = [];
    server = createServer((socket) => sockets.push(socket.resume()));
    const port = await listen(server);
    const early = new AbortController();
    const connecting = faultOf(open(port, { signal: early.signal }));
    early.abort();
    expect(await connecting).to.equal('unreachable');
    expect(await faultOf(open(port, { signal: early.signal }))).to.equal('unreachable');
    const late = new AbortController();
    const before = sockets.length;
    const negotiating = faultOf(open(port, { signal: late.signal }));
    await waitFor(
      'the first request',
      () => sockets.length > before && sockets.some((socket) => socket.bytesRead > 0),
    );
    late.abort();
    expect(await negotiating).to.equal('unreachable');
    await waitFor('the sockets to close', () => sockets.every((socket) => socket.destroyed));
  });

  it('end() waits for in-flight requests', async () => {
    let respond = (_: { errorCode: number }): void => undefined;
    broker.on('Heartbeat', () => new Promise((resolve) => (respond = resolve)));
    connection = await open(broker.port);
    const forwarded = connection.forward(heartbeatFrame(8));
    await waitFor('the Heartbeat request', () => broker.requests('Heartbeat').length === 1);
    connection.end();
    expect(await faultOf(connection.forward(heartbeatFrame(9)))).to.equal('lost');
    respond({ errorCode: ERROR_CODES.NONE });
    expect((await forwarded).readInt32BE(0)).to.equal(8);
    await waitFor('the connection to close', () => broker.connections === 0);
  });
});

async function listen(server: Server): Promise<number> {
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  const address = server.address();
  return typeof address === 'object' && address !== null ? address.port : 0;
}
