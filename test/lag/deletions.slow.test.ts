import { expect } from 'chai';
import { NO_COMMIT } from '../../src/lag/ports.ts';
import { withUncountedRecords } from '../../src/lag/uncounted-records.ts';
import { fc } from '../support/fast-check.ts';
import { subtopology, topology } from '../support/machines/topology-samples.ts';
import { classicGroup, Simulation, stableGroup } from './simulation.ts';

const rangesOf = ({ sampler }: Simulation, groupId = 'g') =>
  sampler
    .total(groupId)
    ?.deletions?.ranges.map(
      (each) => `${each.topic}-${each.partition} ${each.firstOffset}..${each.lastOffset}`,
    ) ?? [];

/** A consumer that continues at the log's start, and counts what it has missed. */
function consumer(simulation: Simulation, input: number, capacity: number, commitEvery: number) {
  const partition = simulation.partition();
  let position = partition.committed;
  const state = {
    missed: 0,
    step(second: number) {
      state.missed += Math.max(0, partition.start - position);
      position = Math.min(partition.end, Math.max(position, partition.start) + capacity);
      if (second % commitEvery === 0) partition.committed = position;
      partition.end += input;
    },
  };
  return state;
}

async function stopped(records: number, seconds = 100): Promise<Simulation> {
  const simulation = new Simulation();
  simulation.changeGroup({ state: 'Empty' });
  Object.assign(simulation.partition(), { committed: 100, end: 100 + records });
  await simulation.run(seconds);
  return simulation;
}

function repartitioned(): Simulation {
  const simulation = new Simulation();
  const topic = { name: 'in', partitions: 0, replicationFactor: 0, topicConfigs: [] };
  const own = subtopology('0', { sourceTopics: [], repartitionSourceTopics: [topic] });
  simulation.changeGroup({ topology: topology(own) });
  return simulation;
}

