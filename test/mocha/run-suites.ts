// Runs the checks and every suite for `.ci/run`, several jobs at a time. With arguments, it runs
// only the test files whose names contain one of them.

import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, matchesGlob } from 'node:path';
import { IS_EXTENDED } from '../support/extended.ts';
import { type Job, killJobs, runJob } from './run-job.ts';
import { formatCounts, type JobResult, nameOf, summarize, tallyOf } from './summary.ts';

const SUITES = [
  'check',
  'unit',
  'slow',
  'model',
  'recorded',
  'install',
  'e2e',
  'browser',
  'interop',
];
const OUTPUT_FOLDER = 'dist/test/';
const JOB_DEFAULTS = { environment: {}, niceness: 0, limitMinutes: IS_EXTENDED ? 120 : 30 };
const CASES_FACTOR = IS_EXTENDED ? 3 : 1;
const MORE_CASES = IS_EXTENDED ? { TEST_TIMES: `${CASES_FACTOR}` } : {};

/** These files start three brokers, and never run at the same time. The longest is first. */
const CLUSTER_FILES = [
  'interop/drill',
  'interop/high-availability',
  'interop/broker-failures',
  'interop/deployment/sni-routing',
  'interop/direct/secured-cluster',
];
/** The long files of a queue start first, so that none is left running alone at the end. */
const LONG_FILES = [
  ...CLUSTER_FILES,
  'interop/battery',
  'interop/lag/verdicts',
  'interop/direct/direct-mode',
  'interop/direct/half-working',
  'interop/direct/releases',
  'interop/direct/unusable-headgate',
  'interop/migration',
  'interop/routine-operations',
  'interop/security/secured-cluster',
  'interop/traces',
  'model/exhaustive',
  'model/high-availability',
  'model/placement',
  'model/mixed-groups',
];
/**
 * These files have upper bounds on wall time, which the long cases of other files could make them
 * exceed. With those cases, they run last, and one at a time.
 */
const TIMED_FILES = [
  'e2e/custom-assignor',
  'interop/compare',
  'interop/crash-takeover',
  'interop/deferred-operators',
  'interop/deployment/layouts',
  'interop/deployment/pods/manual',
  'interop/drill',
  'interop/lag/long-run',
  'interop/lag/verdicts',
  'interop/random-applications',
  'interop/routine-operations',
  'interop/short-heartbeats',
];
const BROWSER_FILE_WITH_BROKER = 'browser/streams-application';

const filters = process.argv.slice(2);
const isSelected = (name: string) =>
  filters.length === 0 || filters.some((text) => name.includes(text));
const runsAlone = (name: string) => IS_EXTENDED && TIMED_FILES.includes(name);
const outputFiles = readdirSync(OUTPUT_FOLDER, { recursive: true, encoding: 'utf8' })
  .map((file) => OUTPUT_FOLDER + file)
  .filter((file) => file.endsWith('.js') && isSelected(nameOf(file)))
  .sort((a, b) => rankOf(a) - rankOf(b) || a.localeCompare(b));

function rankOf(file: string): number {
  const index = LONG_FILES.indexOf(nameOf(file));
  return index < 0 ? LONG_FILES.length : index;
}

function readConfig(file: string): { readonly spec: readonly string[]; readonly timeout: number } {
  return JSON.parse(readFileSync(file, 'utf8'));
}

type Plan = Partial<Pick<Job, 'environment' | 'niceness' | 'limitMinutes'>> & {
  /** By default each file is a job. Short files share one, because loading the code takes seconds. */
  readonly jobsMax?: number;
  readonly includes?: (name: string) => boolean;
  readonly mochaOptions?: object;
  /** Selects the files that run alone, instead of the others. */
  readonly isAlone?: boolean;
};

function jobsOf(suite: string, plan: Plan = {}): Job[] {
  const {
    jobsMax = Infinity,
    includes = () => true,
    mochaOptions,
    isAlone = false,
    ...overrides
  } = plan;
  const config = readConfig(`test/mocha/${suite}.json`);
  const files = outputFiles
    .filter((file) => runsAlone(nameOf(file)) === isAlone)
    .filter(
      (file) => includes(nameOf(file)) && config.spec.some((pattern) => matchesGlob(file, pattern)),
    );
  return files.slice(0, jobsMax).map((firstFile, index, { length: jobCount }) => {
    const spec = files.filter((_, position) => position % jobCount === index);
    const name = spec.length === 1 ? nameOf(firstFile) : `${suite}, part ${index + 1}`;
    const mocha = { ...config, ...mochaOptions, spec, parallel: false };
    return { ...JOB_DEFAULTS, ...overrides, suite, name, work: { mocha } };
  });
}

