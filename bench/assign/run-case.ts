import { setImmediate as nextTick } from 'node:timers/promises';
import { runCooperatively } from '../../actors/runtime/run-cooperatively.ts';
import { prepareTarget } from '../../machines/assignment/prepare-target.ts';
import { explainTarget } from '../../machines/explain/explain-moves.ts';
import { runToCompletion } from '../../machines/lib/run-to-completion.ts';
import type {
  AssignmentProblem,
  GroupResult,
  RunProblem,
} from '../../machines/model/assignment.ts';
import { VERSION } from '../../src/lib/version.ts';
import {
  describeResult,
  type ProblemFile,
  problemFromFile,
} from '../../src/problem/problem-file.ts';
import { runAlgorithm } from '../../workers/assignors/index.ts';
import { BufferPool } from '../../workers/buffer/buffer-pool.ts';
import { encodeProblem, listResult, readResult } from '../../workers/encoding/encode.ts';
import type { AssignorModules } from '../../workers/plugins/assignor-modules.ts';
import { AssignorError, type AssignorPool } from '../../workers/pool.ts';
import { elapsedTimeUs, type Timing, type TimingLimits, timeRuns } from '../lib/cpu-time.ts';
import { type LoopBlocking, measureLoopBlocking } from '../lib/loop-delay.ts';
import type { AssignorOutput } from './cases.ts';
import { installTarget, type MembershipChange, toMembershipChange } from './membership-change.ts';
import { assign, measurePoolThroughput } from './pool-throughput.ts';
import type { PoolThroughput } from './report.ts';

type RebalanceCounts = { readonly warmup: number; readonly measured: number };

export type CaseOptions = {
  readonly includeAssignment: boolean;
  /** If omitted, nothing is timed. */
  readonly timing?: TimingLimits;
  /** If set together with `timing`, the work on the event loop is measured too. */
  readonly rebalances?: RebalanceCounts;
  /** If set together with `timing`, a pool with each of these thread counts is measured too. */
  readonly poolThreads?: readonly number[];
  /** The custom assignors with which the pool was created. */
  readonly modules?: AssignorModules;
};

/** One line of output of `assign-cells.ts`. Kafka's oracle prints the same keys. */
export type CaseResult = AssignorOutput & {
  /** The name of the case. */
  readonly cell: string;
  readonly implementation: string;
  readonly assignor: string;
  /** Set for a custom assignor. It runs in another process, whose CPU time is not measured. */
  readonly isCustom?: true;
  /** The time of a built-in assignor alone, from encoded input to encoded output. */
  readonly timing?: Timing;
  /** End to end: encoding, transfer to a worker thread, assignment, validation and decoding. */
  readonly wholeTiming?: Timing;
  /** The time to compare the result with the current target assignment and create the records. */
  readonly installTiming?: Timing;
  /** How long a rebalance blocks the event loop at a time. */
  readonly loopHoldsMs?: LoopBlocking;
  readonly pool?: readonly PoolThroughput[];
};

export type RunCase = (problem: ProblemFile) => Promise<CaseResult>;

/**
 * Assigns and times one case through the same code path as the coordinator.
 *
 * If the assignor fails, the result has `error` instead of an assignment.
 */
export async function runCase(
  file: ProblemFile,
  { includeAssignment, timing: limits, rebalances, poolThreads, modules }: CaseOptions,
  pool: AssignorPool,
): Promise<CaseResult> {
  const problem = problemFromFile(file);
  const isCustom = modules?.has(problem.assignor) === true;
  const timing = limits && isCustom ? { ...limits, clockUs: elapsedTimeUs } : limits;
  const header = {
    cell: file.cell,
    implementation: `headgate ${VERSION}`,
    assignor: problem.assignor,
    ...(isCustom && { isCustom }),
  };
  const change = toMembershipChange(file);
  try {
    const result = await assign(pool, change.after);
    await result.analysis;
    return {
      ...header,
      ...(includeAssignment && describeResult(problem, listResult(problem, result))),
      ...(timing && {
        ...(!isCustom && { timing: await timeAssignor(problem, timing) }),
        wholeTiming: await timeRuns(
          () => assign(pool, change.after),
          timing,
          () => rewind(pool, change),
        ),
        ...(rebalances && {
          installTiming: await timeInstall(change.after, result, timing),
          loopHoldsMs: await measureRebalances(pool, change, rebalances),
        }),
        ...(poolThreads && { pool: await measurePools(change, poolThreads, timing, modules) }),
      }),
    };
  } catch (error) {
    if (!(error instanceof AssignorError)) throw error;
    return { ...header, error: error.message };
  }
}

/** Resets the pool's cached encoding of the group, so that the next run must encode the change. */
async function rewind(pool: AssignorPool, { before }: MembershipChange): Promise<void> {
  try {
    const { analysis } = await assign(pool, before);
    await analysis;
  } catch (error) {
    // A group cannot be assigned before its first member joins.
    if (!(error instanceof AssignorError) || error.error !== 'noProcess') throw error;
  }
}

async function timeAssignor(problem: AssignmentProblem, limits: TimingLimits): Promise<Timing> {
  const encoded = encodeProblem(problem, new BufferPool());
  const timing = await timeRuns(() => runAlgorithm(encoded.workspace), limits);
  // Use the result, so that the compiler cannot eliminate the work.
  readResult(encoded);
  return timing;
}

function timeInstall(
  problem: RunProblem,
  result: GroupResult,
  limits: TimingLimits,
): Promise<Timing> {
  return timeRuns(() => {
    const prepared = runToCompletion(prepareTarget(problem.group, result));
    return installTarget(problem, result, prepared).records.length;
  }, limits);
}

async function measureRebalances(
  pool: AssignorPool,
  change: MembershipChange,
  { warmup, measured }: RebalanceCounts,
): Promise<LoopBlocking> {
  const before = () => rewind(pool, change);
  const work = () => rebalance(pool, change.after);
  for (let run = 0; run < warmup; run++) {
    await before();
    await work();
  }
  return measureLoopBlocking(measured, { before, work });
}

async function measurePools(
  change: MembershipChange,
  threadCounts: readonly number[],
  limits: TimingLimits,
  modules: AssignorModules | undefined,
): Promise<PoolThroughput[]> {
  const results: PoolThroughput[] = [];
  for (const threads of threadCounts) {
    results.push(await measurePoolThroughput(change, threads, limits, modules));
  }
  return results;
}

/** Computes, installs and explains a target assignment in separate ticks, like the coordinator. */
async function rebalance(pool: AssignorPool, problem: RunProblem): Promise<void> {
  const clock = { soon: (callback: () => void) => void setImmediate(callback) };
  const { analysis: pendingAnalysis, ...result } = await assign(pool, problem);
  const prepared = await runCooperatively(prepareTarget(problem.group, result), clock);
  await nextTick();
  const { pendingExplanation } = installTarget(problem, result, prepared);
  const analysis = await pendingAnalysis;
  await nextTick();
  if (pendingExplanation !== undefined) {
    await runCooperatively(explainTarget(pendingExplanation, analysis), clock);
  }
}
