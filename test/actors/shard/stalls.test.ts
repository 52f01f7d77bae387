import { expect } from 'chai';
import { Stalls } from '../../../actors/runtime/stalls.ts';
import { type HarnessOptions, joinHeartbeat, someClient } from '../../support/actors/harness.ts';
import { acknowledge, harnessOnFaultyLog } from '../../support/actors/harness-on-faulty-log.ts';
import { idleHeartbeat } from '../../support/machines/idle-heartbeat.ts';
import { ManualClock } from '../../support/manual-clock.ts';

const SESSION_MS = 6_000;
const INTERVAL_MS = 4_000;
/** Longer than the resolution of the timers. */
const MARGIN_MS = 50;

/** Starts group `g` with member A, which has acknowledged all tasks. */
async function open(options: Partial<HarnessOptions> = {}, join = joinHeartbeat('g', 'A')) {
  const clock = new ManualClock();
  const pauses = new Stalls(clock);
  pauses.watchEventLoop();
  const settings = { sessionTimeoutMs: SESSION_MS, heartbeatIntervalMs: INTERVAL_MS };
  const { harness, log } = await harnessOnFaultyLog({
    clock,
    overrides: { pauses },
    ...options,
    settings: { ...settings, ...options.settings },
  });
  await clock.settle();
  const joined = await harness.heartbeat(join);
  expect((await harness.heartbeat(acknowledge('g', 'A', joined))).error).to.equal('NONE');
  const heartbeat = idleHeartbeat('g', 'A', joined.memberEpoch);
  const members = () => [...(harness.router.view('g')?.group.members.keys() ?? [])].sort();
  return { clock, harness, log, heartbeat, members };
}

describe('a shard that stalls', () => {
  for (const [pause, pauseMs] of [
    ['outlasts the session', 50_000],
    ['ends just before the session does', SESSION_MS - MARGIN_MS],
  ] as const) {
    it(`gives its members one heartbeat interval after a pause that ${pause}`, async () => {
      const { clock, harness, heartbeat, members } = await open();
      await harness.heartbeat(joinHeartbeat('g', 'dead'));
      clock.pause(pauseMs);
      await clock.advance(INTERVAL_MS - MARGIN_MS);
      expect(members()).to.deep.equal(['A', 'dead']);
      expect((await harness.heartbeat(heartbeat)).error).to.equal('NONE');
      await clock.advance(2 * MARGIN_MS);
      expect(members()).to.deep.equal(['A']);
    });
  }

  it('delays a removal by no more than a short pause has lasted', async () => {
    const { clock, members } = await open();
    await clock.advance(SESSION_MS - 400);
    clock.pause(500);
    await clock.advance(500 - MARGIN_MS);
    expect(members()).to.deep.equal(['A']);
    await clock.advance(2 * MARGIN_MS);
    expect(members()).to.deep.equal([]);
  });

  it('reports a long pause once', async () => {
    const clock = new ManualClock();
    const reported: number[] = [];
    new Stalls(clock).watchEventLoop((durationMs) => reported.push(durationMs));
    for (const pauseMs of [1_000, 14_000]) {
      clock.pause(pauseMs);
      await clock.advance(1_000);
    }
    expect(reported).to.have.length(1);
    expect(reported[0]).to.be.closeTo(14_000, 200);
  });

  it('keeps a member whose heartbeats fail with an internal error', async () => {
    const { clock, harness, heartbeat, members } = await open();
    const broken = Object.defineProperty({ ...heartbeat }, 'taskOffsets', {
      get: () => expect.fail('a bug'),
    });
    for (let count = 0; count < 3; count++) {
      await clock.advance(INTERVAL_MS);
      expect((await harness.heartbeat(broken)).error).to.equal('COORDINATOR_NOT_AVAILABLE');
    }
    expect(members()).to.deep.equal(['A']);
  });

  it('removes a dead member on time if the pause is long over', async () => {
    const { clock, members } = await open();
    clock.pause(2_000);
    await clock.advance(SESSION_MS - 2_000 + MARGIN_MS);
    expect(members()).to.deep.equal([]);
  });

  it('removes a dead member even if it pauses again and again', async () => {
    const { clock, members } = await open();
    const counts: number[] = [];
    for (let pause = 0; pause < 4; pause++) {
      clock.pause(SESSION_MS);
      await clock.advance(MARGIN_MS);
      counts.push(members().length);
    }
    expect(counts).to.deep.equal([1, 1, 1, 0]);
  });

  it('accepts a revocation that was confirmed during the pause', async () => {
    const join = { ...joinHeartbeat('g', 'A'), rebalanceTimeoutMs: 1_000 };
    const { clock, harness, heartbeat, members } = await open({}, join);
    await harness.heartbeat(joinHeartbeat('g', 'B'));
    const revocation = await harness.heartbeat(heartbeat);
    clock.pause(2_000);
    await clock.advance(MARGIN_MS);
    expect((await harness.heartbeat(acknowledge('g', 'A', revocation))).error).to.equal('NONE');
    await clock.advance(2_000);
    expect(members()).to.deep.equal(['A', 'B']);
  });

  for (const isAlive of [true, false]) {
    it(`${isAlive ? 'keeps a live' : 'removes a dead'} member whose process id has joined again`, async () => {
      const settings = { sessionTimeoutMs: 45_000 };
      const { clock, harness, heartbeat, members } = await open({ settings });
      clock.pause(3 * INTERVAL_MS);
      const copy = { ...joinHeartbeat('g', 'B'), processId: 'pA' };
      const join = async () =>
        (await harness.heartbeat(copy, { ...someClient, connectionId: 2 })).error;
      expect([await join(), await join()]).to.deep.equal(['COORDINATOR_LOAD_IN_PROGRESS', 'NONE']);
      await clock.advance(INTERVAL_MS - MARGIN_MS);
      if (isAlive) await harness.heartbeat(heartbeat);
      await clock.advance(2 * MARGIN_MS);
      expect(members()).to.deep.equal(isAlive ? ['A', 'B'] : ['B']);
    });
  }

  it('keeps a member whose response waits for a slow write', async () => {
    const settings = { sessionTimeoutMs: 2_000, heartbeatIntervalMs: 500 };
    const { clock, harness, log, heartbeat, members } = await open({ settings });
    log.hold();
    const response = harness.router.heartbeat({ ...heartbeat, rackId: 'east' }, someClient);
    await clock.advance(4_500);
    log.release();
    expect((await harness.settle(response)).error).to.equal('NONE');
    await clock.advance(settings.heartbeatIntervalMs);
    expect(members()).to.deep.equal(['A']);
    await clock.advance(3_000);
    expect(members()).to.deep.equal([]);
  });

  it('keeps a member whose heartbeats are rejected because the mailbox is full', async () => {
    const { clock, harness, heartbeat, members } = await open({ mailboxMax: 1, shardCount: 1 });
    for (let count = 0; count < 3; count++) {
      await clock.advance(INTERVAL_MS);
      void harness.router.heartbeat(idleHeartbeat('other', 'B', 1), someClient);
      expect((await harness.heartbeat(heartbeat)).error).to.equal('COORDINATOR_LOAD_IN_PROGRESS');
    }
    expect(members()).to.deep.equal(['A']);
  });
});
