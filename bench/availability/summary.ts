// The output of `--summary`: the progress and the pauses of a few cases, for a first-time reader.

import { formatTable } from '../../src/cli/output/table.ts';
import { KAFKA_VERSION } from '../../test/support/kafka/java-program.ts';
import { formatNumber } from '../lib/output.ts';
import type { Application, RunOptions } from './application.ts';
import { parseCase } from './case.ts';
import { type Comparison, comparisonsOf, formatSeconds, nameOf } from './comparison.ts';
import { TASKS } from './measurement.ts';
import type { Outcome } from './table.ts';

const POLL_INTERVAL_MS = 5000;
/** A line is repeated after this time, so that a long step does not look like a hang. */
const REPEAT_MS = 30_000;

const EXPLANATION = `A task pauses while it has input but no output. The task-seconds add up the pauses over 1 s.
A surge deployment replaces each instance by one with an empty disk. "In a Deployment", it has the waits of the manual's Kubernetes example.
"Waiting for balance", an old instance stops only when the new one has its share of the tasks and all standbys have caught up.
A drain moves an instance's tasks before it stops, and Kafka has none. The manual's recipe is direct mode with a drain, and needs no tuning.
A tuned application has a standby and short client waits. With the classic protocol it also leaves on close, and has a 6 s session and frequent heartbeats.
The classic protocol has twelve warm-ups here, because its default of two takes too long for a short run, although it can pause less.
Each row is one group, and the tuned ones vary severalfold between runs. docs/reference/measurements.md has all settings and other operations.
`;

export function formatIntroduction({ records, restoreRate }: RunOptions): string {
  return `The same Kafka Streams application runs on the coordinators of Kafka ${KAFKA_VERSION} and on Headgate. It has ${TASKS} stateful tasks
and the instances a, b and c. Restoration is slowed on purpose, to stand in for large state: one task takes ${formatNumber(records / restoreRate)} s.
The first run downloads Kafka with Maven. Ctrl-C stops everything.
`;
}

/** Prints the state of each application when it has changed. */
export function narrate(applications: readonly Application[]): void {
  const shown = applications.filter((application) => application.case.scenario !== 'steady');
  const width = Math.max(...shown.map((application) => nameOf(application.case).length));
  const printed = new Map<Application, string>();
  let printedAtMs = 0;
  setInterval(() => {
    const isDue = Date.now() - printedAtMs >= REPEAT_MS;
    for (const application of shown) {
      const { status } = application;
      if (status === printed.get(application) && (!isDue || status === 'finished')) continue;
      printed.set(application, status);
      printedAtMs = Date.now();
      const name = nameOf(application.case).padEnd(width);
      console.error(`${process.uptime().toFixed(0).padStart(4)} s  ${name}  ${status}`);
    }
  }, POLL_INTERVAL_MS).unref();
}

/** Ends with one sentence that states the result, or with the reasons why there is none. */
export function formatSummary(results: readonly Outcome[]): string {
  const comparisons = comparisonsOf([results]);
  const problems = results.flatMap(({ scenario, arm, error, pauseTaskS }) => {
    const isSteady = scenario === 'steady';
    const name = isSteady ? 'An undisturbed application' : nameOf(parseCase(`${scenario}:${arm}`));
    if (error !== undefined) return `${name} failed: ${error} Use --keep DIR for the logs.\n`;
    if (!isSteady || pauseTaskS === 0) return [];
    return `${name} paused for ${pauseTaskS} task-seconds, so the machine was too busy for a fair result.\n`;
  });
  const ending = problems.length > 0 ? problems : comparisons.map(formatResult);
  return ['', ...comparisons.map(formatArms), EXPLANATION, ending.join('')].join('\n');
}

function formatArms({ operation, arms }: Comparison): string {
  const rows = arms.flatMap(({ name, pauseTaskS, moves, operationS }) =>
    pauseTaskS === undefined
      ? []
      : [
          [
            name,
            formatNumber(pauseTaskS),
            ...[moves?.medianS, moves?.longestS].map((value) => formatSeconds(value, 1)),
            formatSeconds(operationS),
          ],
        ],
  );
  const pauses = ['Task-seconds', 'Median pause of a move', 'Longest'];
  return formatTable([operation, ...pauses, 'Duration'], rows);
}

function formatResult({ arms, baseline }: Comparison): string {
  const own = arms.filter(({ spec }) => spec.coordinator === 'headgate');
  if (baseline === undefined || own.length === 0) return '';
  const figures = own.map(({ spec, pauseTaskS }) => {
    const figure = pauseTaskS === undefined ? 'an unfinished time' : formatNumber(pauseTaskS);
    return `${figure} ${spec.drain ? 'with' : 'without'} a drain`;
  });
  const kafka = `${formatNumber(baseline.pauseTaskS)} task-seconds at best with ${baseline.name.replace(/, (.*)/, ' ($1)')}`;
  return `Tasks paused for ${kafka}, and with Headgate for ${figures.join(' and ')}.\n`;
}
