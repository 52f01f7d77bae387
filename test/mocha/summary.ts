const ERRORS_PER_JOB_MAX = 5;
const OUTPUT_TAIL_LENGTH = 2_000;

/** What the reporter writes when a run of Mocha ends. */
export type Tally = {
  readonly passed: number;
  readonly failed: number;
  readonly skipped: number;
  readonly errors: readonly string[];
};

export type JobResult = {
  readonly part: string;
  readonly name: string;
  readonly elapsedSeconds: number;
  readonly cpuSeconds: number;
  readonly hasTests: boolean;
  readonly tally: Tally | undefined;
  /** Says how the process ended, unless it exited with 0. */
  readonly problem: string | undefined;
  readonly output: string;
};

/** A job that fails without a failed test, or that reports no test, counts as one failure. */
export function tallyOf({ name, hasTests, tally, problem, output }: JobResult): Tally {
  const counts = tally ?? { passed: 0, failed: 0, skipped: 0, errors: [] };
  if (counts.failed > 0) {
    const errors = counts.errors.slice(0, ERRORS_PER_JOB_MAX);
    return { ...counts, errors: errors.map((error) => `Failed in ${name}: ${error}`) };
  }
  const isEmpty = hasTests && counts.passed + counts.skipped === 0;
  const reason = problem ?? (isEmpty ? 'reported no test' : undefined);
  if (reason === undefined) return counts;
  const error = `Failed: ${name} ${reason}\n${output.slice(-OUTPUT_TAIL_LENGTH)}`;
  return { ...counts, failed: 1, errors: [error] };
}

export function formatCounts({ passed, failed, skipped }: Tally): string {
  return `${passed} passed, ${failed} failed, ${skipped} skipped`;
}

/** Returns the end of the log. A step or area in which no test ran counts as one failure. */
export function summarize(
  parts: readonly string[],
  results: readonly JobResult[],
): { readonly lines: readonly string[]; readonly total: Tally } {
  const rows = parts.map((part) => {
    const jobs = results.filter((result) => result.part === part);
    const tally = add(jobs.map(tallyOf));
    const isEmpty = tally.passed + tally.failed === 0 && jobs.every(({ hasTests }) => hasTests);
    const failure = { failed: 1, errors: [`Failed: ${part} ran no test`] };
    return { part, jobs, tally: { ...tally, ...(isEmpty && failure) } };
  });
  const total = add(rows.map(({ tally }) => tally));
  const lines = [
    'Elapsed      CPU  Step or area (its jobs may overlap)',
    ...rows.map(({ part, jobs, tally }) => formatTimes(jobs, `${part}: ${formatCounts(tally)}`)),
    formatTimes(results, 'all jobs'),
    '',
    ...total.errors,
    formatCounts(total),
  ];
  return { lines, total };
}

function formatTimes(jobs: readonly JobResult[], label: string): string {
  const column = (key: 'elapsedSeconds' | 'cpuSeconds') =>
    `${Math.round(sum(jobs.map((job) => job[key])))} s`;
  return `${column('elapsedSeconds').padStart(7)}${column('cpuSeconds').padStart(9)}  ${label}`;
}

function add(tallies: readonly Tally[]): Tally {
  return {
    passed: sum(tallies.map(({ passed }) => passed)),
    failed: sum(tallies.map(({ failed }) => failed)),
    skipped: sum(tallies.map(({ skipped }) => skipped)),
    errors: tallies.flatMap(({ errors }) => errors),
  };
}

function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0);
}
