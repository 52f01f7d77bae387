import { quantile } from './quantile.ts';

/** The time per run. CPU time covers the whole process, including GC and compiler threads. */
export type Timing = {
  readonly runs: number;
  readonly cpuUs: Distribution;
  readonly wallUs: Distribution;
};

export type Distribution = { readonly min: number; readonly median: number; readonly p90: number };

/** The limits are in CPU seconds, so that a busy machine does not reduce the number of runs. */
export type TimingLimits = {
  readonly warmSeconds: number;
  readonly measureSeconds: number;
  /** Replaces the CPU clock in the limits, for work that another process does. */
  readonly clockUs?: () => number;
};

/** Shorter runs are timed in batches, because the CPU clock has a resolution of 1 µs. */
const MIN_SAMPLE_US = 200;
/** The number of runs from which the warm-up estimates the time per run. */
const WARMUP_BATCH_RUNS = 5;

/** Untimed work that precedes every run. */
export type Preparation = () => unknown;

/**
 * Warms up a function, then times it repeatedly.
 *
 * @param run The function to time. If it returns a promise, the promise is awaited.
 * @param prepare If given, runs are timed individually instead of in batches.
 */
export async function timeRuns(
  run: () => unknown,
  { warmSeconds, measureSeconds, clockUs = cpuTimeUs }: TimingLimits,
  prepare?: Preparation,
): Promise<Timing> {
  const warmEnd = clockUs() + warmSeconds * 1e6;
  let runUs = Infinity;
  do {
    await prepare?.();
    const before = cpuTimeUs();
    await repeat(run, prepare === undefined ? WARMUP_BATCH_RUNS : 1);
    runUs = Math.min(runUs, (cpuTimeUs() - before) / WARMUP_BATCH_RUNS);
  } while (clockUs() < warmEnd);

  const runsPerSample =
    prepare !== undefined ? 1 : Math.max(1, Math.ceil(MIN_SAMPLE_US / Math.max(runUs, 0.1)));
  const cpu: number[] = [];
  const wall: number[] = [];
  const end = clockUs() + measureSeconds * 1e6;
  do {
    await prepare?.();
    const wallBefore = performance.now();
    const cpuBefore = cpuTimeUs();
    await repeat(run, runsPerSample);
    cpu.push((cpuTimeUs() - cpuBefore) / runsPerSample);
    wall.push(((performance.now() - wallBefore) * 1000) / runsPerSample);
  } while (clockUs() < end);
  return { runs: cpu.length * runsPerSample, cpuUs: summarize(cpu), wallUs: summarize(wall) };
}

/** Awaits only promises, because an unnecessary `await` would add to the measured time. */
async function repeat(run: () => unknown, times: number): Promise<void> {
  for (let i = 0; i < times; i++) {
    const running = run();
    if (running instanceof Promise) await running;
  }
}

export function cpuTimeUs(): number {
  const { user, system } = process.cpuUsage();
  return user + system;
}

export function elapsedTimeUs(): number {
  return performance.now() * 1_000;
}

function summarize(samples: readonly number[]): Distribution {
  return {
    min: quantile(samples, 0),
    median: quantile(samples, 0.5),
    p90: quantile(samples, 0.9),
  };
}
