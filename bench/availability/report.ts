// `node bench/availability/report.ts`: turns the results of one or more runs into tables and a chart.

import '../../src/lib/exit-on-old-node.js';
import { readFileSync, writeFileSync } from 'node:fs';
import { parseArgs } from 'node:util';
import { errorMessage } from '../../machines/lib/error-message.ts';
import { drawChart } from './chart.ts';
import { comparisonsOf, formatComparisons } from './comparison.ts';
import { compareWithRelease } from './release-comparison.ts';
import { type Outcome, rowsOf } from './table.ts';

const USAGE = 'Usage: node bench/availability/report.ts RESULTS.json... [--chart FILE.svg]';

type Saved = { readonly kafka: string; readonly results: readonly Outcome[] };

function read(file: string): Saved {
  try {
    const saved = JSON.parse(readFileSync(file, 'utf8')) as Saved;
    if (Array.isArray(saved.results)) return saved;
    throw new Error('expected the output of bench/availability/run.ts');
  } catch (error) {
    throw new Error(`Cannot read ${file}: ${errorMessage(error)}`);
  }
}

try {
  const { values, positionals } = parseArgs({
    options: { chart: { type: 'string' }, help: { type: 'boolean' } },
    allowPositionals: true,
  });
  if (values.help || positionals.length === 0) throw new Error(USAGE);
  const runs = positionals.map(read);
  const outcomes = runs.map(({ results }) => results);
  const rows = rowsOf(outcomes);
  if (rows.length === 0) throw new Error('The results have no Headgate case to compare');
  const comparisons = comparisonsOf(outcomes);
  const limits = compareWithRelease(rows);
  process.stdout.write([formatComparisons(comparisons), limits.text].filter(Boolean).join('\n'));
  if (!limits.isWithinLimits) process.exitCode = 1;
  for (const outcome of outcomes.flat()) {
    const { scenario, arm, error, pauseTaskS, unmovedPauseTaskS } = outcome;
    if (error !== undefined) console.error(`${scenario}:${arm} failed: ${error}`);
    else if (scenario === 'steady' && pauseTaskS > 0)
      console.error(
        `A steady group paused for ${pauseTaskS} task-seconds: the machine was overloaded`,
      );
    else if (scenario === 'steady' && unmovedPauseTaskS)
      console.error(
        `A steady group had ${unmovedPauseTaskS} task-seconds of short pauses, which is the machine's noise`,
      );
  }
  if (values.chart !== undefined) {
    // The chart shows one application.
    const shown = comparisons.filter(({ variant }) => variant === comparisons[0]?.variant);
    const caption = `Kafka ${runs[0]?.kafka} has its best measured set-up in each event. Restoration is slowed to imitate large state.`;
    writeFileSync(values.chart, drawChart(shown, caption));
  }
} catch (error) {
  console.error(errorMessage(error));
  process.exitCode = 1;
}