function wholeSuite(suite: string, work: Job['work']): Job[] {
  const job = { ...JOB_DEFAULTS, environment: MORE_CASES, suite, name: suite, work };
  return filters.length === 0 || filters.includes(suite) ? [job] : [];
}

/** A property test with more cases gets more time for them. */
function unitSuite(suite: string, configFile: string): Job[] {
  const config = readConfig(configFile);
  return wholeSuite(suite, { mocha: { ...config, timeout: CASES_FACTOR * config.timeout } });
}

const first = [
  ...wholeSuite('check', { command: ['npm', 'run', 'check'] }),
  ...unitSuite('unit', '.mocharc.json'),
  ...unitSuite('slow', 'test/mocha/slow.json'),
];
const clusters = jobsOf('interop', { includes: (name) => CLUSTER_FILES.includes(name) });
const brokers = [
  ...jobsOf('interop', { includes: (name) => !CLUSTER_FILES.includes(name) }),
  ...jobsOf('browser', { includes: (name) => name === BROWSER_FILE_WITH_BROKER }),
];
/** These tests have the shortest timeouts, so they take precedence when the CPU is busy. */
const servers = [
  ...jobsOf('recorded'),
  ...jobsOf('install'),
  ...jobsOf('e2e', { jobsMax: 8, environment: MORE_CASES }),
  ...jobsOf('browser', { jobsMax: 4, includes: (name) => name !== BROWSER_FILE_WITH_BROKER }),
].map((job) => ({ ...job, niceness: -2 }));
/** The models never wait, so they fill the time in which the other jobs do. */
const models = jobsOf('model', {
  niceness: 10,
  limitMinutes: 2 * JOB_DEFAULTS.limitMinutes,
  mochaOptions: { require: [`./${OUTPUT_FOLDER}mocha/no-timeouts.js`] },
});
const alone = [
  ...jobsOf('e2e', { isAlone: true, environment: MORE_CASES }),
  ...jobsOf('interop', { isAlone: true }),
];
const queued = [first, clusters, brokers, servers, models, alone].flat();

const scratch = mkdtempSync(join(tmpdir(), 'headgate-ci-'));
const results: JobResult[] = [];

/** Runs one job at a time, from the first of its queues that is not empty. */
async function work(worker: number | undefined, ...queues: readonly Job[][]): Promise<void> {
  for (const queue of queues) {
    for (let job = queue.shift(); job !== undefined; job = queue.shift()) {
      const environment = {
        ...job.environment,
        ...(worker !== undefined && { TEST_WORKER: `${worker}` }),
      };
      const result = await runJob({ ...job, environment }, mkdtempSync(join(scratch, 'job-')));
      results.push(result);
      const times = `${Math.round(result.elapsedSeconds)} s, ${Math.round(result.cpuSeconds)} s of CPU`;
      const progress = `${results.length}/${queued.length} after ${Math.round(process.uptime())} s`;
      console.log(`=== ${job.name} (${progress}): ${formatCounts(tallyOf(result))} in ${times}`);
      console.log(result.output);
    }
  }
}

process.on('exit', () => {
  killJobs();
  rmSync(scratch, { recursive: true, force: true });
});
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => process.exit(1));

await Promise.all([
  work(3, models),
  // The unit suites have two workers of their own. After them, at most two jobs use brokers at a time.
  work(undefined, first).then(() =>
    Promise.all([
      work(0, clusters, brokers, servers, models),
      work(1, brokers, models),
      work(2, servers, models),
    ]),
  ),
]);
await work(0, alone);

const isQueued = (suite: string) => queued.some((job) => job.suite === suite);
const isFiltered = filters.length > 0 && queued.length > 0;
const { lines, total } = summarize(isFiltered ? SUITES.filter(isQueued) : SUITES, results);
console.log(`The jobs finished after ${Math.round(process.uptime())} s.\n\n${lines.join('\n')}`);
// Node.js exits with 1 after a crash, and `.ci/run` then prints the last line itself.
process.exitCode = total.failed === 0 ? 0 : 2;
