import { expect } from 'chai';
import type { PeerError } from '../../../src/ha/peer/peer-error.ts';
import {
  decodeFrame,
  encodeFrame,
  FRAME_BYTES_MAX,
  type PeerFrame,
} from '../../../src/ha/peer/protocol.ts';
import { WireError } from '../../../src/wire/wire-error.ts';
import { ManualClock } from '../../support/manual-clock.ts';
import { SeededRandom } from '../../support/seeded-random.ts';
import { channelPair, SILENCE_MAX_MS } from '../channel-pair.ts';

const CALLS_MAX = 10;
const REFUSED = 'unsent: Too many requests are waiting for the peer';
const describeError = ({ fault, message }: PeerError) => `${fault}: ${message}`;

/** Returns a pair of channels, and a call that the far end answers after a delay. */
function open() {
  const clock = new ManualClock();
  const pair = channelPair(
    clock,
    {},
    {
      revision: ({ groupId }) =>
        new Promise((resolve) =>
          clock.after(Number(groupId), () => resolve({ revision: `after ${groupId}` })),
        ),
    },
    CALLS_MAX,
  );
  const call = (delayMs: number, timeoutMs = 60_000) =>
    pair.near.channel
      .call('revision', { groupId: String(delayMs) }, timeoutMs)
      .then(({ revision }) => revision, describeError);
  return { ...pair, clock, call };
}

describe('PeerChannel', () => {
  it('sends concurrent calls in one write and completes them in any order', async () => {
    const { near, clock, call } = open();
    const results: string[] = [];
    for (const delayMs of [30, 10, 20]) void call(delayMs).then((result) => results.push(result));
    await clock.advance(100);
    expect(results).to.deep.equal(['after 10', 'after 20', 'after 30']);
    expect(near.writes).to.have.length(1);
  });

  it('fails only the call that misses its deadline, and outlasts a slow one', async () => {
    const { clock, call } = open();
    const results = Promise.all([call(2_000, 1_000), call(20_000)]);
    await clock.advance(21_000);
    expect(await results).to.deep.equal(['lost: The peer did not respond in time', 'after 20000']);
  });

  it('closes when the peer is frozen', async () => {
    const { far, clock, call } = open();
    far.socket.cork();
    const result = call(0);
    await clock.advance(SILENCE_MAX_MS + 500);
    expect(await result).to.equal('lost: The peer has sent nothing for 10000 ms');
    expect(await call(0)).to.equal('unsent: The peer is not connected');
  });

  for (const [title, pauseMs, served] of [
    ['serves a call that arrived during a short pause of its process', SILENCE_MAX_MS / 2, 1],
    ['drops a call that the peer gave up on during a long pause', 2 * SILENCE_MAX_MS, 0],
  ] as const) {
    for (const first of ['timers', 'sockets']) {
      it(`${title}, if ${first} resume first`, async () => {
        const clock = new ManualClock();
        let calls = 0;
        const { far } = channelPair(clock, {}, { revision: () => ({ revision: `${++calls}` }) });
        await clock.settle();
        clock.pause(pauseMs);
        if (first === 'timers') await clock.advance(0);
        const body = { groupId: 'g' };
        far.socket.emit('data', encodeFrame({ type: 'call', method: 'revision', callId: 1, body }));
        await clock.advance(500);
        expect(calls).to.equal(served);
      });
    }
  }

  it('refuses calls beyond the limit until earlier ones have ended', async () => {
    const { near, clock, call } = open();
    near.socket.cork();
    for (let count = 1; count < CALLS_MAX; count++) void call(0, 1);
    const results = [call(0, 1), call(0, 1)];
    await clock.advance(500);
    results.push(call(0, 1));
    await clock.advance(500);
    const sent = 'lost: The peer did not respond in time';
    expect(await Promise.all(results)).to.deep.equal([sent, REFUSED, sent]);
  });

  it('fails a call while it is serving too many', async () => {
    const clock = new ManualClock();
    const never = new Promise<never>(() => {});
    const { near } = channelPair(clock, {}, { addresses: () => never }, CALLS_MAX);
    const frame = encodeFrame({ type: 'call', method: 'addresses', callId: 0, body: {} });
    near.socket.write(Buffer.alloc(CALLS_MAX * frame.length, frame));
    const result = near.channel.call('addresses', {}, 1).catch(describeError);
    await clock.advance(500);
    expect(await result).to.equal('lost: The peer is overloaded');
  });

  it('refuses calls, and later closes, as unsent bytes pile up', async () => {
    const { near, clock, call } = open();
    const mebibyte = Buffer.alloc(1024 * 1024);
    const callAfterQueueing = async (mebibytes: number) => {
      for (let count = 0; count < mebibytes; count++) near.socket.write(mebibyte);
      await clock.advance(500);
      const result = call(0, 1);
      await clock.advance(500);
      return result;
    };
    near.socket.cork();
    expect(await callAfterQueueing(63)).to.equal('lost: The peer did not respond in time');
    expect(await callAfterQueueing(1)).to.equal(REFUSED);
    expect(await callAfterQueueing(256)).to.equal('unsent: The peer is not connected');
    expect(await near.channel.closed).to.equal('The peer is not reading its responses');
  });

  it('refuses a call that is too large, and stays open', async () => {
    const { near, clock, call } = open();
    const params = { connectionId: 1, frame: Buffer.alloc(FRAME_BYTES_MAX) };
    const results = [near.channel.call('upstreamForward', params, 1).catch(describeError), call(0)];
    await clock.advance(500);
    expect(await results[0]).to.match(/^unsent: .*the limit between instances/);
    expect(await results[1]).to.equal('after 0');
  });

  it('completes the calls in flight before an orderly close', async () => {
    const { far, clock, call } = open();
    const result = call(100);
    await clock.advance(1);
    const drained = far.channel.drain(1_000);
    await clock.advance(200);
    await drained;
    expect(await result).to.equal('after 100');
  });

  it('answers a method of a later release with a failure', async () => {
    const { near, far, clock } = open();
    near.socket.write(Buffer.from('00000008006400000007abcd', 'hex'));
    await clock.advance(1);
    await clock.advance(1);
    expect(far.writes.map((bytes) => decodeFrame(bytes.subarray(4)))).to.deep.equal([
      {
        type: 'failure',
        method: undefined,
        callId: 7,
        body: { reason: 'The peer does not support this request' },
      },
    ]);
  });

  for (const [kind, hex] of Object.entries({ oversized: '7fffffff', truncated: '000000020002' })) {
    it(`closes after a frame that is ${kind}`, async () => {
      const { near, far } = open();
      near.socket.write(Buffer.from(hex, 'hex'));
      expect(await far.channel.closed).to.match(/^The peer sent an invalid message/);
    });
  }
});

