import { expect } from 'chai';
import { parseArm } from '../../../bench/availability/zones/arm.ts';
import {
  measure,
  type Output,
  type TaskResult,
} from '../../../bench/availability/zones/measure.ts';
import {
  type GroupResult,
  rowsOf,
  violationsOf,
} from '../../../bench/availability/zones/report.ts';

const TASK: TaskResult = {
  owner: 'a',
  delayMs: 9_000,
  pauseMs: 9_900,
  isCurrent: true,
  losses: 0,
  duplicates: 0,
};

function output(offset: number, overrides: Partial<Output> = {}): Output {
  const inputAtMs = offset * 1_000;
  return {
    task: 0,
    instance: 'a',
    offset,
    count: offset + 1,
    inputAtMs,
    atMs: inputAtMs + 100,
    ...overrides,
  };
}

function result(arm: string, task: Partial<TaskResult> = {}): GroupResult {
  const tasks = [
    { ...TASK, ...task },
    { ...TASK, owner: 'b', delayMs: 1_000 },
  ];
  return { id: 'g', arm: parseArm(arm), tasks, deaths: [], removals: [] };
}

describe('the benchmark of a lost zone', () => {
  it('measures the longest delay and pause, and keeps the owner from before the loss', () => {
    const late = Array.from({ length: 9 }, (_, index) =>
      output(index + 1, { instance: 'b', atMs: 10_000 }),
    );
    expect(measure([output(0), ...late], 500, 10_500)[0]).to.deep.equal(TASK);
  });

  it('counts a task that only repeats a result as waiting until the end', () => {
    const [task] = measure([output(0), output(0, { atMs: 19_000 })], 500, 20_000);
    expect(task).to.deep.equal({
      ...TASK,
      delayMs: 20_000,
      pauseMs: 19_900,
      isCurrent: false,
      duplicates: 1,
    });
  });

  it('finds a skipped record and wrong counts', () => {
    const outputs = [output(0), output(2), output(3, { count: 3 }), output(4, { count: 6 })];
    expect(measure(outputs, 500, 5_000)[0]).to.include({ losses: 2, duplicates: 1 });
  });

  it('compares medians with Kafka with short timeouts and the same guarantee', () => {
    const results = [
      result('kafka', { delayMs: 79_000, isCurrent: false }),
      result('kafka+short'),
      ...[50_000, 11_000, 4_000].map((delayMs) => result('gateway+owner', { delayMs })),
      result('direct+eos'),
    ];
    expect(rowsOf([TASK], results).slice(1)).to.deep.equal([
      ['kafka', '80.0', '8.00', '79.0', '1.0', '9.9', '>80.0', '-'],
      ['kafka+short', '10.0', '1.00', '9.0', '1.0', '9.9', '10.0', '-'],
      ['gateway+owner', '12.0', '1.20', '11.0', '1.0', '9.9', '51.0 12.0 5.0', '-'],
      ['direct+eos', '10.0', '-', '9.0', '1.0', '9.9', '10.0', '-'],
    ]);
  });

  it('fails for inexact output, a stuck task, a thread death and the removal of a live process', () => {
    const removals = [
      { afterMs: 1, wasLive: false, text: 'frozen' },
      { afterMs: 1, wasLive: true, text: 'working' },
    ];
    const results = [
      result('kafka', { duplicates: 1, isCurrent: false }),
      result('direct+eos', { duplicates: 1 }),
      result('direct', { losses: 1, isCurrent: false }),
      { ...result('gateway'), deaths: ['timeout'], removals },
    ];
    expect(results.flatMap(violationsOf)).to.deep.equal([
      'direct+eos (g): results were duplicated',
      'direct (g): results were lost',
      'direct (g): a task did not resume',
      'gateway (g): a thread died: timeout',
      'gateway (g): a live process was removed: working',
    ]);
  });

  for (const name of ['classic', 'direct+fast', 'gateway+pinned']) {
    it(`rejects the arm ${name}`, () => {
      expect(() => parseArm(name)).to.throw(`Invalid arm "${name}"`);
    });
  }
});
