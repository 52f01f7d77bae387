/**
 * Measures how long exactly-once applications stop committing when their coordinator fails, first
 * with Headgate and then with Kafka's own coordinator on the same cluster. It needs a clone of the
 * repository, Linux, Java, Maven and HAProxy.
 *
 * `--only handover` instead compares a store with empty segments and one with full segments.
 */

import '../../src/lib/exit-on-old-node.js';
import { deepStrictEqual, strictEqual } from 'node:assert';
import { readFileSync, statSync } from 'node:fs';
import { loadavg } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { Command, Option } from 'commander';
import { shardOf } from '../../machines/model/ids.ts';
import { integerParser } from '../../src/cli/flags.ts';
import { FailoverRig, LONG_TRANSACTIONS } from '../../test/support/ha/failover-rig.ts';
import { haproxySkipReason } from '../../test/support/ha/haproxy.ts';
import { type KafkaCluster, startKafkaCluster } from '../../test/support/kafka/cluster.ts';
import type { CountingWorkload } from '../../test/support/kafka/counting-workload.ts';
import { KAFKA_VERSION } from '../../test/support/kafka/java-program.ts';
import { oracleSkipReason } from '../../test/support/oracle.ts';
import { describeMachine } from '../lib/output.ts';
import { runBench } from '../lib/run-bench.ts';
import { fillSegments, readShard } from './fill-segments.ts';

type Options = {
  readonly only?: 'headgate' | 'kafka' | 'handover';
  readonly stops: number;
  readonly kills: number;
  readonly segmentKib: number;
  readonly brokers: number;
  readonly sessionMs?: number;
};

/** A common multiple of Headgate's shard count and the test cluster's offsets partition count. */
const COMMON_PARTITIONS = 150;
const WARMUP_MS = 5_000;
/** A measurement continues after the first new output, in case the application stalls again. */
const FOLLOW_UP_MS = 2_000;
const GROUP_CANDIDATES = 30;
const SHARD_COUNT = 50;
/** An owner gives its highest shards to a new instance, so this one moves in every handover. */
const LAST_SHARD = SHARD_COUNT - 1;

/**
 * Starts two applications, one with a long transaction timeout and one with the default. Their
 * group ids are chosen so that both have the same coordinator.
 */
async function startPair(
  rig: FailoverRig,
  groupId: string,
  bootstrap: string,
): Promise<readonly CountingWorkload[]> {
  let suffix = 0;
  while (shardOf(`${groupId}-${suffix}`, COMMON_PARTITIONS) !== shardOf(groupId, COMMON_PARTITIONS))
    suffix += 1;
  const pair = await Promise.all([
    rig.startWorkload(groupId, bootstrap, LONG_TRANSACTIONS),
    rig.startWorkload(`${groupId}-${suffix}`, bootstrap, {}),
  ]);
  await sleep(WARMUP_MS);
  return pair;
}

async function measure(
  label: string,
  pair: readonly CountingWorkload[],
  fault: () => Promise<unknown>,
): Promise<void> {
  const catchUp = () => Promise.all(pair.map((workload) => workload.catchUp()));
  await catchUp();
  const startMs = performance.now();
  await fault();
  await catchUp();
  await sleep(FOLLOW_UP_MS);
  await catchUp();
  const pauses = pair.map(
    (workload) => `${(workload.longestPauseMs(startMs) / 1000).toFixed(1)} s`,
  );
  printRow(label, ...pauses, loadavg()[0]?.toFixed(1) ?? '-');
}

function printRow(label: string, ...cells: readonly string[]): void {
  console.log(label.padEnd(32) + cells.map((cell) => cell.padStart(16)).join(''));
}

async function verifyOutput(pair: readonly CountingWorkload[]): Promise<void> {
  for (const { actual, expected } of await Promise.all(pair.map((workload) => workload.finish()))) {
    deepStrictEqual(actual, expected, 'An application did not count every record exactly once');
  }
}

async function measureHeadgate(
  rig: FailoverRig,
  cluster: KafkaCluster,
  options: Options,
): Promise<void> {
  const groupId = 'gateway';
  const flags = ['--upstream', cluster.bootstrap];
  if (options.sessionMs) flags.push('--set', `ha.session.timeout.ms=${options.sessionMs}`);
  const instances = await rig.startInstances({ flags, hasBalancer: true });
  const pair = await startPair(rig, groupId, instances.bootstrap);
  await measure('Headgate, no fault', pair, async () => undefined);
  for (const [signal, times] of [
    ['SIGKILL', options.kills],
    ['SIGTERM', options.stops],
  ] as const) {
    for (let round = 0; round < times; round++) {
      const { owner } = await instances.locate(groupId);
      await measure(`Headgate, ${signal}`, pair, () => instances.stop(owner, signal));
      await instances.start(owner);
    }
  }
  await verifyOutput(pair);
}

