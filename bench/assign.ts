// `headgate bench assign`: measures the speed and the quality of the assignors.

import { fileURLToPath } from 'node:url';
import { AssignorProcess, type Command, runInNewProcess } from './assign/assignor-process.ts';
import { countCases, GRID_NAMES, GRIDS, type Grid } from './assign/grids.ts';
import { KAFKA_TIMED, KAFKA_UNTIMED, prepareKafka } from './assign/kafka.ts';
import { runGrid } from './assign/run-grid.ts';
import {
  formatCaseLabel,
  formatDetails,
  formatHeader,
  formatRow,
  THROUGHPUT,
} from './assign/table.ts';
import {
  choiceOption,
  countOption,
  flagOption,
  formatLegend,
  JSON_OPTION,
  type OptionValues,
  runBench,
  secondsOption,
} from './lib/command-line.ts';
import { clearProgress, describeMachine, showProgress } from './lib/output.ts';
import { SERVER_NODE_FLAGS } from './lib/server-process.ts';

const CASE_RUNNER: Command = [
  process.execPath,
  ...SERVER_NODE_FLAGS,
  fileURLToPath(new URL('./assign-cells.js', import.meta.url)),
];

const OPTIONS = {
  grid: choiceOption(GRID_NAMES, undefined, 'cases to run'),
  'against-kafka': flagOption("also time Kafka's assignor (needs a clone, JDK 17 and Maven)"),
  rounds: countOption(undefined, 'measurements per case', 100),
  warm: secondsOption(1, 'CPU seconds of warm-up before each measurement'),
  measure: secondsOption(1, 'CPU seconds per measurement'),
  start: choiceOption(['own', 'kafka'], 'own', 'assignor that prepares incremental cases'),
  json: JSON_OPTION,
};

type AssignFlags = OptionValues<typeof OPTIONS>;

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
  p: 'partitions per subtopology',
  r: 'standbys per stateful task',
  full: 'no member has tasks yet',
  incremental: 'one member has just joined an assigned group',
  offsets: 'two members report on-disk state for each stateful task',
  none: 'no member reports on-disk state',
  tags: 'replicas are spread across two rack-aware tags',
});

const NOTES = `${GRID_LEGEND}
The default grid is quick. With --json, --against-kafka or --start kafka, it is gate-sticky.
The quick grid defaults to 1 round and takes about 30 s in total. The others default to 3 rounds,
also measure event loop delays, and take about 30 s per case (75 s with --against-kafka).
The small grid always starts from Headgate's own assignments.

${CASE_LEGEND}
See docs/assignors.md for the tables and the JSON keys.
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

async function main(flags: AssignFlags): Promise<void> {
  const { 'against-kafka': againstKafka, warm, measure, json } = flags;
  const grid = selectGrid(flags);
  const rounds = flags.rounds ?? (grid === 'quick' ? 1 : 3);
  const startsFromKafka = flags.start === 'kafka' && grid !== 'small';
  if (againstKafka || startsFromKafka) prepareKafka();

  if (!json) {
    console.log(`${describeMachine()}\nGrid ${grid}: ${GRIDS[grid].description}\n`);
    console.log(formatHeader(THROUGHPUT, grid));
  }
  const timedRunner: Command = [
    ...CASE_RUNNER,
    '--assignment',
    `--warm=${warm}`,
    `--measure=${measure}`,
    ...(grid === 'quick' ? ['--throughput-only'] : []),
  ];
  const initialAssignor = new AssignorProcess(
    startsFromKafka ? KAFKA_UNTIMED : [...CASE_RUNNER, '--once'],
  );
  try {
    const report = await runGrid({
      grid,
      rounds,
      runHeadgate: (problem) => runInNewProcess(timedRunner, problem),
      ...(againstKafka && { runKafka: (problem) => runInNewProcess(KAFKA_TIMED, problem) }),
      assignInitial: (problem) => initialAssignor.run(problem),
      onProgress: ({ caseName, caseNumber, round }) => {
        // A script may merge standard error into the JSON that it parses.
        if (json && !process.stderr.isTTY) return;
        const label = formatCaseLabel(grid, caseName);
        const roundText = rounds > 1 ? `, round ${round} of ${rounds}` : '';
        showProgress(`Case ${caseNumber} of ${countCases(grid)}${roundText}: ${label}`);
      },
      onRow: (row) => {
        clearProgress();
        if (!json) console.log(formatRow(THROUGHPUT, grid, row));
      },
    });
    if (json) console.log(JSON.stringify({ node: process.version, ...report }));
    else console.log(`\n${formatDetails(report)}`);
  } finally {
    clearProgress();
    await initialAssignor.close();
  }
}

if (process.argv[1] === import.meta.filename) {
  await runBench('assign', { options: OPTIONS, notes: NOTES }, main);
}
