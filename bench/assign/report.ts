// The output of `bench assign --json`. In these public keys, "cell" means a case, "kernel" the
// assignor alone, and "whole" an end-to-end run through the worker pool.

import type { Distribution } from '../lib/cpu-time.ts';
import type { LoopBlocking } from '../lib/loop-delay.ts';
import type { Metrics } from './grader/quality.ts';
import type { WorkloadName } from './grids.ts';

/** The rate is per second of elapsed time. */
export type PoolThroughput = { readonly threads: number; readonly assignmentsPerSecond: number };

/** The results of one case. Times and rates come from the run that used the least CPU time. */
export type AssignRow = {
  readonly cell: string;
  readonly members: number;
  readonly tasks: number;
  /** Whether a module assigned the tasks. It has no `kernelUs`, and its `wholeUs` is elapsed time. */
  readonly isCustom: boolean;
  readonly kernelUs: number | null;
  readonly wholeUs: number | null;
  /** The elapsed time of one assignment, end to end, in the round with the lowest median. */
  readonly elapsedUs: (Distribution & { readonly runs: number }) | null;
  /** Whether the runs were too few, or too different, for the times to be trusted. */
  readonly isNoisy: boolean;
  readonly assignmentsPerSecond: number | null;
  readonly tasksPerSecond: number | null;
  readonly endToEndAssignmentsPerSecond: number | null;
  readonly endToEndTasksPerSecond: number | null;
  /** Null if the comparison was not requested or Kafka lacks the assignor. */
  readonly kafkaUs: number | null;
  /** `kafkaUs / kernelUs`. */
  readonly kernelRatio: number | null;
  /** `kafkaUs / wholeUs`. */
  readonly wholeRatio: number | null;
  /** How long a rebalance blocked the event loop, in the least noisy round (lowest p95). */
  readonly loopHoldsMs: LoopBlocking | null;
  /** The best round for each value of `--threads`. */
  readonly pool: readonly PoolThroughput[];
  /** The number of violations of each invariant. */
  readonly rules: Readonly<Record<string, number>>;
  readonly quality: Metrics;
  /** A checksum of the assignment, which is the same on every machine. */
  readonly checkValue: string;
};

export type AssignReport = {
  readonly grid: WorkloadName;
  readonly rows: readonly AssignRow[];
  /** The speedup over Kafka's assignor. The values are null without a comparison. */
  readonly summary: {
    readonly kernelRatioGeoMean: number | null;
    readonly kernelRatioWorst: number | null;
    readonly wholeRatioGeoMean: number | null;
    readonly wholeRatioWorst: number | null;
  };
};
