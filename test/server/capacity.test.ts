import { expect } from 'chai';
import { Capacity } from '../../src/server/capacity.ts';
import type { Dispatch, HandlerResult } from '../../src/server/dispatch.ts';
import { HEARTBEATS_PER_TURN } from '../../src/server/heartbeat-pacer.ts';
import { type Listener, type ListenerLimits, openListener } from '../../src/server/listener.ts';
import { RequestQueue } from '../../src/server/request-queue.ts';
import { type ApiName, apis } from '../../src/wire/apis.ts';
import { ManualClock } from '../support/manual-clock.ts';
import { RecordingLogger } from '../support/recording-logger.ts';
import { TEST_LIMITS } from '../support/server/open-server.ts';
import { WireClient } from '../support/server/wire-client.ts';
import { waitFor } from '../support/wait-for.ts';

const BUFFER_BYTES_MAX = 100_000;
const neverRespond = () => new Promise<HandlerResult>(() => {});

function requestFrame(api: ApiName, bytes: number): Buffer {
  const frame = frameOf(bytes);
  frame.writeInt16BE(apis[api].key, 4);
  return frame;
}

function frameOf(bytes: number): Buffer {
  const frame = Buffer.alloc(4 + bytes);
  frame.writeInt32BE(bytes);
  return frame;
}

