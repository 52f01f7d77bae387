// Runs new seeds of the models and of real applications, and prints how to replay each failure.

import { randomInt } from 'node:crypto';
import { Command } from 'commander';
import { FAULT_KINDS } from '../../bench/availability/random/application-case.ts';
import {
  BATCH_SIZE,
  CYCLE_SIZE,
  FIRST_OPTIONAL_STANDBY_SEED,
  FIRST_OVERLAPPING_SEED,
  FIRST_TAKEOVER_SEED,
} from '../../bench/availability/random/generate-case.ts';
import { PLAINTEXT_FAULTS } from '../../bench/availability/random/headgate-faults.ts';
import { FIRST_DEFAULT_TIMEOUT_SEED } from '../../bench/availability/random/overlapping/generate-group.ts';
import { Rig } from '../../bench/checkout/mishaps/rig.ts';
import { runBench, UsageError } from '../../bench/lib/run-bench.ts';
import { integerParser, listParser, oneOf } from '../../src/cli/flags.ts';
import { findBuild } from './lives/servers.ts';
import { missingPrerequisite, searchApplications } from './search-applications.ts';
import { searchLives } from './search-lives.ts';
import { MODELS, type ModelName, searchModels } from './search-models.ts';
import { searchVerdicts } from './search-verdicts.ts';
import { type SearchLimits, Tally } from './tally.ts';

const SEED_MAX = 2 ** 31 - 1;
/** A search from a random one of these batches stays below `FIRST_DEFAULT_TIMEOUT_SEED`. */
const OVERLAPPING_BATCHES = 7_000_000;
const DEFAULT_MINUTES = 20;
const MODEL_NAMES = Object.keys(MODELS) as ModelName[];
const FAULTS: readonly string[] = [...FAULT_KINDS, 'overlapping'];

function parseModels(text: string): readonly ModelName[] {
  return text === 'all' ? MODEL_NAMES : [...new Set(listParser(oneOf(MODEL_NAMES))(text))];
}

type Flags = {
  readonly minutes?: number;
  readonly models?: readonly ModelName[];
  readonly seeds?: number;
  readonly applications?: number;
  readonly faults?: readonly string[];
  readonly verdicts?: number;
  readonly lives?: number;
  readonly steps?: readonly number[];
  readonly release?: boolean;
  readonly secured?: boolean;
  readonly seed?: number;
};

const notes = `Without --models, --seeds and --applications, the models and the applications get half of the time each.
The time is ${DEFAULT_MINUTES} minutes, unless a number of seeds or cases is given. The first seed is random.
The applications from seed ${FIRST_TAKEOVER_SEED} on have a takeover timeout. From seed ${FIRST_OPTIONAL_STANDBY_SEED} on, it requires no standby.
From seed ${FIRST_OVERLAPPING_SEED} on, they have the fault overlapping, which runs only if it or such a seed is named.
From seed ${FIRST_DEFAULT_TIMEOUT_SEED} on, all of them have the default takeover timeout. A random first seed is always lower.
The exit code is 1 if a seed violates a promise, if an excuse exceeds its budget, or if the machine was too slow to judge a batch.`;

const command = new Command('npm run search --')
  .option('--minutes <minutes>', 'start no new seed after this time', integerParser(1, 7 * 24 * 60))
  .option(
    '--models <name,..>',
    `the models to search: all, or any of ${MODEL_NAMES.join(', ')}`,
    parseModels,
  )
  .option('--seeds <count>', 'the number of seeds for each model', integerParser(1, SEED_MAX))
  .option('--applications <count>', 'the number of application cases', integerParser(1, SEED_MAX))
  .option(
    '--faults <name,..>',
    `run only the applications with these faults: any of ${FAULTS.join(', ')}`,
    listParser(oneOf(FAULTS)),
  )
  .option(
    '--verdicts <count>',
    'check the diagnosis of this many applications instead',
    integerParser(1, SEED_MAX),
  )
  .option(
    '--lives <count>',
    'run this many lives of applications beside the classic protocol instead',
    integerParser(1, SEED_MAX),
  )
  .option(
    '--steps <number,..>',
    'play only these steps of each life',
    listParser(integerParser(0, 12)),
  )
  .option('--release', 'run the applications or the lives against the last release')
  .option('--secured', 'run the applications on three brokers with TLS and SASL')
  .option('--seed <number>', 'the first seed', integerParser(1, SEED_MAX))
  .addHelpText('after', `\n${notes}`);

