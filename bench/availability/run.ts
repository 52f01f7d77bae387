// `node bench/availability/run.ts`: measures how long stateful tasks pause during routine operations.

import '../../src/lib/exit-on-old-node.js';
import { existsSync, writeFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { Command } from 'commander';
import { integerParser, listOption, parseOutputFile } from '../../src/cli/flags.ts';
import { onStopSignal } from '../../src/lib/on-stop-signal.ts';
import { mainFile } from '../../test/support/headgate-process.ts';
import { KAFKA_VERSION } from '../../test/support/kafka/java-program.ts';
import { releasedMainFile } from '../../test/support/released-build.ts';
import { describeMachine } from '../lib/output.ts';
import { runBench, UsageError } from '../lib/run-bench.ts';
import type { CaseResult, RunOptions } from './application.ts';
import { logWithCpu, runBatches } from './batches.ts';
import { type Case, COORDINATORS, parseCase } from './case.ts';
import { checkDisk, checkPorts, checkTools } from './preflight.ts';
import { SCENARIOS } from './scenarios.ts';
import { SUITES, withSuiteDefaults } from './suites.ts';
import { formatIntroduction, formatSummary, narrate } from './summary.ts';
import { Testbed } from './testbed.ts';

const THREADS_PER_CORE = 30;
const INTEGER_MAX = 999_999_999;

type Flags = {
  readonly suite?: string;
  readonly scenario?: string;
  readonly arms?: string;
  readonly case?: readonly string[];
  readonly only?: string;
  readonly list?: boolean;
  readonly json?: string;
  readonly summary?: boolean;
  readonly keep?: string;
  readonly concurrency?: number;
  readonly cap?: number;
  readonly rest?: number;
  readonly records?: number;
  readonly valueBytes?: number;
  readonly restoreRate: number;
  readonly headgate?: string;
  readonly set?: readonly string[];
  readonly beforeStop?: string;
  readonly port: number;
};

const NOTES = `A suite can have its own defaults for --concurrency, --cap, --rest and --records. With several
suites, only the defaults that they share apply.

bench/availability/README.md describes the arms and the results.`;

const command = new Command('node bench/availability/run.ts')
  .optionsGroup('Cases:')
  .option('--suite <name,..>', `any of ${Object.keys(SUITES).join(', ')}`)
  .option('--scenario <name,..>', `any of ${Object.keys(SCENARIOS).join(', ')}`)
  .option('--arms <arm,..>', `the arms of --scenario (default: ${COORDINATORS.join()})`)
  .addOption(listOption('--case <scenario:arm>', 'one more case (repeatable)'))
  .option('--only <pattern>', 'keep only the cases that match this regular expression')
  .option('--list', 'print the cases instead of running them')
  .optionsGroup('Options:')
  .option(
    '--json <file>',
    'write the results to this file instead of standard output',
    parseOutputFile,
  )
  .option('--summary', 'show progress and a table of pauses instead of JSON, for a few cases')
  .option('--keep <directory>', 'keep logs, timelines and journals in this folder')
  .option(
    '--concurrency <count>',
    `stream threads that may run at once (default: ${THREADS_PER_CORE} per core)`,
    integerParser(1, INTEGER_MAX),
  )
  .option(
    '--cap <seconds>',
    'longest measurement of a case (default: 1800 for a deployment or a patient surge, 700 with a drain, otherwise 300)',
    integerParser(1, INTEGER_MAX),
  )
  .option(
    '--rest <seconds>',
    'wait after setup until offset reports are current (default: 70)',
    integerParser(0, INTEGER_MAX),
  )
  .option(
    '--records <count>',
    'changelog records per task (default: 100000)',
    integerParser(1, INTEGER_MAX),
  )
  .option(
    '--value-bytes <bytes>',
    'seed the state with random values of this size and unordered keys',
    integerParser(1, INTEGER_MAX),
  )
  .option(
    '--restore-rate <count>',
    'records restored per second and thread',
    integerParser(1, INTEGER_MAX),
    6000,
  )
  .option('--headgate <file>', 'the main.js of the build to measure (default: this one)')
  .addOption(listOption('--set <key=value>', 'a Headgate setting (repeatable)'))
  .option('--before-stop <command>', 'a shell command that must succeed before each graceful stop')
  .option(
    '--port <port>',
    'the first port; the broker and each case take ten',
    integerParser(1, INTEGER_MAX),
    29_000,
  )
  .addHelpText('after', `\n${NOTES}`);

function selectCases({ suite, scenario, arms, only = '', ...flags }: Flags): Case[] {
  const suites = (suite?.split(',') ?? []).flatMap((name) => {
    if (Object.hasOwn(SUITES, name)) return [...(SUITES[name] ?? []), 'steady:headgate'];
    throw new UsageError(`Unknown suite "${name}": expected ${Object.keys(SUITES).join(', ')}`);
  });
  const titles = [
    ...new Set(suites),
    ...(scenario?.split(',') ?? []).flatMap((name) =>
      (arms?.split(',') ?? COORDINATORS).map((arm) => `${name}:${arm}`),
    ),
    ...(flags.case ?? []),
  ].filter((title) => new RegExp(only).test(title));
  if (titles.length === 0) throw new UsageError('No case is selected. Use --help for the options.');
  return titles.map(parseCase);
}

function describeResult(result: CaseResult): string {
  const { group, scenario, arm, error, restored, balancedS, observedS } = result;
  const { reportedPauseTaskS } = result;
  const reported = reportedPauseTaskS === null ? '' : ` (Headgate reports ${reportedPauseTaskS})`;
  const figures =
    `${result.pauseTaskS} task-s paused${reported}, longest ${result.longestPauseS} s, ` +
    `${result.delayTaskS} task-s of delay, ${result.movedPauseTaskS} task-s in moves, ` +
    `${restored.active + restored.replica} restored, ` +
    (balancedS === null ? `not balanced after ${observedS} s` : `balanced after ${balancedS} s`);
  const load = `, ${result.moves} moves, busiest instance at ${result.maxOverMeanRate} times the mean after ${observedS} s`;
  const { handovers, medianHandoverS, longestHandoverS } = result;
  const moved =
    handovers.length === 0
      ? ''
      : `, ${handovers.length} handovers with a median of ${medianHandoverS?.toFixed(2)} s and at most ${longestHandoverS?.toFixed(2)} s`;
  const drains = result.drainsS.length === 0 ? '' : `, drains of ${result.drainsS.join(', ')} s`;
  return `${group} ${scenario}:${arm}: ${error ?? figures + moved + drains + (scenario === 'skew' ? load : '')}`;
}

async function main(flags: Flags): Promise<void> {
  const cases = selectCases(flags);
  if (flags.list) {
    for (const { scenario, arm } of cases) console.log(`${scenario}:${arm}`);
    return;
  }
  const concurrency = flags.concurrency ?? THREADS_PER_CORE * availableParallelism();
  const options: RunOptions = {
    port: flags.port,
    records: flags.records ?? 100_000,
    capS: flags.cap,
    restS: flags.rest ?? 70,
    restoreRate: flags.restoreRate,
    valueBytes: flags.valueBytes ?? 0,
    keep: flags.keep,
    savesCpu: flags.summary === true,
    mainFile: flags.headgate ?? mainFile,
    releasedMainFile: cases.some(({ isReleased }) => isReleased)
      ? await releasedMainFile()
      : undefined,
    headgateSettings: flags.set ?? [],
    beforeStop: flags.beforeStop,
  };
  if (!existsSync(options.mainFile)) throw new UsageError(`${options.mainFile} does not exist`);
  checkDisk(cases, options);
  checkTools();
  await checkPorts(options.port, cases.length);
  if (flags.summary) console.error(formatIntroduction(options));

  const testbed = new Testbed(options);
  onStopSignal(() => {
    if (testbed.isInterrupted) process.exit(1);
    testbed.isInterrupted = true;
    // A summary of an unfinished operation would mislead.
    if (flags.summary) void testbed.scriptEnded().then(() => process.exit(1));
  });
  const { records, valueBytes, restoreRate, restS } = options;
  const run = {
    machine: describeMachine(),
    kafka: KAFKA_VERSION,
    records,
    valueBytes,
    restoreRate,
    restS,
  };
  const finished: CaseResult[] = [];
  const format = () => `${JSON.stringify({ ...run, results: finished }, null, 1)}\n`;
  const log = flags.summary ? () => {} : logWithCpu;
  const onResult = (result: CaseResult) => {
    finished.push(result);
    log(describeResult(result));
    if (flags.json !== undefined) writeFileSync(flags.json, format());
  };
  const reporter = { log, onResult, ...(flags.summary && { onStart: narrate }) };
  await runBatches(cases, { testbed, options, concurrency }, reporter);
  const print = (text: string) => new Promise((done) => process.stdout.write(text, done));
  if (flags.summary) await print(formatSummary(finished));
  else if (flags.json === undefined) await print(format());
  if (testbed.isInterrupted || finished.some(({ error }) => error !== undefined))
    process.exitCode = 1;
}

await runBench<Flags>(command, (flags) => main(withSuiteDefaults(flags)));
process.exit();
