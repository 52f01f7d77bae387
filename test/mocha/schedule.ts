import type { Row } from './job-table.ts';

/** On two cores, this leaves room for the bursts that an average hides, such as a JVM's start. */
const REAL_TIME_CORES_MAX = 1.4;
/** Each worker has its own range of ports. */
const WORKERS = [0, 1, 2, 3];

export type Load = Pick<Row, 'name' | 'hasShortTimers' | 'elapsedSeconds' | 'cpuSeconds'> & {
  readonly hasLowPriority: boolean;
};

/** A job without short timers takes one core. An unmeasured job runs alone. */
function shareOf({ elapsedSeconds, cpuSeconds, hasShortTimers }: Load): number {
  if (elapsedSeconds === 0) return 1;
  return hasShortTimers ? Math.min(1, cpuSeconds / elapsedSeconds / REAL_TIME_CORES_MAX) : 0.5;
}

function fits(next: Load, running: readonly Load[]): boolean {
  if (next.hasLowPriority && running.every(({ hasShortTimers }) => hasShortTimers)) return true;
  const others = running.filter(({ hasLowPriority }) => !(next.hasShortTimers && hasLowPriority));
  return (
    others.every(({ hasShortTimers }) => hasShortTimers === next.hasShortTimers) &&
    others.reduce((sum, other) => sum + shareOf(other), shareOf(next)) <= 1
  );
}

/**
 * Starts the longest job that fits beside those that are running, until all have run. One job with
 * low priority runs beside the jobs with short timers, on the CPU time that they leave, so those jobs
 * come first. Beside any other job it takes a core as usual, because two such jobs would starve it.
 */
export async function schedule<Job extends Load>(
  jobs: readonly Job[],
  run: (job: Job, worker: number) => Promise<void>,
): Promise<void> {
  const waiting = [...jobs].sort(
    (a, b) => +b.hasShortTimers - +a.hasShortTimers || b.elapsedSeconds - a.elapsedSeconds,
  );
  const running = new Map<number, { readonly job: Job; readonly ended: Promise<unknown> }>();
  while (waiting.length + running.size > 0) {
    const others = [...running.values()].map(({ job }) => job);
    const worker = WORKERS.find((index) => !running.has(index));
    const job = waiting.find((next) => fits(next, others));
    if (job === undefined || worker === undefined) {
      await Promise.race([...running.values()].map(({ ended }) => ended));
    } else {
      waiting.splice(waiting.indexOf(job), 1);
      running.set(worker, { job, ended: run(job, worker).then(() => running.delete(worker)) });
    }
  }
}
