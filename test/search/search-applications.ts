import { tmpdir } from 'node:os';
import { BROKER_VERSIONS } from '../../bench/availability/random/application-case.ts';
import { CaseRunner, type RunnerOptions } from '../../bench/availability/random/case-runner.ts';
import {
  BATCH_SIZE,
  batchOf,
  generateCase,
} from '../../bench/availability/random/generate-case.ts';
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
  let runner: CaseRunner | undefined;
  for (const signal of ['SIGINT', 'SIGTERM']) {
    process.once(signal, () => {
      console.log(`Interrupted. The logs are in ${runner?.logDir}.\n${tally.format()}`);
      void Promise.resolve(runner?.destroy()).finally(() => process.exit(1));
    });
  }
  for (const broker of BROKER_VERSIONS) {
    const deadline = Date.now() + durationMs / BROKER_VERSIONS.length;
    try {
      for (const seeds of batchesOf(firstSeed, count, search.faults)) {
        const batch = batchOf(seeds[0]);
        if (batch.broker !== broker) continue;
        runner ??= await CaseRunner.create(tmpdir(), broker, search);
        const { kind, lengthsMs } = batch.headgateFault;
        const lengths = lengthsMs.map((ms) => `, ${(ms / 1000).toFixed(1)} s`).join('');
        console.log(
          `Running the seeds ${seeds.join(', ')} on Kafka ${broker} (fault: ${kind}${lengths}).`,
        );
        await runBatch(runner, seeds, search, tally);
        if (Date.now() >= deadline) break;
      }
    } finally {
      await runner?.destroy();
      runner = undefined;
    }
  }
}

async function runBatch(
  runner: CaseRunner,
  seeds: readonly number[],
  { release, isSecured }: RunnerOptions,
  tally: Tally,
): Promise<void> {
  const results = await runner.run(seeds.map(generateCase));
  const options = `${release ? ` --release ${release}` : ''}${isSecured ? ' --secured' : ''}`;
  for (const [index, { violations, excused }] of results.entries()) {
    const flags = `--applications 1 --seed ${seeds[index]}${options}`;
    tally.add('applications', excused, violations.length > 0 ? flags : undefined);
    if (violations.length === 0) continue;
    const heading = `Seed ${seeds[index]} of the applications failed. Its logs are in ${runner.logDir}.`;
    console.log([heading, ...violations].join('\n  '));
  }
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
  for (let first = firstSeed, left = count; left > 0; ) {
    const size = Math.min(left, BATCH_SIZE - (first % BATCH_SIZE));
    if (faults.includes(batchOf(first).headgateFault.kind)) {
      yield [first, ...Array.from({ length: size - 1 }, (_, index) => first + 1 + index)];
      left -= size;
    }
    first += size;
  }
}
