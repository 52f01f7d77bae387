import { expect } from 'chai';
import { runToCompletion } from '../../../machines/lib/run-to-completion.ts';
import { taskKeys } from '../../../machines/model/task-list.ts';
import { serialize } from '../../../src/admin/api/serialize.ts';
import { membersWithAbsence } from '../../../src/admin/api/views/absence.ts';
import { GroupViews } from '../../../src/admin/api/views/groups.ts';
import { HistoryViews } from '../../../src/admin/api/views/history.ts';
import { tasksView } from '../../../src/admin/api/views/tasks.ts';
import { requireGroup } from '../../../src/admin/route.ts';
import { rebalanceTimeline } from '../../../src/history/rebalances.ts';
import { mapInSteps, requestSlicer, TimeSlicer } from '../../../src/lib/time-slicer.ts';
import { RecordedGroup, twoMembers } from '../../history/recorded-group.ts';
import { joinHeartbeat } from '../../support/actors/harness.ts';
import { fc } from '../../support/fast-check.ts';
import { subtopology, topology } from '../../support/machines/topology-samples.ts';
import { dependenciesOf, overviewOf } from './api-fixture.ts';

describe('console views', () => {
  it('lists groups in trouble first, before applying the limit and without waiting for lag', async () => {
    const group = await twoMembers();
    await group.harness.heartbeat(joinHeartbeat('a', 'm'));
    await group.harness.heartbeat(
      joinHeartbeat('z', 'm', topology(subtopology('0', { sourceTopics: ['absent'] }))),
    );
    const views = new GroupViews(dependenciesOf(group));
    const { total, groups } = runToCompletion(views.list('', 2));
    expect([
      total,
      ...groups.map(({ groupId, severity, lag }) => [groupId, severity, lag]),
    ]).to.deep.equal([3, ['z', 'error', null], ['a', 'ok', null]]);
    expect(runToCompletion(views.list('G', 2)).groups.map(({ groupId }) => groupId)).to.deep.equal([
      'g',
    ]);
  });

  it('knows when a group entered its state', async () => {
    const group = await twoMembers();
    const views = new GroupViews(dependenciesOf(group));
    expect(overviewOf(group, views).stateSinceMs).to.equal(null);
    const joinedAtMs = group.harness.clock.nowMs();
    await group.join(3);
    await group.run(5, { report: 'all' });
    expect(overviewOf(group, views)).to.include({ state: 'Reconciling', stateSinceMs: joinedAtMs });
  });

  it('changes fingerprints when a member falls silent, but not on idle heartbeats', async () => {
    const group = await twoMembers();
    const views = new GroupViews(dependenciesOf(group));
    const take = () =>
      [views.listFingerprint(), views.groupFingerprint('g')].map((work) => runToCompletion(work));
    const before = take();
    const changed = () =>
      take().map((values, subject) =>
        values.some((value, index) => value !== before[subject]?.[index]),
      );
    await group.run(3, { report: 'silent' });
    expect(changed()).to.deep.equal([false, false]);
    await group.harness.clock.advance(11_000);
    expect(changed()).to.deep.equal([true, true]);
  });

  it('marks disconnected and silent members, unless the brokers explain their absence', async () => {
    const group = await twoMembers();
    const { clock, router } = group.harness;
    const absences = (endedMsAgo = Infinity) => {
      const dependencies = {
        ...dependenciesOf(group),
        outage: () => ({ endedMsAgo, isLockedOut: false }),
      };
      const view = membersWithAbsence(requireGroup('g', dependencies), dependencies);
      return runToCompletion(view).members.map(({ state, absence }) => absence ?? state);
    };
    expect(absences()).to.deep.equal(['stable', 'stable']);
    const memberId = group.members.get(2)?.memberId ?? '';
    router.connectionClosed('g', { memberId, connectionId: 2, isClosedByClient: true });
    await clock.advance(11_000);
    expect(absences()).to.deep.equal(['silent', 'disconnected']);
    for (const ms of [0, 5_000]) expect(absences(ms)).to.deep.equal(['stable', 'stable']);
  });

  it('shows the owners of a task through its warm-up and revocation', async () => {
    const group = await RecordedGroup.start({ numWarmupReplicas: 3 });
    const view = () =>
      runToCompletion(tasksView(requireGroup('g', dependenciesOf(group)), group.harness.settings));
    await group.join(2);
    await group.run(1);
    await group.join(10);
    await group.run(3, { lag: 15_000 });
    expect(view().processes.map(({ name }) => name)).to.deep.equal(['orders-2', 'orders-10']);
    const index = view().tasks.findIndex(({ warmup }) => warmup);
    const moving = {
      task: `0_${index}`,
      stateful: true,
      current: { active: [0], warmup: [1] },
      target: { active: [1] },
    };
    expect(view().tasks[index]).to.deep.equal({
      ...moving,
      warmup: { status: 'warmup', lag: 15_000, progress: 0.25 },
    });
    const [before] = view().members;
    await group.run(1, { lag: 12_000 });
    expect(view().tasks[index]?.warmup?.lag).to.equal(12_000);
    expect(view().members[0]).to.equal(before);
    await group.run(3, { lag: 0, report: 'all' });
    expect(view().tasks[index]).to.deep.equal({ ...moving, revoking: { active: [0] } });
  });

  it('labels a rebalance as still paused until the tasks of an earlier one run', async () => {
    const group = await RecordedGroup.start({ numWarmupReplicas: 3 });
    group.followReports();
    await group.join(1);
    await group.join(2);
    await group.run(20, { lag: 0 });
    const history = new HistoryViews(dependenciesOf(group), requestSlicer);
    const figures = async () =>
      (await history.rebalances('g')).rebalances.map(({ pauseLabel }) => pauseLabel?.figure);
    const joinAndLeave = async (n: number) => {
      await group.join(n);
      await group.stop(n);
      await group.run(3);
    };
    await group.stop(2);
    await group.run(1);
    const at = (offset: bigint) =>
      [3, 4, 5].map((partition) => ({ subtopologyId: '0', partition, offset }));
    await group.send(1, { taskOffsets: at(0n), taskEndOffsets: at(100_000n) });
    await group.run(3);
    await joinAndLeave(3);
    expect((await figures()).at(-1)).to.equal('Still paused');
    await group.send(1, { taskOffsets: at(90_000n), taskEndOffsets: at(100_000n) });
    await group.run(5, { lag: 0 });
    await joinAndLeave(4);
    expect((await figures()).slice(-2)).to.deep.equal(['No further pause', 'None']);
    expect((await history.rebalances('g')).rebalances.at(-2)?.pauseLabel?.notes).to.deep.equal([
      'tasks were paused by an earlier rebalance',
    ]);
    history.close();
  });

  it('does not date a pause by the time at which its end was noticed', async () => {
    const group = await RecordedGroup.start({ numWarmupReplicas: 3 });
    group.followReports();
    await group.join(1);
    await group.join(2);
    await group.run(20, { lag: 0 });
    // The tasks of the silent member run from 46 s on, and are seen running 2 s later.
    group.members.delete(2);
    await group.run(46, { lag: 0 });
    await group.join(3);
    await group.stop(3);
    await group.run(10, { lag: 0 });
    const history = new HistoryViews(dependenciesOf(group), requestSlicer);
    const { rebalances } = await history.rebalances('g');
    history.close();
    expect(rebalances.at(-1)?.pauseLabel).to.deep.equal({ figure: 'None', notes: [] });
  });

  for (const [waitS, restores, figure] of [
    [1, false, 'None'],
    [10, false, 'None'],
    [15, true, 'Still paused'],
  ] as const) {
    it(`labels the stop after a drain "${figure}" ${waitS} s later, ${restores ? 'if one task is' : 'as no task is'} restored`, async () => {
      const group = await RecordedGroup.start({ numWarmupReplicas: 6 });
      group.followReports();
      await group.join(1);
      await group.join(2);
      await group.run(20, { lag: 0 });
      const selectors = [{ kind: 'clientId', value: 'orders-2' }] as const;
      await group.harness.settle(group.harness.router.drains.start({ groupId: 'g', selectors }));
      const hasMoved = () =>
        [...(group.live?.members.values() ?? [])].some(
          ({ assigned }) => taskKeys(assigned.active, 6).length === 6,
        );
      while (!hasMoved()) await group.run(1, { lag: 0 });
      await group.run(1, { lag: 0 });
      await group.stop(2);
      const at = (offset: number) => [{ subtopologyId: '0', partition: 3, offset: BigInt(offset) }];
      for (let second = 0; second < waitS; second++) {
        if (restores) await group.send(1, { taskOffsets: at(second), taskEndOffsets: at(100_000) });
        await group.run(1, restores ? {} : { lag: 0 });
      }
      const history = new HistoryViews(dependenciesOf(group), requestSlicer);
      const { rebalances } = await history.rebalances('g');
      history.close();
      const [drain, stop] = rebalances.slice(-2);
      expect([drain?.pause?.tasks, stop?.pauseLabel?.figure]).to.deep.equal([3, figure]);
    });
  }

  it('extends cached history with new entries exactly once', async () => {
    const group = await twoMembers();
    const { clock } = group.harness;
    const history = new HistoryViews(dependenciesOf(group), requestSlicer);
    const [first] = await history.entries('g');
    await group.stop(2);
    await group.run(2);
    const [{ rebalances }, entries] = await Promise.all([
      history.rebalances('g'),
      history.entries('g'),
    ]);
    expect(rebalances[0]?.pauseLabel).to.deep.equal({
      figure: '–',
      notes: ['no task was running'],
    });
    expect(rebalances.map(({ pauseLabel, ...rebalance }) => rebalance)).to.deep.equal(
      runToCompletion(rebalanceTimeline(group.entries, clock.nowMs())),
    );
    expect(entries).to.have.length(group.entries.length);
    expect(entries[0]).to.equal(first);
  });

  it('serializes like JSON.stringify', async () => {
    const field = fc.oneof(
      fc.jsonValue({ maxDepth: 2 }),
      fc.constant(undefined),
      fc.array(fc.string({ unit: 'binary' }), { maxLength: 150, size: 'max' }),
    );
    await fc.assert(
      fc.property(fc.dictionary(fc.string(), field, { maxKeys: 3 }), (response) => {
        expect(String(runToCompletion(serialize(response)))).to.equal(
          `${JSON.stringify(response)}\n`,
        );
      }),
      { numRuns: 40 },
    );
  });
});

describe('TimeSlicer', () => {
  it('gives one computation one slice per turn, and survives a failure', async () => {
    const turns: (() => void)[] = [];
    let steps = '';
    const slicer = new TimeSlicer({
      monotonicMs: () => steps.length / 8,
      soon: (turn) => turns.push(turn),
    });
    const record = (letter: string) => {
      steps += letter;
    };
    const results = Promise.allSettled([
      slicer.run(mapInSteps('aaaaa', record)),
      slicer.run(mapInSteps('x', () => expect.fail())),
      slicer.run(mapInSteps('bbb', record)),
    ]);
    while (turns.length > 0) {
      for (const turn of turns.splice(0)) turn();
      record('|');
    }
    expect(steps).to.equal('aa||bb|aa|b|a|');
    expect((await results).map(({ status }) => status)).to.deep.equal([
      'fulfilled',
      'rejected',
      'fulfilled',
    ]);
  });
});
