import { expect } from 'chai';
import { joinHeartbeat, someClient } from '../../support/actors/harness.ts';
import { ALL_INPUT_TASKS, harnessOnFaultyLog } from '../../support/actors/harness-on-faulty-log.ts';
import { idleHeartbeat } from '../../support/machines/idle-heartbeat.ts';

describe('ShardActor with deferred heartbeats', () => {
  it('responds with ASSIGNMENT_DELAYED when the run takes too long (OFF-8)', async () => {
    const { harness } = await harnessOnFaultyLog();
    harness.assignor.hold();
    const pending = harness.router.heartbeat(joinHeartbeat('g', 'A'), {
      clientId: 'c',
      clientHost: '/1',
      apiVersion: 1,
    });
    await harness.clock.advance(120);
    const response = await harness.settle(pending);
    expect(response.statuses.map((entry) => entry.status)).to.deep.equal(['ASSIGNMENT_DELAYED']);
    expect(response.activeTasks).to.deep.equal([]);
    harness.assignor.release();
    await harness.clock.settle();
    const next = await harness.heartbeat(idleHeartbeat('g', 'A', response.memberEpoch));
    expect(next.activeTasks).to.deep.equal(ALL_INPUT_TASKS);
  });

  it('keeps the old target after a failed run and retries on a later heartbeat (OFF-6)', async () => {
    const { harness } = await harnessOnFaultyLog({ settings: { assignmentIntervalMs: 1000 } });
    harness.assignor.failNext(new Error('the thread ended'));
    const response = await harness.heartbeat(joinHeartbeat('g', 'A'));
    expect([response.error, response.statuses.map((entry) => entry.status)]).to.deep.equal([
      'NONE',
      ['ASSIGNMENT_DELAYED'],
    ]);
    const tooSoon = await harness.heartbeat(idleHeartbeat('g', 'A', response.memberEpoch));
    expect(tooSoon.statuses.map((entry) => entry.status)).to.deep.equal(['ASSIGNMENT_DELAYED']);
    expect(harness.assignor.runs).to.equal(1);
    await harness.clock.advance(1100);
    const later = await harness.heartbeat(idleHeartbeat('g', 'A', tooSoon.memberEpoch));
    expect(later.activeTasks).to.deep.equal(ALL_INPUT_TASKS);
  });

  it('treats a target that the log rejects as a failed run and retries (OFF-6)', async () => {
    const { harness, log } = await harnessOnFaultyLog({ settings: { assignmentIntervalMs: 1000 } });
    log.rejectNextTarget();
    const response = await harness.heartbeat(joinHeartbeat('g', 'A'));
    expect([response.error, response.statuses.map((entry) => entry.status)]).to.deep.equal([
      'NONE',
      ['ASSIGNMENT_DELAYED'],
    ]);
    expect(harness.journal.at(-1)?.because[0]).to.equal(
      'Computing the target of epoch 2 failed: The batch is too large',
    );
    await harness.clock.advance(1100);
    const later = await harness.heartbeat(idleHeartbeat('g', 'A', response.memberEpoch));
    expect(later.activeTasks).to.deep.equal(ALL_INPUT_TASKS);
  });

  it('sends the same response to a deferred heartbeat and its retry (OFF-8)', async () => {
    const { harness } = await harnessOnFaultyLog();
    harness.assignor.hold();
    const client = { clientId: 'c', clientHost: '/1', apiVersion: 1 };
    const first = harness.router.heartbeat(joinHeartbeat('g', 'A'), client);
    await harness.clock.settle();
    const second = harness.router.heartbeat(joinHeartbeat('g', 'A'), client);
    await harness.clock.settle();
    harness.assignor.release();
    const [firstResponse, secondResponse] = await harness.settle(Promise.all([first, second]));
    expect(secondResponse.activeTasks).to.deep.equal(ALL_INPUT_TASKS);
    expect(firstResponse).to.deep.equal(secondResponse);
  });

  it('responds with UNKNOWN_MEMBER_ID when the member leaves during the deferral (OFF-8)', async () => {
    const { harness } = await harnessOnFaultyLog();
    await harness.heartbeat(joinHeartbeat('g', 'A'));
    harness.assignor.hold();
    const client = { clientId: 'c', clientHost: '/1', apiVersion: 1 };
    const joining = harness.router.heartbeat(joinHeartbeat('g', 'B'), client);
    await harness.clock.settle();
    const left = await harness.heartbeat(idleHeartbeat('g', 'B', -1));
    expect([left.error, left.memberEpoch]).to.deep.equal(['NONE', -1]);
    expect((await harness.settle(joining)).error).to.equal('UNKNOWN_MEMBER_ID');
    harness.assignor.release();
    await harness.clock.settle();
  });

  it('responds to the heartbeat of an abandoned run when a new run starts (OFF-8)', async () => {
    const { harness } = await harnessOnFaultyLog({
      coordinator: { assignorResponseWaitMs: 10_000 },
    });
    harness.assignor.hold();
    const responded: string[] = [];
    const join = async (memberId: string) => {
      void harness.router.heartbeat(joinHeartbeat('g', memberId), someClient).then(() => {
        responded.push(memberId);
      });
      await harness.clock.settle();
    };
    await join('A');
    harness.topics.set('in', 0);
    await join('B');
    harness.topics.set('in', 4);
    await join('C');
    harness.assignor.release();
    await harness.clock.settle();
    expect(responded.sort()).to.deep.equal(['A', 'B', 'C']);
  });

  it('does not end a deferral on a result from an earlier incarnation (OFF-2, OFF-8)', async () => {
    const { harness } = await harnessOnFaultyLog();
    harness.assignor.hold();
    const earlier = harness.router.heartbeat(joinHeartbeat('g', 'A'), someClient);
    await harness.clock.settle();
    await harness.heartbeat(idleHeartbeat('g', 'A', -1));
    expect((await earlier).error).to.equal('UNKNOWN_MEMBER_ID');
    await harness.settle(harness.router.delete(['g']));
    const response = harness.router.heartbeat(joinHeartbeat('g', 'Z'), someClient);
    await harness.clock.settle();
    harness.assignor.release();
    const { statuses, activeTasks } = await harness.settle(response);
    expect([statuses, activeTasks]).to.deep.equal([[], ALL_INPUT_TASKS]);
  });
});
