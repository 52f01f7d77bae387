// The output of `--summary`: the progress and the pauses of a few cases, for a first-time reader.

import { formatTable } from '../../src/cli/output/table.ts';
import { KAFKA_VERSION } from '../../test/support/kafka/java-program.ts';
import { formatNumber } from '../lib/output.ts';
import type { Application, CaseResult, RunOptions } from './application.ts';
import { type Case, parseCase } from './case.ts';
import { TASKS } from './measurement.ts';

const POLL_INTERVAL_MS = 1000;
/** A line is repeated after this time, so that a long step does not look like a hang. */
const REPEAT_MS = 15_000;

const NAMES: Readonly<Record<Case['coordinator'], string>> = {
  headgate: 'Headgate',
  'kafka-streams': `Kafka ${KAFKA_VERSION}`,
  'kafka-classic': `Kafka ${KAFKA_VERSION}, classic`,
};

export type Summarized = Pick<
  CaseResult,
  'scenario' | 'arm' | 'error' | 'pauseTaskS' | 'longestPauseS' | 'balancedS' | 'lost'
>;

export function formatIntroduction({ records, restoreRate }: RunOptions): string {
  return `The same Kafka Streams application runs on Kafka's coordinator and on Headgate. It has ${TASKS} stateful tasks,
and restoring one takes ${formatNumber(records / restoreRate)} s. Its instances are named a, b and c; a replacement, such as c2, has an empty disk.
The first run downloads Kafka ${KAFKA_VERSION} with Maven. Ctrl-C stops everything.
`;
}

/** Prints the state of the applications whenever it changes. */
export function narrate(applications: readonly Application[]): void {
  const shown = applications.filter((application) => application.case.scenario !== 'steady');
  let last = { line: '', atMs: 0 };
  setInterval(() => {
    const line = shown.map((each) => `${NAMES[each.case.coordinator]}: ${each.status}`).join(' | ');
    if (line === last.line && Date.now() - last.atMs < REPEAT_MS) return;
    last = { line, atMs: Date.now() };
    console.error(`${process.uptime().toFixed(0).padStart(4)} s  ${line}`);
  }, POLL_INTERVAL_MS).unref();
}

export function formatSummary(results: readonly Summarized[]): string {
  const cases = results
    .map((result) => ({ ...result, spec: parseCase(`${result.scenario}:${result.arm}`) }))
    .sort((a, b) => b.spec.coordinator.localeCompare(a.spec.coordinator, 'en'));
  const nameOf = ({ coordinator, drain }: Case) =>
    NAMES[coordinator] + (drain ? ', with a drain' : '');
  const rows = cases
    .filter(({ scenario, error }) => scenario !== 'steady' && error === undefined)
    .map(({ spec, longestPauseS, pauseTaskS, balancedS, lost }) => [
      nameOf(spec),
      longestPauseS === 0 ? 'at most 1 s' : `${formatNumber(longestPauseS, 1)} s`,
      `${formatNumber(pauseTaskS)} task-second${pauseTaskS === 1 ? '' : 's'}`,
      balancedS === null ? 'unfinished' : `${formatNumber(balancedS)} s`,
      `${lost}`,
    ]);
  const notes = cases.flatMap(({ spec, scenario, error, pauseTaskS }) => {
    const name = scenario === 'steady' ? 'An undisturbed application' : nameOf(spec);
    if (error !== undefined) return `${name} failed: ${error} Use --keep DIR for the logs.\n`;
    if (scenario !== 'steady' || pauseTaskS === 0) return [];
    return `${name} paused for ${pauseTaskS} task-seconds, so the machine was too busy for a fair result.\n`;
  });
  const headings = ['Coordinator', 'Longest pause', 'All pauses', 'Operation took', 'Lost records'];
  return `
${formatTable(headings, rows)}
A task pauses while it has input but no output for more than 1 s. A drain moves an instance's tasks
before it stops, and Kafka has none. docs/placement.md explains the difference.
${notes.join('')}`;
}
