import { expect } from 'chai';
import { ASSIGNORS } from '../../machines/model/assignors.ts';
import { RestartingGroup, type Shape, type Stop } from '../support/actors/restarting-group.ts';
import { startGroup, uuidOf } from '../support/actors/threaded-group.ts';
import { GROUP_ID } from '../support/machines/in-memory-coordinator.ts';
import { storeReport } from '../support/machines/store-reports.ts';
import {
  STATEFUL,
  STATELESS,
  subtopology,
  topicInfo,
  topology,
} from '../support/machines/topology-samples.ts';
import { SeededRandom } from '../support/seeded-random.ts';
import { seeds } from '../support/seeds.ts';

const STOPS: readonly Stop[] = ['clean', 'killed', 'hostLost'];
const TAKEOVERS = { takeoverTimeoutMs: 4_000, heartbeatIntervalMs: 1_000 };
const SHAPE: Shape = {
  topology: STATEFUL,
  topics: { in: 7, 'app-store-changelog': 7 },
  threads: { a: 2, b: 2, c: 1 },
  clientTags: storeReport({ counts: 'unlogged' }, 'exactly_once_v2'),
};

function randomShape(random: SeededRandom): Shape {
  const topics: Record<string, number> = {};
  const subtopologies = Array.from({ length: 1 + random.below(3) }, (_, id) => {
    const changelogs = Array.from(
      { length: random.below(3) },
      (_, n) => `app-${id}-${n}-changelog`,
    );
    const partitions = 1 + random.below(9);
    for (const name of [`in${id}`, ...changelogs]) topics[name] = partitions;
    const stateChangelogTopics = changelogs.map((name) => topicInfo(name));
    return subtopology(String(id), { sourceTopics: [`in${id}`], stateChangelogTopics });
  });
  const processes = [...'abcde'].slice(0, 2 + random.below(4));
  const numStandbyReplicas = random.below(3);
  const assignorName = ASSIGNORS[random.below(2 * ASSIGNORS.length)];
  return {
    topology: topology(...subtopologies),
    topics,
    threads: Object.fromEntries(processes.map((process) => [process, 1 + random.below(3)])),
    isStatic: random.below(3) === 0,
    clientTags: storeReport(
      { counts: 'unlogged' },
      ['at_least_once', 'exactly_once_v2'][random.below(2)],
    ),
    settings: {
      numStandbyReplicas,
      ...(assignorName !== undefined && { assignorName, assignorSelected: true }),
      ...(numStandbyReplicas > 0 && random.below(2) === 0 && TAKEOVERS),
    },
  };
}

/** Restarts every process once, in batches of random sizes. */
async function restartAll(
  group: RestartingGroup,
  shape: Shape,
  random: SeededRandom,
  epoch = 0,
): Promise<void> {
  const remaining = Object.keys(shape.threads);
  while (remaining.length > 0) {
    const batch = remaining.splice(random.below(remaining.length), 1 + random.below(5));
    const failsOverAt = random.below(8);
    if (failsOverAt === 0) await group.failOver();
    for (const process of batch) await group.stop(process, STOPS[random.below(3)] as Stop);
    if (failsOverAt === 1) await group.failOver();
    await group.run(random.below(33_000));
    for (const process of batch) {
      group.launch(process, {
        topology: { ...shape.topology, epoch },
        delayMs: () => random.below(3_000),
        restoresForMs: random.below(2) * 30_000,
        ...(random.below(4) === 0 && { clientId: `${process}-renamed` }),
      });
    }
    await group.run(random.below(3_000));
    if (failsOverAt === 2) await group.failOver();
    await group.settle();
  }
  await group.run(50_000);
}

