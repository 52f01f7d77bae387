import { expect } from 'chai';
import { HistoryViews } from '../../../src/admin/api/views/history.ts';
import { TIMELINE_QUERY, type TimelineQuery } from '../../../src/admin/api/views/timeline.ts';
import { parseQuery } from '../../../src/admin/parameters.ts';
import { LONGEST_PAUSES_MAX } from '../../../src/history/pause-account.ts';
import type { Timeline } from '../../../src/history/timeline/types.ts';
import { requestSlicer } from '../../../src/lib/time-slicer.ts';
import { RecordedGroup } from '../../history/recorded-group.ts';
import { SeededRandom } from '../../support/seeded-random.ts';
import { dependenciesOf } from './api-fixture.ts';

/** Returns a group in which orders-2 runs the second half of the tasks, and the present time. */
async function settled({ instanceId = null as string | null, tasks = 6, warmups = 3 } = {}) {
  const group = await RecordedGroup.start({ numWarmupReplicas: warmups });
  for (const topic of ['in', 'app-store-changelog']) group.harness.topics.set(topic, tasks);
  group.followReports();
  await group.join(1);
  await group.join(2, { instanceId });
  await group.run(20, { lag: 0 });
  return { group, from: group.harness.clock.nowMs() };
}

async function timelineOf(
  group: RecordedGroup,
  query = '',
  prunedAtMs?: number,
  afterRead?: () => Promise<void>,
) {
  const dependencies = dependenciesOf(group);
  const pruned = async () =>
    prunedAtMs === undefined ? undefined : { count: 1, latestAtMs: prunedAtMs };
  const read: typeof dependencies.journal.read = (...args) =>
    dependencies.journal.read(...args).finally(afterRead);
  const views = new HistoryViews({ ...dependencies, journal: { read, pruned } }, requestSlicer);
  const values = parseQuery(TIMELINE_QUERY, new URLSearchParams(query)) as TimelineQuery;
  return views.timeline('g', values).finally(() => views.close());
}

const partsOf = ({ rows }: Timeline, task = '0_3') =>
  rows.find((row) => row.task === task)?.parts ?? [];

/** Lists a row's parts, with seconds since the start of the period. */
function rowOf(timeline: Timeline, task?: string): string[] {
  const seconds = (atMs: number) => Math.max(0, atMs - timeline.startMs) / 1000;
  return partsOf(timeline, task).map(({ kind, process, accuracy, startMs, endMs }) =>
    `${seconds(startMs)}-${seconds(endMs)} ${kind} ${process ?? accuracy ?? ''}`.trim(),
  );
}

/** Lets orders-1 report, once a second, that it restores these partitions. */
async function restore(group: RecordedGroup, seconds: number, partitions = [3, 4, 5]) {
  const at = (offset: number) =>
    partitions.map((partition) => ({ subtopologyId: '0', partition, offset: BigInt(offset) }));
  for (let second = 0; second < seconds; second++) {
    await group.harness.clock.advance(1000);
    await group.send(1, { taskOffsets: at(second * 10_000), taskEndOffsets: at(seconds * 10_000) });
  }
}

/** orders-2 falls silent after 5 s, and orders-1 then restores its tasks for 10 s. */
async function crashed() {
  const { group, from } = await settled();
  await group.run(5);
  group.members.delete(2);
  await group.run(46);
  await restore(group, 10);
  return { group, from };
}

