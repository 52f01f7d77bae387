import { expect } from 'chai';
import type { Pause } from '../../machines/explain/events.ts';
import { runToCompletion } from '../../machines/lib/run-to-completion.ts';
import { entryLines } from '../../src/history/entry-text.ts';
import { pauseLabel, pauseText } from '../../src/history/pause-text.ts';
import { otherPauses, rebalanceTimeline } from '../../src/history/rebalances.ts';
import type { HarnessOptions } from '../support/actors/harness.ts';
import { topologyOf } from '../support/machines/group-fixture.ts';
import { RecordedGroup } from './recorded-group.ts';

const NONE: Pause = {
  taskMs: 0,
  restorationMs: 0,
  tasks: 0,
  openTasks: 0,
  isStart: false,
  gaps: [],
};
const END_OFFSET = 100_000n;
/** Lets tasks move at once, while members still report promptly. */
const NO_WARMUPS = { numWarmupReplicas: 0, heartbeatIntervalMs: 60_000 };

/** Returns a settled group in which orders-2 runs the tasks 0_3, 0_4 and 0_5. */
async function settled({
  settings = {} as HarnessOptions['settings'],
  instanceId = null as string | null,
  apiVersion = 1,
} = {}) {
  const group = await RecordedGroup.start({ numWarmupReplicas: 3, ...settings });
  group.followReports();
  group.apiVersion = apiVersion;
  await group.join(1);
  await group.join(2, { instanceId });
  await group.run(20, { lag: 0 });
  return group;
}

function pausesOf({ entries, harness, recorder }: RecordedGroup) {
  const nowMs = harness.clock.nowMs();
  const timeline = rebalanceTimeline(entries, nowMs, recorder.recentPauses('g', nowMs));
  return runToCompletion(timeline).map(({ pause }) => pause);
}

const lastPause = (group: RecordedGroup) => pausesOf(group).at(-1);
const linesOf = ({ entries }: RecordedGroup) => entries.flatMap(entryLines);

/** Lets a member report, once a second, how much of some tasks it has left to restore. */
async function restore(
  group: RecordedGroup,
  n: number,
  lags: readonly number[],
  partitions = [3, 4, 5],
): Promise<void> {
  const at = (offset: bigint) =>
    partitions.map((partition) => ({ subtopologyId: '0', partition, offset }));
  for (const lag of lags) {
    await group.harness.clock.advance(1000);
    const taskOffsets = at(END_OFFSET - BigInt(lag));
    await group.send(n, { taskOffsets, taskEndOffsets: at(END_OFFSET) });
  }
}

/** Returns a group in which orders-1 restores the tasks that it got a second after orders-2 left. */
async function restoring(
  lags = [30_000, 20_000, 10_000],
  settings: HarnessOptions['settings'] = {},
): Promise<RecordedGroup> {
  const group = await settled();
  await group.stop(2);
  await group.run(1);
  await restore(group, 1, lags);
  await group.run(1);
  group.harness.settings = { ...group.harness.settings, ...settings };
  return group;
}

