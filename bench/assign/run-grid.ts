/** Runs a grid (a named list of assignor benchmark cases). report.ts explains the result keys. */

import { createHash } from 'node:crypto';
import type { ProblemFile } from '../../src/problem/problem-file.ts';
import type { Assign } from './cases.ts';
import { grade } from './grader/grade.ts';
import type { Workload } from './grids.ts';
import type { AssignReport, AssignRow, PoolThroughput } from './report.ts';
import type { CaseResult, RunCase } from './run-case.ts';

const US_PER_SECOND = 1e6;
const RUNS_MIN = 10;
/** A median of more than this multiple of the best time means that most runs were disturbed. */
const SPREAD_MAX = 2;

/** Cases and rounds are numbered from 1. */
export type Progress = {
  readonly caseName: string;
  readonly caseNumber: number;
  readonly round: number;
};

export type GridOptions = {
  readonly workload: Workload;
  /** How often each case is measured. The best time is reported. */
  readonly rounds: number;
  readonly runHeadgate: RunCase;
  readonly runKafka?: RunCase;
  /** Computes the assignments that incremental cases start from. */
  readonly assignInitial: Assign;
  /** Called before each round. */
  readonly onProgress?: (progress: Progress) => void;
  readonly onRow?: (row: AssignRow) => void;
};

/** Times and grades every case of a grid. */
export async function runGrid(options: GridOptions): Promise<AssignReport> {
  const { workload, rounds, runHeadgate, runKafka, assignInitial, onProgress, onRow } = options;
  const rows: AssignRow[] = [];
  for await (const problem of workload.generateCases(assignInitial)) {
    const headgate: CaseResult[] = [];
    const kafka: CaseResult[] = [];
    // The implementations alternate, so that load on the machine affects both.
    for (let round = 1; round <= rounds; round++) {
      onProgress?.({ caseName: problem.cell, caseNumber: rows.length + 1, round });
      headgate.push(await runHeadgate(problem));
      if (runKafka !== undefined) kafka.push(await runKafka(problem));
    }
    const row = toRow(problem, headgate, kafka);
    onRow?.(row);
    rows.push(row);
  }
  const kernelRatios = rows.flatMap((row) => row.kernelRatio ?? []);
  const wholeRatios = rows.flatMap((row) => row.wholeRatio ?? []);
  const summary = {
    kernelRatioGeoMean: geometricMean(kernelRatios),
    kernelRatioWorst: minimum(kernelRatios),
    wholeRatioGeoMean: geometricMean(wholeRatios),
    wholeRatioWorst: minimum(wholeRatios),
  };
  return { grid: workload.name, rows, summary };
}

function toRow(
  problem: ProblemFile,
  headgate: readonly CaseResult[],
  kafka: readonly CaseResult[],
): AssignRow {
  const kernelUs = bestTimeUs(headgate, 'timing');
  const wholeUs = bestTimeUs(headgate, 'wholeTiming');
  const elapsedUs = elapsedTimeUs(headgate);
  const kafkaUs = bestTimeUs(kafka, 'timing');
  const taskCount = problem.topology.reduce((sum, { tasks }) => sum + tasks, 0);
  const loopBlocking = headgate.flatMap((result) => result.loopHoldsMs ?? []);
  const output = headgate.at(-1);
  const { rules, q: quality } = grade(problem, output);
  return {
    cell: problem.cell,
    members: problem.members.length,
    tasks: taskCount,
    isCustom: output?.isCustom === true,
    kernelUs,
    wholeUs,
    elapsedUs,
    isNoisy: isNoisy({ kernelUs, wholeUs, elapsedUs }),
    assignmentsPerSecond: divide(US_PER_SECOND, kernelUs),
    tasksPerSecond: divide(taskCount * US_PER_SECOND, kernelUs),
    endToEndAssignmentsPerSecond: divide(US_PER_SECOND, wholeUs),
    endToEndTasksPerSecond: divide(taskCount * US_PER_SECOND, wholeUs),
    kafkaUs,
    kernelRatio: divide(kafkaUs, kernelUs),
    wholeRatio: divide(kafkaUs, wholeUs),
    loopHoldsMs: loopBlocking.sort((a, b) => a.p95 - b.p95)[0] ?? null,
    pool: bestThroughputs(headgate),
    rules,
    quality,
    checkValue: checksum(output?.assignment ?? output?.error),
  };
}

function bestTimeUs(results: readonly CaseResult[], key: 'timing' | 'wholeTiming'): number | null {
  return minimum(
    results.flatMap((result) => result[key]?.[result.isCustom ? 'wallUs' : 'cpuUs'].min ?? []),
  );
}

function elapsedTimeUs(results: readonly CaseResult[]): AssignRow['elapsedUs'] {
  const timings = results.flatMap(({ wholeTiming }) => wholeTiming ?? []);
  const [best] = timings.sort((a, b) => a.wallUs.median - b.wallUs.median);
  return best === undefined ? null : { ...best.wallUs, runs: best.runs };
}

/** The assignor alone is a part of the whole, so only noise can make it take longer. */
export function isNoisy({
  kernelUs,
  wholeUs,
  elapsedUs,
}: Pick<AssignRow, 'kernelUs' | 'wholeUs' | 'elapsedUs'>): boolean {
  if (elapsedUs === null) return false;
  const { runs, min, median } = elapsedUs;
  return runs < RUNS_MIN || median > SPREAD_MAX * min || (kernelUs ?? 0) > (wholeUs ?? 0);
}

function bestThroughputs(results: readonly CaseResult[]): PoolThroughput[] {
  const best = new Map<number, PoolThroughput>();
  for (const rate of results.flatMap(({ pool = [] }) => pool)) {
    const bestRate = best.get(rate.threads)?.assignmentsPerSecond ?? 0;
    if (rate.assignmentsPerSecond > bestRate) best.set(rate.threads, rate);
  }
  return [...best.values()];
}

function checksum(value: unknown): string {
  return createHash('sha1').update(JSON.stringify(value)).digest('hex').slice(0, 8);
}

function divide(dividend: number | null, divisor: number | null): number | null {
  return dividend === null || divisor === null || divisor === 0 ? null : dividend / divisor;
}

function minimum(values: readonly number[]): number | null {
  return values.length === 0 ? null : Math.min(...values);
}

export function geometricMean(values: readonly number[]): number | null {
  if (values.length === 0) return null;
  return Math.exp(values.reduce((sum, value) => sum + Math.log(value), 0) / values.length);
}
