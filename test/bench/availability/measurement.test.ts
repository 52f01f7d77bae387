import { expect } from 'chai';
import { Measurement, type Shape, TASKS } from '../../../bench/availability/measurement.ts';

const TICK_MS = 500;
const SEEDED = 100_000;

/** An application whose tasks each get one input record per tick. */
function application(counts: Record<string, number>, shape: Partial<Shape> = {}) {
  const { subtopologies = 1 } = shape;
  let now = 1_000_000;
  const measurement = new Measurement(
    { seededRecords: SEEDED, subtopologies, ...shape },
    () => now,
  );
  const partitions = TASKS / subtopologies;
  const tasks = Object.entries(counts)
    .flatMap(([owner, count]) => Array<string | undefined>(count).fill(owner))
    .map((owner, index) => ({
      id: `${Math.floor(index / partitions)}_${index % partitions}`,
      owner,
      offset: 0,
    }));
  const inputs: number[] = [];
  for (const name of Object.keys(counts)) measurement.live.add(name);
  const output = (owner: string, task: string, offset: number, count = offset + 1) => {
    const inputAt = inputs[offset] ?? now;
    measurement.record(owner, { type: 'output', at: now, task, inputAt, offset, count });
  };
  const run = (seconds: number) => {
    for (let tick = 0; tick < (seconds * 1000) / TICK_MS; tick++) {
      now += TICK_MS;
      measurement.sample();
      inputs.push(now);
      for (const task of tasks)
        while (task.owner && task.offset < inputs.length)
          output(task.owner, task.id, task.offset++);
    }
  };
  run(1);
  measurement.begin();
  return {
    measurement,
    run,
    output,
    assign(id: string, owner: string | undefined) {
      for (const task of tasks) if (task.id === id) task.owner = owner;
    },
    replicate: (owner: string, task: string, offset: number) =>
      measurement.record(owner, { type: 'replicaBatch', at: now, task, offset, records: 10 }),
    result: (isComplete = true) => measurement.result({ isComplete, hasStandbys: true }),
  };
}

