import { expect } from 'chai';
import type {
  Handler,
  HandlerResult,
  IncomingConnection,
  IncomingRequest,
} from '../../src/server/dispatch.ts';
import { apis } from '../../src/wire/apis.ts';
import { encodeResponseFrame } from '../../src/wire/headers.ts';
import { type OpenServer, openServer, serving } from '../support/server/open-server.ts';
import { WireClient } from '../support/server/wire-client.ts';
import { waitFor } from '../support/wait-for.ts';

/** A handler that completes each request only when the test calls `respond`. */
class DeferredHandler {
  readonly requests: IncomingRequest[] = [];
  private readonly settle: ((response: HandlerResult) => void)[] = [];

  readonly handler: Handler = (request) => {
    this.requests.push(request);
    return new Promise((resolve) => this.settle.push(resolve));
  };

  respond(
    index: number,
    response: HandlerResult = heartbeatResponse(this.requests[index] as IncomingRequest),
  ): void {
    this.settle[index]?.(response);
  }
}

function heartbeatResponse(request: IncomingRequest, errorCode = 0): Buffer {
  return encodeResponseFrame('Heartbeat', request.apiVersion, request.correlationId, { errorCode });
}

const servingHeartbeat = (handler: Handler) => serving(new Map([[apis.Heartbeat.key, handler]]));
const respondImmediately: Handler = (request) => heartbeatResponse(request);
const correlationIds = (frames: readonly Buffer[]) => frames.map((frame) => frame.readInt32BE(0));
const upTo = (count: number) => Array.from({ length: count }, (_, index) => index);
const HEARTBEAT = { groupId: 'g', generationId: 1, memberId: 'm' };

