// Starts a Kafka broker and a standalone Headgate server, and runs the load driver against them.

import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { formatHostPort } from '../../../src/lib/host-port.ts';
import { KAFKA_VERSION } from '../../../test/support/kafka/java-program.ts';
import { startKafka } from '../../../test/support/oracle.ts';
import { inTemporaryFolder } from '../../../test/support/temporary-folder.ts';
import { quantile } from '../../lib/quantile.ts';
import { LONG_SESSIONS, withDefaultServer } from '../../lib/server-process.ts';
import type { Figure } from './report.ts';
import { type Flags, runScript } from './run-script.ts';

/** The heap is large, so that a shortage of memory does not slow Kafka with 100,000 members. */
const KAFKA_ENVIRONMENT = { ORACLE_JVM: '', ORACLE_HEAP: '4g' };

export type Workload = {
  readonly mode: 'join' | 'steady' | 'churn';
  /** The number of initial rounds that are discarded, because both servers are still compiling. */
  readonly warmupRounds: number;
  readonly rounds: number;
  readonly flags: Flags;
};

/** Returns a quantile of each server's rounds for one metric. The default is the median. */
export type Quantiles = (
  metric: string,
  fraction?: number,
) => Pick<Figure, 'headgate' | 'baseline'>;
type Rounds = readonly Readonly<Record<string, number | null>>[];

/**
 * Calls `work` with a function that runs a workload on the two servers in alternating rounds, or
 * on Headgate alone.
 *
 * @param extraSettings Settings for both servers, as `name=value`.
 */
export function withCoordinators<T>(
  work: (run: (workload: Workload, only?: 'headgate') => Promise<Quantiles>) => Promise<T>,
  extraSettings: readonly string[] = [],
): Promise<T> {
  const shared = [...LONG_SESSIONS, ...extraSettings];
  return inTemporaryFolder(async (folder) => {
    console.error('Starting Kafka');
    const settings = Object.fromEntries(shared.map((pair) => pair.split('=')));
    // Kafka uses the least CPU without warm-ups, which these stateless groups do not need.
    settings['group.streams.num.warmup.replicas'] = 0;
    const kafka = await startKafka(KAFKA_VERSION, settings, KAFKA_ENVIRONMENT);
    try {
      const a = `${kafka.address},${kafka.pid}`;
      return await withDefaultServer(shared, (server, address) => {
        const b = `${formatHostPort(address)},${server.pid}`;
        return work((workload, only) =>
          runWorkload(workload, only ? { target: b } : { a, b }, join(folder, 'rounds.json')),
        );
      });
    } finally {
      await kafka.stop();
    }
  });
}

/** @param baseline The name of the target `a`. */
export async function runWorkload(
  { mode, warmupRounds, rounds, flags }: Workload,
  targets: Flags,
  json: string,
  baseline = 'Kafka',
): Promise<Quantiles> {
  const isPaired = 'a' in targets;
  console.error(`Running ${mode} on ${isPaired ? `${baseline} (a) and Headgate (b)` : 'Headgate'}`);
  const summary = await runScript(
    ['test/oracle/load.mjs', ...(isPaired ? ['compare'] : []), mode],
    {
      ...flags,
      ...targets,
      rounds: warmupRounds + rounds,
      json,
    },
  );
  console.error(`These figures include the warm-up rounds:\n${summary}`);
  const results = JSON.parse(await readFile(json, 'utf8')).rounds;
  const { a, b }: { a?: Rounds; b: Rounds } = isPaired ? results : { b: results };
  const summarize = (side: Rounds, metric: string, fraction: number) => {
    const values = side.slice(warmupRounds).map((round) => round[metric]);
    if (values.every((value) => typeof value === 'number')) return quantile(values, fraction);
    throw new Error(`The load driver did not measure "${metric}"`);
  };
  return (metric, fraction = 0.5) => ({
    baseline: a === undefined ? Number.NaN : summarize(a, metric, fraction),
    headgate: summarize(b, metric, fraction),
  });
}
