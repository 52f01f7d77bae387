import { expect } from 'chai';
import { RecordedGroup } from '../../history/recorded-group.ts';
import { overviewOf } from './api-fixture.ts';

const LAG = 50_000;

function findingsOf(group: RecordedGroup): string[] {
  const { findings } = overviewOf(group).diagnosis;
  return findings.map(({ severity, kind, text }) => `[${severity}] ${kind}: ${text}`);
}

/** Returns a group of two processes, of which orders-2 has just been marked. */
async function draining(
  settings?: Parameters<typeof RecordedGroup.start>[0],
  secondJoin = {},
): Promise<RecordedGroup> {
  const group = await RecordedGroup.start({ numWarmupReplicas: 2, ...settings });
  await group.join(1);
  await group.run(1, { lag: 0 });
  await group.join(2, secondJoin);
  await group.run(20, { lag: 0 });
  const selectors = [{ kind: 'clientId', value: 'orders-2' }] as const;
  const outcome = group.harness.router.drains.start({ groupId: 'g', selectors });
  await group.harness.clock.settle();
  expect((await outcome).kind).to.equal('progress');
  return group;
}

describe('the diagnosis of a drain', () => {
  it('shows its progress, then a stall, its end, and a process that nobody stops', async () => {
    const group = await draining();
    await group.run(5, { lag: LAG });
    expect(findingsOf(group)).to.deep.equal([
      '[info] drain: orders-2 is draining, with 3 active tasks to go; 0_3 is warming up on orders-1-t1 (50,000 records behind)',
    ]);
    await group.run(200, { lag: LAG });
    expect(findingsOf(group)).to.deep.equal([
      '[warning] drainStalled: orders-2 is draining, with 3 active tasks to go; 0_3 has shown little or no progress for 3 min',
    ]);
    await group.run(15, { lag: 0 });
    expect(findingsOf(group)).to.deep.equal(['[info] drained: orders-2 is safe to stop']);
    for (let step = 0; step < 45; step++) {
      await group.harness.clock.advance(39_000);
      await group.run(1);
    }
    expect(findingsOf(group)).to.deep.equal([
      '[warning] drainForgotten: orders-2 still runs without tasks, 34 min after its drain began; the drain expires in 23 h',
    ]);
  });

  it("does not count the tasks of a silent process as the drained one's", async () => {
    const group = await draining();
    await group.run(20, { lag: 0 });
    expect(findingsOf(group)).to.deep.equal(['[info] drained: orders-2 is safe to stop']);
    group.members.delete(1);
    await group.run(20, { lag: 0 });
    expect(overviewOf(group).drains.map(({ summary }) => summary)).to.deep.equal([
      'is draining, and is not safe to stop until other processes confirm that they run 6 active tasks',
    ]);
    expect(findingsOf(group).join()).to.contain('0_0 is waiting for a heartbeat from orders-1-t1');
  });

  it('names the handover to a drained receiver that delays the next assignment, and counts down that wait', async () => {
    const group = await RecordedGroup.start({ numWarmupReplicas: 2 });
    await group.join(1);
    await group.run(1, { lag: 0 });
    await group.join(2);
    await group.run(5, { lag: LAG });
    await group.send(2, group.members.get(2)?.offsetReport(0) ?? {});
    const selectors = [{ kind: 'clientId', value: 'orders-2' }] as const;
    const outcome = group.harness.router.drains.start({ groupId: 'g', selectors });
    await group.harness.clock.settle();
    await outcome;
    const assigning = () =>
      overviewOf(group).diagnosis.findings.find(({ kind }) => kind === 'assigning');
    const deadlineAtMs = group.harness.clock.nowMs() + 15_000;

    await group.harness.clock.advance(4_000);
    expect(assigning()).to.include({
      text: 'waiting up to 11 s for a draining member to finish taking over a task',
      deadlineAtMs,
    });
    await group.harness.clock.advance(11_000);
    expect(assigning()).to.include({
      text: 'waiting for a heartbeat to start the next assignment',
      deadlineAtMs: null,
    });
  });

  it('calls no refused drain forgotten or unfinished', async () => {
    const group = await RecordedGroup.start({ numWarmupReplicas: 2 });
    const stop = async (value: string) => {
      const selectors = [{ kind: 'clientId', value }] as const;
      const outcome = group.harness.router.drains.start({
        groupId: 'g',
        selectors,
        isStopping: true,
      });
      await group.harness.clock.settle();
      expect(await outcome).to.include({ reason: 'lastProcess' });
    };
    await group.join(1);
    await group.run(1, { lag: 0 });
    await stop('orders-1');
    await group.join(2);
    await group.run(30, { lag: 0 });
    expect(findingsOf(group)).to.deep.equal(['[info] drained: orders-1 is safe to stop']);
    await stop('orders-2');
    await group.stop(2);
    expect(
      JSON.stringify(group.harness.journal, (_, value) => (typeof value === 'bigint' ? 0 : value)),
    ).not.to.contain('drainUnfinished');
  });

  it('names a hung holder instead of the warm-ups, and advises killing it', async () => {
    const group = await draining({ drainWarmupsMax: 20 }, { rebalanceTimeoutMs: 300_000 });
    await group.run(5, { lag: LAG });
    for (let second = 0; second < 220; second++) {
      await group.harness.clock.advance(1_000);
      const { taskOffsets, taskEndOffsets = null } = group.members.get(1)?.offsetReport(0) ?? {};
      // The first task catches up before the others, and its revocation is never confirmed.
      const offsets = (taskOffsets ?? []).map((entry, index) =>
        index === 0 || second > 30 ? entry : { ...entry, offset: 1n },
      );
      await group.send(1, { taskOffsets: offsets, taskEndOffsets });
      await group.send(2, {}, 'silent');
    }
    const stall = overviewOf(group).diagnosis.findings.find(({ kind }) => kind === 'drainStalled');
    expect(stall?.text, `${findingsOf(group)}`).to.contain(
      'the drain waits for orders-2-t1 to confirm a revocation',
    );
    expect(stall?.advice).to.contain('kill it, because it cannot finish a drain');
  });

  it('has no warning for a static member that was drained and has shut down', async () => {
    const instanceId = 'pod-2';
    const group = await draining({}, { instanceId });
    await group.run(20, { lag: 0 });
    await group.stop(2, { memberEpoch: -2, instanceId });
    await group.run(20, { lag: 0 });
    expect(findingsOf(group)).to.deep.equal([
      '[info] drained: pod-2 shut down after a drain; it is removed in 25 s',
    ]);
  });

  it('warns when the last other process leaves', async () => {
    const group = await draining();
    await group.stop(1);
    await group.run(5, { lag: 0 });
    expect(findingsOf(group)).to.deep.equal([
      '[warning] drainSuspended: orders-2 keeps its tasks despite its drain, because no other process can take them',
    ]);
  });

  it('warns if too few processes remain for the standbys', async () => {
    const group = await draining({ numStandbyReplicas: 1 });
    await group.run(6, { lag: 0 });
    expect(findingsOf(group)).to.deep.equal([
      '[warning] tooFewProcesses: only 1 process remains, so each stateful task will have 0 of its 1 standby replicas',
      '[info] drained: orders-2 is safe to stop',
    ]);
  });
});
