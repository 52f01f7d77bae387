// `npm run bench:availability`: measures how long stateful tasks pause during routine operations.

import { existsSync, writeFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { dirname } from 'node:path';
import { parseArgs } from 'node:util';
import { errorMessage } from '../../machines/lib/error-message.ts';
import { onStopSignal } from '../../src/lib/on-stop-signal.ts';
import { mainFile } from '../../test/support/headgate-process.ts';
import { KAFKA_VERSION } from '../../test/support/kafka/java-program.ts';
import { releasedMainFile } from '../../test/support/released-build.ts';
import { UsageError } from '../lib/command-line.ts';
import { describeMachine } from '../lib/output.ts';
import type { CaseResult, RunOptions } from './application.ts';
import { logWithCpu, runBatches } from './batches.ts';
import { type Case, COORDINATORS, parseCase } from './case.ts';
import { checkDisk, checkPorts, checkTools } from './preflight.ts';
import { SCENARIOS } from './scenarios.ts';
import { SUITES, withSuiteDefaults } from './suites.ts';
import { formatIntroduction, formatSummary, narrate } from './summary.ts';
import { Testbed } from './testbed.ts';

const THREADS_PER_CORE = 30;
const HELP = `Usage: npm run bench:availability -- [options]

Cases:
  --suite A,B            ${Object.keys(SUITES).join(', ')}
  --scenario A,B         ${Object.keys(SCENARIOS).join(', ')}
  --arms A,B             the arms of --scenario (default: ${COORDINATORS.join()})
  --case SCENARIO:ARM    one more case; repeatable
  --only PATTERN         keep only the cases that match this regular expression
  --list                 print the cases instead of running them

Options:
  --json FILE            write the results to this file instead of standard output
  --summary              show progress and a table of pauses instead of JSON, for a few cases
  --keep DIR             keep logs, timelines and journals in this folder
  --concurrency N        stream threads that may run at once (default: 30 per core)
  --cap SECONDS          longest measurement of a case (default: 1800 for a deployment or a patient
                         surge, 700 with a drain, otherwise 300)
  --rest SECONDS         wait after setup until offset reports are current (default: 70)
  --records N            changelog records per task (default: 100000)
  --value-bytes N        seed the state with random values of this size and unordered keys
  --restore-rate N       records restored per second and thread (default: 6000)
  --headgate MAIN_JS     the build to measure (default: this one)
  --set KEY=VALUE        a Headgate setting; repeatable
  --before-stop COMMAND  a shell command that must succeed before each graceful stop
  --port PORT            the first port; the broker and each case take ten (default: 29000)

A suite can have its own defaults for --concurrency, --cap, --rest and --records. With several
suites, only the defaults that they share apply.

bench/availability/README.md describes the arms and the results.`;

function parseOptions() {
  const text = { type: 'string' } as const;
  const list = { type: 'string', multiple: true } as const;
  const flag = { type: 'boolean' } as const;
  try {
    return parseArgs({
      options: {
        ...{ suite: text, scenario: text, arms: text, case: list, only: text, list: flag },
        ...{ json: text, keep: text, cap: text, rest: text, records: text, 'restore-rate': text },
        ...{ headgate: text, set: list, 'before-stop': text, port: text, help: flag },
        ...{ concurrency: text, summary: flag, 'value-bytes': text },
      },
    }).values;
  } catch (error) {
    throw new UsageError(errorMessage(error));
  }
}

type Flags = ReturnType<typeof parseOptions>;

function integer(
  flags: Flags,
  name: 'cap' | 'rest' | 'records' | 'restore-rate' | 'value-bytes' | 'port' | 'concurrency',
) {
  const text = flags[name];
  const min = name === 'rest' ? 0 : 1;
  if (text === undefined) return undefined;
  if (/^\d{1,9}$/.test(text) && Number(text) >= min) return Number(text);
  throw new UsageError(`Cannot use --${name} "${text}": expected an integer of at least ${min}`);
}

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

async function main(): Promise<number> {
  const flags = withSuiteDefaults(parseOptions());
  if (flags.help) {
    console.log(HELP);
    return 0;
  }
  const cases = selectCases(flags);
  if (flags.list) {
    for (const { scenario, arm } of cases) console.log(`${scenario}:${arm}`);
    return 0;
  }
  const concurrency = integer(flags, 'concurrency') ?? THREADS_PER_CORE * availableParallelism();
  const options: RunOptions = {
    port: integer(flags, 'port') ?? 29_000,
    records: integer(flags, 'records') ?? 100_000,
    capS: integer(flags, 'cap'),
    restS: integer(flags, 'rest') ?? 70,
    restoreRate: integer(flags, 'restore-rate') ?? 6000,
    valueBytes: integer(flags, 'value-bytes') ?? 0,
    keep: flags.keep,
    savesCpu: flags.summary === true,
    mainFile: flags.headgate ?? mainFile,
    releasedMainFile: cases.some(({ isReleased }) => isReleased)
      ? await releasedMainFile()
      : undefined,
    headgateSettings: flags.set ?? [],
    beforeStop: flags['before-stop'],
  };
  for (const path of [options.mainFile, dirname(flags.json ?? '.')])
    if (!existsSync(path)) throw new UsageError(`${path} does not exist`);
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
  return testbed.isInterrupted || finished.some(({ error }) => error !== undefined) ? 1 : 0;
}

process.exit(
  await main().catch((error) => {
    console.error(errorMessage(error));
    return error instanceof UsageError ? 2 : 1;
  }),
);
