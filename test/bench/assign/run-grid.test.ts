import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import { gridWorkload } from '../../../bench/assign/grids.ts';
import type { AssignReport } from '../../../bench/assign/report.ts';
import { runCase } from '../../../bench/assign/run-case.ts';
import { isNoisy, type Progress, runGrid } from '../../../bench/assign/run-grid.ts';
import { AssignorPool } from '../../../workers/pool.ts';
import { projectRoot } from '../../support/oracle.ts';

describe('runGrid()', () => {
  const progress: Progress[] = [];
  let report: AssignReport;

  before(async () => {
    const pool = new AssignorPool({ threads: 1, queueMax: 1, log: { warn() {} } });
    const options = {
      includeAssignment: true,
      timing: { warmSeconds: 0, measureSeconds: 0 },
      rebalances: { warmup: 1, measured: 2 },
    };
    try {
      report = await runGrid({
        workload: gridWorkload('small'),
        rounds: 1,
        runHeadgate: (problem) => runCase(problem, options, pool),
        assignInitial: (problem) => runCase(problem, { includeAssignment: true }, pool),
        onProgress: (event) => progress.push(event),
      });
    } finally {
      await pool.close();
    }
  });

  it('produces valid and reproducible assignments', () => {
    const outcomes = report.rows.map(({ cell, checkValue, rules }) => [cell, checkValue, rules]);
    expect(outcomes).to.deep.equal([
      ['sticky-m12-k2-s4-p12-r1-full-offsets', '3a160218', {}],
      ['sticky-m12-k2-s4-p12-r1-incremental-offsets', '8d88d9c8', {}],
      ['balanced-m12-k2-s4-p12-r1-full-offsets', '4da80380', {}],
      ['balanced-m12-k2-s4-p12-r1-incremental-offsets', 'f894ee7c', {}],
      ['highly_available-m12-k2-s4-p12-r1-full-offsets', '892d295b', {}],
      ['highly_available-m12-k2-s4-p12-r1-incremental-offsets', '45859427', {}],
    ]);
  });

  it('reports progress for every case', () => {
    expect(progress).to.deep.equal(
      report.rows.map(({ cell }, index) => ({ caseName: cell, caseNumber: index + 1, round: 1 })),
    );
  });

  it('derives the rates from the times and the task count', () => {
    for (const row of report.rows) {
      expect(row).to.include({
        assignmentsPerSecond: 1e6 / Number(row.kernelUs),
        tasksPerSecond: 48e6 / Number(row.kernelUs),
        endToEndAssignmentsPerSecond: 1e6 / Number(row.wholeUs),
        endToEndTasksPerSecond: 48e6 / Number(row.wholeUs),
      });
    }
  });

  it('reports no speedup without a comparison', () => {
    expect(new Set(Object.values(report.summary))).to.deep.equal(new Set([null]));
  });

  it('returns only keys that the manual explains', () => {
    const manual = readFileSync(join(projectRoot, 'docs/reference/assignors.md'), 'utf8');
    const [row] = report.rows;
    const keys = Object.keys({ ...report.summary, ...row, ...row?.loopHoldsMs, ...row?.quality });
    expect(keys.filter((key) => !manual.includes(`\`${key}\``))).to.deep.equal([]);
  });
});

describe('isNoisy()', () => {
  it('is true for few runs, for a wide spread, and for a part that took longer than the whole', () => {
    const elapsedUs = { min: 100, median: 200, p90: 900, runs: 10 };
    const steady = { kernelUs: 50, wholeUs: 90, elapsedUs };
    const rows = [
      steady,
      { ...steady, elapsedUs: { ...elapsedUs, runs: 9 } },
      { ...steady, elapsedUs: { ...elapsedUs, median: 201 } },
      { ...steady, kernelUs: 91 },
    ];
    expect(rows.map(isNoisy)).to.deep.equal([false, true, true, true]);
  });
});
