import { tmpdir } from 'node:os';
import { BROKER_VERSIONS } from '../../bench/availability/random/application-case.ts';
import { CaseRunner, type RunnerOptions } from '../../bench/availability/random/case-runner.ts';
import {
  BATCH_SIZE,
  batchOf,
  FIRST_OVERLAPPING_SEED,
  generateCase,
} from '../../bench/availability/random/generate-case.ts';
import { checkOverlappingBudgets } from '../../bench/availability/random/overlapping/budgets.ts';
import { summarizeBatch } from '../../bench/availability/random/overlapping/summary.ts';
import { errorMessage } from '../../machines/lib/error-message.ts';
import type { Excuses } from '../support/exceptions.ts';
import { haproxySkipReason } from '../support/ha/haproxy.ts';
import { KAFKA_TOOLS, missingTool } from '../support/prerequisites.ts';
import type { SearchLimits, Tally } from './tally.ts';

export type ApplicationSearch = RunnerOptions & {
  /** The search skips the seeds that have another fault of Headgate. */
  readonly faults: readonly string[];
};

/**
 * Runs generated applications, one batch at a time, because two would starve each other. Each broker
 * version gets an equal share of the time, and its first batch always runs.
 */
export async function searchApplications(
  { firstSeed, count, durationMs }: SearchLimits,
  search: ApplicationSearch,
  tally: Tally,
): Promise<void> {
  const isReplicated = firstSeed >= FIRST_OVERLAPPING_SEED;
  const versions = isReplicated ? [batchOf(firstSeed).broker] : BROKER_VERSIONS;
  let runner: CaseRunner | undefined;
  let created: Promise<CaseRunner> | undefined;
  const excusesBySeed = new Map<number, Readonly<Excuses>>();
  let isStopping = false;
  const stop = (reason: unknown): void => {
    if (isStopping) return;
    isStopping = true;
    console.log(`Interrupted: ${errorMessage(reason)}\n${tally.format()}`);
    // Brokers that are still starting would outlive this process.
    void Promise.resolve(created)
      .then((started) => {
        if (started !== undefined) console.log(`The logs are in ${started.logDir}.`);
        return started?.destroy();
      })
      .finally(() => process.exit(1));
  };
  // A JVM that crashes causes an uncaught exception.
  for (const event of ['SIGINT', 'SIGTERM', 'SIGHUP', 'uncaughtException']) process.on(event, stop);
  for (const broker of versions) {
    const deadline = Date.now() + durationMs / versions.length;
    try {
      for (const seeds of batchesOf(firstSeed, count, search.faults)) {
        const batch = batchOf(seeds[0]);
        if (batch.broker !== broker) continue;
        // Overlapping faults excuse long pauses and wrong rows, so a reader needs the logs to trace them.
        const options = { ...search, isReplicated, keepsAllLogs: isReplicated };
        created ??= CaseRunner.create(tmpdir(), broker, options);
        runner = await created;
        const { kind, lengthsMs } = batch.headgateFault;
        const lengths = lengthsMs.map((ms) => `, ${(ms / 1000).toFixed(1)} s`).join('');
        console.log(
          `Running the seeds ${seeds.join(', ')} on Kafka ${broker} (fault: ${kind}${lengths}).`,
        );
        for (const [seed, excuses] of await runBatch(runner, seeds, search, tally))
          excusesBySeed.set(seed, excuses);
        if (Date.now() >= deadline) break;
      }
    } finally {
      await runner?.destroy();
      runner = undefined;
      created = undefined;
    }
  }
  if (isReplicated) enforceBudgets(firstSeed, excusesBySeed, tally);
}

/** Fails a search of overlapping faults that has used an excuse too often. */
export function enforceBudgets(
  firstSeed: number,
  excusesBySeed: ReadonlyMap<number, Readonly<Excuses>>,
  tally: Tally,
): void {
  try {
    checkOverlappingBudgets(excusesBySeed);
  } catch (error) {
    console.log(`The applications have exceeded a budget: ${errorMessage(error)}\n`);
    const count = Math.max(...excusesBySeed.keys()) - firstSeed + 1;
    tally.fail('applications', `--applications ${count} --seed ${firstSeed}`);
  }
}

/** Returns the excuses of each seed, or none if the batch is void. */
async function runBatch(
  runner: CaseRunner,
  seeds: readonly [number, ...number[]],
  { isReleased, isSecured }: RunnerOptions,
  tally: Tally,
): Promise<ReadonlyMap<number, Readonly<Excuses>>> {
  const results = await runner.run(seeds.map(generateCase));
  const options = `${isReleased ? ' --release' : ''}${isSecured ? ' --secured' : ''}`;
  const [{ spec, voidReason } = {}] = results;
  if (voidReason !== undefined) {
    const flags = `--applications ${seeds.length} --seed ${seeds[0]}`;
    const heading = `The seeds ${seeds.join(', ')} are void. ${voidReason} Their logs are in ${runner.logDir}.`;
    const violations = results.flatMap((result) => result.violations);
    console.log([heading, ...violations, `replay: npm run search -- ${flags}`].join('\n  '));
    process.exitCode = 1;
    tally.count('void runs');
    return new Map();
  }
  if (spec?.headgateFault.kind === 'overlapping') {
    summarizeBatch(results, tally);
    console.log(`The logs are in ${runner.logDir}.`);
  }
  for (const [index, { violations, excused }] of results.entries()) {
    const flags = `--applications 1 --seed ${seeds[index]}${options}`;
    tally.add('applications', excused, violations.length > 0 ? flags : undefined);
    if (violations.length === 0) continue;
    const heading = `Seed ${seeds[index]} of the applications failed. Its logs are in ${runner.logDir}.`;
    console.log([heading, ...violations].join('\n  '));
  }
  return new Map(results.map(({ excused }, index) => [seeds[0] + index, excused]));
}

/** Returns what this machine lacks to run applications, if anything. */
export function missingPrerequisite(): string | undefined {
  return missingTool(...KAFKA_TOOLS) ?? haproxySkipReason();
}

/** Divides the first `count` seeds that have one of these faults of Headgate into their batches. */
export function* batchesOf(
  firstSeed: number,
  count: number,
  faults: readonly string[],
): Generator<[number, ...number[]]> {
  for (let first = firstSeed, left = count; left > 0;) {
    // The later seeds need other brokers.
    if (firstSeed < FIRST_OVERLAPPING_SEED && first >= FIRST_OVERLAPPING_SEED) return;
    const size = Math.min(left, BATCH_SIZE - (first % BATCH_SIZE));
    if (faults.includes(batchOf(first).headgateFault.kind)) {
      yield [first, ...Array.from({ length: size - 1 }, (_, index) => first + 1 + index)];
      left -= size;
    }
    first += size;
  }
}