describe('deleted input', () => {
  it('is reported for an hour, and leaves the lag of a stopped application', async () => {
    const simulation = await stopped(500);
    simulation.partition().start = 490;
    await simulation.run(15);
    expect(rangesOf(simulation)).to.deep.equal(['in-0 100..489']);
    expect(simulation.sample).to.include({ records: 110, workRecords: 110, deletedRecords: 390 });
    await simulation.run(3_580);
    expect(rangesOf(simulation)).to.have.length(1);
    await simulation.run(60);
    expect(simulation.sample).to.include({ deletions: undefined, deletedRecords: 390 });
    expect(simulation.journaled).to.deep.equal([390]);
  });

  it('makes the verdict on the affected tasks a warning', async () => {
    const simulation = await stopped(500);
    simulation.partition().start = 600;
    await simulation.run(15);
    const idle = { severity: 'ok', text: 'g is idle.' } as const;
    const verdictOn = (task: string) =>
      withUncountedRecords(idle, 'g', new Set([task]), simulation.sample);
    expect(verdictOn('0_0')).to.deep.equal({
      severity: 'warning',
      text: 'g is idle. However, up to 500 records may have been deleted unprocessed.',
    });
    expect(verdictOn('0_1')).to.deep.equal(idle);
  });

  it('is reported for a slow application, whenever it commits, and does not count as processed', async () => {
    const cases = [fc.constantFrom(1, 10, 30), fc.integer({ min: 70, max: 130 })] as const;
    const property = fc.property(...cases, async (commitEvery, seconds) => {
      const simulation = new Simulation();
      const [partition, app] = [simulation.partition(), consumer(simulation, 2, 5, commitEvery)];
      partition.end = 5_000;
      await simulation.run(seconds, app.step);
      partition.start = partition.end - 500;
      const seen = await simulation.run(60, app.step);
      expect(simulation.sample.deletedRecords).to.be.within(app.missed, app.missed + 5 * 45);
      expect(Math.max(...seen.map((task) => task.processingRate ?? 0))).to.be.below(10);
    });
    await fc.assert(property, { numRuns: 30 });
  });

  it('is reported if the application starts and commits before the next regular sample', async () => {
    const simulation = await stopped(500, 91);
    simulation.partition().start = 600;
    simulation.changeGroup({ state: 'Assigning' });
    await simulation.run(3);
    await simulation.run(60, consumer(simulation, 1, 100, 1).step);
    expect(rangesOf(simulation)).to.deep.equal(['in-0 100..599']);
  });

  describe('of a few records with old timestamps, during a short stop,', () => {
    /** Stops the application, appends the records, deletes them after a while, and starts it again. */
    async function backfill(stopAt: number, count: number, keptSeconds: number) {
      const simulation = new Simulation();
      const partition = Object.assign(simulation.partition(), { committed: NO_COMMIT });
      await simulation.run(stopAt);
      partition.committed = partition.end = 12;
      simulation.changeGroup({ state: 'Empty' });
      await simulation.run(2);
      partition.end += count;
      await simulation.run(keptSeconds);
      partition.start = partition.end;
      simulation.changeGroup({ state: 'Assigning' });
      await simulation.run(2);
      simulation.changeGroup({ state: 'Stable' });
      await simulation.run(30, consumer(simulation, 1, 100, 1).step);
      return rangesOf(simulation);
    }

    it('is reported wherever the samples fall, even before one has shown a commit', async () => {
      for (const stopAt of [5, 20, 27])
        for (const count of [3, 6, 20])
          for (const keptSeconds of [1, 10, 20, 30, 45, 60]) {
            const ranges = await backfill(stopAt, count, keptSeconds);
            const title = `${count} records, written at ${stopAt} s and kept for ${keptSeconds} s`;
            expect(ranges, title).to.deep.equal([`in-0 12..${11 + count}`]);
          }
    });

    it('is not confused with an aborted record and its marker', async () => {
      const simulation = await stopped(0);
      simulation.partition().appendNonRecords(2);
      simulation.partition().start = 102;
      await simulation.run(30);
      expect(rangesOf(simulation)).to.deep.equal([]);
    });

    for (const mayRead of [true, false]) {
      it(`is not confused with old markers that Headgate ${mayRead ? 'has' : 'may not'} read`, async () => {
        const simulation = await stopped(0);
        simulation.mayRead = mayRead;
        simulation.partition().appendNonRecords(6);
        await simulation.run(120);
        simulation.partition().start = 106;
        await simulation.run(30);
        expect(rangesOf(simulation)).to.deep.equal([]);
      });
    }

    it('is not confused with markers that had expired before the first sample', async () => {
      const simulation = await stopped(6, 0);
      simulation.partition().start = 106;
      await simulation.run(60);
      expect(rangesOf(simulation)).to.deep.equal([]);
    });
  });

  it('is reported for a classic group, and if it preceded the first sample', async () => {
    const simulation = new Simulation();
    simulation.classicGroups.set('c', classicGroup('c', ['in']));
    Object.assign(simulation.partition(), { committed: 10, start: 90, end: 90 });
    await simulation.run(16);
    expect(rangesOf(simulation, 'c')).to.deep.equal(['in-0 10..89']);
  });

  it('adds up continued deletions, and journals them when they double and when they end', async () => {
    const simulation = await stopped(10_000);
    for (let start = 200; start <= 700; start += 100) {
      simulation.partition().start = start;
      await simulation.run(300);
    }
    expect(rangesOf(simulation)).to.deep.equal(['in-0 100..699']);
    expect(simulation.sample.behindMs).to.be.above(1_800_000);
    await simulation.run(3_600);
    expect(simulation.journaled).to.deep.equal([100, 200, 400, 600]);
  });

  for (const [mayRead, expected] of [
    [true, ['in-0 100..102']],
    [false, []],
  ] as const) {
    it(`${mayRead ? 'counts' : 'ignores'} a few offsets among which ${mayRead ? 'a' : 'no'} record was seen`, async () => {
      const simulation = await stopped(20, 0);
      simulation.mayRead = mayRead;
      await simulation.run(100);
      simulation.partition().start = 103;
      await simulation.run(30);
      expect(rangesOf(simulation)).to.deep.equal(expected);
      simulation.partition().start = 109;
      await simulation.run(30);
      expect(rangesOf(simulation)).to.deep.equal(['in-0 100..108']);
    });
  }

  it('is reported without a commit if the records were seen waiting', async () => {
    const simulation = new Simulation();
    const partition = Object.assign(simulation.partition(), { committed: NO_COMMIT, end: 40 });
    await simulation.run(60);
    partition.end = 100;
    await simulation.run(120);
    partition.start = 100;
    await simulation.run(15);
    expect(rangesOf(simulation)).to.deep.equal(['in-0 40..99']);
  });

  for (const isRecreated of [true, false]) {
    it(`is ${isRecreated ? 'reported if a topic is created again' : 'not reported if a topic was only hidden'}`, async () => {
      const simulation = await stopped(500);
      const hidden = [...simulation.topics];
      simulation.topics.clear();
      await simulation.run(30);
      if (isRecreated) simulation.createTopic('in', 1, NO_COMMIT);
      else for (const [name, topic] of hidden) simulation.topics.set(name, topic);
      await simulation.run(30);
      expect(rangesOf(simulation)).to.deep.equal(isRecreated ? ['in-0 100..599'] : []);
    });
  }

  it('is reported in a partition without a commit, of a topic that is read from its start', async () => {
    const simulation = new Simulation(2);
    const first = Object.assign(simulation.partition(0), { committed: NO_COMMIT, end: 5_000 });
    const second = Object.assign(simulation.partition(1), { committed: NO_COMMIT });
    await simulation.run(20);
    first.committed = 1_000;
    await simulation.run(60);
    second.end = 4_500;
    await simulation.run(30);
    second.start = 4_500;
    await simulation.run(15);
    expect(rangesOf(simulation)).to.deep.equal(['in-1 0..4499']);
  });

  it('is reported once if the offsets show a new topic before the metadata does', async () => {
    const simulation = await stopped(500);
    Object.assign(simulation.partition(), { committed: NO_COMMIT, end: 200 });
    await simulation.run(15);
    simulation.createTopic('in', 1, NO_COMMIT);
    await simulation.run(30);
    expect(rangesOf(simulation)).to.deep.equal(['in-0 100..599']);
  });

  for (const intervalMs of [15_000, 1_000]) {
    it(`omits the records of a new topic that is sampled before its id is known, every ${intervalMs} ms`, async () => {
      for (const waiting of [0, 10]) {
        const simulation = Object.assign(new Simulation(), { intervalMs });
        Object.assign(simulation.partition(), { committed: 24, end: 24 + waiting });
        await simulation.run(55);
        // The consumer has kept its position, and commits it in the new topic.
        simulation.partition().end = 60;
        await simulation.run(8);
        simulation.createTopic('in', 1);
        Object.assign(simulation.partition(), { committed: 60, end: 60 });
        await simulation.run(30);
        expect(rangesOf(simulation)).to.deep.equal(waiting === 0 ? [] : ['in-0 24..33']);
      }
    });
  }

  it('is reported if a repartition topic is created again, except in a reset', async () => {
    for (const state of ['Stable', 'Empty'] as const) {
      const simulation = repartitioned();
      simulation.changeGroup({ state });
      simulation.partition().end = 500;
      await simulation.run(100);
      simulation.createTopic('in', 1, NO_COMMIT);
      await simulation.run(30);
      expect(rangesOf(simulation)).to.deep.equal(state === 'Stable' ? ['in-0 0..499'] : []);
    }
  });

  it('is reported in a repartition topic if the gap outlasts a sample', async () => {
    const simulation = repartitioned();
    simulation.partition().end = 500;
    await simulation.run(100);
    simulation.partition().start = 400;
    await simulation.run(30);
    expect(rangesOf(simulation)).to.deep.equal(['in-0 0..399']);
  });

  it('takes at most 2,000 log starts in a round, and prefers the topic of a slow group', async () => {
    const simulation = new Simulation();
    const { source } = simulation;
    for (let index = 0; index < 6; index++) {
      simulation.createTopic(`idle${index}`, 1_000);
      simulation.groups.set(`idle${index}`, stableGroup(`idle${index}`, [`idle${index}`]));
    }
    const rounds: string[][] = [];
    const { logOffsets } = source;
    source.logOffsets = (position, topic, partitions) => {
      if (position === 'start') rounds.at(-1)?.push(topic);
      return logOffsets(position, topic, partitions);
    };
    simulation.partition().end = 5_000;
    const app = consumer(simulation, 0, 5, 1);
    await simulation.run(45, app.step);
    while (rounds.length < 6) {
      rounds.push([]);
      await simulation.run(15, app.step);
    }
    expect(rounds.map(String).sort()).to.deep.equal([0, 1, 2, 3, 4, 5].map((i) => `in,idle${i}`));
  });

  describe('is not reported', () => {
    it('for markers and aborted records', async () => {
      const simulation = await stopped(0);
      const partition = simulation.partition();
      for (const count of [1, 500]) {
        partition.appendNonRecords(count);
        await simulation.run(count === 1 ? 0 : 120);
        partition.start = partition.end;
        await simulation.run(60);
      }
      expect(simulation.sample.deletedRecords).to.equal(0);
    });

    it('if a commit and its purge fall between the two reads of a sample', async () => {
      const simulation = new Simulation();
      const [{ source }, partition] = [simulation, simulation.partition()];
      await simulation.run(31);
      const { committedOffsets } = source;
      source.committedOffsets = async () => {
        source.committedOffsets = committedOffsets;
        return [0];
      };
      Object.assign(partition, { start: 500, committed: 500, end: 500 });
      await simulation.run(60);
      expect(simulation.sample.deletedRecords).to.equal(0);
    });

    it('if a repartition topic is purged before its commit is visible', async () => {
      const simulation = repartitioned();
      const partition = Object.assign(simulation.partition(), { end: 10_000_000 });
      await simulation.run(300, (second) => {
        partition.committed = partition.start;
        partition.start += second % 60 < 30 ? 20 : 2_000;
      });
      expect(simulation.sample.deletedRecords).to.equal(0);
    });

    for (const capacity of [50, 1_000]) {
      it(`if deletion follows the commits of a task that ${capacity < 100 ? 'is behind' : 'keeps up'}`, async () => {
        const simulation = new Simulation();
        const [partition, app] = [simulation.partition(), consumer(simulation, 100, capacity, 30)];
        await simulation.run(600, (second) => {
          app.step(second);
          partition.start = partition.committed;
        });
        expect(simulation.sample.deletedRecords).to.equal(0);
      });
    }

    it('for a new group on an old topic', async () => {
      const simulation = new Simulation(2);
      const old = { committed: NO_COMMIT, start: 1_000, end: 90_000 };
      const first = Object.assign(simulation.partition(0), old);
      const second = Object.assign(simulation.partition(1), old);
      await simulation.run(300, (time) => {
        first.start = second.start += 20;
        if (time > 100) first.committed = 100 * time;
      });
      expect(simulation.sample.deletedRecords).to.equal(0);
    });

    it('for what an operator has skipped, even between two samples', async () => {
      const simulation = new Simulation();
      const partition = Object.assign(simulation.partition(), { end: 5_000 });
      await simulation.run(91, consumer(simulation, 0, 5, 1).step);
      simulation.changeGroup({ state: 'Empty' });
      await simulation.run(2);
      partition.start = partition.committed = 5_000;
      simulation.changeGroup({ state: 'Stable' });
      await simulation.run(60, consumer(simulation, 2, 5, 1).step);
      expect(simulation.sample.deletedRecords).to.equal(0);
    });

    it('if retention follows the first commit after a reset to the start', async () => {
      const simulation = await stopped(1_000_000);
      const partition = Object.assign(simulation.partition(), { committed: 0 });
      await simulation.run(110);
      simulation.changeGroup({ state: 'Stable' });
      await simulation.run(30);
      Object.assign(partition, { committed: 30_000, start: 10_000 });
      await simulation.run(60);
      expect(simulation.sample.deletedRecords).to.equal(0);
    });

    it("after a reset to below the log's start", async () => {
      const simulation = await stopped(0);
      Object.assign(simulation.partition(), { start: 80, committed: 0 });
      await simulation.run(60);
      expect(simulation.sample.deletedRecords).to.equal(0);
    });
  });
});
