/**
 * Compares direct mode with a direct connection to Kafka's own coordinator. It needs a clone of the
 * repository, Linux, Java and Maven.
 */

import '../../src/lib/exit-on-old-node.js';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Command, Option } from 'commander';
import { integerParser } from '../../src/cli/flags.ts';
import { startDirectClient } from '../../test/support/direct/direct-application.ts';
import { HeadgateProcess } from '../../test/support/headgate-process.ts';
import { KAFKA_VERSION } from '../../test/support/kafka/java-program.ts';
import { oracleSkipReason, startKafka } from '../../test/support/oracle.ts';
import { describeMachine } from '../lib/output.ts';
import { runBench } from '../lib/run-bench.ts';
import { measureOutages } from './direct/outages.ts';
import { measureThroughput } from './direct/throughput.ts';

type Flags = {
  readonly only?: 'throughput' | 'outages';
  readonly rounds: number;
  readonly seconds: number;
};
const notes = 'It takes about eight minutes, and needs an otherwise idle machine.';
const OPTIMIZING_JVM = ['-XX:TieredStopAtLevel=4', '-Xms2g', '-Xmx2g'];

const command = new Command('node bench/checkout/direct.ts')
  .addOption(
    new Option('--only <part>', 'measure only this part').choices(['throughput', 'outages']),
  )
  .option('--rounds <count>', 'throughput rounds for each guarantee', integerParser(1, 20), 5)
  .option('--seconds <seconds>', 'the duration of an outage', integerParser(1, 3_600), 180)
  .addHelpText('after', `\n${notes.trimEnd()}`);

await runBench<Flags>(command, async ({ only, rounds, seconds }) => {
  const skipReason = oracleSkipReason();
  if (skipReason !== undefined) throw new Error(skipReason);
  console.log(describeMachine());
  const kafka = await startKafka(KAFKA_VERSION, {}, { ORACLE_JVM: '' });
  const folder = mkdtempSync(join(tmpdir(), 'headgate-bench-'));
  const client = startDirectClient(kafka.address, { jvmOptions: OPTIMIZING_JVM });
  try {
    const cluster = { brokers: kafka.address, folder, client };
    if (only !== 'outages') await measureThroughput(cluster, rounds);
    if (only !== 'throughput') await measureOutages(cluster, seconds * 1000);
  } finally {
    await Promise.all([client.kill(), HeadgateProcess.killAll(), kafka.stop()]);
    rmSync(folder, { recursive: true, force: true });
  }
});