describe('Capacity', () => {
  const listeners: Listener[] = [];
  const clients: WireClient[] = [];
  let clock: ManualClock;
  let log: RecordingLogger;
  let capacity: Capacity;

  beforeEach(() => {
    clock = new ManualClock();
    log = new RecordingLogger();
    capacity = new Capacity(clock, log, BUFFER_BYTES_MAX);
  });

  afterEach(async () => {
    for (const client of clients.splice(0)) client.destroy();
    const stopped = listeners.splice(0).map((listener) => listener.stop(0));
    await clock.advance(1);
    await Promise.all(stopped);
  });

  /** Connects a client to a listener of its own. */
  async function connect(
    handle: Dispatch['handle'] = () => frameOf(1),
    limits: Partial<ListenerLimits> = {},
  ) {
    const listener = await openListener({
      host: '127.0.0.1',
      port: 0,
      info: (bound) => ({ nodeId: 1, ...bound }),
      dispatch: { handle },
      limits: { ...TEST_LIMITS, ...limits },
      capacity,
      clock,
      log,
    });
    listeners.push(listener);
    const client = await WireClient.connect(listener.port);
    clients.push(client);
    return client;
  }

  it('counts the connections of all listeners together', async () => {
    const first = await connect(undefined, { connectionsMax: 1 });
    await waitFor('one open connection', () => capacity.openConnections === 1);
    await (await connect(undefined, { connectionsMax: 1 })).closed;
    expect([first.isClosed, log.texts('warn')]).to.deep.equal([false, ['Connections refused']]);
  });

  it('evicts a stalled frame to make room for a larger one', async () => {
    const [stalled, active] = [await connect(), await connect()];
    stalled.write(frameOf(50_000).subarray(0, 40_004));
    await waitFor('the buffered request', () => capacity.buffers.bytes === 40_000);
    await clock.advance(100);
    const frame = frameOf(90_000);
    active.write(frame.subarray(0, -1));
    await stalled.closed;
    active.write(frame.subarray(-1));
    expect(await active.take(1)).to.have.length(1);
    expect(capacity.buffers.bytes).to.equal(0);
  });

  it('counts responses that cannot be sent yet', async () => {
    const client = await connect((frame) =>
      frame.length === 1 ? neverRespond() : frameOf(BUFFER_BYTES_MAX),
    );
    client.write(Buffer.concat([frameOf(1), frameOf(2)]));
    await client.closed;
    expect(log.texts('warn')).to.deep.equal(['Connection closed: buffer limit']);
    expect(capacity.buffers.bytes).to.equal(0);
  });

  it('serves one request at a time while more than half of the buffer is in use', async () => {
    (await connect()).write(frameOf(60_000).subarray(0, -1));
    await waitFor('memory pressure', () => capacity.buffers.isUnderPressure);
    const events: string[] = [];
    const client = await connect(async () => {
      events.push('start');
      await new Promise(setImmediate);
      events.push('end');
      return frameOf(1);
    });
    client.write(Buffer.concat([frameOf(1), frameOf(1)]));
    await client.take(2);
    expect(events).to.deep.equal(['start', 'end', 'start', 'end']);
  });

  it('delays only large requests while decoded requests fill the heap', async () => {
    let finish = (_result: HandlerResult) => {};
    const heavy = await connect((_frame, connection) => {
      connection.reportHeapUse(2 ** 30);
      return new Promise((resolve) => {
        finish = resolve;
      });
    });
    heavy.write(frameOf(1));
    await waitFor('a full heap', () => capacity.isHeapFull);
    const [large, small] = [await connect(), await connect()];
    large.write(requestFrame('Metadata', 10_000));
    await waitFor('a backlogged connection', () => capacity.backloggedConnections === 1);
    small.write(requestFrame('StreamsGroupHeartbeat', 100));
    expect([(await small.take(1)).length, large.frames.length]).to.deep.equal([1, 0]);
    finish('none');
    expect(await large.take(1)).to.have.length(1);
  });

  it('does not delay Produce or Fetch while decoded requests fill the heap', () => {
    capacity.reserveHeap(2 ** 30);
    const names = ['Produce', 'Fetch', 'Metadata'] as const;
    const frames = names.map((api) => requestFrame(api, 10_000).subarray(4));
    const queue = new RequestQueue(capacity, clock, () => {});
    queue.push(frames, clock.monotonicMs());
    expect(frames.map((frame, inFlight) => queue.take(inFlight) === frame)).to.deep.equal([
      true,
      true,
      false,
    ]);
  });

  it('gives each of many backlogged connections five requests per event loop iteration', async () => {
    capacity.backloggedConnections = 300;
    let taken = 0;
    const drain = () => {
      while (queue.take(0) !== undefined) taken += 1;
    };
    const queue = new RequestQueue(capacity, clock, drain);
    queue.push(Array(12).fill(frameOf(1)), clock.monotonicMs());
    drain();
    expect(taken).to.equal(5);
    await new Promise(setImmediate);
    expect(taken).to.equal(10);
  });

  it('spreads a burst of heartbeats over event loop iterations, in order of arrival', async () => {
    const dispatched: (number | string)[] = [];
    const receive = (id: number | string, api: ApiName) => {
      const drain = () => {
        if (queue.take(0) !== undefined) dispatched.push(id);
      };
      const queue = new RequestQueue(capacity, clock, drain);
      queue.push([requestFrame(api, 100).subarray(4)], clock.monotonicMs());
      drain();
    };
    const ids = Array.from({ length: 2 * HEARTBEATS_PER_TURN + 1 }, (_, id) => id);
    for (const id of ids) receive(id, 'StreamsGroupHeartbeat');
    receive('fetch', 'Fetch');
    expect(dispatched.splice(0)).to.deep.equal([...ids.splice(0, HEARTBEATS_PER_TURN), 'fetch']);
    await new Promise(setImmediate);
    receive('late', 'StreamsGroupHeartbeat');
    expect(dispatched.splice(0)).to.deep.equal(ids.splice(0, HEARTBEATS_PER_TURN));
    await new Promise(setImmediate);
    expect(dispatched).to.deep.equal([...ids, 'late']);
  });

  it('stops reading behind a waiting heartbeat, and then serves the requests in order', async () => {
    let isOverloaded = true;
    const retries: (() => void)[] = [];
    capacity.heartbeats.admit = (retry) => {
      if (isOverloaded) retries.push(retry);
      return !isOverloaded;
    };
    const sizes: number[] = [];
    const [client, witness] = [
      await connect((frame) => {
        sizes.push(frame.length);
        return frameOf(1);
      }),
      await connect(),
    ];
    for (const bytes of [100, 200, 5_000]) {
      client.write(requestFrame(bytes === 100 ? 'StreamsGroupHeartbeat' : 'Metadata', bytes));
      // The round trips give the server time to read the request.
      for (let round = 0; round < 3; round++) {
        witness.write(frameOf(1));
        await witness.take(1);
      }
    }
    expect([sizes, retries.length]).to.deep.equal([[], 1]);
    expect(capacity.buffers.bytes).to.be.within(300, 1_000);
    isOverloaded = false;
    retries[0]?.();
    await client.take(3);
    expect(sizes).to.deep.equal([100, 200, 5_000]);
  });

  it('frees a connection 25 s after its client closed, although a request is unanswered', async () => {
    const [closing, witness] = [await connect(neverRespond), await connect()];
    await new Promise<void>((resolve) => closing.socket.end(frameOf(1), resolve));
    // The round trips give the server time to read the request and then the FIN.
    for (let round = 0; round < 3; round++) {
      witness.write(frameOf(1));
      await witness.take(1);
    }
    await clock.advance(25_000);
    await waitFor('one open connection', () => capacity.openConnections === 1);
    expect(witness.isClosed).to.equal(false);
  });
});
