import { expect } from 'chai';
import type { HeartbeatResponse } from '../../../machines/state/commands.ts';
import { LevelLog } from '../../../src/store/level/level-log.ts';
import { MemoryKeyValues } from '../../../src/store/memory-key-values.ts';
import { Harness, joinHeartbeat, someClient } from '../../support/actors/harness.ts';
import {
  ALL_INPUT_TASKS,
  acknowledge,
  harnessOnFaultyLog,
} from '../../support/actors/harness-on-faulty-log.ts';
import { assignDirectly } from '../../support/assignors/assignment.ts';
import { idleHeartbeat } from '../../support/machines/idle-heartbeat.ts';
import { subtopology, topicInfo, topology } from '../../support/machines/topology-samples.ts';
import { ManualClock } from '../../support/manual-clock.ts';

const SHORT_INTERVAL_MS = 300;

/**
 * Creates a group in which B waits for tasks of A on the short heartbeat interval. `revoke` is A's
 * next heartbeat, which starts the revocation and so qualifies A for the short interval too.
 */
async function startHandover(options: { readonly shortIntervalMembersMax: number }) {
  const { harness, log } = await harnessOnFaultyLog(options);
  const first = await harness.heartbeat(joinHeartbeat('g', 'A'));
  await harness.heartbeat(acknowledge('g', 'A', first));
  const second = await harness.heartbeat(joinHeartbeat('g', 'B'));
  expect(second.heartbeatIntervalMs).to.equal(SHORT_INTERVAL_MS);
  return { harness, log, revoke: idleHeartbeat('g', 'A', first.memberEpoch) };
}