describe('paused task-seconds', () => {
  it('does not count a first assignment that restores nothing', async () => {
    const group = await RecordedGroup.start({ numWarmupReplicas: 3 });
    group.followReports();
    await group.join(1);
    await group.run(30, { lag: 0 });
    expect(pausesOf(group)).to.deep.equal([{ ...NONE, isStart: true }]);
    expect(linesOf(group).at(-1)).to.equal('No task was running before this rebalance');
    expect(group.recorder.pauseTotals('g')).to.deep.equal({ taskMs: 0, incomplete: 0 });
  });

  it('adds a restoration that outlasts its rebalance, and estimates its end from its speed', async () => {
    const group = await restoring();
    const beforeMs = group.recorder.pauseTotals('g').taskMs;
    const open = { ...NONE, taskMs: 12_000, restorationMs: 9000, tasks: 3, openTasks: 3 };
    expect(lastPause(group)).to.deep.equal(open);
    await group.run(30);
    await group.run(2, { lag: 0 });
    const final = { ...NONE, taskMs: 15_000, restorationMs: 12_000, tasks: 3 };
    expect(lastPause(group)).to.deep.equal(final);
    expect(group.recorder.pauseTotals('g').taskMs - beforeMs).to.equal(3000);
    expect(linesOf(group).slice(-5)).to.deep.equal([
      '3 tasks paused for at least 3 task-seconds; 3 tasks not yet seen running',
      ...Array(3).fill('Not yet seen running: 0_3, 0_4, 0_5'),
      '3 tasks paused for 15 task-seconds in the rebalance from epoch 5; restoration took 12 of them',
    ]);
    group.recorder = group.newRecorder();
    expect(lastPause(group)).to.deep.equal(final);
  });

  it('says "at least" if a task moved between live members, and counts no incomplete pause', async () => {
    const group = await settled();
    const pause = lastPause(group) ?? NONE;
    expect(pause).to.deep.include({ tasks: 3, openTasks: 0, gaps: ['handover'] });
    expect(pauseText({ ...pause, taskMs: 1300, restorationMs: 0 })).to.equal(
      '3 tasks paused for at least 1.3 task-seconds; the time that live members take to close and open a task is not observed',
    );
    expect(pauseLabel({ ...pause, taskMs: 20 }).figure).to.equal('under 0.1 observed task-s');
    expect(group.recorder.pauseTotals('g').incomplete).to.equal(0);
  });

  it('keeps counting a blocked restoration, whose unchanged report is not sent again', async () => {
    const group = await restoring([30_000]);
    await group.run(200);
    expect(lastPause(group)).to.include({ openTasks: 3 });
    expect(lastPause(group)?.taskMs).to.be.within(3 * 140_000, 3 * 203_000);
  });

  it('stops reading the group once its tasks run', async () => {
    const group = await restoring();
    await group.run(2, { lag: 0 });
    let views = 0;
    const { router } = group.harness;
    const view = router.view.bind(router);
    router.view = (groupId) => {
      views++;
      return view(groupId);
    };
    await group.run(10);
    expect(views).to.equal(0);
  });

  it('counts a task once if it moves again before it runs', async () => {
    const group = await restoring();
    await group.join(3);
    await group.stop(1);
    await group.run(8, { lag: 0 });
    const [left, later] = pausesOf(group).slice(-2);
    expect([left?.tasks, left?.openTasks, later?.tasks]).to.deep.equal([3, 0, 3]);
    const sumMs = pausesOf(group).reduce((sum, pause) => sum + (pause?.taskMs ?? 0), 0);
    expect(group.recorder.pauseTotals('g')).to.deep.equal({ taskMs: sumMs, incomplete: 0 });
  });

  /** Returns the time for which three tasks count if their revocation takes 5 s. */
  async function revokeSlowly(group: RecordedGroup): Promise<number> {
    const { clock } = group.harness;
    const reportsNothing = { taskOffsets: [], taskEndOffsets: [] };
    await group.join(3, reportsNothing);
    await group.send(1, {});
    expect(group.members.get(1)?.assigned.active[0]?.partitions).to.deep.equal([0, 1, 2]);
    for (let second = 0; second < 5; second++) {
      await clock.advance(1000);
      await group.send(1, reportsNothing, 'all');
    }
    await group.send(1, {});
    await group.send(3, {});
    await group.run(5);
    return pausesOf(group).at(-2)?.taskMs ?? 0;
  }

  it('does not take a restoration that is suspended for a revocation as finished', async () => {
    const group = await restoring([90_000, 89_000], NO_WARMUPS);
    expect(await revokeSlowly(group)).to.equal(3 * 10_000);
  });

  it('ends a restoration that must have finished before its revocation', async () => {
    const group = await restoring([30_000, 20_000, 10_000], NO_WARMUPS);
    await group.run(20);
    expect(await revokeSlowly(group)).to.equal(3 * 5000);
  });

  describe('of a task that may have run on its new owner', () => {
    /** Returns the start and end of each pause of task 0_3, in seconds since `sinceMs`. */
    function periodsOf({ entries }: RecordedGroup, sinceMs: number): string[] {
      const pauses = entries
        .flatMap(({ events = [] }) => events)
        .flatMap((event) => ('longestPauses' in event && event.longestPauses) || [])
        .filter(({ task, startMs, isOpen }) => task === '0_3' && startMs >= sinceMs && !isOpen);
      const periods = pauses.map(({ startMs, endMs, gap = '' }) =>
        `${(startMs - sinceMs) / 1000}-${(endMs - sinceMs) / 1000} ${gap}`.trim(),
      );
      return [...new Set(periods)].sort();
    }

    /** orders-2 leaves at 0 s, and orders-1 gets its tasks at 1 s. */
    async function moved() {
      const group = await settled();
      group.harness.settings = { ...group.harness.settings, heartbeatIntervalMs: 1_000 };
      const sinceMs = group.harness.clock.nowMs();
      await group.stop(2);
      await group.run(1);
      return { group, sinceMs };
    }

    /** orders-1 leaves, and orders-3 gets all tasks a second later. */
    async function moveAgain(group: RecordedGroup): Promise<void> {
      await group.join(3);
      await group.stop(1);
      await group.harness.clock.advance(1000);
      for (let heartbeat = 0; heartbeat < 2; heartbeat++) await group.send(3, {});
      await group.run(8, { lag: 0 });
    }

    for (const [what, lag, periods] of [
      ['no restoration', 0, ['0-1 handover', '2.5-3.5']],
      ['only the small lag that its warm-up has left', 50, ['0-1 handover', '2.5-3.5']],
      ['a large lag', 90_000, ['0-3.5']],
    ] as const)
      it(`are ${periods.join(' and ')} if it moves again after a report of ${what}`, async () => {
        const { group, sinceMs } = await moved();
        const at = (offset: bigint) => [{ subtopologyId: '0', partition: 3, offset }];
        const taskOffsets = at(END_OFFSET - BigInt(lag));
        await group.send(1, { taskOffsets, taskEndOffsets: at(END_OFFSET) });
        await group.harness.clock.advance(1500);
        await moveAgain(group);
        expect(periodsOf(group, sinceMs)).to.deep.equal(periods);
        expect(pausesOf(group).filter((pause) => pause?.openTasks !== 0)).to.deep.equal([]);
      });

    it('are one if the owner never acknowledged it', async () => {
      const { group, sinceMs } = await moved();
      await group.harness.clock.advance(1500);
      await moveAgain(group);
      expect(periodsOf(group, sinceMs)).to.deep.equal(['0-3.5']);
    });

    it('do not include the wait for the acknowledgement of a later assignment', async () => {
      const { group, sinceMs } = await moved();
      group.harness.settings = { ...group.harness.settings, ...NO_WARMUPS };
      await group.join(3);
      await group.harness.clock.advance(100);
      // The heartbeat that acknowledges the tasks gets their revocation, which takes 5 s.
      await group.send(1, {});
      expect(group.members.get(1)?.assigned.active[0]?.partitions).to.deep.equal([0, 1, 2]);
      for (let second = 0; second < 5; second++) {
        await group.harness.clock.advance(1000);
        await group.send(1, {}, 'all');
      }
      for (const n of [1, 3, 3]) await group.send(n, {});
      await group.run(5);
      expect(periodsOf(group, sinceMs)).to.deep.equal(['0-1 handover', '6.1-6.1 handover']);
    });

    it('count it once if both pauses belong to one rebalance', async () => {
      const group = await settled();
      await group.join(3);
      await group.run(20, { lag: 0 });
      // A silent member keeps the rebalance open.
      group.members.delete(3);
      await group.stop(2);
      await group.run(5, { lag: 0 });
      await group.join(4);
      await group.stop(1);
      await group.run(50, { lag: 0 });
      const event = group.entries
        .flatMap(({ events = [] }) => events)
        .findLast((each) => each.type === 'pauseMeasured');
      const tasks = event?.longestPauses?.map(({ task }) => task) ?? [];
      expect(tasks.length).to.be.above(new Set(tasks).size);
      expect(event?.pause.tasks).to.equal(new Set(tasks).size);
    });
  });

  describe('of a crashed member', () => {
    /** Returns how long each task counted until it was assigned, and when that was. */
    async function takeOver(group: RecordedGroup) {
      group.members.delete(2);
      await group.run(55, { lag: 0 });
      const { taskMs = 0, restorationMs = 0, ...rest } = lastPause(group) ?? {};
      expect(rest).to.deep.equal({ tasks: 3, openTasks: 0, isStart: false, gaps: [] });
      const moved = group.entries.findLast(({ events }) =>
        events?.some(({ type }) => type === 'tasksMoved'),
      );
      return (moved?.atMs ?? 0) - (taskMs - restorationMs) / 3;
    }

    it('start at its last heartbeat', async () => {
      const group = await settled();
      const heardAtMs = group.harness.clock.nowMs();
      expect(await takeOver(group)).to.be.closeTo(heardAtMs, 10);
    });

    for (const numStandbyReplicas of [0, 1]) {
      it(`start when its connection closed, with ${numStandbyReplicas} standbys`, async () => {
        const group = await settled({
          settings: { numStandbyReplicas, isDisconnectTimeoutSet: true },
        });
        const { clock, router } = group.harness;
        await clock.advance(3000);
        const memberId = group.members.get(2)?.memberId ?? '';
        router.connectionClosed('g', { memberId, connectionId: 2, isClosedByClient: true });
        const closedAtMs = clock.nowMs();
        await clock.advance(0);
        expect(await takeOver(group)).to.equal(closedAtMs);
      });
    }
  });

  it('counts the restart of a static member, which needs no rebalance', async () => {
    const instanceId = 'pod-2';
    const group = await settled({ instanceId });
    const { length } = pausesOf(group);
    await group.stop(2, { instanceId, memberEpoch: -2 });
    await group.run(10);
    await group.join(2, { instanceId, taskOffsets: [], taskEndOffsets: [] });
    await group.run(6);
    expect(pausesOf(group)).to.have.length(length);
    expect(linesOf(group).at(-1)).to.equal(
      '3 tasks paused for 33 task-seconds without a rebalance; restoration took 3 of them',
    );
  });

  it('ends the pause of a stateless task with its assignment', async () => {
    const group = await RecordedGroup.start();
    const { subtopologies, ...rest } = topologyOf('T');
    const stateless = subtopologies.map((each) => ({ ...each, stateChangelogTopics: [] }));
    for (const n of [1, 2])
      await group.join(n, { topology: { ...rest, subtopologies: stateless } });
    await group.run(3);
    await group.stop(2);
    await group.run(1);
    expect(lastPause(group)).to.deep.equal({ ...NONE, taskMs: 3000, tasks: 3 });
  });

  describe('of a restoration without a release', () => {
    /** Returns a group whose only member has just got its tasks. */
    async function started(settings: HarnessOptions['settings'] = {}): Promise<RecordedGroup> {
      const group = await RecordedGroup.start({ numWarmupReplicas: 3, ...settings });
      group.followReports();
      await group.join(1);
      await group.send(1, {});
      return group;
    }

    function othersOf({ entries, harness, recorder }: RecordedGroup): readonly Pause[] {
      const recent = recorder.recentPauses('g', harness.clock.nowMs());
      return runToCompletion(otherPauses(entries, recent)).map(({ pause }) => pause);
    }

    const restored = (taskMs: number): Pause => ({
      ...NONE,
      taskMs,
      restorationMs: taskMs,
      tasks: 3,
    });

    it("count from a start's first assignment, in its rebalance", async () => {
      const group = await started();
      await group.run(20);
      await restore(group, 1, [30_000, 20_000]);
      await group.run(1);
      expect(lastPause(group)).to.deep.equal({ ...restored(66_000), isStart: true, openTasks: 3 });
      await group.run(5, { lag: 0 });
      expect(pausesOf(group)).to.deep.equal([{ ...restored(72_000), isStart: true }]);
      expect(group.recorder.pauseTotals('g')).to.deep.equal({ taskMs: 72_000, incomplete: 0 });
      await group.reload();
      expect(pausesOf(group)).to.deep.equal([{ ...restored(72_000), isStart: true }]);
    });

    it('count from the report if a store is rebuilt in place, outside any rebalance', async () => {
      const group = await started();
      await group.run(100);
      await restore(group, 1, [30_000, 20_000, 10_000]);
      await group.run(1);
      expect(othersOf(group)).to.deep.equal([{ ...restored(6_000), openTasks: 3 }]);
      await group.run(5, { lag: 0 });
      expect(othersOf(group)).to.deep.equal([restored(9_000)]);
      expect(pausesOf(group)).to.deep.equal([{ ...NONE, isStart: true }]);
    });

    it('count from a load, and so count no time twice', async () => {
      const group = await restoring([90_000, 80_000]);
      await group.reload(10);
      await group.run(3);
      await restore(group, 1, [30_000, 20_000, 10_000]);
      await group.run(5, { lag: 0 });
      expect(othersOf(group)).to.deep.equal([{ ...restored(21_000), gaps: ['unobserved'] }]);
      expect(group.recorder.pauseTotals('g')).to.deep.equal({ taskMs: 21_000, incomplete: 1 });
    });

    it('continue a pause that seemed to be over, because the task was opened slowly', async () => {
      const group = await restoring([]);
      await group.run(5);
      expect(lastPause(group)).to.include({ tasks: 3, openTasks: 0 });
      await restore(group, 1, [30_000, 20_000, 10_000]);
      await group.run(5, { lag: 0 });
      expect(lastPause(group)).to.deep.equal({ ...restored(33_000), restorationMs: 30_000 });
    });

    it('count although members report rarely, and count the rebalance as incomplete once', async () => {
      const group = await settled({ settings: { numWarmupReplicas: 0 } });
      await group.stop(2);
      await group.run(60);
      const { incomplete } = group.recorder.pauseTotals('g');
      await restore(group, 1, [30_000]);
      await group.run(60);
      await group.run(5, { lag: 0 });
      expect(lastPause(group)).to.deep.include({ tasks: 3, openTasks: 0, gaps: ['rareReports'] });
      expect(lastPause(group)?.taskMs).to.be.at.least(3 * 60_000);
      expect(group.recorder.pauseTotals('g').incomplete).to.equal(incomplete);
    });

    it('count each task once in a rebalance that pauses more tasks than it lists', async () => {
      const group = await RecordedGroup.start({ numWarmupReplicas: 0 });
      for (const topic of ['in', 'app-store-changelog']) group.harness.topics.set(topic, 1000);
      group.followReports();
      await group.join(1);
      await group.join(2);
      await group.run(20);
      await group.stop(2);
      await group.run(60);
      const moved = Array.from({ length: 500 }, (_, index) => 500 + index);
      await restore(group, 1, [30_000], moved);
      await group.run(1);
      expect(lastPause(group)).to.include({ tasks: 500, openTasks: 500 });
    });

    it("count from a load although another task's pause has ended before the report", async () => {
      const group = await settled();
      await group.reload();
      await restore(group, 1, [30_000, 20_000, 10_000], [0]);
      await group.send(1, { taskOffsets: [], taskEndOffsets: [] });
      await group.run(16);
      await restore(group, 2, [30_000], [3]);
      await group.run(1);
      expect(othersOf(group).map(({ taskMs }) => taskMs)).to.deep.equal([3_000, 20_000]);
    });

    it('count a small lag only once it has outlasted the reports of a promotion', async () => {
      const group = await started();
      await restore(group, 1, [50]);
      await group.run(10);
      expect(lastPause(group)).to.include({ tasks: 0 });
      await group.run(10);
      expect(lastPause(group)).to.include({ tasks: 3, openTasks: 3 });
    });

    it('write their progress less and less often', async () => {
      const group = await started();
      await restore(group, 1, [30_000]);
      for (let step = 0; step < 90; step++) {
        await group.harness.clock.advance(40_000);
        await group.send(1, {});
      }
      expect(group.entries.filter(({ cause }) => cause === 'tasks paused').length).to.be.within(
        40,
        50,
      );
      await group.reload();
      expect(lastPause(group)).to.deep.include({ tasks: 3, openTasks: 0, gaps: ['unobserved'] });
      expect(lastPause(group)?.taskMs).to.be.above(3 * 3_000_000);
    });

    const at = (offset: bigint) => [{ subtopologyId: '0', partition: 3, offset }];
    for (const [what, taskOffsets, taskEndOffsets] of [
      ['only an end offset', [], at(END_OFFSET)],
      ['only an offset', at(5n), []],
      ['a negative offset', at(-4n), at(END_OFFSET)],
      ['a negative end offset', at(5n), at(-1n)],
      ['an end offset that has been reached', at(END_OFFSET), at(END_OFFSET)],
    ] as const)
      it(`do not start with ${what}, and end with it`, async () => {
        const group = await started();
        await group.send(1, { taskOffsets, taskEndOffsets });
        await group.run(20);
        expect(lastPause(group)).to.deep.equal({ ...NONE, isStart: true });
        await restore(group, 1, [30_000]);
        await group.run(1);
        expect(lastPause(group)).to.include({ openTasks: 3 });
        await group.send(1, { taskOffsets, taskEndOffsets });
        await group.run(3);
        expect(lastPause(group)).to.include({ openTasks: 0 });
      });

    it('end with the last report if the offsets fall, or when the member leaves', async () => {
      const group = await started();
      await restore(group, 1, [30_000, 20_000, 60_000, 90_000]);
      await group.run(5, { lag: 0 });
      expect(lastPause(group)).to.deep.equal({ ...restored(12_000), isStart: true });
      await group.run(100);
      await restore(group, 1, [30_000, 20_000]);
      await group.stop(1);
      await group.run(1);
      expect(othersOf(group)).to.containSubset([{ openTasks: 0, gaps: ['stopped'] }]);
      expect(othersOf(group)).to.have.length(1);
    });

    it('are not looked for in a group whose reports show only standbys and warm-ups', async () => {
      const group = await settled({ settings: { numStandbyReplicas: 1 } });
      await group.join(3);
      await group.run(10, { lag: 19_000 });
      const { router } = group.harness;
      router.view = () => expect.fail('The group was read');
      for (const lag of [18_000, 17_000, 16_000]) await group.run(1, { lag });
      expect(lastPause(group)).to.include({ openTasks: 0 });
    });
  });

  describe('that cannot be seen in full', () => {
    const withoutWarmups = { numWarmupReplicas: 0 };
    for (const [gap, apiVersion] of [
      ['unreported', 0],
      ['rareReports', 1],
    ] as const) {
      it(`are a lower bound with the gap ${gap}`, async () => {
        const group = await settled({ settings: withoutWarmups, apiVersion });
        await group.stop(2);
        await group.run(5);
        expect(lastPause(group)).to.deep.equal({ ...NONE, taskMs: 3000, tasks: 3, gaps: [gap] });
        expect(linesOf(group).at(-1)).to.match(/^3 tasks paused for at least 3 task-seconds; /);
        expect(group.recorder.pauseTotals('g').incomplete).to.equal(2);
      });
    }

    it('are a lower bound if Headgate restarts during the restoration', async () => {
      const group = await restoring();
      group.recorder = group.newRecorder();
      const lost = { ...NONE, taskMs: 3000, tasks: 3, gaps: ['unobserved'] };
      expect(lastPause(group)).to.deep.equal(lost);
    });

    it('are unknown if Headgate restarts while the tasks have no owner', async () => {
      const group = await settled();
      await group.stop(2);
      group.recorder = group.newRecorder();
      await group.run(5);
      const remainder = { ...NONE, gaps: ['unobserved'] };
      expect(pausesOf(group).slice(-2)).to.deep.equal([undefined, remainder]);
      expect(linesOf(group).at(-1)).to.match(/^The pause is unknown; .*Headgate restarted/);
    });

    it('end when the group stops, and do not include its next start', async () => {
      const group = await settled();
      await group.stop(2);
      await group.harness.clock.advance(2000);
      await group.stop(1);
      await group.run(60);
      await group.join(3);
      await group.run(5, { lag: 0 });
      expect(pausesOf(group).slice(-2)).to.deep.equal([
        { ...NONE, taskMs: 6000, tasks: 6, gaps: ['stopped'] },
        { ...NONE, isStart: true },
      ]);
    });

    it('are not shown as none if a missing topic stops the group during a rebalance', async () => {
      const group = await settled();
      await group.join(3);
      group.harness.topics.set('in', 0);
      await group.run(3);
      expect(lastPause(group)?.gaps).to.deep.equal(['stopped']);
    });

    it('are never worded as zero, even with a gap from a later release', () => {
      const gaps = ['constructor'] as unknown as Pause['gaps'];
      expect(pauseLabel({ ...NONE, gaps })).to.deep.equal({
        figure: 'Unknown',
        notes: ['part of it is unknown'],
      });
      expect([
        pauseText({ ...NONE, tasks: 1, taskMs: 20, gaps }),
        pauseText({ ...NONE, tasks: 1, openTasks: 1 }),
        pauseText({ ...NONE, tasks: 1, taskMs: 20 }),
      ]).to.deep.equal([
        'The pause is unknown; part of it is unknown',
        'The pause is not known yet; 1 task not yet seen running',
        '1 task paused for under 0.1 task-seconds',
      ]);
    });
  });
});