describe('the timeline of a group', () => {
  it('cuts a crash out of both owners, from the last sign of life to the end of the restoration', async () => {
    const { group, from } = await crashed();
    await group.run(9, { lag: 0 });
    group.recorder = group.newRecorder();
    const timeline = await timelineOf(group, `from=${from}`);
    expect(rowOf(timeline)).to.deep.equal([
      '0-5 active orders-2',
      '5-62 pause estimate',
      '62-70 active orders-1',
    ]);
    expect(rowOf(timeline, '0_0')).to.deep.equal(['0-70 active orders-1']);
    const text = 'orders-2-t1 missed its session timeout (45 s)';
    expect(partsOf(timeline)[1]?.reasons).to.include.members([
      'orders-2 missed its session timeout (45 s)',
      `Task 0_3 moved from orders-2-t1 to orders-1-t1 because ${text}`,
    ]);
    expect(timeline.marks).to.deep.equal([{ atMs: from + 50_000, kind: 'removal', text }]);
    expect(await timelineOf(group, `rebalance=${from + 50_000}`)).to.include({
      startMs: from + 5_000 - 5_700,
      endMs: from + 62_000 + 5_700,
    });
  });

  it('shows the time of a silent owner as unknown before its removal', async () => {
    const { group, from } = await settled();
    await group.run(5);
    group.members.delete(2);
    await group.run(30);
    expect(rowOf(await timelineOf(group, `from=${from}`))).to.deep.equal([
      '0-5 active orders-2',
      '5-35 unknown',
    ]);
  });

  it('shows a restoration as open, and as a lower bound after a failover', async () => {
    const { group, from } = await crashed();
    await group.run(4);
    expect(rowOf(await timelineOf(group, `from=${from}`)).slice(1)).to.deep.equal([
      '5-61 pause open',
      '61-65 unknown',
    ]);
    group.recorder = group.newRecorder();
    const [, pause] = partsOf(await timelineOf(group, `from=${from}`));
    expect(pause).to.include({ startMs: from + 5_000, accuracy: 'incomplete' });
    expect(pause?.reasons.at(-1)).to.include('Headgate restarted or failed over');
  });

  it('shows a full stop and the restoration after it as one pause', async () => {
    const { group, from } = await settled();
    await group.run(5);
    await group.stop(2);
    await group.stop(1);
    await group.run(10);
    await group.join(1);
    await group.run(4);
    await restore(group, 30);
    await group.run(5, { lag: 0 });
    const timeline = await timelineOf(group, `from=${from}`);
    expect(rowOf(timeline).map((part) => part.replace(/#.*/, ''))).to.deep.equal([
      '0-5 active orders-2',
      '5-50 pause estimate',
      '50-54 active orders-1',
    ]);
    expect(rowOf(timeline, '0_0')[1]).to.equal('5-15 pause incomplete');
  });

  it('continues a restoration through a load of the group, which it marks', async () => {
    const { group, from } = await crashed();
    await group.reload(10);
    await restore(group, 20, [3]);
    await group.run(5, { lag: 0 });
    const timeline = await timelineOf(group, `from=${from}`);
    expect(rowOf(timeline).slice(1)).to.deep.equal([
      '5-92 pause estimate',
      '92-96 active orders-1',
    ]);
    // One task was restored while Headgate was down, and the other may have run all the time.
    expect(rowOf(timeline, '0_4').slice(1)).to.deep.equal([
      '5-60 pause incomplete',
      '60-71.5 unknown',
      '71.5-96 active orders-1',
    ]);
    expect(rowOf(timeline, '0_0').slice(1)).to.deep.equal([
      '60.5-71.5 unknown',
      '71.5-96 active orders-1',
    ]);
    expect(timeline.marks.at(-1)).to.include({ atMs: from + 71_000, kind: 'load' });
    await group.reload();
    expect(rowOf(await timelineOf(group, `from=${from}`))[1]).to.equal('5-92 pause estimate');
  });

  it('does not join a restoration after a load to a pause that had ended', async () => {
    const { group, from } = await crashed();
    await group.run(9, { lag: 0 });
    await group.reload(10);
    await restore(group, 10);
    await group.run(5, { lag: 0 });
    expect(rowOf(await timelineOf(group, `from=${from}`)).slice(1)).to.deep.equal([
      '5-62 pause estimate',
      '62-62.5 active orders-1',
      '62.5-80 unknown',
      '80-91 pause estimate',
      '91-95 active orders-1',
    ]);
  });

  describe('after several restarts of Headgate', () => {
    const loadsOf = ({ marks, startMs }: Timeline): number[] =>
      marks.filter(({ kind }) => kind === 'load').map(({ atMs }) => (atMs - startMs) / 1000);

    it('keeps an orderly stop, a kill and a failover', async () => {
      const { group, from } = await settled();
      await group.run(10);
      group.recorder.recordStop();
      await group.restart(15);
      await group.run(10);
      // The group changes, so the later restarts hide only the time since then.
      await group.join(3);
      await group.run(10, { lag: 0 });
      await group.restart(5);
      await group.run(10);
      await group.restart(10);
      await group.run(10);
      const timeline = await timelineOf(group, `from=${from}`);
      expect(loadsOf(timeline)).to.deep.equal([25, 50, 70]);
      expect(rowOf(timeline, '0_0')).to.deep.equal([
        '0-10 active orders-1',
        '10-27.5 unknown',
        '27.5-42.5 active orders-1',
        '42.5-52.5 unknown',
        '52.5-72.5 unknown',
        '72.5-80 active orders-1',
      ]);
    });

    it('keeps a restart that is followed by an orderly stop during a restoration', async () => {
      const { group, from } = await settled();
      group.recorder.recordStop();
      await group.restart(15);
      await group.run(100);
      await restore(group, 15, [0]);
      group.recorder.recordStop();
      await group.restart(5);
      const timeline = await timelineOf(group, `from=${from}`);
      expect(loadsOf(timeline)).to.deep.equal([15, 135]);
      expect(rowOf(timeline)).to.include('0-17.5 unknown');
    });

    it('shows the time after a load as unknown until the members are heard', async () => {
      const { group, from } = await settled();
      group.recorder.recordStop();
      await group.restart(15);
      await group.harness.clock.advance(8_000);
      const row = async () => rowOf(await timelineOf(group, `from=${from}`)).at(-1);
      expect(await row()).to.equal('0-23 unknown');
      await group.run(10);
      expect(await row()).to.equal('25.5-33 active orders-2');
    });

    it('draws no downtime as active in a long series of crashes', async () => {
      const { group, from } = await settled();
      for (let crash = 0; crash < 110; crash++) {
        await group.restart(5);
        await group.run(3);
      }
      const parts = partsOf(await timelineOf(group, `from=${from}`));
      const active = parts.filter(({ kind, endMs }) => kind === 'active' && endMs > from);
      expect(active.map(({ startMs, endMs }) => endMs - startMs)).to.deep.equal([500]);
    });

    it('reads the loads that an earlier release recorded only when it stopped', async () => {
      const { group, from } = await settled();
      for (const seconds of [60, 60]) {
        await group.run(seconds);
        group.recorder.recordStop();
        await group.restart(18);
      }
      await group.run(10);
      const earlier = group.entries.filter(
        ({ cause }) => cause !== 'coordinator loaded' && cause !== 'members heard',
      );
      group.entries.splice(0, Infinity, ...earlier);
      expect(rowOf(await timelineOf(group, `from=${from}`))).to.deep.equal([
        '0-60 active orders-2',
        '60-78 unknown',
        '78-138 active orders-2',
        '138-156 unknown',
        '156-166 active orders-2',
      ]);
    });
  });

  describe('after an orderly stop of Headgate', () => {
    async function restart(group: RecordedGroup): Promise<void> {
      group.recorder.recordStop();
      await group.restart(18);
    }

    it('shows only the downtime of each restart as unknown', async () => {
      const { group, from } = await settled();
      for (const seconds of [420, 60]) {
        await group.run(seconds);
        await restart(group);
      }
      await group.run(10);
      const timeline = await timelineOf(group, `from=${from}`);
      expect(rowOf(timeline)).to.deep.equal([
        '0-420 active orders-2',
        '420-440.5 unknown',
        '440.5-498 active orders-2',
        '498-518.5 unknown',
        '518.5-526 active orders-2',
      ]);
      expect(timeline.marks.map(({ kind, atMs }) => [kind, atMs - from])).to.deep.equal([
        ['load', 438_000],
        ['load', 516_000],
      ]);
    });

    it('still shows the time before an earlier crash as unknown', async () => {
      const { group, from } = await settled();
      await group.run(30);
      await group.restart(5);
      await group.run(30);
      await restart(group);
      expect(rowOf(await timelineOf(group, `from=${from}`))).to.deep.equal([
        '0-37.5 unknown',
        '37.5-65 active orders-2',
        '65-83 unknown',
      ]);
    });

    it('does not show the task of a silent owner as running until the stop', async () => {
      const { group, from } = await settled();
      group.members.delete(2);
      await group.run(20);
      await restart(group);
      expect(rowOf(await timelineOf(group, `from=${from}`))).to.deep.equal(['0-38 unknown']);
    });

    it('does not take the entry that records its silence for a sign that it ran', async () => {
      const { group, from } = await settled();
      group.followWaits();
      await group.join(3);
      group.members.delete(2);
      await group.run(2);
      const decidedAtMs = group.entries.findLast(({ cause }) => cause !== 'waits changed')?.atMs;
      await group.run(20);
      expect(group.entries.at(-1)?.cause).to.equal('waits changed');
      await restart(group);
      const { rows } = await timelineOf(group, `from=${from}`);
      const unknown = rows.map(({ parts }) => parts.findLast(({ kind }) => kind === 'unknown'));
      expect(unknown.map((part) => part?.startMs)).to.deep.equal(rows.map(() => decidedAtMs));
    });

    it('does not show a restoration that the journal lacks as running', async () => {
      const { group, from } = await settled();
      await group.run(100);
      await restore(group, 5, [0]);
      await restart(group);
      expect(rowOf(await timelineOf(group, `from=${from}`), '0_0')).to.deep.equal([
        '0-123 unknown',
      ]);
    });
  });

  it('gives the threads of a crashed process one cause', async () => {
    const { group } = await settled();
    for (const n of [3, 4]) {
      group.clientIds.set(n, `orders-3-StreamThread-${n - 2}-consumer`);
      await group.join(n, { processId: 'p3' });
    }
    await group.run(20, { lag: 0 });
    const from = group.harness.clock.nowMs();
    await group.run(1);
    for (const n of [3, 4]) {
      expect(group.members.get(n)?.assigned.active).not.to.be.empty;
      group.members.delete(n);
    }
    await group.run(60, { lag: 0 });
    const { rows } = await timelineOf(group, `from=${from}`);
    const long = rows
      .flatMap(({ parts }) => parts)
      .filter(({ kind, startMs, endMs }) => kind === 'pause' && endMs - startMs > 40_000);
    expect(long.map(({ reasons }) => reasons[0])).to.deep.equal(
      Array(3).fill('orders-3 missed its session timeout (45 s)'),
    );
  });

  it('shows the warm-up of a drain, and names the drain that did not finish', async () => {
    const { group, from } = await settled();
    const selectors = [{ kind: 'clientId', value: 'orders-2' }] as const;
    await group.harness.settle(group.harness.router.drains.start({ groupId: 'g', selectors }));
    await group.run(20, { lag: 19_000 });
    await group.stop(2);
    await group.run(10, { lag: 0 });
    const timeline = await timelineOf(group, `from=${from}`);
    const [, warmup, pause] = partsOf(timeline);
    expect(warmup).to.include({ kind: 'warmup', process: 'orders-1' });
    expect(warmup?.reasons[0]).to.include('because a drain of process');
    expect(pause?.reasons[0]).to.include('left the group while it was draining');
    expect(timeline.marks.map(({ kind }) => kind)).to.deep.equal(['drain', 'removal']);
  });

  it('shows the restart of a static member, which has no rebalance', async () => {
    const { group, from } = await settled({ instanceId: 'second' });
    await group.run(5);
    await group.stop(2, { memberEpoch: -2, instanceId: 'second' });
    await group.run(10);
    expect(rowOf(await timelineOf(group, `from=${from}`))).to.deep.equal([
      '0-5 active second',
      '5-15 pause open',
    ]);
    await group.join(2, { instanceId: 'second' });
    await group.run(10, { lag: 0 });
    const timeline = await timelineOf(group, `from=${from}`);
    expect(partsOf(timeline).map(({ kind }) => kind)).to.deep.equal(['active', 'pause', 'active']);
    expect(partsOf(timeline)[1]?.reasons[0]).to.match(/second.* temporarily/);
    expect(timeline.marks.map(({ kind }) => kind)).to.deep.equal(['removal', 'join']);
  });

  it('shows a stopped application as paused, also in a later period', async () => {
    const { group, from } = await settled();
    await group.stop(2);
    await group.stop(1);
    await group.run(30);
    expect(rowOf(await timelineOf(group, `from=${from + 10_000}`))).to.deep.equal([
      '0-20 pause open',
    ]);
  });

  it('shows the absence of a static member as a pause after a failover', async () => {
    const { group, from } = await settled({ instanceId: 'second' });
    await group.run(5);
    await group.stop(2, { memberEpoch: -2, instanceId: 'second' });
    group.recorder = group.newRecorder();
    await group.run(10);
    expect(rowOf(await timelineOf(group, `from=${from}`))[1]).to.equal('5-15 pause open');
    await group.join(2, { instanceId: 'second' });
    await group.run(10, { lag: 0 });
    expect(rowOf(await timelineOf(group, `from=${from}`))).to.deep.equal([
      '0-5 active second',
      '5-15 pause incomplete',
      '15-25 active second',
    ]);
  });

  it('joins a missing topic and the crash that follows into one pause with both causes', async () => {
    const { group, from } = await settled();
    group.harness.topics.set('in', 0);
    await group.run(20);
    group.harness.topics.set('in', 6);
    while (group.members.get(2)?.assigned.active.length === 0) await group.run(1);
    const task = `0_${group.members.get(2)?.assigned.active[0]?.partitions[0]}`;
    group.members.delete(2);
    await group.run(60, { lag: 0 });
    const [before, pause, after] = partsOf(await timelineOf(group, `from=${from}`), task);
    expect(pause).to.include({ kind: 'pause', startMs: before?.endMs, endMs: after?.startMs });
    expect(pause?.reasons[0]).to.match(/NotReady.*, and then orders-2 missed its session/);
  });

  it('does not take a change during the read of the journal for a lost entry', async () => {
    const { group, from } = await settled();
    await group.run(5);
    const timeline = await timelineOf(group, `from=${from}`, undefined, async () => {
      if (group.members.has(2)) await group.stop(2);
    });
    expect(rowOf(timeline)).to.deep.equal(['0-5 active orders-2', '5-5 pause open']);
  });

  it('shows neither a pause nor a removal for a leave that was ignored', async () => {
    const { group, from } = await settled({ instanceId: 'second' });
    await group.run(5);
    // Member 3 lends its connection to the leave of member 2.
    group.members.set(3, group.members.get(2) ?? expect.fail());
    await group.stop(3);
    expect(group.entries.at(-1)?.because[0]).to.include('Ignored a leave');
    await group.run(5);
    const timeline = await timelineOf(group, `from=${from}`);
    expect([rowOf(timeline), timeline.marks]).to.deep.equal([['0-10 active second'], []]);
  });

  it('covers each row of a random history exactly once, without unknown time', async () => {
    for (let seed = 1; seed <= 10; seed++) {
      const random = new SeededRandom(seed);
      const { group } = await settled({ warmups: random.below(3) });
      for (let step = 0; step < 12; step++) {
        const [n, action] = [2 + random.below(2), random.below(3)];
        const instanceId = n === 3 ? 'third' : null;
        if (action === 0 || !group.members.has(n)) await group.join(n, { instanceId });
        else if (action === 1) group.members.delete(n);
        else await group.stop(n, { memberEpoch: instanceId ? -2 : -1, instanceId });
        if (random.below(6) === 0) group.harness.topics.set('in', 0);
        await group.run(1 + random.below(8), { lag: 0 });
        group.harness.topics.set('in', 6);
      }
      await group.run(60, { lag: 0 });
      for (const { task, parts } of (await timelineOf(group)).rows) {
        const bars = parts.filter(({ kind }) => kind === 'active' || kind === 'pause');
        const starts = [
          ...bars.slice(1).map(({ startMs }) => startMs),
          group.harness.clock.nowMs(),
        ];
        expect(
          bars.map(({ endMs }) => endMs),
          `seed ${seed}, task ${task}`,
        ).to.deep.equal(starts);
      }
    }
  });

  it('names a process in its marks and reasons as in its bars, if instances share a client id', async () => {
    const group = await RecordedGroup.start({ numWarmupReplicas: 0 });
    for (const n of [1, 2]) {
      group.clientIds.set(n, 'svc-StreamThread-1-consumer');
      await group.join(n);
      await group.run(5);
    }
    await group.stop(2);
    await group.run(5);
    await group.stop(1);
    const timeline = await timelineOf(group);
    expect(timeline.marks.map(({ text }) => text)).to.deep.equal([
      'svc#p1-t1 joined the group',
      'svc#p2-t1 joined the group',
      'svc#p2-t1 left the group',
      'svc#p1-t1 left the group',
    ]);
    const [bar, pause] = partsOf(timeline, '0_0');
    expect(bar?.process).to.equal('svc#p1');
    expect(bar?.reasons).to.include('svc#p1-t1 was assigned task 0_0');
    expect(pause?.reasons[0]).to.equal('svc#p1 left the group');
    expect(JSON.stringify(timeline)).not.to.include('svc-t1');
  });

  it('rejects a rebalance that the journal does not have', async () => {
    const { group, from } = await settled();
    const error = await timelineOf(group, `rebalance=${from - 1}`).catch((cause) => cause);
    expect(error).to.include({ status: 400 });
    expect(error.message).to.include('expected the start of one of the group');
  });

  it('gives the threads of a process one mark', async () => {
    const { group, from } = await settled();
    for (const n of [3, 4]) await group.join(n, { processId: 'p3' });
    await group.harness.clock.advance(1000);
    const { marks } = await timelineOf(group, `from=${from}`);
    expect(marks.map(({ text }) => text)).to.deep.equal([
      'orders-3-t1 joined the group; 1 other thread followed',
    ]);
  });

  it('shows the time without an owner as a lower bound in entries without a list', async () => {
    const { group, from } = await crashed();
    await group.run(9, { lag: 0 });
    for (const event of group.entries.flatMap(({ events = [] }) => events))
      Reflect.deleteProperty(event, 'longestPauses');
    expect(rowOf(await timelineOf(group, `from=${from}`))).to.deep.equal([
      '0-5 active orders-2',
      '5-50 unknown',
      '50-50 pause incomplete',
      '50-70 active orders-1',
    ]);
  });

  it('shows pruned and lost entries as unknown, and an empty journal as a sentence', async () => {
    const { group, from } = await crashed();
    await group.run(9, { lag: 0 });
    const query = `from=${from}`;
    expect(rowOf(await timelineOf(group, query, from + 2_000), '0_0')).to.deep.equal([
      '0-2 unknown',
      '2-70 active orders-1',
    ]);
    for (const [period, prunedAtMs] of [
      [query, from + 69_000],
      [`${query}&to=${from + 1_000}`, from + 2_000],
      [`rebalance=${from}`, from + 2_000],
    ] as const)
      expect((await timelineOf(group, period, prunedAtMs)).notice).to.include('pruned');
    const removal = group.entries.findIndex(({ cause }) => cause === 'session expired');
    group.entries.splice(removal, 1);
    expect(rowOf(await timelineOf(group, query), '0_0')).to.deep.equal([
      '0-50 unknown',
      '50-70 active orders-1',
    ]);
    group.entries.length = removal;
    expect(rowOf(await timelineOf(group, query))).to.deep.equal(['0-70 unknown']);
    group.entries.length = 0;
    expect((await timelineOf(group)).notice).to.include('never kept');
  });

  it('stores the longest pauses of a large group, and lists those tasks first', async () => {
    const { group, from } = await settled({ tasks: 1_000, warmups: 500 });
    await group.stop(2);
    await group.run(1);
    await restore(group, 10, [777]);
    await group.run(5, { lag: 0 });
    const event = group.entries.at(-1)?.events?.find((each) => each.type === 'pauseMeasured');
    expect(event?.pause.tasks).to.equal(500);
    expect(event?.longestPauses).to.have.length(LONGEST_PAUSES_MAX);
    const pageOf = (page: number) => timelineOf(group, `from=${from}&page=${page}`);
    expect((await pageOf(1)).rows[0]?.task).to.equal('0_777');
    const pausedOn = async (page: number) =>
      (await pageOf(page)).rows.filter(({ parts }) => parts.some(({ kind }) => kind === 'pause'))
        .length;
    expect([await pausedOn(10), await pausedOn(11)]).to.deep.equal([50, 0]);
    expect(await pageOf(99)).to.deep.equal(await pageOf(20));
    const tasksWith = async (task: string) =>
      (await timelineOf(group, `from=${from}&task=${task}`)).rows.map((row) => row.task);
    const first = await tasksWith('0_777');
    expect(first).to.have.length(50);
    expect(await tasksWith('0_1')).to.deep.equal([...first, '0_1']);
    expect(await tasksWith('7_7')).to.deep.equal(first);
  });

  it('bounds the row of a task that keeps moving', async () => {
    const { group } = await settled({ warmups: 0 });
    for (let round = 0; round < 40; round++) {
      await group.stop(2);
      await group.run(2);
      await group.join(2);
      await group.run(3);
    }
    const parts = partsOf(await timelineOf(group));
    expect(parts.length).to.be.below(105);
    expect(parts[0]?.reasons[0]).to.include('Choose a shorter period');
  });

  it('builds one timeline at a time, and none whose client has gone', async () => {
    const dependencies = dependenciesOf((await settled()).group);
    let reads = 0;
    // The first build never gets its entries.
    const read: typeof dependencies.journal.read = (groupId, options) => {
      reads++;
      return groupId === 'g' ? dependencies.journal.read(groupId, options) : new Promise(() => {});
    };
    const views = new HistoryViews(
      { ...dependencies, journal: { ...dependencies.journal, read } },
      requestSlicer,
    );
    const query = parseQuery(TIMELINE_QUERY, new URLSearchParams()) as TimelineQuery;
    const client = new AbortController();
    const abandoned = ['blocked', 'g'].map((groupId) =>
      views.timeline(groupId, query, requestSlicer.until(client.signal)).catch((reason) => reason),
    );
    const next = views.timeline('g', query);
    for (let turn = 0; turn < 10; turn++) await requestSlicer.turn();
    expect(reads).to.equal(1);
    client.abort('gone');
    expect(await Promise.all(abandoned)).to.deep.equal(['gone', 'gone']);
    expect((await next).rows).to.have.length(6);
    expect(reads).to.equal(2);
    views.close();
  });

  for (const query of [
    'from=yesterday',
    'to=-1',
    'from=2&to=1',
    'from=9999999999999',
    'minutes=0',
    'rebalance=9999999999999',
    'page=0',
  ])
    it(`rejects ${query}, and names the parameter`, async () => {
      const error = await timelineOf((await settled()).group, query).catch((cause) => cause);
      expect(error).to.include({ status: 400 });
      expect(error.message).to.include(`Invalid ${query.split('=')[0]} `);
    });
});
