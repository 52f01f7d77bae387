import { expect } from 'chai';
import { lagSummary } from '../../src/admin/api/views/lag.ts';
import { NO_COMMIT } from '../../src/lag/ports.ts';
import type { Progress, TaskLag } from '../../src/lag/types.ts';
import { fc } from '../support/fast-check.ts';
import { Simulation } from './simulation.ts';

const PHASES = [0, 1, 7, 14, 16, 22, 29];
const progressIn = (seen: readonly TaskLag[]) => [...new Set(seen.map((task) => task.progress))];
const secondsTo = (progress: Progress, seen: readonly TaskLag[]) =>
  seen.findIndex((task) => task.progress === progress);
const expectNoWarning = (seen: readonly TaskLag[]) => {
  expect(progressIn(seen)).not.to.include('stalled').and.not.to.include('fallingBehind');
};

describe('the progress of a task', () => {
  it('is not keeping up while records wait in a group without members', async () => {
    const simulation = new Simulation();
    await simulation.run(
      120,
      simulation.application(() => 10, { commitEvery: 1 }),
    );
    simulation.changeGroup({ state: 'Empty' });
    simulation.partition().end += 5_000;
    await simulation.run(16);
    expect(simulation.task).to.include({ progress: 'stopped', processingRate: 0, catchUpMs: null });
    await simulation.run(90);
    expect(simulation.task.progress).to.equal('stalled');
  });

  it('is never a warning for an application that keeps up, whatever its input', async () => {
    const segment = fc.record({
      seconds: fc.integer({ min: 1, max: 100 }),
      kind: fc.constantFrom('idle', 'steady', 'burst', 'marker'),
      size: fc.constantFrom(1, 7, 100, 100_000),
    });
    const settings = fc.record({
      commitEvery: fc.constantFrom(1, 10, 30, 31, 35),
      phase: fc.nat(34),
      intervalMs: fc.constantFrom(2_000, 6_000, 15_000, 30_000),
      mayRead: fc.boolean(),
    });
    const segments = fc.array(segment, { minLength: 3, maxLength: 8 });
    await fc.assert(
      fc.property(segments, settings, async (input, { intervalMs, mayRead, ...commits }) => {
        const simulation = Object.assign(new Simulation(), { intervalMs, mayRead });
        const partition = simulation.partition();
        let position = 0;
        for (const { seconds, kind, size } of input) {
          if (kind === 'marker') partition.appendNonRecords(mayRead ? size : 1);
          if (kind === 'burst') partition.end += size;
          const seen = await simulation.run(seconds, (second) => {
            // This application commits only if it has processed a record.
            if (partition.firstRecord(position) < partition.end) position = partition.end;
            if ((second + commits.phase) % commits.commitEvery === 0)
              partition.committed = position;
            if (kind === 'steady') partition.end += size;
          });
          expectNoWarning(seen);
        }
      }),
      { numRuns: 15 },
    );
  });

  it('has no negative figure, however the offsets move', async () => {
    const step = fc.record({
      committed: fc.integer({ min: NO_COMMIT, max: 50 }),
      end: fc.nat(50),
      failure: fc.constantFrom(undefined, undefined, undefined, { reason: 'down' }),
    });
    await fc.assert(
      fc.property(fc.array(step, { minLength: 5, maxLength: 30 }), async (steps) => {
        const simulation = new Simulation();
        for (const offsets of steps) {
          Object.assign(simulation.partition(), offsets);
          simulation.second += 14;
          await simulation.run(1);
          const { records, inputRate, processingRate, behindMs, catchUpMs } = simulation.task;
          for (const figure of [records, inputRate, processingRate, behindMs, catchUpMs])
            expect(figure ?? 0).to.be.within(0, Number.MAX_SAFE_INTEGER);
        }
      }),
      { numRuns: 15 },
    );
  });

  it('has steady rates between commits', async () => {
    const simulation = new Simulation();
    const seen = await simulation.run(
      400,
      simulation.application(() => 100, { commitEvery: 31 }),
    );
    for (const task of seen.slice(60)) {
      expect(task).to.include({ progress: 'keepingUp', inputRate: 100, processingRate: 100 });
      expect(task.behindMs).to.be.at.most(32_000);
    }
  });

  for (const mayRead of [true, false]) {
    it(`is stalled within two minutes, again and again, ${mayRead ? 'with' : 'without'} READ`, async () => {
      for (const phase of [0, 7, 16]) {
        const simulation = Object.assign(new Simulation(), { mayRead });
        for (const _ of [1, 2]) {
          await simulation.run(
            90 + phase,
            simulation.application(() => 5, { phase }),
          );
          expect(simulation.task.progress).to.equal('keepingUp');
          const seen = await simulation.run(200, () => {
            simulation.partition().end += 5;
          });
          const first = secondsTo('stalled', seen);
          expect(first).to.be.within(40, 110);
          expect(progressIn(seen.slice(first))).to.deep.equal(['stalled']);
          expect(simulation.sample).to.include({
            processingRate: 0,
            catchUpMs: null,
          });
          expect(simulation.task.behindMs).to.be.within(185_000, 232_000);
        }
      }
    });
  }

  it('shows no processing once it has missed a commit, even before it is stalled', async () => {
    for (const commitEvery of [1, 10, 30]) {
      const simulation = new Simulation();
      await simulation.run(
        121,
        simulation.application(() => 100, { commitEvery }),
      );
      const seen = await simulation.run(100, () => {
        simulation.partition().end += 100;
      });
      const first = secondsTo('stalled', seen);
      for (const task of seen.slice(first - 15, first))
        expect(task).to.include({ progress: 'keepingUp', processingRate: 0, catchUpMs: null });
    }
  });

  it('is stalled by a single record, which is looked for once', async () => {
    const simulation = new Simulation();
    await simulation.run(16);
    simulation.partition().end++;
    expect(secondsTo('stalled', await simulation.run(200))).to.be.within(70, 90);
    expect(simulation.calls.filter((call) => call === 'find')).to.have.length(1);
    expect(simulation.task.progressSinceMs).to.equal(simulation.clock.nowMs() - 186_000);
  });

  it('is idle behind aborted records or a deleted range', async () => {
    for (const cause of ['aborted', 'deleted']) {
      const simulation = new Simulation();
      const partition = simulation.partition();
      await simulation.run(1);
      if (cause === 'aborted') partition.appendNonRecords(500);
      else Object.assign(partition, { start: 500, end: 500 });
      expectNoWarning(await simulation.run(200));
      const [records, waiting] = cause === 'aborted' ? [500, 'skipped'] : [0, 'none'];
      expect(simulation.task, cause).to.include({ progress: 'idle', records, behindMs: 0 });
      expect(simulation.task.partitions[0]?.waiting).to.equal(waiting);
      expect(simulation.sample.deletedRecords).to.equal(500 - records);
      partition.end++;
      expect(secondsTo('stalled', await simulation.run(120)), cause).to.be.within(55, 95);
    }
  });

  it('is blocked behind a lasting transaction, and learns no commit interval from it', async () => {
    const simulation = new Simulation();
    const partition = simulation.partition();
    for (const _ of [1, 2, 3]) {
      await simulation.run(20);
      const openFrom = partition.end;
      partition.openFrom = openFrom;
      const seen = await simulation.run(300, () => {
        partition.end += 100;
      });
      expect(secondsTo('stalled', seen)).to.be.within(70, 105);
      const { task } = simulation;
      expect(task).to.include({ isBlocked: true, processingRate: 0, workRecords: 0 });
      expect(task.blockedRecords).to.equal(task.records);
      expect(task.behindMs).to.be.within(270_000, 315_000);
      expect(task.partitions[0]).to.include({ waiting: 'blocked', blockedFromOffset: openFrom });
      Object.assign(partition, { openFrom: undefined, committed: partition.end });
    }
    await simulation.run(20);
    partition.end++;
    expect(secondsTo('stalled', await simulation.run(120))).to.be.within(70, 90);
  });

  it('is stalled, not blocked, if it hangs after a commit beyond an open transaction', async () => {
    const simulation = new Simulation();
    Object.assign(simulation.partition(), { openFrom: 10, committed: 50, end: 80 });
    await simulation.run(100);
    expect(simulation.task).to.include({ progress: 'stalled', isBlocked: false, workRecords: 30 });
  });

  it('stays stalled through a short gap, and is unknown in a long one', async () => {
    const simulation = new Simulation();
    const partition = simulation.partition();
    partition.end = 5;
    await simulation.run(100);
    partition.failure = { reason: 'no leader' };
    const gap = await simulation.run(30);
    expect(simulation.task.records).to.equal(null);
    partition.failure = undefined;
    expect(progressIn([...gap, ...(await simulation.run(60))])).to.deep.equal(['stalled']);
    partition.failure = { reason: 'no leader' };
    expect(secondsTo('unknown', await simulation.run(100))).to.be.within(60, 75);
  });

  it('is unknown if a backlog that does not grow cannot be read', async () => {
    const simulation = Object.assign(new Simulation(), { mayRead: false });
    simulation.partition().appendNonRecords(500);
    expectNoWarning(await simulation.run(200));
    expect(simulation.task).to.include({ progress: 'unknown', records: 500, behindMs: null });
  });

  it('is falling behind within two minutes of an overload, and then catches up', async () => {
    for (const [commitEvery, phase] of [[1, 0], ...PHASES.map((each) => [30, each])]) {
      const simulation = new Simulation();
      let rate = 50;
      const step = simulation.application(() => rate, { capacity: 100, commitEvery, phase });
      await simulation.run(65, step);
      rate = 200;
      const seen = await simulation.run(200, step);
      const first = secondsTo('fallingBehind', seen);
      expect(first).to.be.within(45, 115);
      expect(progressIn(seen.slice(first))).to.deep.equal(['fallingBehind']);
      expect(simulation.task).to.include({ inputRate: 200, processingRate: 100, catchUpMs: null });
      rate = 0;
      await simulation.run(100, step);
      expect(simulation.task.progress).to.equal('catchingUp');
      expect(simulation.task.catchUpMs).to.be.within(90_000, 150_000);
    }
  });

  it('is not a warning while a large burst is worked off', async () => {
    for (const phase of PHASES) {
      const simulation = new Simulation();
      const input = (second: number) => (second >= 70 && second < 80 ? 2_000 : 10);
      const seen = await simulation.run(
        260,
        simulation.application(input, { capacity: 100, phase }),
      );
      expectNoWarning(seen);
      expect(simulation.task.progress).to.equal('catchingUp');
    }
  });

  it('adapts to a commit interval that the group has shown twice', async () => {
    const simulation = new Simulation();
    const step = simulation.application(() => 5, { commitEvery: 180 });
    expect(progressIn(await simulation.run(365, step))).to.include('stalled');
    expectNoWarning(await simulation.run(600, step));
  });

  it('excuses the records that predate a lasting assignment if there is no commit', async () => {
    const simulation = new Simulation();
    simulation.createTopic('in', 1, NO_COMMIT);
    Object.assign(simulation.partition(), { start: 10, end: 100 });
    simulation.changeGroup({ state: 'Assigning' });
    await simulation.run(2);
    simulation.partition().end += 20;
    simulation.changeGroup({ state: 'Stable' });
    await simulation.run(1);
    expectNoWarning(await simulation.run(200));
    expect(simulation.task).to.include({ progress: 'neverCommitted', records: 110 });
    expect(simulation.sample).to.include({ uncommittedPartitions: 1, behindMs: null });
    simulation.partition().end++;
    expect(secondsTo('stalled', await simulation.run(100))).to.be.within(70, 90);
  });

  it('is stalled if each new owner stays until its session expires, and never commits', async () => {
    const simulation = new Simulation();
    simulation.createTopic('in', 1, NO_COMMIT);
    const seen = await simulation.run(300, (second) => {
      simulation.partition().end += 2;
      simulation.changeGroup({ groupEpoch: 6 + Math.floor(second / 45) });
    });
    expect(progressIn(seen.slice(180))).to.deep.equal(['stalled']);
  });

  it('is stalled if a member that never commits keeps rejoining', async () => {
    const simulation = new Simulation();
    simulation.createTopic('in', 1, NO_COMMIT);
    await simulation.run(3);
    simulation.partition().end += 20;
    const seen = await simulation.run(150, (second) => {
      const state = second % 8 < 3 ? 'Empty' : 'Stable';
      simulation.changeGroup({ state, groupEpoch: 6 + Math.floor(second / 8) });
    });
    expect(progressIn(seen.slice(95))).to.deep.equal(['stalled']);
  });
});