describe('a process with a store without a changelog', () => {
  for (const [restart, epoch, isDescribed] of [
    ['restarts', 0, false],
    ['a rolling update of the topology', 1, false],
    ['restarts without the library', 0, true],
    ['a rolling update without the library', 1, true],
  ] as const) {
    it(`keeps its tasks through ${restart}, in groups of random shapes`, async function () {
      this.timeout(0);
      for (const seed of seeds(30)) {
        const random = new SeededRandom(seed);
        const shape = { ...randomShape(random), isDescribed };
        const group = await RestartingGroup.start(shape);
        const tasks = () => Object.keys(shape.threads).map((process) => group.activeTasks(process));
        const before = tasks();
        await restartAll(group, shape, random, epoch);
        const { moves, errors } = group;
        expect({ moves, errors, tasks: tasks() }, `TEST_SEED=${seed}`).to.deep.equal({
          moves: [],
          errors: [],
          tasks: before,
        });
      }
    });
  }

  for (const isStatic of [false, true]) {
    for (const stop of STOPS) {
      it(`is removed only by its session, despite standbys and a takeover timeout (${stop}, static: ${isStatic})`, async () => {
        const group = await RestartingGroup.start({ ...SHAPE, isStatic, settings: TAKEOVERS });
        await group.stop('a', stop);
        await group.run(43_000);
        expect([group.stored.members.size, group.moves, group.aborts]).to.deep.equal([5, [], []]);
        await group.run(5_000);
        expect(group.activeTasks('b', 'c')).to.have.length(7);
        expect(group.aborts).to.have.length(isStatic && stop === 'clean' ? 0 : 2);
      });
    }
  }

  it('outlasts the disconnect timeout, and its standbys take over as soon as its session ends', async () => {
    const group = await RestartingGroup.start(SHAPE);
    await group.stop('c', 'killed');
    await group.run(39_000);
    expect(group.stored.members.size).to.equal(5);
    expect(
      group.harness.router.view(GROUP_ID)?.transient.connectionLoss?.suspect?.obstacle,
    ).to.equal('the store "counts" has no changelog, so a move would lose it');
    await group.run(7_000);
    expect(group.activeTasks('a', 'b')).to.have.length(7);
  });

  for (const [timeout, settings] of [
    ['disconnect', {}],
    ['takeover', TAKEOVERS],
  ] as const) {
    it(`is removed by the ${timeout} timeout once the store is listed as movable`, async () => {
      const group = await RestartingGroup.start({ ...SHAPE, settings });
      group.harness.settings = { ...group.harness.settings, movableStores: ['counts'] };
      await group.run(10_000);
      await group.stop('a', timeout === 'takeover' ? 'hostLost' : 'killed');
      await group.run(12_000);
      expect(group.activeTasks('b', 'c')).to.have.length(7);
    });
  }

  it('gets its tasks at once and without a new epoch, and its old transactions are aborted', async () => {
    const group = await RestartingGroup.start(SHAPE);
    const [tasks, { groupEpoch }] = [group.activeTasks('a'), group.stored];
    await group.stop('a', 'killed');
    group.launch('a');
    await group.run(500);
    expect([group.activeTasks('a'), group.stored.groupEpoch]).to.deep.equal([tasks, groupEpoch]);
    expect(group.aborts).to.deep.equal([1, 2].map((thread) => `g-${uuidOf('a')}-${thread}`));
    expect(
      group.journal.filter((line) => line.endsWith(`as a thread of process ${uuidOf('a')}`)),
    ).to.have.length(2);
  });

  for (const isStatic of [false, true]) {
    for (const restarts of [1, 2]) {
      it(`inherits the target that the assignor is computing (restarts: ${restarts}, static: ${isStatic})`, async () => {
        const coordinator = { assignorResponseWaitMs: 0 };
        const group = await RestartingGroup.start({ ...SHAPE, isStatic, coordinator });
        const tasks = group.activeTasks('a');
        await group.stop('c', 'killed');
        group.harness.assignor.hold();
        await group.run(50_000);
        for (let count = 0; count < restarts; count++) {
          await group.stop('a', 'clean');
          group.launch('a');
          await group.run(1_000);
        }
        expect(group.harness.assignor.waiting).to.equal(1);
        group.harness.assignor.release();
        await group.settle();
        expect(group.activeTasks('a', 'b')).to.have.length(7);
        expect(group.activeTasks('a')).to.include.members(tasks);
      });
    }
  }

  it('waits for two heartbeat intervals after a lost host, even at the end of its session', async () => {
    const group = await RestartingGroup.start(SHAPE);
    const tasks = group.activeTasks('a');
    await group.stop('a', 'hostLost');
    await group.run(39_000);
    group.launch('a');
    await group.run(9_750);
    expect(group.activeTasks('a')).to.deep.equal([]);
    await group.run(1_000);
    expect([group.activeTasks('a'), group.moves]).to.deep.equal([tasks, []]);
  });

  it('waits for only one session when a full stop changes the topology', async () => {
    const group = await RestartingGroup.start(SHAPE);
    for (const process of 'abc') await group.stop(process, 'clean');
    for (const process of 'abc') group.launch(process, { topology: STATELESS });
    await group.run(55_000);
    expect([group.activeTasks('a', 'b', 'c').length, group.errors]).to.deep.equal([7, []]);
  });

  it('waits for only one session when its topology update is rolled back', async () => {
    const group = await RestartingGroup.start({ ...SHAPE, threads: { a: 2, b: 2, c: 2 } });
    await group.stop('a', 'clean');
    group.launch('a', { topology: { ...STATEFUL, epoch: 1 } });
    await group.settle();
    await group.stop('a', 'clean');
    group.launch('a');
    await group.run(55_000);
    expect([group.activeTasks('a', 'b', 'c').length, group.errors]).to.deep.equal([7, []]);
  });

  it('takes the tasks of threads whose numbers do not return', async () => {
    const group = await RestartingGroup.start(SHAPE);
    const tasks = group.activeTasks('a');
    for (const threadNumbers of [
      [1, 3],
      [2, 1],
    ]) {
      await group.stop('a', 'killed');
      group.launch('a', { threadNumbers });
      await group.run(11_000);
      expect([group.activeTasks('a'), group.moves]).to.deep.equal([tasks, []]);
    }
  });

  for (const isStatic of [false, true]) {
    it(`keeps its tasks when its restart brings the first report (static: ${isStatic})`, async () => {
      const group = await RestartingGroup.start({ ...SHAPE, isStatic, clientTags: [] });
      const { groupEpoch } = group.stored;
      await group.stop('a', 'clean');
      group.launch('a', { clientTags: SHAPE.clientTags ?? [] });
      await group.settle();
      expect([group.moves, group.stored.groupEpoch]).to.deep.equal([[], groupEpoch]);
    });
  }

  it('is not replaced by a live copy of itself, which joins as soon as both are heard', async () => {
    const group = await RestartingGroup.start({ ...SHAPE, topology: STATELESS });
    const memberIds = [...group.stored.members.keys()];
    group.launch('a');
    await group.run(6_000);
    expect(group.stored.members.size).to.equal(7);
    await group.run(60_000);
    expect([...group.stored.members.keys()]).to.include.members(memberIds);
    expect(group.errors).to.deep.equal([]);
  });

  it('rejects a live copy of a static instance', async () => {
    const group = await RestartingGroup.start({ ...SHAPE, isStatic: true });
    const memberIds = [...group.stored.members.keys()];
    group.launch('c');
    await group.run(30_000);
    expect([...new Set(group.errors)]).to.deep.equal(['c UNRELEASED_INSTANCE_ID']);
    expect([...group.stored.members.keys()]).to.deep.equal(memberIds);
  });

  it('keeps the tasks that it restores, which a standby would otherwise take', async () => {
    const hasMoves = async (movableStores: readonly string[]) => {
      const group = await RestartingGroup.start({
        ...SHAPE,
        isStatic: true,
        settings: { movableStores },
      });
      await group.stop('a', 'clean');
      group.launch('a', { restoresForMs: 30_000 });
      await group.run(30_000);
      return group.moves.length > 0;
    };
    expect([await hasMoves([]), await hasMoves(['counts'])]).to.deep.equal([false, true]);
  });

  it('is journaled as a restart in which no task moves', async () => {
    const group = await startGroup(undefined, { hasThreadIds: true });
    const eventCount = group.events().length;
    await group.close('a1');
    group.add('a2', 'a1', { clientTags: SHAPE.clientTags ?? [] });
    await group.run(6_000);
    expect(group.removals()).to.deep.equal([['a1 replaced']]);
    expect(
      group
        .events()
        .slice(eventCount)
        .map(({ type }) => type),
    ).to.not.include('tasksMoved');
    expect(group.activeTasks('a2')).to.deep.equal(group.activeTasks('a1'));
  });

  it('is not called safe to stop by a check of a drain, even after it has left', async () => {
    const group = await RestartingGroup.start({ ...SHAPE, isStatic: true });
    await group.stop('a', 'clean');
    const { harness } = group;
    const check = () =>
      harness.settle(harness.router.drains.progress(GROUP_ID, { processIds: [uuidOf('a')] }));
    expect(await check()).to.include({ kind: 'refused', reason: 'unmovableStore' });
    harness.settings = { ...harness.settings, movableStores: ['counts'] };
    expect(await check()).to.include({ kind: 'progress', isSafe: true });
  });

  it('adds a thread without a wait', async () => {
    const group = await RestartingGroup.start(SHAPE);
    group.launch('a', { threadNumbers: [3] });
    await group.run(250);
    expect(group.stored.members.size).to.equal(6);
  });

  it('joins as new members if the store is listed as movable', async () => {
    const group = await RestartingGroup.start({
      ...SHAPE,
      settings: { movableStores: ['counts'] },
    });
    const { groupEpoch } = group.stored;
    await group.stop('c', 'killed');
    group.launch('c');
    await group.run(500);
    expect(group.stored.groupEpoch).to.be.above(groupEpoch);
  });
});

