import { expect } from 'chai';
import type { ExceptionId } from '../support/exceptions.ts';
import { IS_EXTENDED } from '../support/extended.ts';
import { seeds } from '../support/seeds.ts';
import { describeExcuses, ExcuseBudget } from './excuse-budget.ts';
import { importMutant } from './import-mutant.ts';
import { measureDrain } from './placement/busy-drain.ts';
import { drainOf, parseInputs } from './placement/drain-table.ts';
import { generateRow, runRandomDrain } from './placement/random-drain.ts';

const SAMPLE = 40;
/** Each budget is the count that the test printed when it was set, plus a quarter. */
const EXCUSE_BUDGET = {
  busyReceiver: 2,
  memberDown: 119,
  overtakenStandby: 3,
  reopenedStandby: 2,
  unreportedStandby: 2,
  warmupTimeout: 4,
};

/** Each mutant replaces one expression under `machines/`, and names a drain that then never ends. */
const STALLING_MUTANTS = [
  {
    fault: 'a slow receiver restarts its deadline',
    edit: [
      'warmup/plan-movement',
      'wait: continued,',
      'wait: continued && withApproach(continued),',
    ],
    row: '4 1 2 2 24000 unequal memory 0 30 80 none',
    seed: 30,
  },
  {
    fault: 'a granted task that falls behind starts an epoch',
    edit: ['warmup/intermediate', 'subtractTasks(after, running)', 'subtractTasks(after, before)'],
    row: '3 0 1 3 25000 equal memory 0 8 110 overlap',
    seed: 1_867_311_058,
  },
  {
    fault: 'a thread keeps its surplus of warm-ups when a granted task is staged again',
    edit: [
      'warmup/allocate-slots',
      "plans[movement]?.warming === 'handover'",
      "plans[movement].claim !== 'new'",
    ],
    row: '2 1 2 3 18000 equal memory 0 20 102 overlap',
    seed: 79,
  },
  {
    fault: 'a standby is kept although its replacement is ready',
    edit: ['warmup/keep-standbys', 'if (missing <= 0)', 'if (missing < 0)'],
    row: '3 1 1 2 20000 equal disk 1 0 20 none',
    seed: 1,
  },
] as const;

describe('random drains in the placement model', () => {
  const list = seeds(IS_EXTENDED ? 10 * SAMPLE : SAMPLE);

  it(`end or make progress, and keep the promises, in ${list.length} rows`, () => {
    const budget = new ExcuseBudget(SAMPLE, EXCUSE_BUDGET);
    for (const seed of list) budget.add(seed, runRandomDrain(seed).excuses);
    console.log(`      ${describeExcuses(budget.total)}`);
    budget.check();
  });

  it('have every kind of complication, a backlog or none, and at most 24 tasks', () => {
    const rows = Array.from({ length: SAMPLE }, (_, index) => generateRow(index + 1).inputs);
    const complications = new Set(rows.map(({ complication }) => complication));
    expect([...complications]).to.have.members(['none', 'overlap', 'failure']);
    expect(rows.map(({ poll }) => poll)).to.include.members(['0', '30']);
    for (const { instances, threads, tasks } of rows)
      expect(Number(instances) * Number(threads) * Number(tasks)).to.be.within(1, 24);
  });

  it('do not fail a drain that outlasts its time while its warm-ups gain', () => {
    const row = parseInputs('2 1 2 2 31000 unequal memory 0 2 80 overlap');
    expect(runRandomDrain(66, row).drainSeconds).to.equal(Number.POSITIVE_INFINITY);
  });

  it('do not fail a drain that outlasts its time while the replacement of its last standby gains', () => {
    const row = parseInputs('4 0 2 1 35000 unequal disk 1 30 30 failure');
    expect(runRandomDrain(170, row).drainSeconds).to.equal(Number.POSITIVE_INFINITY);
    expect(measureDrain({ ...drainOf(row, 170), limitMs: 3_600_000 }).drainSeconds).to.be.finite;
  });

  for (const { fault, edit, row, seed } of STALLING_MUTANTS) {
    it(`stall, and name the row and the seed, if ${fault}`, async () => {
      expect(runRandomDrain(seed, parseInputs(row)).drainSeconds).to.be.finite;
      const mutated = await importMutant<{ runRandomDrain: typeof runRandomDrain }>(
        './placement/random-drain.js',
        edit,
      );
      expect(() => mutated.runRandomDrain(seed, parseInputs(row))).to.throw(
        `The row "${row}" fails with TEST_SEED=${seed}. The drain has made no progress for 600 s`,
      );
    });
  }

  for (const [id, row, seed] of [
    ['grantedTaskFellBehind', '2 1 1 2 12000 equal memory 0 20 80 overlap', 914_127],
    ['receiverBeganToDrain', '4 2 3 2 33000 unequal memory 1 30 20 overlap', 1_867_311_151],
    ['busyReceiver', '2 1 3 4 20000 unequal memory 1 20 5 failure', 767_996],
    ['outdatedReplica', '4 0 2 2 40000 equal disk 1 30 5 failure', 161_166],
    ['reopenedStandby', '4 0 3 1 20000 equal disk 1 20 20 overlap', 577_353],
    ['unreportedStandby', '3 1 1 6 32000 equal disk 1 30 30 none', 102],
    ['deadOwner', '3 1 2 3 23000 equal disk 1 20 5 failure', 260],
    ['deadOwner', '4 0 3 2 31000 equal disk 1 20 30 failure', 263],
    ['crowdedReplica', '3 1 1 7 29000 equal memory 1 5 30 failure', 101],
  ] as const satisfies readonly (readonly [ExceptionId, string, number])[]) {
    it(`count the known gap ${id} with seed ${seed}`, () => {
      expect(runRandomDrain(seed, parseInputs(row)).excuses).to.have.property(id);
    });
  }
});
