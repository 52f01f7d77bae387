import { connect } from 'node:net';
import { setImmediate } from 'node:timers/promises';
import { expect } from 'chai';
import type { Dispatch, HandlerResult } from '../../../src/server/dispatch.ts';
import { UpstreamConnection } from '../../../src/upstream/connection.ts';
import { apis } from '../../../src/wire/apis.ts';
import { ERROR_CODES } from '../../../src/wire/errors.ts';
import { decodeResponseFrame, encodeResponseFrame } from '../../../src/wire/headers.ts';
import { SEGMENT_BYTES } from '../../../src/wire/socket/frame-reader.ts';
import type { FakeBroker } from '../../support/fake-kafka/fake-broker.ts';
import { GatewayFixture } from '../../support/gateway/gateway-fixture.ts';
import {
  fetchRequest,
  isFetchResponse,
  produceRequest,
  recordsOf,
  responseHead,
  serveRecords,
} from '../../support/gateway/record-traffic.ts';
import { openServer } from '../../support/server/open-server.ts';
import type { WireClient } from '../../support/server/wire-client.ts';
import { waitFor } from '../../support/wait-for.ts';
import { commitRequest, partitionErrors } from '../commits.ts';

const MIB = 1 << 20;
/** More than the socket buffers of a client that does not read can hold. */
const STALLING_BYTES = 16 * MIB;

async function trickle(bytes: Buffer, write: (byte: Buffer) => void): Promise<void> {
  for (const byte of bytes) {
    write(Buffer.of(byte));
    await setImmediate();
  }
}

async function runEventLoop(): Promise<void> {
  for (let turn = 0; turn < 200; turn++) await setImmediate();
}