describe('the availability measurement', () => {
  it('reports the pause of the failed tasks whose replica survives separately', () => {
    const app = application({ a: 1, b: 1, c: 10 });
    app.replicate('c', '0_0', SEEDED);
    app.replicate('a', '0_1', SEEDED);
    app.measurement.fail(['a', 'b']);
    app.measurement.begin();
    for (const task of ['0_0', '0_1']) app.assign(task, undefined);
    app.run(4);
    app.assign('0_0', 'c');
    app.run(16);
    app.assign('0_1', 'c');
    app.run(1);
    expect(app.result()).to.deep.include({ longestProtectedPauseS: 4, longestPauseS: 20 });
  });

  it('finds no pause in an undisturbed group', () => {
    const app = application({ a: 6, b: 6 });
    app.run(20);
    expect(app.result()).to.deep.include({
      ...{ pauseTaskS: 0, balancedS: 0, moves: 0, lost: 0, duplicates: 0 },
      rates: { a: 12, b: 12 },
    });
  });

  it('sums short moves, and the longest delay of each task in each step', () => {
    const app = application({ a: 6, b: 6 });
    const pause = (task: string, seconds: number, owner: string): void => {
      app.assign(task, undefined);
      app.run(seconds);
      app.assign(task, owner);
      app.run(2);
    };
    app.measurement.beginStep();
    pause('0_0', 0.5, 'b');
    pause('0_0', 1, 'a');
    pause('0_1', 1, 'a');
    app.measurement.beginStep();
    pause('0_0', 0.5, 'b');
    expect(app.result()).to.include({ pauseTaskS: 0, delayTaskS: 2.5, movedPauseTaskS: 2 });
  });

  it('adds a task that has not resumed to both sums', () => {
    const app = application({ a: 6, b: 6 });
    app.assign('0_0', undefined);
    app.run(8);
    expect(app.result()).to.include({ delayTaskS: 8, movedPauseTaskS: 8 });
  });

  it('subtracts the usual delay at rest, which one slow record does not change', () => {
    let at = 0;
    let offset = 0;
    const measurement = new Measurement(
      { seededRecords: 0, subtopologies: 1, tasks: 1 },
      () => at + 1,
    );
    const output = (delayMs: number): void => {
      at += 5000;
      measurement.record('a', {
        type: 'output',
        task: '0_0',
        at,
        inputAt: at - delayMs,
        offset,
        count: ++offset,
      });
    };
    for (const delayMs of [3000, 100, 200, 900]) output(delayMs);
    measurement.begin();
    output(700);
    expect(measurement.result({ isComplete: true, hasStandbys: false }).delayTaskS).to.equal(0.5);
  });

  it('counts a pause from the first waiting input to the next output, if it exceeds 1 s', () => {
    const app = application({ a: 7, b: 5 });
    app.assign('0_0', undefined);
    app.assign('0_1', undefined);
    app.run(1);
    app.assign('0_1', 'a');
    app.run(9);
    app.assign('0_0', 'b');
    app.run(5);
    expect(app.result()).to.deep.include({
      ...{ pauseTaskS: 10, longestPauseS: 10, balancedS: 10.5, moves: 1 },
      pauses: [{ task: '0_0', fromS: 0.5, seconds: 10 }],
      timeline: ['10.5 b processes 0_0'],
    });
    expect(app.result(false).balancedS).to.equal(null);
  });

  it('reports shorter pauses of a task that stayed on its thread', () => {
    const app = application({ a: 6, b: 6 });
    for (const task of ['0_0', '0_1', '0_2']) app.assign(task, undefined);
    app.run(0.5);
    const at = app.result().startedAt + 600;
    app.measurement.record('a', { type: 'restoreStart', at, task: '0_1', offset: 0, records: 0 });
    for (const [task, owner] of Object.entries({ '0_0': 'a', '0_1': 'a', '0_2': 'b' }))
      app.assign(task, owner);
    app.run(2);
    expect(app.result()).to.deep.include({
      ...{ pauseTaskS: 0, unmovedPauseTaskS: 0.5 },
      unmovedPauses: [{ task: '0_0', fromS: 0.5, seconds: 0.5 }],
    });
  });

  it('times every handover, however short, also between the threads of an instance', () => {
    const app = application({ a: 6, b: 6 });
    expect(app.result()).to.include({ medianHandoverS: null, longestHandoverS: null });
    app.assign('0_0', 'b');
    for (const task of ['0_1', '0_2']) app.assign(task, undefined);
    app.run(0.5);
    const at = app.result().startedAt + 600;
    app.measurement.record('a', { type: 'restoreStart', at, task: '0_1', offset: 0, records: 0 });
    app.assign('0_1', 'a');
    app.run(1.5);
    app.assign('0_2', 'b');
    app.run(1);
    const { handovers, ...figures } = app.result();
    expect(handovers.map(({ task, seconds }) => `${task} ${seconds}`)).to.deep.equal([
      '0_0 0',
      '0_1 0.5',
      '0_2 2',
    ]);
    expect(figures).to.include({ medianHandoverS: 0.5, longestHandoverS: 2 });
  });

  it('counts no handover from an instance that was stopped, until that instance has the task again', () => {
    const app = application({ a: 6, b: 6 });
    app.measurement.interrupt('a');
    for (const owner of [undefined, 'b', 'a', 'b']) {
      app.assign('0_0', owner);
      app.run(2);
    }
    expect(app.result().handovers.map(({ fromS }) => fromS)).to.deep.equal([4.5, 6.5]);
  });

  it('times the pause of every moved task, also after a stop, and of one that has yet to resume', () => {
    const app = application({ a: 6, b: 6 });
    app.assign('0_6', 'a');
    app.run(1);
    app.measurement.interrupt('a');
    for (const task of ['0_0', '0_1']) app.assign(task, undefined);
    app.run(2);
    app.assign('0_0', 'b');
    app.run(3);
    expect(app.result().movedPauses.map(({ task, seconds }) => [task, seconds])).to.deep.equal([
      ['0_6', 0],
      ['0_0', 2],
      ['0_1', 5],
    ]);
  });

  it('counts a pause that has not ended, and does not call that group balanced', () => {
    const app = application({ a: 6, b: 6 }, { subtopologies: 3 });
    app.assign('2_3', undefined);
    app.run(8);
    expect(app.result()).to.deep.include({
      ...{ pauseTaskS: 8, stillPaused: 1, balancedS: null },
      pauses: [{ task: '2_3', fromS: 0, seconds: 8 }],
    });
  });

  it('does not end a pause with a record that is processed again', () => {
    const app = application({ a: 6, b: 6 });
    app.assign('0_0', undefined);
    app.run(5);
    app.output('b', '0_0', 1);
    expect(app.result()).to.include({ stillPaused: 1, duplicates: 1, moves: 0 });
  });

  for (const [fault, offset, count, expected] of [
    ['a skipped input record', 3, 4, { lost: 1, duplicates: 0 }],
    ['a count that is too low', 2, 2, { lost: 1, duplicates: 0 }],
    ['a count that is too high', 2, 4, { lost: 0, duplicates: 1 }],
  ] as const) {
    it(`detects ${fault}`, () => {
      const app = application({ a: 12 });
      app.output('a', '0_0', offset, count);
      expect(app.result()).to.include(expected);
    });
  }

  it('allows an uneven spread only as far as balancing by thread explains it', () => {
    const isBalanced = (counts: Record<string, number>, balancedThreads: number) =>
      application(counts, { balancedThreads }).measurement.isBalanced;
    expect([
      isBalanced({ a: 4, b: 4, c: 4 }, 1),
      isBalanced({ a: 5, b: 4, c: 3 }, 1),
      isBalanced({ a: 5, b: 4, c: 3 }, 2),
      isBalanced({ a: 6, b: 3, c: 3 }, 3),
      isBalanced({ a: 6, b: 4, c: 2 }, 3),
    ]).to.deep.equal([true, false, false, true, false]);
  });

  it('is not balanced while a removed instance is the last owner of a task', () => {
    const { measurement } = application({ a: 4, b: 4, c: 4 });
    measurement.remove('c');
    expect(measurement.isBalanced).to.equal(false);
  });

  it('counts the time without a caught-up replica on a live instance', () => {
    const app = application({ a: 6, b: 6 });
    app.replicate('b', '0_0', SEEDED);
    app.replicate('b', '0_1', SEEDED / 2);
    app.run(10);
    app.measurement.remove('b');
    app.run(1);
    expect(app.result()).to.deep.include({
      unprotectedTaskS: 11 * 10 + 12,
      restored: { active: 0, replica: 20 },
    });
  });
});
