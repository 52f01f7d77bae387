import { tmpdir } from 'node:os';
import {
  BROKER_VERSIONS,
  type BrokerVersion,
} from '../../bench/availability/random/application-case.ts';
import { CaseRunner } from '../../bench/availability/random/case-runner.ts';
import {
  BATCH_SIZE,
  batchOf,
  generateCase,
} from '../../bench/availability/random/generate-case.ts';
import { haproxySkipReason } from '../support/ha/haproxy.ts';
import { KAFKA_TOOLS, missingTool } from '../support/prerequisites.ts';
import type { Release } from '../support/released-build.ts';
import type { SearchLimits, Tally } from './tally.ts';

export type ApplicationSearch = {
  readonly release: Release | undefined;
  /** The search skips the seeds that have another fault of Headgate. */
  readonly faults: readonly string[];
};

/** Runs generated applications in batches, on all brokers at once. Each one's first batch always runs. */
export async function searchApplications(
  { firstSeed, count, durationMs }: SearchLimits,
  { release, faults }: ApplicationSearch,
  tally: Tally,
): Promise<void> {
  const deadline = Date.now() + durationMs;
  const runners = new Set<CaseRunner>();
  for (const signal of ['SIGINT', 'SIGTERM']) {
    process.once(signal, () => {
      const folders = [...runners].map(({ logDir }) => logDir).join(' and ');
      console.log(`Interrupted. The logs are in ${folders}.\n${tally.format()}`);
      void Promise.all([...runners].map((runner) => runner.destroy())).finally(() =>
        process.exit(1),
      );
    });
  }
  const searchOn = async (broker: BrokerVersion): Promise<void> => {
    let runner: CaseRunner | undefined;
    try {
      for (const seeds of batchesOf(firstSeed, count, faults)) {
        const batch = batchOf(seeds[0]);
        if (batch.broker !== broker) continue;
        runner ??= await CaseRunner.create(tmpdir(), broker, release);
        runners.add(runner);
        const { kind, lengthsMs } = batch.headgateFault;
        const lengths = lengthsMs.map((ms) => `, ${(ms / 1000).toFixed(1)} s`).join('');
        console.log(
          `Running the seeds ${seeds.join(', ')} on Kafka ${broker} (fault: ${kind}${lengths}).`,
        );
        await runBatch(runner, seeds, release, tally);
        if (Date.now() >= deadline) break;
      }
    } finally {
      if (runner !== undefined) runners.delete(runner);
      await runner?.destroy();
    }
  };
  // An error on one broker must not end the process while the other's Headgate is running.
  for (const result of await Promise.allSettled(BROKER_VERSIONS.map(searchOn)))
    if (result.status === 'rejected') throw result.reason;
}

async function runBatch(
  runner: CaseRunner,
  seeds: readonly number[],
  release: Release | undefined,
  tally: Tally,
): Promise<void> {
  const results = await runner.run(seeds.map(generateCase));
  for (const [index, { violations, excused }] of results.entries()) {
    const flags = `--applications 1 --seed ${seeds[index]}${release ? ` --release ${release}` : ''}`;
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