describe('the time behind', () => {
  it('is only the time for which a bulk load from before the first sample was seen to wait', async () => {
    const simulation = new Simulation();
    simulation.partition().end = 15_000;
    await simulation.run(
      91,
      simulation.application(() => 1, { capacity: 35 }),
    );
    for (const lag of [simulation.task, simulation.sample, lagSummary(simulation.sampler, 'g').lag])
      expect(lag).to.include({ behindMs: 90_000, isBehindMsLowerBound: true });
  });

  it('is measured again once the older records are processed', async () => {
    const simulation = new Simulation();
    simulation.partition().end = 15_000;
    await simulation.run(
      260,
      simulation.application(() => 1, { capacity: 100 }),
    );
    expect(simulation.task.behindMs).to.be.at.most(30_000);
    for (const lag of [simulation.task, simulation.sample])
      expect(lag).not.to.have.property('isBehindMsLowerBound');
  });

  for (const [name, input] of [
    ['steady', () => 200],
    ['dwindling', (second: number) => (second < 300 ? 2_000 : 1)],
    ['growing', (second: number) => second],
  ] as const) {
    it(`stays close below the true age during a long overload with ${name} input`, async () => {
      const simulation = new Simulation();
      const partition = simulation.partition();
      const step = simulation.application(input, { capacity: 100 });
      const ends: number[] = [];
      const agesMs: number[] = [];
      const seen = await simulation.run(3_600, (second) => {
        step(second);
        ends.push(partition.end);
        agesMs.push(1_000 * (second - ends.findIndex((end) => end > partition.committed)));
      });
      for (let second = 900; second < seen.length; second += 15) {
        const ageMs = agesMs[second] as number;
        expect(seen[second]).to.include({ isBehindMsLowerBound: true });
        expect(seen[second]?.behindMs).to.be.within(0.8 * ageMs - 15_000, ageMs);
      }
    });
  }

  it('stays close below the true age while an application catches up after an outage', async () => {
    const simulation = new Simulation();
    const partition = simulation.partition();
    const step = simulation.application(() => 100, { capacity: 200 });
    await simulation.run(120, step);
    await simulation.run(3_600, () => {
      partition.end += 100;
    });
    await simulation.run(60, step);
    for (let minute = 0; minute < 20; minute++) {
      await simulation.run(60, step);
      const ageMs = 10 * (partition.end - partition.committed);
      expect(simulation.task.behindMs).to.be.within(0.75 * ageMs, ageMs + 30_000);
    }
  });

  it('does not date the records of a truncated partition from before the truncation', async () => {
    const simulation = new Simulation();
    simulation.partition().end = 1_000;
    await simulation.run(300);
    simulation.partition().end = 10;
    await simulation.run(31);
    expect(simulation.task).to.include({ behindMs: 30_000, isBehindMsLowerBound: true });
  });
});
