import { expect } from 'chai';
import { TICK_BUDGET_MS } from '../../../actors/runtime/scheduler.ts';
import { WRITES_IN_FLIGHT_MAX } from '../../../actors/shard/shard-log.ts';
import type { QualityMetrics } from '../../../machines/model/assignment-analysis.ts';
import type { HeartbeatResponse } from '../../../machines/state/commands.ts';
import { Harness, joinHeartbeat, someClient } from '../../support/actors/harness.ts';
import {
  ALL_INPUT_TASKS,
  acknowledge,
  harnessOnFaultyLog,
} from '../../support/actors/harness-on-faulty-log.ts';
import { assignDirectly } from '../../support/assignors/assignment.ts';
import { idleHeartbeat } from '../../support/machines/idle-heartbeat.ts';
import { ManualClock } from '../../support/manual-clock.ts';
import { MemoryLog } from '../../support/store/memory-log.ts';

describe('ShardActor', () => {
  it('defers the response to a join so that it carries the first tasks (OFF-8, E1)', async () => {
    const { harness } = await harnessOnFaultyLog();
    const response = await harness.heartbeat(joinHeartbeat('g', 'A'));
    expect(response.error).to.equal('NONE');
    expect(response.memberEpoch).to.equal(2);
    expect(response.activeTasks).to.deep.equal(ALL_INPUT_TASKS);
    expect(harness.states.at(-1)).to.deep.equal(['g', 'Stable']);
  });

  it('does not respond before the records are durable', async () => {
    const { harness, log } = await harnessOnFaultyLog();
    log.hold();
    let responded = false;
    const response = harness.router.heartbeat(joinHeartbeat('g', 'A'), {
      clientId: 'c',
      clientHost: '/1',
      apiVersion: 1,
    });
    void response.then(() => {
      responded = true;
    });
    await harness.clock.settle();
    expect(responded).to.equal(false);
    log.release();
    await harness.clock.settle();
    expect(responded).to.equal(true);
  });

  it('describes only committed state', async () => {
    const { harness, log } = await harnessOnFaultyLog();
    await harness.heartbeat(joinHeartbeat('g', 'A'));
    log.hold();
    const joining = harness.router.heartbeat(joinHeartbeat('g', 'B'), {
      clientId: 'c',
      clientHost: '/1',
      apiVersion: 1,
    });
    await harness.clock.settle();
    const [described] = await harness.settle(harness.router.describe(['g']));
    expect(described?.members.map((member) => member.memberId)).to.deep.equal(['A']);
    log.release();
    await harness.settle(joining);
    const [after] = await harness.settle(harness.router.describe(['g']));
    expect(after?.members.map((member) => member.memberId)).to.deep.equal(['A', 'B']);
  });

  it('processes an idle heartbeat ahead of earlier joins to other groups', async () => {
    let passedMs = 0;
    const clock = new (class extends ManualClock {
      override monotonicMs(): number {
        passedMs += TICK_BUDGET_MS.short;
        return passedMs;
      }
    })();
    const { harness } = await harnessOnFaultyLog({ shardCount: 1, clock });
    const { memberEpoch } = await harness.heartbeat(joinHeartbeat('calm', 'A'));
    const before = harness.assignor.runs;
    const joins = Array.from({ length: 20 }, (_, nth) =>
      harness.router.heartbeat(joinHeartbeat(`g${nth}`, 'A'), someClient),
    );
    const heartbeat = harness.router.heartbeat(idleHeartbeat('calm', 'A', memberEpoch), someClient);
    const runs = heartbeat.then(() => harness.assignor.runs - before);
    expect(await harness.settle(runs)).to.be.at.most(1);
    await harness.settle(Promise.all(joins));
    expect(harness.assignor.runs - before).to.equal(20);
  });

  it('processes the requests of one group in order', async () => {
    const { harness } = await harnessOnFaultyLog({ shardCount: 1 });
    const { memberEpoch } = await harness.heartbeat(joinHeartbeat('g', 'A'));
    const leave = { ...idleHeartbeat('g', 'A', -1) };
    const [left, heartbeat] = await harness.settle(
      Promise.all([
        harness.router.heartbeat(leave, someClient),
        harness.router.heartbeat(idleHeartbeat('g', 'A', memberEpoch), someClient),
      ]),
    );
    expect([left.error, heartbeat.error]).to.deep.equal(['NONE', 'UNKNOWN_MEMBER_ID']);
  });

  it('writes all decisions of a tick in one append', async () => {
    const { harness, log } = await harnessOnFaultyLog({ shardCount: 1 });
    harness.assignor.hold();
    const before = log.appendCount;
    for (let nth = 0; nth < 50; nth++) {
      void harness.router.heartbeat(joinHeartbeat(`g${nth}`, 'A'), someClient);
    }
    await harness.clock.settle();
    expect(log.appendCount - before).to.equal(1);
  });

  it('installs a target immediately and journals it when its analysis finishes', async () => {
    const { harness } = await harnessOnFaultyLog();
    const quality = { moved: 1 } as QualityMetrics;
    const reasons = { forActives: () => () => undefined, forStandbys: () => () => undefined };
    let finishAnalysis = () => {};
    harness.assignor.analysis = new Promise((resolve) => {
      finishAnalysis = () => resolve({ quality, reasons });
    });
    const response = await harness.heartbeat(joinHeartbeat('g', 'A'));
    expect(response.activeTasks).to.deep.equal(ALL_INPUT_TASKS);
    const targetLines = () =>
      harness.journal.flatMap(({ because }) => because).filter((line) => line.startsWith('Target'));
    expect(targetLines()).to.deep.equal([]);
    finishAnalysis();
    await harness.clock.settle();
    expect(targetLines()).to.deep.equal([
      'Target of epoch 2: 0_0, 0_1, 0_2, 0_3 are planned for A',
    ]);
    expect(harness.router.view('g')?.transient.targetQuality).to.equal(quality);
    harness.assignor.analysis = undefined;
    await harness.heartbeat(joinHeartbeat('g', 'B'));
    expect(harness.router.view('g')?.transient.targetQuality).to.equal(undefined);
  });

  it('does not make an idle heartbeat wait for the write of another group', async () => {
    const { harness, log } = await harnessOnFaultyLog({ shardCount: 1 });
    const first = await harness.heartbeat(joinHeartbeat('one', 'A'));
    await harness.heartbeat(joinHeartbeat('two', 'B'));
    log.hold();
    void harness.router.heartbeat(joinHeartbeat('two', 'C'), {
      clientId: 'c',
      clientHost: '/1',
      apiVersion: 1,
    });
    await harness.clock.settle();
    const idle = await harness.heartbeat(acknowledge('one', 'A', first));
    expect(idle.error).to.equal('NONE');
    log.release();
    await harness.clock.settle();
  });

  it('drops the assignor cache of a deleted group but not of an empty one (GS-4)', async () => {
    const { harness, log } = await harnessOnFaultyLog();
    const { memberEpoch } = await harness.heartbeat(joinHeartbeat('g', 'A'));
    await harness.heartbeat({ ...idleHeartbeat('g', 'A', memberEpoch), memberEpoch: -1 });
    expect(harness.assignor.forgotten).to.deep.equal([]);
    log.failAppend(log.appendCount + 1);
    await harness.settle(harness.router.delete(['g']));
    expect(harness.assignor.forgotten).to.deep.equal([]);
    await harness.settle(harness.router.delete(['g']));
    expect(harness.assignor.forgotten).to.deep.equal(['g']);
  });

  it('removes a member only when its session expires without a heartbeat (FENCE-1, TMR-1)', async () => {
    const { harness } = await harnessOnFaultyLog();
    const response = await harness.heartbeat(joinHeartbeat('g', 'A'));
    await harness.clock.advance(40_000);
    expect((await harness.heartbeat(acknowledge('g', 'A', response))).error).to.equal('NONE');
    await harness.clock.advance(40_000);
    expect((await harness.heartbeat(idleHeartbeat('g', 'A', response.memberEpoch))).error).to.equal(
      'NONE',
    );
    await harness.clock.advance(46_000);
    expect((await harness.heartbeat(idleHeartbeat('g', 'A', response.memberEpoch))).error).to.equal(
      'UNKNOWN_MEMBER_ID',
    );
    expect(harness.router.view('g')?.group.state).to.equal('Empty');
  });

  it('removes a heartbeating member that misses its rebalance timeout (REC-11, E13)', async () => {
    const { harness } = await harnessOnFaultyLog();
    const first = await harness.heartbeat(joinHeartbeat('g', 'A'));
    await harness.heartbeat(acknowledge('g', 'A', first));
    const { memberEpoch } = await harness.heartbeat(joinHeartbeat('g', 'B'));
    const revocation = await harness.heartbeat(idleHeartbeat('g', 'A', first.memberEpoch));
    expect(revocation.activeTasks).to.have.deep.members([
      { subtopologyId: '0', partitions: [0, 1] },
    ]);
    for (const passedMs of [30_000, 29_000]) {
      await harness.clock.advance(passedMs);
      expect(
        (await harness.heartbeat(idleHeartbeat('g', 'A', revocation.memberEpoch))).error,
      ).to.equal('NONE');
      expect((await harness.heartbeat(idleHeartbeat('g', 'B', memberEpoch))).error).to.equal(
        'NONE',
      );
    }
    await harness.clock.advance(2_000);
    expect(
      (await harness.heartbeat(idleHeartbeat('g', 'A', revocation.memberEpoch))).error,
    ).to.equal('UNKNOWN_MEMBER_ID');
    expect(harness.journal.map(({ cause }) => cause)).to.include('rebalance timed out');
    const { activeTasks } = await harness.heartbeat(idleHeartbeat('g', 'B', memberEpoch));
    expect(activeTasks).to.deep.equal(ALL_INPUT_TASKS);
  });

  it('extends the session of a known member and ignores unknown members and groups (TMR-1)', async () => {
    const { harness } = await harnessOnFaultyLog();
    const { sessionTimeoutMs } = harness.settings;
    await harness.heartbeat(joinHeartbeat('g', 'A'));
    for (let round = 0; round < 3; round++) {
      await harness.clock.advance(sessionTimeoutMs - 1);
      for (const memberId of ['A', 'B']) harness.router.extendSession('g', memberId);
      harness.router.extendSession('h', 'A');
      await harness.clock.settle();
    }
    expect([...(harness.router.view('g')?.group.members.keys() ?? [])]).to.deep.equal(['A']);
    expect(harness.router.view('h')).to.equal(undefined);
    await harness.clock.advance(2 * sessionTimeoutMs);
    expect(harness.router.view('g')?.group.members.size).to.equal(0);
  });

  it('restarts session timers after a load (LOAD-1)', async () => {
    const { harness, memory } = await harnessOnFaultyLog();
    await harness.heartbeat(joinHeartbeat('g', 'A'));
    const restarted = await new Harness({ recordLog: memory, compute: assignDirectly }).start();
    restarted.topics.set('in', 4);
    await restarted.clock.advance(44_000);
    expect(restarted.router.view('g')?.group.state).to.equal('Stable');
    await restarted.clock.advance(2000);
    expect(restarted.router.view('g')?.group.state).to.equal('Empty');
  });

  for (const outcome of ['commit', 'fail']) {
    it(`pauses at the limit of in-flight writes and resumes when they ${outcome}`, async () => {
      // The initial delay prevents assignor runs, so each join is exactly one write.
      const settings = { initialRebalanceDelayMs: 3000 };
      const { harness, log } = await harnessOnFaultyLog({ shardCount: 1, mailboxMax: 1, settings });
      const join = (groupId: string) =>
        harness.router.heartbeat(joinHeartbeat(groupId, 'A'), someClient);
      await harness.clock.settle();
      log.hold();
      for (let index = 0; index < WRITES_IN_FLIGHT_MAX; index++) {
        void join(`g${index}`);
        await harness.clock.settle();
      }
      const queued = join('queued');
      await harness.clock.settle();
      expect(log.appendCount).to.equal(WRITES_IN_FLIGHT_MAX);
      expect((await harness.settle(join('excess'))).error).to.equal('COORDINATOR_LOAD_IN_PROGRESS');

      if (outcome === 'fail') log.failAppend(1);
      log.release();
      expect((await harness.settle(queued)).error).to.equal('NONE');
    });
  }

  it('returns a retriable error when the mailbox is full', async () => {
    const { harness } = await harnessOnFaultyLog({ mailboxMax: 2, shardCount: 1 });
    const client = { clientId: 'c', clientHost: '/1', apiVersion: 1 };
    const responses = ['A', 'B', 'C'].map((member) =>
      harness.router.heartbeat(joinHeartbeat('g', member), client),
    );
    const third = await harness.settle(responses[2] as Promise<HeartbeatResponse>);
    expect(third.error).to.equal('COORDINATOR_LOAD_IN_PROGRESS');
    await harness.settle(Promise.all(responses));
  });

  it('returns COORDINATOR_LOAD_IN_PROGRESS before loading and NOT_COORDINATOR once closed', async () => {
    const harness = new Harness({ recordLog: new MemoryLog(), compute: assignDirectly });
    expect((await harness.heartbeat(joinHeartbeat('g', 'A'))).error).to.equal(
      'COORDINATOR_LOAD_IN_PROGRESS',
    );
    await harness.start();
    const closing = harness.shards.close(1000);
    await harness.clock.advance(10);
    await closing;
    expect((await harness.heartbeat(joinHeartbeat('g', 'A'))).error).to.equal('NOT_COORDINATOR');
  });

  it('fails queued and deferred requests with NOT_COORDINATOR on close', async () => {
    const { harness } = await harnessOnFaultyLog();
    harness.assignor.hold();
    const deferred = harness.router.heartbeat(joinHeartbeat('g', 'A'), someClient);
    await harness.clock.settle();
    const queued = harness.router.heartbeat(joinHeartbeat('g', 'B'), someClient);
    await harness.shards.close(0);
    const responses = await harness.settle(Promise.all([deferred, queued]));
    expect(responses.map(({ error }) => error)).to.deep.equal([
      'NOT_COORDINATOR',
      'NOT_COORDINATOR',
    ]);
  });

  it('writes an explanation in every journal entry', async () => {
    const { harness } = await harnessOnFaultyLog();
    await harness.heartbeat(joinHeartbeat('g', 'A'));
    expect(harness.journal.length).to.be.greaterThan(0);
    for (const entry of harness.journal) expect(entry.because, entry.cause).to.not.deep.equal([]);
  });
});
