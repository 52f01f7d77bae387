// `headgate bench assign`: measures the speed and the quality of the assignors.

import { writeFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { ASSIGNORS } from '../machines/model/assignors.ts';
import type { AssignorModule } from '../src/config/assignor-modules.ts';
import { describeFileError } from '../src/lib/file-errors.ts';
import { AssignorProcess, type Command, runInNewProcess } from './assign/assignor-process.ts';
import { drawChart, type SizeAxis } from './assign/chart.ts';
import { ADMIN_OPTIONS, problemWorkload, readGivenProblem } from './assign/given-problem.ts';
import {
  countCases,
  GRID_NAMES,
  GRIDS,
  type Grid,
  gridWorkload,
  isBrief,
  type Workload,
} from './assign/grids.ts';
import { KAFKA_TIMED, KAFKA_UNTIMED, prepareKafka } from './assign/kafka.ts';
import { MODULE_OPTION, openModules, parseModules } from './assign/modules.ts';
import type { CaseResult } from './assign/run-case.ts';
import { runGrid } from './assign/run-grid.ts';
import {
  listSizes,
  SIZE_NOTES,
  SIZE_OPTIONS,
  selectAxis,
  sizesWorkload,
  sizeWarnings,
} from './assign/sizes.ts';
import {
  formatCaseLabel,
  formatDetails,
  formatHeader,
  formatRow,
  THROUGHPUT,
} from './assign/table.ts';
import {
  choiceOption,
  countListOption,
  countOption,
  flagOption,
  formatLegend,
  JSON_OPTION,
  type OptionValues,
  pathOption,
  runBench,
  secondsOption,
  textListOption,
  textOption,
  UsageError,
} from './lib/command-line.ts';
import { clearProgress, describeMachine, showProgress } from './lib/output.ts';
import { SERVER_NODE_FLAGS } from './lib/server-process.ts';

const CASE_RUNNER: Command = [
  process.execPath,
  ...SERVER_NODE_FLAGS,
  fileURLToPath(new URL('./assign-cells.js', import.meta.url)),
];

/** Every thread has its own heap, and two copies of the group keep it busy. */
const THREADS_MAX = 64;

export const OPTIONS = {
  ...SIZE_OPTIONS,
  problem: textOption('measure a problem file', 'a file, or - for standard input'),
  group: textOption('measure a running group, without changing it', 'a group id'),
  ...ADMIN_OPTIONS,
  grid: choiceOption(GRID_NAMES, undefined, 'measure a fixed list of cases'),
  assignor: textListOption(
    'measure only these assignors',
    `any of ${ASSIGNORS.join(',')} and the names in --module`,
  ),
  module: MODULE_OPTION,
  chart: pathOption('write an SVG chart of time against size'),
  threads: countListOption(undefined, 'also measure worker pools of these sizes', THREADS_MAX),
  'against-kafka': flagOption("also time Kafka's assignor (needs a clone, JDK 17 and Maven)"),
  rounds: countOption(undefined, 'measurements per case', 100),
  warm: secondsOption(1, 'CPU seconds of warm-up before each measurement'),
  measure: secondsOption(1, 'CPU seconds per measurement'),
  start: choiceOption(['own', 'kafka'], 'own', 'assignor that prepares incremental cases'),
  json: JSON_OPTION,
};

type AssignFlags = OptionValues<typeof OPTIONS>;

/** `chart` is the file and the horizontal axis of the chart, if one was requested. */
type Plan = {
  readonly workload: Workload;
  readonly modules: readonly AssignorModule[];
  readonly warnings: readonly string[];
  readonly chart?: { readonly file: string; readonly axis: SizeAxis };
};

const GRID_LEGEND = formatLegend(
  'Grids:',
  Object.fromEntries(
    GRID_NAMES.map((grid) => [grid, `${countCases(grid)} cases: ${GRIDS[grid].description}`]),
  ),
);

const CASE_LEGEND = formatLegend('Case names, such as sticky-m12-k2-s4-p12-r1-full-offsets:', {
  m: 'members',
  k: 'members per process',
  s: 'subtopologies; every second one is stateful',
  p: 'partitions per subtopology; in p12+3, three subtopologies have one more',
  r: 'standbys per stateful task',
  full: 'no member has tasks yet',
  incremental: 'one member has just joined an assigned group',
  offsets: 'two members report on-disk state for each stateful task',
  none: 'no member reports on-disk state',
  tags: 'replicas are spread across two rack-aware tags',
});

const NOTES = `Examples:
  headgate bench assign --members 50 --tasks 600
  headgate bench assign --group orders --threads 1,2,4
  headgate bench assign --members 10,100,1000 --chart time.svg
  headgate bench assign --members 50 --module mine=./mine.mjs

${SIZE_NOTES}
Sizes, problem files and groups default to 1 round, and take about 30 s each.

${GRID_LEGEND}
The default grid is quick. With --json, --against-kafka or --start kafka, it is gate-sticky.
The quick grid defaults to 1 round and takes about 30 s in total. The others default to 3 rounds,
also measure event loop delays, and take about 30 s per case (75 s with --against-kafka).
The small grid always starts from Headgate's own assignments.

${CASE_LEGEND}
See docs/reference/assignors.md#benchmark-output for the tables and the JSON keys.
`;

/**
 * Chooses the grid (the list of cases) to run. The default is `quick`, but `gate-sticky` is used
 * with `--json`, because scripts expect its cases, and with Kafka, which has only `sticky`.
 */
export function selectGrid(
  flags: Pick<AssignFlags, 'grid' | 'json' | 'against-kafka' | 'start'>,
): Grid {
  const usesKafka = flags['against-kafka'] || flags.start === 'kafka';
  return flags.grid ?? (flags.json || usesKafka ? 'gate-sticky' : 'quick');
}

/** Checks the flags and reads the input, so that any mistake is reported before measuring. */
export async function plan(flags: AssignFlags): Promise<Plan> {
  const firstGiven = (...names: readonly string[]) =>
    names.find((name) => (flags[name as keyof AssignFlags] ?? false) !== false);
  const sizeFlag = firstGiven(...Object.keys(SIZE_OPTIONS), 'chart');
  const sources = [firstGiven('grid'), firstGiven('problem'), firstGiven('group'), sizeFlag];
  const [source, other] = sources.filter((name) => name !== undefined);
  if (other !== undefined) throw new UsageError(`Cannot use --${source} with --${other}`);
  const assignorFlag = firstGiven('assignor', 'module');
  if (flags.grid && assignorFlag) throw new UsageError(`Cannot use --grid with --${assignorFlag}`);
  const adminFlag = firstGiven(...Object.keys(ADMIN_OPTIONS));
  if (adminFlag !== undefined && flags.group === undefined) {
    throw new UsageError(`Cannot use --${adminFlag} without --group`);
  }

  const { assignors, modules, warnings } = selectAssignors(flags);
  // biome-ignore lint/style/noProcessEnv: This is the entry point of a process.
  const io = { input: () => process.stdin, environment: process.env };
  const problem = await readGivenProblem(flags, io);
  if (problem !== undefined)
    return { workload: problemWorkload(problem, assignors), modules, warnings };
  if (sizeFlag === undefined && assignorFlag === undefined) {
    return { workload: gridWorkload(selectGrid(flags)), modules, warnings };
  }
  const { chart: file } = flags;
  if (file !== undefined && !/\.svg$/i.test(file)) {
    throw new UsageError(`Cannot use --chart "${file}": expected a name that ends with .svg`);
  }
  const sizes = listSizes(flags, file !== undefined);
  const workload = sizesWorkload(sizes, flags, assignors);
  return {
    workload,
    modules,
    warnings: [...warnings, ...sizeWarnings(sizes)],
    ...(file && { chart: { file, axis: selectAxis(sizes) } }),
  };
}

function selectAssignors(
  flags: AssignFlags,
): Pick<Plan, 'modules' | 'warnings'> & { readonly assignors: readonly string[] } {
  const modules = parseModules(flags.module);
  const known = [...ASSIGNORS, ...modules.map(({ name }) => name)];
  const assignors = [...new Set(flags.assignor ?? known)];
  const unknown = assignors.find((name) => !known.includes(name));
  if (unknown !== undefined) {
    throw new UsageError(
      `Cannot use --assignor "${unknown}": expected any of ${known.join(',')}. Load a custom assignor with --module NAME=PATH`,
    );
  }
  return {
    assignors,
    modules: modules.filter(({ name }) => assignors.includes(name)),
    warnings: modules
      .filter(({ name }) => !assignors.includes(name))
      .map(({ name }) => `Skipping module "${name}": it is not selected by --assignor`),
  };
}

async function main(flags: AssignFlags, outputClosed: AbortSignal): Promise<void> {
  const { 'against-kafka': againstKafka, warm, measure, threads, json } = flags;
  const { workload, modules, warnings, chart } = await plan(flags);
  // A script may merge standard error into the JSON that it parses.
  const isQuiet = json && !process.stderr.isTTY;
  if (!isQuiet) for (const warning of warnings) console.error(warning);
  // A module that cannot be loaded is reported before anything is measured.
  await (await openModules(modules)).close();
  const { name: grid, description, caseCount } = workload;
  const rounds = flags.rounds ?? (isBrief(grid) ? 1 : 3);
  const startsFromKafka = flags.start === 'kafka' && grid !== 'small';
  if (againstKafka || startsFromKafka) prepareKafka();

  if (!json) {
    console.log(`${describeMachine()}\n${description}\n`);
    console.log(formatHeader(THROUGHPUT, grid));
  }
  const timedRunner: Command = [
    ...CASE_RUNNER,
    '--assignment',
    `--warm=${warm}`,
    `--measure=${measure}`,
    ...(isBrief(grid) ? ['--throughput-only'] : []),
    ...(threads ? [`--threads=${[...new Set(threads)]}`] : []),
  ];
  const initialAssignor = new AssignorProcess(
    startsFromKafka ? KAFKA_UNTIMED : [...CASE_RUNNER, '--once', ...moduleFlags(modules)],
  );
  try {
    const report = await runGrid({
      workload,
      rounds,
      runHeadgate: async (problem) => {
        if (chart === undefined) outputClosed.throwIfAborted();
        const used = modules.filter(({ name }) => name === problem.assignor);
        return checkCustom(await runInNewProcess([...timedRunner, ...moduleFlags(used)], problem));
      },
      ...(againstKafka && { runKafka: (problem) => runInNewProcess(KAFKA_TIMED, problem) }),
      assignInitial: async (problem) => checkCustom(await initialAssignor.run(problem)),
      onProgress: ({ caseName, caseNumber, round }) => {
        if (isQuiet) return;
        const label = formatCaseLabel(grid, caseName);
        const roundText = rounds > 1 ? `, round ${round} of ${rounds}` : '';
        showProgress(`Case ${caseNumber} of ${caseCount}${roundText}: ${label}`);
      },
      onRow: (row) => {
        clearProgress();
        if (!json) console.log(formatRow(THROUGHPUT, grid, row));
      },
    });
    if (json) console.log(JSON.stringify({ node: process.version, ...report }));
    else console.log(`\n${formatDetails(report)}`);
    if (chart !== undefined) {
      const caption = `${description}. ${describeMachine()}`;
      writeChart(chart.file, drawChart(report.rows, chart.axis, caption));
    }
  } finally {
    clearProgress();
    await initialAssignor.close();
  }
}

function moduleFlags(modules: readonly AssignorModule[]): string[] {
  return modules.map(({ name, file }) => `--module=${name}=${file}`);
}

/** A table has no room for the reason why a custom assignor failed, so its failure ends the run. */
function checkCustom(result: CaseResult): CaseResult {
  const { isCustom, assignor, cell, error } = result;
  if (isCustom && error !== undefined)
    throw new Error(`Assignor ${assignor} failed in the case ${cell}: ${error}`);
  return result;
}

function writeChart(file: string, svg: string): void {
  try {
    writeFileSync(file, svg);
  } catch (error) {
    throw new Error(`Cannot write ${file}: ${describeFileError(error)}`);
  }
}

if (process.argv[1] === import.meta.filename) {
  await runBench('assign', { options: OPTIONS, notes: NOTES }, main);
}