describe('ShardActor with failed appends', () => {
  it('rolls back durable and transient state and returns a retriable error (ORD-2)', async () => {
    const { harness, log } = await harnessOnFaultyLog();
    const first = await harness.heartbeat(joinHeartbeat('g', 'A'));
    await harness.heartbeat(acknowledge('g', 'A', first));
    const before = harness.router.view('g');
    log.failAppend(log.appendCount + 1, 'KAFKA_STORAGE_ERROR');
    const rejected = await harness.heartbeat(joinHeartbeat('g', 'B'));
    expect(rejected.error).to.equal('NOT_COORDINATOR');
    const after = harness.router.view('g');
    expect(after?.group).to.equal(before?.group);
    // The only differences are a pending metadata refresh and a new incarnation.
    const { incarnation, refreshDue } = after?.transient ?? {};
    expect({ ...before?.transient, incarnation, refreshDue }).to.deep.equal(after?.transient);
    expect(incarnation).to.be.above(before?.transient.incarnation ?? 0);
    expect(refreshDue).to.equal(true);
    // The failed join has no effect on its retry.
    const retry = await harness.heartbeat(joinHeartbeat('g', 'B'));
    expect([retry.error, retry.memberEpoch]).to.deep.equal(['NONE', 3]);
  });

  it('passes a held heartbeat to the journal only after the writes that it has seen', async () => {
    const { harness, log, revoke } = await startHandover({ shortIntervalMembersMax: 2 });
    await harness.clock.advance(4_000);
    const { length } = harness.drafts;
    harness.onCheck = (draft) => harness.drafts.push(draft);
    log.hold();
    const responses = [harness.router.heartbeat(joinHeartbeat('g', 'C'), someClient)];
    await harness.clock.settle();
    responses.push(harness.router.heartbeat(revoke, someClient));
    await harness.clock.settle();
    expect(harness.drafts).to.have.length(length);
    log.release();
    await harness.settle(Promise.all(responses));
    const causes = harness.drafts.slice(length).map(({ cause }) => cause);
    expect([causes[0], causes.at(-1)]).to.deep.equal(['join', 'waits changed']);
  });

  it('frees the short-interval slot that a rolled-back heartbeat took (RSP-8)', async () => {
    const { harness, log, revoke } = await startHandover({ shortIntervalMembersMax: 2 });
    log.failAppend(log.appendCount + 1);
    expect((await harness.heartbeat(revoke)).error).to.equal('COORDINATOR_NOT_AVAILABLE');
    expect((await harness.heartbeat(revoke)).heartbeatIntervalMs).to.equal(SHORT_INTERVAL_MS);
  });

  it('takes back the short-interval slot that a rolled-back leave freed (RSP-8)', async () => {
    const { harness, log, revoke } = await startHandover({ shortIntervalMembersMax: 1 });
    log.failAppend(log.appendCount + 1);
    const leave = await harness.heartbeat(idleHeartbeat('g', 'B', -1));
    expect(leave.error).to.equal('COORDINATOR_NOT_AVAILABLE');
    const { heartbeatIntervalMs } = await harness.heartbeat(revoke);
    expect(heartbeatIntervalMs).to.equal(harness.settings.heartbeatIntervalMs);
  });

  it('does not wait for a run whose result was rolled back (OFF-1)', async () => {
    const { harness, log } = await harnessOnFaultyLog({
      settings: { initialRebalanceDelayMs: 3000 },
    });
    const { memberEpoch } = await harness.heartbeat(joinHeartbeat('g', 'A'));
    log.failAppend(log.appendCount + 1);
    await harness.clock.advance(3000);
    const next = await harness.heartbeat(idleHeartbeat('g', 'A', memberEpoch));
    expect([next.error, next.activeTasks]).to.deep.equal(['NONE', ALL_INPUT_TASKS]);
  });

  it('does not mistake a run started by a rolled-back join for a later run (OFF-5)', async () => {
    const { harness, log } = await harnessOnFaultyLog();
    const { memberEpoch } = await harness.heartbeat(joinHeartbeat('g', 'A'));
    harness.assignor.hold();
    log.failAppend(log.appendCount + 1);
    // Both joins reach the same group epoch and start a run. Only the second run is valid.
    expect((await harness.heartbeat(joinHeartbeat('g', 'B'))).error).to.equal(
      'COORDINATOR_NOT_AVAILABLE',
    );
    const joining = harness.router.heartbeat(joinHeartbeat('g', 'C'), someClient);
    await harness.clock.settle();
    expect(harness.assignor.runs).to.equal(3);
    harness.assignor.release();
    await harness.settle(joining);
    await harness.heartbeat(idleHeartbeat('g', 'A', memberEpoch));
    const targets = harness.router.view('g')?.group.targets;
    expect([...(targets?.keys() ?? [])].sort()).to.deep.equal(['A', 'C']);
    expect(targets?.get('C')?.active).to.deep.equal([{ subtopologyId: '0', partitions: [2, 3] }]);
  });

  it('preserves every successful response across a restart, whichever append fails', async () => {
    let faults = 0;
    for (let nth = 1; ; nth++) {
      const { harness, log, memory } = await harnessOnFaultyLog();
      log.failAppend(nth);
      const lastResponses = new Map<string, HeartbeatResponse>();
      const heartbeat = async (request: ReturnType<typeof idleHeartbeat>) => {
        const response = await harness.heartbeat(request);
        if (response.error !== 'NONE') return undefined;
        if (request.memberEpoch < 0) lastResponses.delete(request.memberId);
        else lastResponses.set(request.memberId, response);
        return response;
      };
      const a = await heartbeat(joinHeartbeat('g', 'A'));
      if (a !== undefined) await heartbeat(acknowledge('g', 'A', a));
      await heartbeat(joinHeartbeat('g', 'B'));
      const a2 =
        lastResponses.get('A') &&
        (await heartbeat(idleHeartbeat('g', 'A', lastResponses.get('A')?.memberEpoch ?? 0)));
      if (a2 !== undefined) await heartbeat(acknowledge('g', 'A', a2));
      await heartbeat(joinHeartbeat('g', 'C'));
      if (lastResponses.has('B')) await heartbeat(idleHeartbeat('g', 'B', -1));
      const faultInjected = log.appendCount >= nth;
      if (faultInjected) faults++;

      const restarted = await new Harness({ recordLog: memory, compute: assignDirectly }).start();
      const restored = restarted.router.view('g')?.group;
      for (const [memberId, response] of lastResponses) {
        expect(
          restored?.members.get(memberId)?.memberEpoch,
          `${memberId} after fault ${nth}`,
        ).to.be.at.least(response.memberEpoch);
      }
      expect(restored).to.deep.equal(harness.router.view('g')?.group);
      if (!faultInjected) break;
    }
    expect(faults).to.be.greaterThan(5);
  });

  it('retries a rolled-back member removal after another session timeout (TMR-2)', async () => {
    const { harness, log } = await harnessOnFaultyLog();
    await harness.heartbeat(joinHeartbeat('g', 'A'));
    log.failAppend(log.appendCount + 1);
    await harness.clock.advance(46_000);
    expect(harness.router.view('g')?.group.state).to.equal('Stable');
    await harness.clock.advance(46_000);
    expect(harness.router.view('g')?.group.state).to.equal('Empty');
  });

  it('recomputes a rolled-back first target on the next heartbeat (TMR-2, ASG-5)', async () => {
    const { harness, log } = await harnessOnFaultyLog({
      settings: { initialRebalanceDelayMs: 3000 },
    });
    const { memberEpoch } = await harness.heartbeat(joinHeartbeat('g', 'A'));
    log.failAppend(log.appendCount + 1);
    await harness.clock.advance(6100);
    expect(harness.router.view('g')?.group.state).to.equal('Assigning');
    const response = await harness.heartbeat(idleHeartbeat('g', 'A', memberEpoch));
    expect(response.activeTasks).to.deep.equal(ALL_INPUT_TASKS);
  });

  it('restores the initial delay when a group deletion is rolled back (TMR-2)', async () => {
    const { harness, log } = await harnessOnFaultyLog({
      settings: { initialRebalanceDelayMs: 3000 },
    });
    await harness.heartbeat(joinHeartbeat('g', 'A'));
    await harness.heartbeat(idleHeartbeat('g', 'A', -1));
    log.failAppend(log.appendCount + 1);
    const [deleted] = await harness.settle(harness.router.delete(['g']));
    expect(deleted?.error).to.equal('COORDINATOR_NOT_AVAILABLE');
    const { memberEpoch, activeTasks } = await harness.heartbeat(joinHeartbeat('g', 'B'));
    expect(activeTasks).to.deep.equal([]);
    await harness.clock.advance(3000);
    const response = await harness.heartbeat(idleHeartbeat('g', 'B', memberEpoch));
    expect(response.activeTasks).to.deep.equal(ALL_INPUT_TASKS);
  });

  it('requests internal topics after the commit and before the response (C-2)', async () => {
    const { harness, log } = await harnessOnFaultyLog();
    const stateful = topology(
      subtopology('0', { sourceTopics: ['in'], stateChangelogTopics: [topicInfo('app-c')] }),
    );
    log.failAppend(log.appendCount + 1);
    const failed = await harness.heartbeat(joinHeartbeat('g', 'A', stateful));
    expect([failed.error, harness.createdTopics]).to.deep.equal(['COORDINATOR_NOT_AVAILABLE', []]);

    log.hold();
    const createdByThen = harness.router
      .heartbeat(joinHeartbeat('g', 'A', stateful), someClient)
      .then(({ error }) => [error, harness.createdTopics.flat().map(({ name }) => name)]);
    await harness.clock.settle();
    expect(harness.createdTopics).to.deep.equal([]);
    log.release();
    expect(await harness.settle(createdByThen)).to.deep.equal(['NONE', ['app-c']]);
  });

  it('returns COORDINATOR_NOT_AVAILABLE for a slow write, which may still commit', async () => {
    const { harness, log } = await harnessOnFaultyLog();
    log.hold();
    const pending = harness.router.heartbeat(joinHeartbeat('g', 'A'), {
      clientId: 'c',
      clientHost: '/1',
      apiVersion: 1,
    });
    await harness.clock.advance(5100);
    expect((await harness.settle(pending)).error).to.equal('COORDINATOR_NOT_AVAILABLE');
    log.release();
    await harness.clock.settle();
    expect(harness.router.view('g')?.group.members.has('A')).to.equal(true);
  });

  it('rejects an oversized batch without failing the rest of the tick', async () => {
    const clock = new ManualClock();
    const small = new LevelLog(new MemoryKeyValues(), clock, {
      batchBytesMax: 2000,
      writeBytesMax: 1_000_000,
      queuedBytesMax: 1_000_000,
    });
    const harness = await new Harness({
      recordLog: small,
      compute: assignDirectly,
      clock,
      shardCount: 1,
    }).start();
    harness.topics.set('in', 4);
    const huge = { ...joinHeartbeat('big', 'B'), processId: 'p'.repeat(3000) };
    const [smallJoin, hugeJoin] = [
      harness.router.heartbeat(joinHeartbeat('g', 'A'), someClient),
      harness.router.heartbeat(huge, someClient),
    ];
    const responses = await harness.settle(Promise.all([smallJoin, hugeJoin]));
    expect(responses.map(({ error }) => error)).to.deep.equal([
      'NONE',
      'COORDINATOR_NOT_AVAILABLE',
    ]);
    expect(harness.router.view('big')).to.equal(undefined);
  });

  it('fails a response that depends on a write that has already timed out', async () => {
    const { harness, log } = await harnessOnFaultyLog();
    const { memberEpoch } = await harness.heartbeat(joinHeartbeat('g', 'A'));
    log.hold();
    void harness.router.heartbeat(joinHeartbeat('g', 'B'), someClient);
    await harness.clock.settle();
    await harness.clock.advance(6_000);
    // This heartbeat is rejected, so it has no write and no deadline of its own.
    let error: string | undefined;
    void harness.router
      .heartbeat(idleHeartbeat('g', 'unknown', memberEpoch), someClient)
      .then((response) => {
        error = response.error;
      });
    await harness.clock.settle();
    await harness.clock.advance(6_000);
    expect(error).to.equal('COORDINATOR_NOT_AVAILABLE');
  });

  it('logs repeated write failures once a minute', async () => {
    const { harness, log } = await harnessOnFaultyLog();
    const counts: number[] = [];
    for (const delayMs of [0, 0, 59_000, 1_000]) {
      await harness.clock.advance(delayMs);
      log.failAppend(log.appendCount + 1);
      await harness.heartbeat(joinHeartbeat('g', 'A'));
      counts.push(
        harness.log.lines.filter(({ text }) => text === 'Failed to write records').length,
      );
    }
    expect(counts).to.deep.equal([1, 1, 1, 2]);
  });
});