describe('a process whose topology description shows a store without a changelog', () => {
  const DESCRIBED: Shape = { ...SHAPE, isDescribed: true };

  it('keeps its tasks through two restarts in a row, despite a takeover timeout', async () => {
    const settings = { ...TAKEOVERS, numStandbyReplicas: 1 };
    for (const stop of STOPS) {
      const group = await RestartingGroup.start({ ...DESCRIBED, settings });
      const tasks = group.activeTasks('a');
      for (let round = 0; round < 2; round++) {
        await group.stop('a', stop);
        await group.run(25_000);
        group.launch('a');
        await group.settle();
      }
      expect([group.moves, group.activeTasks('a')], stop).to.deep.equal([[], tasks]);
    }
  });

  it('stays until its session ends, and the journal says why', async () => {
    const group = await RestartingGroup.start(DESCRIBED);
    for (const process of ['a', 'b', 'c']) await group.stop(process, 'clean');
    await group.run(35_000);
    expect(group.stored.members.size).to.equal(5);
    expect(group.journal.filter((line) => line.includes('asked to leave'))).to.have.length(5);
    await group.run(11_000);
    expect(group.stored.state).to.equal('Empty');
  });

  describe('and whose topology changes after it has asked to leave', () => {
    const rows = (id: string) =>
      subtopology(id, {
        sourceTopics: ['in'],
        stateChangelogTopics: [topicInfo('app-rows-changelog')],
      });
    const other = (id: string) => subtopology(id, { sourceTopics: ['other'] });
    const FIRST = topology(rows('0'));
    const APPENDED = topology(rows('0'), other('1'));
    const INSERTED = topology(other('0'), rows('1'));
    const topics = { in: 6, other: 2, 'app-rows-changelog': 6 };
    const start = () =>
      RestartingGroup.start({
        topology: FIRST,
        topics,
        threads: { a: 1, b: 1 },
        isDescribed: true,
      });

    for (const [change, next] of [
      ['an appended subtopology', APPENDED],
      ['an inserted subtopology', INSERTED],
      ['an inserted subtopology with the next epoch', { ...INSERTED, epoch: 1 }],
    ] as const) {
      it(`starts at once after a full stop, with ${change}`, async () => {
        const group = await start();
        for (const process of ['a', 'b']) await group.stop(process, 'clean');
        for (const process of ['a', 'b']) group.launch(process, { topology: next });
        await group.run(15_000);
        expect([group.errors, group.activeTasks('a', 'b').length]).to.deep.equal([[], 8]);
      });
    }

    for (const epoch of [0, 1]) {
      it(`replaces a stopped canary at once by the former topology with epoch ${epoch}`, async () => {
        const group = await start();
        await group.stop('b', 'clean');
        group.launch('b', { topology: { ...APPENDED, epoch: 1 } });
        await group.run(60_000);
        await group.stop('b', 'clean');
        group.launch('b', { topology: { ...FIRST, epoch } });
        await group.run(15_000);
        expect([group.errors, group.activeTasks('a', 'b').length]).to.deep.equal([[], 6]);
      });
    }

    it('stays when a join is refused because of a running member', async () => {
      const group = await start();
      await group.stop('b', 'clean');
      group.launch('c', { topology: INSERTED });
      await group.run(5_000);
      expect([group.errors.length > 0, group.stored.members.size]).to.deep.equal([true, 2]);
    });
  });

  it('leaves at once if the store is listed as movable', async () => {
    const group = await RestartingGroup.start({
      ...DESCRIBED,
      settings: { movableStores: ['counts'] },
    });
    await group.stop('a', 'clean');
    expect(group.stored.members.size).to.equal(3);
  });
});