describe('peer protocol', () => {
  const frame = Buffer.from('cafe', 'hex');
  const relay: PeerFrame = {
    type: 'call',
    method: 'relay',
    callId: 5,
    body: { connectionId: 1, client: null, shards: [3], frame, isAbandoned: false },
  };

  it('keeps the encoding of version 1', () => {
    const bytes = encodeFrame(relay);
    expect(bytes.toString('hex')).to.equal(
      '000000180002000000053ff0000000000000ff020000000303cafe00',
    );
    expect(decodeFrame(bytes.subarray(4))).to.deep.equal(relay);
  });

  it('decodes a mutated frame or rejects it with a WireError', () => {
    const random = new SeededRandom(20);
    const samples: PeerFrame[] = [
      { ...relay, body: { client: { clientHost: '/10.0.0.1' }, shards: [1, 2], frame } },
      {
        type: 'result',
        method: 'admin',
        callId: 1,
        body: { response: { headers: [{}], body: frame } },
      },
      {
        type: 'result',
        method: 'upstreamVersions',
        callId: 1,
        body: { upstreamError: {}, ranges: [{}, {}] },
      },
    ];
    let rejected = 0;
    for (let round = 0; round < 5_000; round++) {
      const bytes = encodeFrame(samples[round % samples.length] as PeerFrame).subarray(4);
      if (round % 4 === 0) bytes.set([random.below(5), random.below(10)]);
      for (let edits = random.below(4); edits >= 0; edits--)
        bytes[random.below(bytes.length)] = random.below(256);
      try {
        decodeFrame(round % 5 === 0 ? bytes.subarray(0, random.below(bytes.length)) : bytes);
      } catch (error) {
        if (!(error instanceof WireError)) throw error;
        rejected += 1;
      }
    }
    expect(rejected).to.be.within(1_000, 4_900);
  });
});