/** Each stop or start moves a third of the shards, including that of the applications. */
async function measureHandovers(
  rig: FailoverRig,
  cluster: KafkaCluster,
  options: Options,
  name: 'empty' | 'full',
): Promise<void> {
  let groupId = `${name}0`;
  for (let suffix = 1; shardOf(groupId, SHARD_COUNT) !== LAST_SHARD; suffix++)
    groupId = name + suffix;
  const flags = ['--upstream', cluster.bootstrap, '--set', `ha.name=${name}`];
  const instances = await rig.startInstances({ flags, hasBalancer: true });
  await instances.settled();
  const pair = await startPair(rig, groupId, instances.bootstrap);
  await measure(`${name} segments, no fault`, pair, async () => undefined);
  for (const [signal, times] of [
    ['SIGTERM', options.stops],
    ['SIGKILL', options.kills],
  ] as const) {
    for (let round = 0; round < times; round++) {
      const { owner } = await instances.locate(groupId);
      await measure(`${name} segments, ${signal}`, pair, async () => {
        await instances.stop(owner, signal);
        await instances.settled();
      });
      await measure(`${name} segments, start`, pair, async () => {
        await instances.start(owner);
        strictEqual((await instances.locate(groupId)).owner, owner, 'The shard did not move');
      });
    }
  }
  await verifyOutput(pair);
  const lateCount = instances.log.filter((line) => line.includes('not finished reading')).length;
  if (lateCount > 0)
    console.log(`${lateCount} stops reached their deadline before the reads ended.`);
}

async function compareSegments(
  rig: FailoverRig,
  cluster: KafkaCluster,
  options: Options,
): Promise<void> {
  await measureHandovers(rig, cluster, options, 'empty');
  await rig.stop();
  const sample = await readShard(cluster.bootstrap, 'empty', LAST_SHARD);
  await fillSegments(cluster.bootstrap, 'full', sample, options.segmentKib * 1024);
  await measureHandovers(rig, cluster, options, 'full');
  const segment = `1/data/full-state-${LAST_SHARD}/${'0'.repeat(20)}.log`;
  const mib = statSync(join(cluster.directory, segment)).size / 2 ** 20;
  console.log(`\nAt the end, a full shard's first segment had ${mib.toFixed(1)} MiB.`);
}

async function measureKafka(rig: FailoverRig, cluster: KafkaCluster): Promise<void> {
  // Kill a broker that is not the active controller, whose loss would delay Kafka's failover.
  const candidates = Array.from({ length: GROUP_CANDIDATES }, (_, index) => `direct${index}`);
  const controllerId = activeControllerId(cluster);
  const group = (await rig.findCoordinators(candidates)).find(
    ({ nodeId }) => nodeId !== controllerId,
  );
  if (group === undefined) throw new Error('The active controller coordinates every group');
  const pair = await startPair(rig, group.key, cluster.bootstrap);
  await measure('Kafka, no fault', pair, async () => undefined);
  await measure('Kafka, SIGKILL', pair, () => cluster.kill(group.nodeId));
  await cluster.restart(group.nodeId);
  await rig.replicated();
  for (const { nodeId } of await rig.findCoordinators([group.key])) {
    const role = nodeId === activeControllerId(cluster) ? ' (controller)' : '';
    await measure(`Kafka, SIGTERM${role}`, pair, () => cluster.shutDown(nodeId));
  }
  await verifyOutput(pair);
}

function activeControllerId({ directory }: KafkaCluster): number {
  const file = join(directory, '1/data/__cluster_metadata-0/quorum-state');
  return JSON.parse(readFileSync(file, 'utf8')).leaderId;
}

async function main(options: Options): Promise<void> {
  const missing = oracleSkipReason() ?? haproxySkipReason();
  if (missing !== undefined) throw new Error(missing);
  console.log(`${describeMachine()}, Kafka ${KAFKA_VERSION}\n`);
  console.log('The longest time without committed output, by transaction.timeout.ms:');
  printRow('', '60000', 'default', 'load average');
  const shape = options.only === 'handover' ? { brokerCount: options.brokers } : {};
  const cluster = await startKafkaCluster(KAFKA_VERSION, {}, shape);
  const rig = new FailoverRig(cluster);
  const cleanUp = () => rig.stop().finally(() => cluster.stop());
  // The brokers and the applications have their own process groups, which Ctrl-C does not reach.
  process.once('SIGINT', () => void cleanUp().finally(() => process.exit(130)));
  try {
    if (options.only === 'handover') return await compareSegments(rig, cluster, options);
    if (options.only !== 'kafka') await measureHeadgate(rig, cluster, options);
    await rig.stop();
    if (options.only !== 'headgate') await measureKafka(rig, cluster);
  } finally {
    await cleanUp();
  }
}

const command = new Command('node bench/checkout/failover.ts')
  .addOption(
    new Option(
      '--only <part>',
      'measure one coordinator, or handovers with empty and full segments',
    ).choices(['headgate', 'kafka', 'handover']),
  )
  .option(
    '--stops <count>',
    'times to stop the Headgate owner with SIGTERM',
    integerParser(1, 100),
    3,
  )
  .option('--kills <count>', 'times to kill the Headgate owner', integerParser(1, 100), 2)
  .option(
    '--segment-kib <kib>',
    'the size of a full segment, which rolls at 16384',
    integerParser(1, 16_000),
    15_800,
  )
  .option('--brokers <count>', 'the number of brokers for --only handover', integerParser(1, 3), 3)
  .option('--session-ms <ms>', 'ha.session.timeout.ms', integerParser(1, 300_000))
  .addHelpText('after', '\nSee "Failover" in docs/reference/measurements.md.');

await runBench(command, main);
