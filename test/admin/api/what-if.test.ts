import { expect } from 'chai';
import { runToCompletion } from '../../../machines/lib/run-to-completion.ts';
import { buildScenario } from '../../../src/admin/api/what-if/scenario.ts';
import { Simulator } from '../../../src/admin/api/what-if/simulator.ts';
import type { AdminDependencies } from '../../../src/admin/dependencies.ts';
import { systemClock } from '../../../src/lib/clock.ts';
import { TimeSlicer } from '../../../src/lib/time-slicer.ts';
import { AssignorPool } from '../../../workers/pool.ts';
import { RecordedGroup, twoMembers } from '../../history/recorded-group.ts';
import { RecordingLogger } from '../../support/recording-logger.ts';

describe('what-if', () => {
  const log = new RecordingLogger();
  let pool: AssignorPool;
  before(() => {
    pool = new AssignorPool({ threads: 1, queueMax: 10, log });
  });
  after(() => pool.close());

  /** Allows for a slow start of the pool's thread. The last test checks the real deadline. */
  const patientPool: AdminDependencies['pool'] = {
    assign: (problem) => pool.assign(problem, { deadlineMs: 30_000 }),
    forget: (id) => pool.forget(id),
  };

  function simulatorOf({ harness }: RecordedGroup, assignor = patientPool): Simulator {
    return new Simulator(
      { coordinator: harness.router, pool: assignor },
      new TimeSlicer(systemClock),
    );
  }

  it('predicts the tasks that a new instance really gets', async () => {
    const group = await twoMembers();
    const { moves, activeMoves, restores } = await simulatorOf(group).run('g', { addInstances: 1 });
    expect([activeMoves, restores]).to.deep.equal([2, 2]);
    await group.join(3);
    await group.run(3);
    expect(moves.map(({ task, to }) => `${task} ${to}`)).to.deep.equal(
      group.members
        .get(3)
        ?.assigned.active[0]?.partitions.map((partition) => `0_${partition} new-1-t1`),
    );
  });

  it('gives no tasks to a draining process, and does not count it as a remaining one', async () => {
    const group = await RecordedGroup.start({ numWarmupReplicas: 2 });
    for (const n of [1, 2]) await group.join(n);
    await group.run(20, { lag: 0 });
    const selectors = [{ kind: 'processId', value: 'p2' }] as const;
    void group.harness.router.drains.start({ groupId: 'g', selectors });
    await group.run(2, { lag: 50_000 });
    const simulator = simulatorOf(group);
    const { moves, standbysMissing } = await simulator.run('g', { standbys: 1 });
    expect([moves.length, standbysMissing]).to.deep.equal([3, 6]);
    for (const { reason } of moves) expect(reason).to.contain('previous owner is draining');
    const error = await simulator.run('g', { removeProcesses: ['p1'] }).catch((cause) => cause);
    expect(error).to.include({ status: 422 });
  });

  it('explains the moves after a removal', async () => {
    const { processes, moves } = await simulatorOf(await twoMembers()).run('g', {
      removeProcesses: ['p2'],
      assignor: 'balanced',
    });
    expect(
      processes.map(({ name, change, before, after }) => [
        name,
        change,
        before.active,
        after.active,
      ]),
    ).to.deep.equal([
      ['orders-1', null, 3, 6],
      ['orders-2', 'removed', 3, 0],
    ]);
    expect(moves[0]).to.include({ from: 'orders-2-t1', to: 'orders-1-t1' });
    expect(moves[0]?.reason).to.match(/^the previous owner left/);
  });

  it('does not call a task ownerless while it is being revoked', async () => {
    const group = await RecordedGroup.start();
    await group.join(1);
    await group.run(2);
    await group.join(2);
    await group.run(1);
    const { moves } = await simulatorOf(group).run('g', { assignor: 'sticky' });
    expect(moves).to.have.length(3);
    for (const { reason } of moves) expect(reason).to.match(/^it was already moving; /);
  });

  it('counts standbys that cannot be placed, without logging a warning', async () => {
    expect(await simulatorOf(await twoMembers()).run('g', { standbys: 3 })).to.include({
      activeMoves: 0,
      standbyMoves: 6,
      standbysMissing: 12,
    });
    expect(log.lines).to.deep.equal([]);
  });

  it('puts a new instance in the smallest zone', async () => {
    const group = await RecordedGroup.start({ rackAwareAssignmentTags: ['zone'] });
    for (const [n, value] of ['a', 'a', 'b'].entries())
      await group.join(n, { clientTags: [{ key: 'zone', value }] });
    const { problem } = runToCompletion(
      buildScenario(
        group.live ?? expect.fail(),
        group.harness.router.problem('g') ?? expect.fail(),
        { addInstances: 1 },
      ),
    );
    expect(
      Array.from(problem.members.values(), ({ clientTags }) => clientTags[0]?.value).sort(),
    ).to.deep.equal(['a', 'a', 'b', 'b']);
  });

  it('runs one short job at a time, apart from the real group, and rejects a backlog', async () => {
    const calls: string[] = [];
    const simulator = simulatorOf(await twoMembers(), {
      async assign({ groupId }, { deadlineMs }) {
        calls.push(`assign "${groupId}" within ${deadlineMs}`);
        await new Promise((resolve) => setImmediate(resolve));
        throw new Error('Assignment timed out');
      },
      forget: (groupId) => calls.push(`forget "${groupId}"`),
    });
    const statuses = await Promise.all(
      [1, 2, 3, 4].map(() => simulator.run('g', {}).catch(({ status }) => status)),
    );
    expect(statuses).to.deep.equal([503, 503, 503, 429]);
    expect(calls).to.deep.equal([1, 2, 3].flatMap(() => ['assign "" within 2000', 'forget ""']));
  });
});
