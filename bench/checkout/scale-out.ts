/**
 * Times a real Kafka Streams application that scales from one instance to three, once with Kafka's
 * coordinator and once with a Headgate gateway in front of the same broker. All settings are
 * defaults.
 *
 * Kafka runs through test/oracle, so the benchmark needs a clone of the repository, Java 25 and
 * Maven.
 */

import '../../src/lib/exit-on-old-node.js';
import { formatHostPort } from '../../src/lib/host-port.ts';
import { HeadgateProcess } from '../../test/support/headgate-process.ts';
import { Deployment, KEYS, PARTITIONS } from '../../test/support/kafka/deployment.ts';
import { KAFKA_VERSION } from '../../test/support/kafka/java-program.ts';
import { oracleSkipReason, startKafka } from '../../test/support/oracle.ts';
import { inTemporaryFolder } from '../../test/support/temporary-folder.ts';

const RECORD_COUNTS = [0, 2000];
const TASK_COUNT = 2 * PARTITIONS;
const RATIO_MAX = 2;

/** Returns the seconds from launching two more instances until all three run an equal share. */
async function timeScaleOut(bootstrap: string, name: string, records: number): Promise<number> {
  const outputTopic = `out-${name}-${records}`;
  const app = new Deployment(bootstrap, `${name}-${records}`);
  try {
    await app.createTopics(outputTopic);
    await app.produce(records / KEYS);
    app.start('a', 'count', outputTopic);
    await app.balanced(TASK_COUNT);
    // Wait until there is state to restore. The application writes its counts to the changelog and
    // to the output topic in the same commit.
    if (records > 0) await app.finalCounts(outputTopic, records / KEYS);
    const startedMs = performance.now();
    for (const instance of ['b', 'c']) app.start(instance, 'count', outputTopic);
    await app.balanced(TASK_COUNT);
    return (performance.now() - startedMs) / 1000;
  } finally {
    await app.destroy();
  }
}

async function compare(dataDir: string): Promise<void> {
  const kafka = await startKafka(KAFKA_VERSION);
  try {
    const server = HeadgateProcess.serveWithDefaults(dataDir, '--upstream', kafka.address);
    const gateway = formatHostPort(await server.ready());
    for (const records of RECORD_COUNTS) {
      // Headgate runs first, so that it gains nothing from a warmer broker.
      const headgateSeconds = await timeScaleOut(gateway, 'headgate', records);
      const kafkaSeconds = await timeScaleOut(kafka.address, 'kafka', records);
      const ratio = headgateSeconds / kafkaSeconds;
      console.log(
        `${records} records: Headgate ${headgateSeconds.toFixed(1)} s, ` +
          `Kafka ${KAFKA_VERSION} ${kafkaSeconds.toFixed(1)} s, ` +
          `ratio ${ratio.toFixed(2)} (target: at most ${RATIO_MAX})`,
      );
      if (ratio > RATIO_MAX) process.exitCode = 1;
    }
  } finally {
    await HeadgateProcess.killAll('SIGTERM');
    await kafka.stop();
  }
}

const skipReason = oracleSkipReason();
if (skipReason === undefined) await inTemporaryFolder(compare);
else {
  console.error(skipReason);
  process.exitCode = 1;
}