await runBench<Flags>(command, async (values) => {
  const isOverlapping =
    values.seed === undefined
      ? values.faults?.join() === 'overlapping'
      : values.seed >= FIRST_OVERLAPPING_SEED;
  // A search that starts with a cycle of the applications has only full batches. One in three has the takeover timeout.
  const firstSeed =
    values.seed ??
    (isOverlapping
      ? FIRST_OVERLAPPING_SEED + BATCH_SIZE * randomInt(OVERLAPPING_BATCHES)
      : CYCLE_SIZE * randomInt(1, (1.5 * FIRST_TAKEOVER_SEED) / CYCLE_SIZE));
  const tally = new Tally();
  const report = (): void => {
    console.log(tally.format());
    if (tally.hasFailures) process.exitCode = 1;
  };
  if (values.verdicts !== undefined) {
    await searchVerdicts(firstSeed, values.verdicts, tally);
    return report();
  }
  if (values.lives !== undefined) {
    const { lives: count, minutes = Infinity, steps, release = false } = values;
    const search = { build: await findBuild(release), flags: release ? ' --release' : '', steps };
    console.log(`The first seed is ${firstSeed}.`);
    return Rig.use(async ({ cleanUps }) => {
      // An interrupted search reports what it has judged.
      cleanUps.defer(report);
      const limits = { firstSeed, count, durationMs: minutes * 60_000 };
      await searchLives(limits, { ...search, cleanUps }, tally);
    });
  }
  if (values.steps !== undefined) throw new UsageError('--steps needs --lives.');
  const namesModels = values.models !== undefined || values.seeds !== undefined;
  const hasModels = namesModels || values.applications === undefined;
  const hasApplications = !namesModels || values.applications !== undefined;
  if (values.release && hasModels)
    throw new UsageError(
      'The models cannot run a release. Use --release with --applications only.',
    );
  if (hasApplications && values.faults?.some((kind) => (kind === 'overlapping') !== isOverlapping))
    throw new UsageError(
      `The seeds from ${FIRST_OVERLAPPING_SEED} on have the fault overlapping, and no other. Search it by itself, with such a seed or without one.`,
    );
  if (hasApplications && isOverlapping && (values.secured || values.release))
    throw new UsageError('The fault overlapping cannot run with --secured or --release.');
  const faults = (isOverlapping ? ['overlapping'] : (values.faults ?? FAULT_KINDS)).filter(
    (kind) => !values.secured || !PLAINTEXT_FAULTS.some((plaintext) => plaintext === kind),
  );
  if (faults.length === 0)
    throw new UsageError(`The faults ${PLAINTEXT_FAULTS.join(', ')} cannot run with --secured.`);
  const missing = hasApplications ? missingPrerequisite() : undefined;
  if (missing !== undefined)
    throw new Error(`Cannot run applications: ${missing}. Use "--models all" to skip them.`);

  const limits = (count: number | undefined, isTimeShared: boolean): SearchLimits => {
    const minutes = values.minutes ?? (count === undefined ? DEFAULT_MINUTES : Infinity);
    const durationMs = (minutes * 60_000) / (isTimeShared ? 2 : 1);
    return { firstSeed, count: count ?? Infinity, durationMs };
  };
  // Applications that are limited by their number take none of the time.
  const isTimeShared = hasApplications && values.applications === undefined;
  console.log(`The first seed is ${firstSeed}.`);
  if (hasModels)
    await searchModels(values.models ?? MODEL_NAMES, limits(values.seeds, isTimeShared), tally);
  if (hasApplications)
    await searchApplications(
      limits(values.applications, isTimeShared),
      { isReleased: values.release ?? false, isSecured: values.secured ?? false, faults },
      tally,
    );
  report();
});
