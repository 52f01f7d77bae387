/**
 * Measures what a source pattern costs an idle instance on a cluster with many topics. Three JVMs run
 * the same application side by side. It needs a clone of the repository, Linux, Java and Maven.
 */

import '../../src/lib/exit-on-old-node.js';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { Command } from 'commander';
import { integerParser } from '../../src/cli/flags.ts';
import {
  type Cluster,
  DirectApplication,
  type Options,
  startDirectClient,
  withoutLibrary,
} from '../../test/support/direct/direct-application.ts';
import { MeteredGateway } from '../../test/support/direct/metered-gateway.ts';
import { HeadgateProcess } from '../../test/support/headgate-process.ts';
import { KAFKA_VERSION } from '../../test/support/kafka/java-program.ts';
import { oracleSkipReason, startKafka } from '../../test/support/oracle.ts';
import { describeMachine, formatNumber, showProgress } from '../lib/output.ts';
import { runBench } from '../lib/run-bench.ts';
import { readCpuSeconds } from '../lib/server-process.ts';

type Flags = { readonly topics: number; readonly seconds: number };
type Arm = { readonly name: string; readonly app: DirectApplication };

const INPUT = 'orders-1';
const PATTERN = { in: 'orders-[0-9]+', patterns: true };
/** The library lists the topics this often. The classic protocol's default is five minutes. */
const LISTING_INTERVAL_MS = 20_000;
const WARM_UP_MS = 20_000;
const GOAL_PERCENT = 2;
const TOPICS_PER_REQUEST = 500;
/** By default, each partition maps two index files of 10 MB. */
const BROKER_SETTINGS = { 'log.index.size.max.bytes': 4_096 };
const CLIENT_METRICS = ['admin-client-metrics', 'consumer-metrics', 'producer-metrics'];

const otherTopic = (index: number): string => `another-application-topic-${index}`;

async function createOtherTopics({ client }: Cluster, names: readonly string[]): Promise<void> {
  for (let first = 0; first < names.length; first += TOPICS_PER_REQUEST) {
    showProgress(`Created ${first} of ${names.length} topics`);
    const batch = names.slice(first, first + TOPICS_PER_REQUEST);
    await client.call('createTopics', { topics: Object.fromEntries(batch.map((n) => [n, 1])) });
  }
}

/** Returns once the instance has counted the input's only record. */
async function start({ app }: Arm): Promise<void> {
  await app.cluster.client.call('createTopics', { topics: { [app.output]: 1 } });
  await app.start('a');
  const { records } = await app.digest(1);
  if (records !== 1) throw new Error(`${app.id} has not run:\n${app.problems().join('\n')}`);
}

/** Returns the percentage of a core that the instance's process uses. */
async function measureCpu({ app }: Arm, durationMs: number): Promise<number> {
  const read = async () => {
    const seconds = await readCpuSeconds(app.cluster.client);
    if (seconds === undefined) throw new Error(`Cannot read the CPU time of ${app.id}`);
    return { cpuMs: 1_000 * seconds, atMs: performance.now() };
  };
  const before = await read();
  await sleep(durationMs);
  const after = await read();
  if (app.events('uncaught').length > 0) throw new Error(app.problems().join('\n'));
  return (100 * (after.cpuMs - before.cpuMs)) / (after.atMs - before.atMs);
}

/** Returns the bytes that the instance's clients have received since it started. */
async function receivedBytes({ app }: Arm): Promise<number> {
  const groups = await Promise.all(CLIENT_METRICS.map((group) => app.metrics('a', group)));
  return groups.reduce((sum, metrics) => sum + (metrics['incoming-byte-total'] ?? Number.NaN), 0);
}

async function report(arm: Arm, durationMs: number) {
  const percent = await measureCpu(arm, durationMs);
  const bytes = await receivedBytes(arm);
  const received = `${formatNumber(bytes / 1_000)} kB received since its start`;
  console.log(`${arm.name}: ${formatNumber(percent, 2)}% of a core, ${received}`);
  return { percent, bytes };
}

async function compare(cluster: Cluster, gateway: MeteredGateway, flags: Flags): Promise<void> {
  const armOf = (name: string, id: string, options: Options): Arm => {
    const own = { ...cluster, client: startDirectClient(cluster.brokers) };
    return { name, app: new DirectApplication(id, own, gateway, options) };
  };
  const named = armOf('Direct mode, named topic', 'named', { in: INPUT });
  const pattern = armOf('Direct mode, pattern', 'pattern', PATTERN);
  const classic = armOf('Classic protocol, pattern', 'classic', {
    ...PATTERN,
    protocol: 'classic',
    config: {
      ...withoutLibrary(cluster.brokers),
      'consumer.metadata.max.age.ms': LISTING_INTERVAL_MS,
    },
  });
  const arms = [named, pattern, classic];
  try {
    await cluster.client.call('createTopics', { topics: { [INPUT]: 1 } });
    await cluster.client.call('produce', { topic: INPUT, count: 1 });
    const others = Array.from({ length: flags.topics }, (_, index) => otherTopic(index));
    await createOtherTopics(cluster, others);
    await Promise.all(arms.map(start));
    showProgress(`Measuring for ${flags.seconds} s, after ${WARM_UP_MS / 1_000} s of warm-up`);
    await sleep(WARM_UP_MS);
    const durationMs = 1_000 * flags.seconds;
    const [without, withPattern] = await Promise.all([
      report(named, durationMs),
      report(pattern, durationMs),
      report(classic, durationMs),
    ]);
    const cost = withPattern.percent - without.percent;
    console.log(`The pattern costs ${formatNumber(cost, 2)}% of a core (goal: ${GOAL_PERCENT}%)`);
    // A listing contains at least the names.
    const listingBytes = others.join('').length;
    if (!(without.bytes < listingBytes && withPattern.bytes > listingBytes))
      throw new Error(`Only a pattern should cause a listing, of over ${listingBytes} bytes`);
    if (cost >= GOAL_PERCENT) throw new Error('The pattern costs more than the goal');
  } finally {
    await Promise.all(arms.map(({ app }) => app.cluster.client.kill()));
  }
}

const command = new Command('node bench/checkout/idle-patterns.ts')
  .option('--topics <count>', 'the topics that do not match', integerParser(5_000, 20_000), 10_000)
  .option('--seconds <seconds>', 'the duration of the measurement', integerParser(20, 600), 100)
  .addHelpText('after', '\nThe broker keeps one file open for each topic.');

await runBench<Flags>(command, async (flags) => {
  const skipReason = oracleSkipReason();
  if (skipReason !== undefined) throw new Error(skipReason);
  console.log(describeMachine());
  const kafka = await startKafka(KAFKA_VERSION, BROKER_SETTINGS);
  const folder = mkdtempSync(join(tmpdir(), 'headgate-bench-'));
  const client = startDirectClient(kafka.address);
  let gateway: MeteredGateway | undefined;
  try {
    gateway = await MeteredGateway.open(folder, ['--upstream', kafka.address]);
    await compare({ brokers: kafka.address, folder, client }, gateway, flags);
  } finally {
    await gateway?.close();
    await Promise.all([client.kill(), HeadgateProcess.killAll(), kafka.stop()]);
    rmSync(folder, { recursive: true, force: true });
  }
});
