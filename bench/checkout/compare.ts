// `node bench/checkout/compare.ts`: reproduces the comparison with Kafka and HAProxy in
// docs/reference/measurements.md.

import '../../src/lib/exit-on-old-node.js';
import { readFile, writeFile } from 'node:fs/promises';
import { Command } from 'commander';
import { errorMessage } from '../../machines/lib/error-message.ts';
import { integerParser, listParser, parseOutputFile } from '../../src/cli/flags.ts';
import { clearProgress, describeMachine, formatLegend } from '../lib/output.ts';
import { runBench } from '../lib/run-bench.ts';
import { drawChart } from './compare/chart.ts';
import { type Figure, formatTable, parseReports, type Report } from './compare/report.ts';
import { ROWS } from './compare/rows.ts';

type Flags = {
  readonly rows: readonly number[];
  readonly quick?: boolean;
  readonly chart?: string;
  readonly from?: string;
  readonly json?: boolean;
};

const notes = `${formatLegend('Rows:', Object.fromEntries(ROWS.map(({ description }, index) => [index + 1, description])))}
Rows 3 to 6 alternate between the servers and report medians after a warm-up. CPU includes all
threads. Group settings are defaults, except that sessions outlast the other server's rounds and
that row 5 has no initial rebalance delay. The groups of row 6 have one standby.
Kafka has no warm-up tasks, a 4 GB heap, otherwise default JVM options, and four __consumer_offsets partitions.

The last line of output is JSON. To combine runs, append their output to one file for --from.
A chart is written only with --chart, for example --chart docs/images/comparison.svg.
The comparison needs an idle Linux machine, JDK 25 and Maven. Row 1 also needs haproxy.`;

/** Stops at the first row that fails, and keeps the figures of the earlier ones. */
async function measureRows(rows: readonly number[], quick: boolean): Promise<Report> {
  const figures: Figure[] = [];
  for (const [index, { description, measure }] of ROWS.entries()) {
    const row = index + 1;
    if (!rows.includes(row)) continue;
    console.error(`Row ${row}: ${description}`);
    try {
      for (const figure of await measure(quick)) figures.push({ row, ...figure });
    } catch (error) {
      console.error(`Row ${row} failed: ${errorMessage(error)}`);
      process.exitCode = 1;
      break;
    }
  }
  return { machine: describeMachine(), quick, figures };
}

async function readRows(rows: readonly number[], path: string): Promise<Report> {
  try {
    const report = parseReports(await readFile(path, 'utf8'));
    return { ...report, figures: report.figures.filter(({ row }) => rows.includes(row)) };
  } catch (cause) {
    throw new Error(`Cannot read results from ${path}: ${errorMessage(cause)}`, { cause });
  }
}

// Ctrl-C also reaches the child processes. Their failure ends the run, which stops the servers.
process.once('SIGINT', clearProgress);

const command = new Command('node bench/checkout/compare.ts')
  .option(
    '--rows <number,..>',
    'rows to measure',
    listParser(integerParser(1, ROWS.length)),
    ROWS.map((_, index) => index + 1),
  )
  .option('--quick', 'use small workloads, only to check that the comparison runs')
  .option('--chart <file>', 'write an SVG chart of the ratios', parseOutputFile)
  .option('--from <file>', 'read the saved output of earlier runs instead of measuring')
  .option('--json', 'print JSON instead of a table')
  .addHelpText('after', `\n${notes}`);

await runBench<Flags>(command, async ({ rows, quick = false, chart, from, json = false }) => {
  const report = await (from === undefined ? measureRows(rows, quick) : readRows(rows, from));
  if (report.figures.length === 0) throw new Error('There are no results for the selected rows');
  if (!json) console.log(`${formatTable(report)}\n`);
  console.log(JSON.stringify(report));
  if (chart !== undefined) await writeFile(chart, drawChart(report));
});