describe('Connection', () => {
  let server: OpenServer;
  const clients: WireClient[] = [];

  async function connect(options: { allowHalfOpen?: boolean } = {}): Promise<WireClient> {
    const client = await WireClient.connect(server.port, options);
    clients.push(client);
    return client;
  }

  afterEach(async () => {
    for (const client of clients.splice(0)) client.destroy();
    const stopped = server.listener.stop(0);
    await server.clock.advance(0);
    await stopped;
  });

  it('responds to pipelined requests in order even if they complete out of order', async () => {
    const deferred = new DeferredHandler();
    server = await openServer(servingHeartbeat(deferred.handler));
    const client = await connect();
    client.write(Buffer.concat(upTo(30).map(() => client.request('Heartbeat', 4, HEARTBEAT))));
    await waitFor('30 requests', () => deferred.requests.length === 30);
    for (const index of upTo(30)
      .reverse()
      .filter((n) => n > 0))
      deferred.respond(index);
    await server.clock.settle();
    expect(client.frames).to.have.length(0);
    deferred.respond(0);
    expect(correlationIds(await client.take(30))).to.deep.equal(upTo(30));
  });

  it('dispatches requests in order', async () => {
    const deferred = new DeferredHandler();
    server = await openServer(servingHeartbeat(deferred.handler));
    const client = await connect();
    client.write(Buffer.concat(upTo(50).map(() => client.request('Heartbeat', 4, HEARTBEAT))));
    await waitFor('50 requests', () => deferred.requests.length === 50);
    expect(deferred.requests.map((request) => request.correlationId)).to.deep.equal(upTo(50));
  });

  it('keeps synchronous and asynchronous responses in order', async () => {
    const deferred = new DeferredHandler();
    server = await openServer(
      servingHeartbeat((request) =>
        request.correlationId % 2 === 0 ? deferred.handler(request) : respondImmediately(request),
      ),
    );
    const client = await connect();
    client.write(Buffer.concat(upTo(4).map(() => client.request('Heartbeat', 4, HEARTBEAT))));
    await waitFor('2 requests', () => deferred.requests.length === 2);
    deferred.respond(1);
    deferred.respond(0);
    expect(correlationIds(await client.take(4))).to.deep.equal([0, 1, 2, 3]);
  });

  it('skips requests that have no response, such as Produce with acks=0', async () => {
    const deferred = new DeferredHandler();
    server = await openServer(
      servingHeartbeat((request) => {
        if (request.correlationId === 1) return 'none';
        return request.correlationId === 3 ? Promise.resolve('none') : deferred.handler(request);
      }),
    );
    const client = await connect();
    client.write(Buffer.concat(upTo(5).map(() => client.request('Heartbeat', 4, HEARTBEAT))));
    await waitFor('3 requests', () => deferred.requests.length === 3);
    for (const index of upTo(3)) deferred.respond(index);
    expect(correlationIds(await client.take(3))).to.deep.equal([0, 2, 4]);
  });

  it('sends a response that consists of several buffers', async () => {
    server = await openServer(
      servingHeartbeat((request) => {
        const whole = heartbeatResponse(request);
        return [whole.subarray(0, 3), whole.subarray(3, 7), whole.subarray(7)];
      }),
    );
    const client = await connect();
    expect(await client.call('Heartbeat', 4, HEARTBEAT)).to.deep.equal({
      throttleTimeMs: 0,
      errorCode: 0,
    });
  });

  it('stops dispatching at the in-flight limit', async () => {
    const deferred = new DeferredHandler();
    server = await openServer(servingHeartbeat(deferred.handler), { requestsInFlightMax: 5 });
    const client = await connect();
    client.write(Buffer.concat(upTo(12).map(() => client.request('Heartbeat', 4, HEARTBEAT))));
    await waitFor('5 requests', () => deferred.requests.length === 5);
    await server.clock.settle();
    expect(deferred.requests).to.have.length(5);
    deferred.respond(0);
    deferred.respond(1);
    await waitFor('7 requests', () => deferred.requests.length === 7);
    for (const index of upTo(12)) {
      await waitFor('the next request', () => deferred.requests.length > index);
      deferred.respond(index);
    }
    expect(correlationIds(await client.take(12))).to.deep.equal(upTo(12));
  });

  it('suspends dispatch until the holdUntil() promise settles', async () => {
    const seen: number[] = [];
    let release = () => {};
    server = await openServer(
      servingHeartbeat((request) => {
        seen.push(request.correlationId);
        if (request.correlationId === 0) {
          request.connection.holdUntil(new Promise<void>((resolve) => (release = resolve)));
        }
        return heartbeatResponse(request);
      }),
    );
    const client = await connect();
    client.write(Buffer.concat(upTo(3).map(() => client.request('Heartbeat', 4, HEARTBEAT))));
    expect(correlationIds(await client.take(1))).to.deep.equal([0]);
    await server.clock.settle();
    expect(seen).to.deep.equal([0]);
    release();
    expect(correlationIds(await client.take(2))).to.deep.equal([1, 2]);
  });

  it('processes received requests after the client half-closes', async () => {
    const deferred = new DeferredHandler();
    server = await openServer(servingHeartbeat(deferred.handler), { requestsInFlightMax: 1 });
    const client = await connect({ allowHalfOpen: true });
    client.write(Buffer.concat(upTo(3).map(() => client.request('Heartbeat', 4, HEARTBEAT))));
    client.socket.end();
    for (const index of upTo(3)) {
      await waitFor('the next request', () => deferred.requests.length === index + 1);
      deferred.respond(index);
    }
    expect(correlationIds(await client.take(3))).to.deep.equal([0, 1, 2]);
    await client.closed;
    await waitFor('the connection to close', () => server.listener.connections === 0);
    expect(server.log.nonDebugLines).to.deep.equal([]);
  });

  it('processes received requests after the client resets, without logging an error', async () => {
    const deferred = new DeferredHandler();
    server = await openServer(servingHeartbeat(deferred.handler), { requestsInFlightMax: 1 });
    const client = await connect();
    client.write(Buffer.concat(upTo(3).map(() => client.request('Heartbeat', 4, HEARTBEAT))));
    await waitFor('the request', () => deferred.requests.length === 1);
    client.socket.resetAndDestroy();
    deferred.respond(0);
    await waitFor('2 requests', () => deferred.requests.length === 2);
    deferred.respond(1);
    await waitFor('3 requests', () => deferred.requests.length === 3);
    deferred.respond(2);
    await waitFor('the connection to close', () => server.listener.connections === 0);
    expect(server.log.nonDebugLines).to.deep.equal([]);
  });

  it('S61 bounds the memory used by a client that never reads', async () => {
    const response = (request: IncomingRequest) =>
      encodeResponseFrame('DescribeGroups', 0, request.correlationId, {
        groups: [{ groupId: 'x'.repeat(30_000) }],
      });
    let handled = 0;
    server = await openServer(
      serving(
        new Map<number, Handler>([
          [
            apis.DescribeGroups.key,
            (request) => {
              handled += 1;
              return response(request);
            },
          ],
          [apis.Heartbeat.key, respondImmediately],
        ]),
      ),
    );
    const stalled = await connect();
    stalled.socket.pause();
    const count = 5_000;
    stalled.write(
      Buffer.concat(upTo(count).map(() => stalled.request('DescribeGroups', 0, { groups: ['g'] }))),
    );
    const other = await connect();
    let before = -1;
    while (before !== handled) {
      before = handled;
      for (const _ of upTo(20)) await other.call('Heartbeat', 4, HEARTBEAT);
    }
    // The bound is generous because the kernel's socket buffers hold several megabytes.
    expect(handled * 30_000).to.be.lessThan(30_000_000);
    stalled.socket.resume();
    expect(correlationIds(await stalled.take(count))).to.deep.equal(upTo(count));
  });

  it('S61 releases a congested connection when the client resets it', async () => {
    const big: Handler = (request) =>
      encodeResponseFrame('DescribeGroups', 0, request.correlationId, {
        groups: [{ groupId: 'x'.repeat(30_000) }],
      });
    server = await openServer(serving(new Map([[apis.DescribeGroups.key, big]])));
    const stalled = await connect();
    stalled.socket.pause();
    const requests = upTo(1_000).map(() => stalled.request('DescribeGroups', 0, { groups: ['g'] }));
    stalled.write(Buffer.concat(requests));
    await server.clock.settle();
    stalled.socket.resetAndDestroy();
    await waitFor('the connection to close', () => server.listener.connections === 0);
    expect(server.log.nonDebugLines).to.deep.equal([]);
  });

  it('S59 reassembles frames however they are fragmented', async () => {
    server = await openServer(servingHeartbeat(respondImmediately));
    const client = await connect();
    const request = client.request('Heartbeat', 4, HEARTBEAT);
    for (const byte of request) {
      client.write(Buffer.of(byte));
      await client.flushed();
    }
    expect(correlationIds(await client.take(1))).to.deep.equal([0]);
    const [b, c, d] = upTo(3).map(() => client.request('Heartbeat', 4, HEARTBEAT)) as [
      Buffer,
      Buffer,
      Buffer,
    ];
    client.write(Buffer.concat([b, c, d.subarray(0, 10)]));
    expect(correlationIds(await client.take(2))).to.deep.equal([1, 2]);
    client.write(d.subarray(10));
    expect(correlationIds(await client.take(1))).to.deep.equal([3]);
    client.write(Buffer.concat(upTo(300).map(() => client.request('Heartbeat', 4, HEARTBEAT))));
    expect(correlationIds(await client.take(300))).to.deep.equal(upTo(300).map((n) => n + 4));
    const large = client.request('Heartbeat', 3, { ...HEARTBEAT, memberId: 'm'.repeat(30_000) });
    for (let from = 0; from < large.length; from += 1_400)
      client.write(large.subarray(from, from + 1_400));
    expect(correlationIds(await client.take(1))).to.deep.equal([304]);
  });

  it('S59 closes the connection when a frame does not complete in time', async () => {
    server = await openServer(servingHeartbeat(respondImmediately));
    const slow = await connect();
    const other = await connect();
    slow.write(slow.request('Heartbeat', 4, HEARTBEAT).subarray(0, 9));
    await other.call('Heartbeat', 4, HEARTBEAT);
    await server.clock.advance(20_000);
    expect(server.listener.connections).to.equal(2);
    await server.clock.advance(20_000);
    await slow.closed;
    expect(server.listener.connections).to.equal(1);
    expect(server.log.nonDebugLines.map(({ text }) => text)).to.deep.equal([
      'Connection closed: bad frame',
    ]);
    expect((await other.call('Heartbeat', 4, HEARTBEAT)).errorCode).to.equal(0);
  });

  it('closes an idle connection and keeps an active one', async () => {
    server = await openServer(servingHeartbeat(respondImmediately), { idleMs: 60_000 });
    const idle = await connect();
    const busy = await connect();
    await idle.call('Heartbeat', 4, HEARTBEAT);
    for (const _ of upTo(5)) {
      await busy.call('Heartbeat', 4, HEARTBEAT);
      await server.clock.advance(16_000);
    }
    await idle.closed;
    expect((await busy.call('Heartbeat', 4, HEARTBEAT)).errorCode).to.equal(0);
    expect(server.log.nonDebugLines).to.deep.equal([]);
  });

  it('applies the idle timeout to a client that has stopped reading', async () => {
    const large = Buffer.alloc(50_000_000);
    large.writeInt32BE(large.length - 4);
    server = await openServer(servingHeartbeat(() => large));
    const stalled = await connect();
    stalled.socket.pause();
    stalled.write(stalled.request('Heartbeat', 4, HEARTBEAT));
    await waitFor('one open connection', () => server.listener.connections === 1);
    await server.clock.advance(500_000);
    expect(server.listener.connections).to.equal(1);
    await server.clock.advance(200_000);
    await waitFor('the connection to close', () => server.listener.connections === 0);
    expect(server.log.nonDebugLines).to.deep.equal([]);
  });

  it('does not apply the idle timeout while a request is in flight', async () => {
    const deferred = new DeferredHandler();
    server = await openServer(servingHeartbeat(deferred.handler), { idleMs: 60_000 });
    const client = await connect();
    client.write(client.request('Heartbeat', 4, HEARTBEAT));
    await waitFor('the request', () => deferred.requests.length === 1);
    await server.clock.advance(300_000);
    deferred.respond(0);
    expect(correlationIds(await client.take(1))).to.deep.equal([0]);
  });

  it('S58 closes only the connection that sent a malformed frame', async () => {
    server = await openServer(servingHeartbeat(respondImmediately), { requestBytesMax: 1_000 });
    const member = await connect();
    const int32 = (value: number) => {
      const bytes = Buffer.alloc(4);
      bytes.writeInt32BE(value);
      return bytes;
    };
    const bad: readonly Buffer[] = [
      Buffer.from('16030100f5010000f1', 'hex'),
      Buffer.from('GET / HTTP/1.1\r\n\r\n'),
      int32(-1),
      int32(0),
      Buffer.concat([int32(3), Buffer.alloc(3)]),
      int32(1_001),
      Buffer.concat([int32(10), Buffer.from('270f0000000000010000', 'hex')]),
      Buffer.concat([int32(10), Buffer.from('000c004d000000010000', 'hex')]),
      Buffer.concat([int32(6), Buffer.from('000c00040000', 'hex')]),
      Buffer.concat([int32(9), Buffer.from('000c0000000000010063', 'hex').subarray(0, 9)]),
    ];
    for (const bytes of bad) {
      const client = await connect();
      client.write(bytes);
      await client.closed;
      expect(client.frames).to.deep.equal([]);
      expect((await member.call('Heartbeat', 4, HEARTBEAT)).errorCode).to.equal(0);
    }
    expect(server.log.nonDebugLines.map(({ level }) => level)).to.deep.equal(bad.map(() => 'info'));
    expect(JSON.stringify(server.log.nonDebugLines[0]?.fields)).to.include('TLS');
  });

  it('S58 keeps serving a member while 500 connections send malformed frames', async () => {
    server = await openServer(servingHeartbeat(respondImmediately));
    const member = await connect();
    for (const _ of upTo(10)) {
      const bad = await Promise.all(upTo(50).map(() => connect()));
      for (const client of bad) client.write(Buffer.from('160301000000', 'hex'));
      await Promise.all(bad.map((client) => client.closed));
      expect((await member.call('Heartbeat', 4, HEARTBEAT)).errorCode).to.equal(0);
    }
    expect(server.log.nonDebugLines).to.have.length(500);
  });

  it('responds to the requests before an invalid one and ignores those after it', async () => {
    const deferred = new DeferredHandler();
    server = await openServer(servingHeartbeat(deferred.handler));
    const client = await connect();
    const good = client.request('Heartbeat', 4, HEARTBEAT);
    const unknown = Buffer.from('0000000a270f0000000000010000', 'hex');
    client.write(Buffer.concat([good, unknown, client.request('Heartbeat', 4, HEARTBEAT)]));
    await waitFor('the request', () => deferred.requests.length === 1);
    deferred.respond(0);
    expect(correlationIds(await client.take(2))).to.deep.equal([0]);
    await client.closed;
    expect(deferred.requests).to.have.length(1);
  });

  it('logs once and closes without a response when a handler throws', async () => {
    server = await openServer(
      servingHeartbeat(() => {
        throw new Error('broken');
      }),
    );
    const client = await connect();
    client.write(client.request('Heartbeat', 4, HEARTBEAT));
    await client.closed;
    expect(client.frames).to.deep.equal([]);
    expect(server.log.nonDebugLines.map(({ level, text }) => [level, text])).to.deep.equal([
      ['error', 'Request failed'],
    ]);
  });

  it('sends completed responses before closeSoon() closes the connection', async () => {
    const deferred = new DeferredHandler();
    server = await openServer(servingHeartbeat(deferred.handler));
    const client = await connect();
    client.write(Buffer.concat(upTo(3).map(() => client.request('Heartbeat', 4, HEARTBEAT))));
    await waitFor('3 requests', () => deferred.requests.length === 3);
    deferred.respond(0);
    await server.clock.settle();
    deferred.requests[1]?.connection.closeSoon('upstream is gone');
    expect(correlationIds(await client.take(3))).to.deep.equal([0]);
    await client.closed;
  });

  it('notifies listeners when a congested connection becomes writable', async () => {
    const connections: IncomingConnection[] = [];
    const large = Buffer.alloc(50_000_000);
    large.writeInt32BE(large.length - 4);
    server = await openServer(
      servingHeartbeat((request) => {
        connections.push(request.connection);
        return large;
      }),
    );
    const client = await connect();
    client.socket.pause();
    client.write(client.request('Heartbeat', 4, HEARTBEAT));
    await waitFor('congestion', () => connections[0]?.isCongested === true);
    const events: string[] = [];
    connections[0]?.whenWritable(() => events.push('writable'));
    expect(events).to.deep.equal([]);
    client.socket.resume();
    await waitFor('the event', () => events.length === 1);
    connections[0]?.whenWritable(() => events.push('immediate'));
    expect(events).to.deep.equal(['writable', 'immediate']);
  });
});