describe('Gateway data path', () => {
  let fixture: GatewayFixture;
  let broker: FakeBroker;
  let client: WireClient;
  let produced: string[];

  beforeEach(async () => {
    fixture = await GatewayFixture.start();
    broker = fixture.cluster.broker(1);
    produced = serveRecords(broker);
    client = await fixture.running.client();
  });

  afterEach(() => fixture.stop());

  /** Lets the test write the broker's next response to an API in parts. */
  function interceptResponse(api: 'Fetch' | 'Produce') {
    type Response = { id: number; write(part: Buffer): void; end(result: HandlerResult): void };
    return new Promise<Response>((resolve) => {
      broker.onFrame(apis[api].key, ({ connection, correlationId: id }) => {
        const write = connection.streamResponse?.() ?? expect.fail('Cannot stream');
        return new Promise((end) => resolve({ id, write, end }));
      });
    });
  }

  /** Sends a Fetch and a local request, and waits until the client has a part of the first response. */
  async function startFetch() {
    const intercepted = interceptResponse('Fetch');
    client.write(
      Buffer.concat([fetchRequest(client, 'a', MIB), client.request('ApiVersions', 0, {})]),
    );
    const response = await intercepted;
    response.write(responseHead(response.id, MIB));
    response.write(recordsOf('a', MIB).subarray(0, SEGMENT_BYTES));
    await waitFor('the first segment', () => client.socket.bytesRead >= SEGMENT_BYTES);
    return response;
  }

  it('forwards a Fetch request and its response that arrive byte by byte', async () => {
    const intercepted = interceptResponse('Fetch');
    await trickle(fetchRequest(client, 'a', 30), (byte) => client.write(byte));
    const { id, write } = await intercepted;
    await trickle(Buffer.concat([responseHead(id, 30), recordsOf('a', 30)]), write);
    expect(await client.take(1)).to.deep.equal([
      Buffer.concat([Buffer.alloc(4), recordsOf('a', 30)]),
    ]);
  });

  it('rewrites addresses when a Produce request and its response arrive byte by byte', async () => {
    const intercepted = interceptResponse('Produce');
    await trickle(produceRequest(client, 'a', 4_096), (byte) => client.write(byte));
    const { id, write } = await intercepted;
    await trickle(
      encodeResponseFrame('Produce', 12, id, { nodeEndpoints: fixture.cluster.nodes() }),
      write,
    );
    const [response] = (await client.take(1)).map((frame) =>
      decodeResponseFrame('Produce', 12, frame),
    );
    expect(response?.nodeEndpoints).to.deep.equal([
      { nodeId: 1, host: '127.0.0.1', port: fixture.running.port(1), rack: 'rack-1' },
    ]);
    expect(broker.requests('Produce')[0]?.topicData[0]?.partitionData[0]?.records).to.deep.equal(
      recordsOf('a', 4_096),
    );
  });

  it('starts a Fetch response before it is complete, and keeps later responses out of it', async () => {
    const response = await startFetch();
    response.end(recordsOf('a', MIB).subarray(SEGMENT_BYTES));
    const frames = await client.take(2);
    expect(frames.map((frame) => frame.readInt32BE(0))).to.deep.equal([0, 1]);
    expect(isFetchResponse(frames[0], 'a', MIB)).to.equal(true);
  });

  it('sends nothing more if the broker disconnects within a Fetch response', async () => {
    (await startFetch()).end('close');
    await client.closed;
    expect(client.socket.bytesRead).to.equal(4 + SEGMENT_BYTES);
  });

  it('completes a Fetch response during a graceful shutdown', async () => {
    const response = await startFetch();
    const stopped = fixture.running.listeners.get(1)?.stop(10_000);
    response.end(recordsOf('a', MIB).subarray(SEGMENT_BYTES));
    await stopped;
    expect(isFetchResponse(client.frames[0], 'a', MIB)).to.equal(true);
  });

  it('holds a Fetch response back until an earlier local response is ready', async () => {
    const joining = Promise.withResolvers<void>();
    const { promise: released, resolve: completeJoin } = Promise.withResolvers<void>();
    broker.intercept = (request, next) => {
      if (request.apiKey !== apis.JoinGroup.key) return next(request);
      joining.resolve();
      return released.then(() => next(request));
    };
    client.write(client.request('StreamsGroupHeartbeat', 1, fixture.join));
    client.write(fetchRequest(client, 'a', 2 * MIB));
    await joining.promise;
    await runEventLoop();
    expect(client.socket.bytesRead).to.equal(0);
    completeJoin();
    expect(isFetchResponse((await client.take(2))[1], 'a', 2 * MIB)).to.equal(true);
  });

  it('completes a commit while the client is stalled within a Produce request', async () => {
    await fixture.heartbeat();
    fixture.setGroupState('Stable');
    const commit = client.request('OffsetCommit', 9, commitRequest([0]));
    const produce = produceRequest(client, 'a', MIB);
    client.write(Buffer.concat([commit, produce.subarray(0, MIB / 2)]));
    const responses = (await client.take(1)).map((frame) =>
      decodeResponseFrame('OffsetCommit', 9, frame),
    );
    expect(responses.flatMap(partitionErrors)).to.deep.equal([ERROR_CODES.NONE]);
    client.write(produce.subarray(MIB / 2));
    await client.take(1);
    expect(produced).to.deep.equal(['a']);
  });

  it('delivers every Produce request with acks=0 that a client sent before it closed', async () => {
    const labels = Array.from({ length: 100 }, (_, index) => `p${index}`);
    client.socket.end(
      Buffer.concat(labels.map((label) => produceRequest(client, label, 100_000, 0))),
    );
    await waitFor(
      'the Produce requests',
      () => broker.requests('Produce').length === labels.length,
    );
    expect(produced).to.deep.equal(labels);
  });

  it("does not reuse a slow reader's buffers for another client", async () => {
    client.socket.pause();
    client.write(fetchRequest(client, 'slow', STALLING_BYTES));
    await waitFor('the response to begin', () => client.socket.bytesRead > 0);
    const other = await fixture.running.client();
    for (const label of ['a', 'b', 'c']) {
      other.write(
        Buffer.concat([fetchRequest(other, label, 2 * MIB), produceRequest(other, label, 200_000)]),
      );
      expect(isFetchResponse((await other.take(2))[0], label, 2 * MIB)).to.equal(true);
    }
    client.socket.resume();
    expect(isFetchResponse((await client.take(1))[0], 'slow', STALLING_BYTES)).to.equal(true);
    expect(produced).to.deep.equal(['a', 'b', 'c']);
  });

  it('releases the partitions of a commit whose response is behind an unread Fetch response', async () => {
    await fixture.heartbeat();
    fixture.setGroupState('Stable');
    const intercepted = interceptResponse('Fetch');
    client.socket.pause();
    client.write(fetchRequest(client, 'a', STALLING_BYTES));
    client.write(client.request('OffsetCommit', 9, commitRequest([0])));
    await waitFor('the OffsetCommit request', () => broker.requests('OffsetCommit').length === 1);
    const { id, end } = await intercepted;
    end([responseHead(id, STALLING_BYTES), recordsOf('a', STALLING_BYTES)]);
    const other = await fixture.running.client();
    const member = { memberId: 'other', generationIdOrMemberEpoch: 4 };
    const response = await other.call('OffsetCommit', 9, commitRequest([0], member));
    expect(partitionErrors(response)).to.deep.equal([ERROR_CODES.NONE]);
  });

  it('flushes requests with acks=0 before it closes an upstream connection', async () => {
    const upstream = await UpstreamConnection.open(
      { host: '127.0.0.1', port: broker.port },
      {
        clock: fixture.clock,
        connectTimeoutMs: 1_000,
        requestTimeoutMs: 30_000,
        inFlightMax: 1,
        clientId: 'c',
        software: { name: 'test', version: '1' },
      },
    );
    upstream.forwardOneWay(produceRequest(client, 'a', STALLING_BYTES, 0).subarray(4));
    upstream.end();
    await waitFor('a Produce request', () => produced.length > 0);
    expect(produced).to.deep.equal(['a']);
  });

  it('applies the idle timeout to a client that stops reading within a response', async () => {
    const handle: Dispatch['handle'] = (_frame, connection) => {
      connection.streamResponse?.()?.(Buffer.alloc(STALLING_BYTES));
      return new Promise(() => {});
    };
    const server = await openServer(() => ({ handle }), {
      idleMs: 1_000,
      unsentBytesMax: 2 * STALLING_BYTES,
    });
    const stalled = connect({ host: '127.0.0.1', port: server.port }).on('error', () => {});
    stalled.write(fetchRequest(client, 'a', 1));
    await waitFor('the response to begin', () => stalled.bytesRead > 0);
    await server.clock.advance(1_500);
    stalled.destroy();
    await server.listener.stop(0);
    expect(server.log.texts('debug')).to.include('Connection closed: idle');
  });
});
