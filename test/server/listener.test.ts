import { expect } from 'chai';
import type { Handler, HandlerResult } from '../../src/server/dispatch.ts';
import { ListenError, openListener } from '../../src/server/listener.ts';
import { apis } from '../../src/wire/apis.ts';
import { encodeResponseFrame } from '../../src/wire/headers.ts';
import { ManualClock } from '../support/manual-clock.ts';
import { RecordingLogger } from '../support/recording-logger.ts';
import { rejectionOf } from '../support/rejection-of.ts';
import { openServer, serving, TEST_LIMITS } from '../support/server/open-server.ts';
import { WireClient } from '../support/server/wire-client.ts';
import { waitFor } from '../support/wait-for.ts';

const respondImmediately: Handler = ({ apiVersion, correlationId }) =>
  encodeResponseFrame('Heartbeat', apiVersion, correlationId, {});
const servingHeartbeat = (handler: Handler) => serving(new Map([[apis.Heartbeat.key, handler]]));
const HEARTBEAT = { groupId: 'g', generationId: 1, memberId: 'm' };
const upTo = (count: number) => Array.from({ length: count }, (_, index) => index);

describe('openListener()', () => {
  it('serves 100 concurrent connections', async () => {
    const { listener, port, clock } = await openServer(servingHeartbeat(respondImmediately));
    const clients = await Promise.all(upTo(100).map(() => WireClient.connect(port)));
    const responses = await Promise.all(
      clients.map((client) => client.call('Heartbeat', 4, HEARTBEAT)),
    );
    expect(responses.map(({ errorCode }) => errorCode)).to.deep.equal(upTo(100).map(() => 0));
    expect(listener.connections).to.equal(100);
    for (const client of clients) client.destroy();
    await waitFor('the connection to close', () => listener.connections === 0);
    await listener.stop(0);
    await clock.settle();
  });

  it('refuses connections beyond the limit and logs one warning', async () => {
    const { listener, port, log } = await openServer(servingHeartbeat(respondImmediately), {
      connectionsMax: 2,
    });
    const accepted = await Promise.all(upTo(2).map(() => WireClient.connect(port)));
    await Promise.all(accepted.map((client) => client.call('Heartbeat', 4, HEARTBEAT)));
    const excess = await Promise.all(upTo(3).map(() => WireClient.connect(port)));
    await Promise.all(excess.map((client) => client.closed));
    expect((await accepted[0]?.call('Heartbeat', 4, HEARTBEAT))?.errorCode).to.equal(0);
    expect(log.nonDebugLines).to.deep.equal([
      {
        level: 'warn',
        fields: { port, connectionsMax: 2, count: 1 },
        text: 'Connections refused',
      },
    ]);
    for (const client of accepted) client.destroy();
    await listener.stop(0);
  });

  it('records connection and request metrics', async () => {
    const events: string[] = [];
    const listener = await openListener({
      host: '127.0.0.1',
      port: 0,
      info: ({ host, port }) => ({ nodeId: 1, host, port }),
      dispatch: servingHeartbeat(respondImmediately)(new RecordingLogger()),
      limits: TEST_LIMITS,
      clock: new ManualClock(),
      log: new RecordingLogger(),
      metrics: {
        connectionOpened: () => events.push('opened'),
        connectionClosed: () => events.push('closed'),
        connectionRefused: () => events.push('refused'),
        requestCompleted: (apiKey, ms) => events.push(`answered ${apiKey} after ${ms} ms`),
      },
    });
    const client = await WireClient.connect(listener.port);
    await client.call('Heartbeat', 4, HEARTBEAT);
    client.destroy();
    await waitFor('the connection to close', () => events.includes('closed'));
    expect(events).to.deep.equal(['opened', 'answered 12 after 0 ms', 'closed']);
    await listener.stop(0);
  });

  it('names the address and flag when the port is in use', async () => {
    const { listener, port, clock, log } = await openServer(servingHeartbeat(respondImmediately));
    const error = await rejectionOf(
      openListener({
        host: '127.0.0.1',
        port,
        setBy: '--port',
        info: ({ host }) => ({ nodeId: 1, host, port }),
        dispatch: { handle: () => 'close' },
        limits: TEST_LIMITS,
        clock,
        log,
      }),
    );
    expect(error).to.be.instanceOf(ListenError);
    expect(error).to.include({
      code: 'EADDRINUSE',
      message: `Cannot listen on 127.0.0.1:${port}: the port is in use (--port)`,
    });
    await listener.stop(0);
  });

  it('completes in-flight requests and accepts no new ones during shutdown', async () => {
    const settle: ((response: HandlerResult) => void)[] = [];
    const frames: Buffer[] = [];
    const { listener, port } = await openServer(
      servingHeartbeat(({ apiVersion, correlationId }) => {
        frames.push(encodeResponseFrame('Heartbeat', apiVersion, correlationId, {}));
        return new Promise((resolve) => settle.push(resolve));
      }),
    );
    const client = await WireClient.connect(port);
    const idle = await WireClient.connect(port);
    client.write(Buffer.concat(upTo(2).map(() => client.request('Heartbeat', 4, HEARTBEAT))));
    await waitFor('2 frames', () => frames.length === 2);
    const stopped = listener.stop(10_000);
    await idle.closed;
    client.write(client.request('Heartbeat', 4, HEARTBEAT));
    const refused = await rejectionOf(WireClient.connect(port));
    expect(refused).to.include({ code: 'ECONNREFUSED' });
    for (const index of upTo(2)) settle[index]?.(frames[index] as Buffer);
    expect(await client.take(3)).to.have.length(2);
    await client.closed;
    await stopped;
    expect(frames).to.have.length(2);
    expect(listener.connections).to.equal(0);
  });

  it('closes an idle connection immediately at shutdown, and a busy one 500 ms after its response', async () => {
    const responses: (() => void)[] = [];
    const { listener, port, clock } = await openServer(
      servingHeartbeat(
        ({ apiVersion, correlationId }) =>
          new Promise((resolve) => {
            const frame = encodeResponseFrame('Heartbeat', apiVersion, correlationId, {});
            responses.push(() => resolve(frame));
          }),
      ),
    );
    const idle = await WireClient.connect(port, { allowHalfOpen: true });
    const waiting = await WireClient.connect(port, { allowHalfOpen: true });
    waiting.write(waiting.request('Heartbeat', 4, HEARTBEAT));
    await waitFor(
      'both connections and the request',
      () => listener.connections === 2 && responses.length === 1,
    );
    const stopped = listener.stop(30_000);
    await waitFor('one open connection', () => listener.connections === 1);
    responses[0]?.();
    expect(await waiting.take(1)).to.have.length(1);
    await waiting.closed;
    expect(listener.connections).to.equal(1);
    await clock.advance(500);
    await stopped;
    for (const client of [idle, waiting]) client.destroy();
  });

  it('destroys connections with pending requests when the grace period ends', async () => {
    let received = 0;
    const { listener, port, clock } = await openServer(
      servingHeartbeat(() => {
        received += 1;
        return new Promise(() => {});
      }),
    );
    const client = await WireClient.connect(port);
    client.write(client.request('Heartbeat', 4, HEARTBEAT));
    await waitFor('the request', () => received === 1);
    let isStopped = false;
    const stopped = listener.stop(5_000).then(() => {
      isStopped = true;
    });
    await clock.advance(4_000);
    expect(isStopped).to.equal(false);
    await clock.advance(2_000);
    await stopped;
    await client.closed;
    expect(client.frames).to.deep.equal([]);
  });
});
