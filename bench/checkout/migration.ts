/**
 * Measures the longest time that a task produces no output while a real exactly-once application
 * changes its group protocol, online and offline. Headgate runs with default settings.
 *
 * Kafka runs through test/oracle, so the benchmark needs a clone of the repository, Java 25 and
 * Maven.
 */

import '../../src/lib/exit-on-old-node.js';
import { deepStrictEqual } from 'node:assert';
import { setTimeout as sleep } from 'node:timers/promises';
import { KAFKA_VERSION } from '../../test/support/kafka/java-program.ts';
import { AuditedGateway } from '../../test/support/migration/audited-gateway.ts';
import type { Protocol } from '../../test/support/migration/counting-application.ts';
import { MigrationOperator } from '../../test/support/migration/scripted-group.ts';
import { oracleSkipReason, startKafka } from '../../test/support/oracle.ts';

const INSTANCES = ['a', 'b'];
/** A pause is measured between two records, so each window starts and ends with steady output. */
const MARGIN_MS = 3_000;

async function compare(gateway: AuditedGateway, cluster: string): Promise<void> {
  await gateway.start('--upstream', cluster);
  const app = await gateway.deploy({
    groupId: 'app',
    cluster,
    shape: 'keyed',
    guarantee: 'exactly_once_v2',
  });
  const operator = new MigrationOperator(gateway, app.groupId);
  const startAll = (protocol: Protocol) => {
    for (const name of INSTANCES) app.start(name, protocol);
  };
  const settle = () => app.settled().then(() => sleep(MARGIN_MS));

  async function measure(title: string, change: () => Promise<void>): Promise<number> {
    const sinceMs = Date.now();
    await sleep(MARGIN_MS);
    await change();
    await settle();
    const seconds = Math.max(...(await app.pausesMs(sinceMs, Date.now()))) / 1000;
    console.log(`${title}: longest pause ${seconds.toFixed(1)} s`);
    return seconds;
  }

  startAll('classic');
  await settle();
  const online = await measure('Rolling restart to streams', () => app.roll('streams'));
  await measure('Rolling restart to classic', () => app.roll('classic'));
  await measure('Hand-back', () => operator.handBack().then(() => operator.reach('Upstream')));
  // This is the fastest offline conversion: the instances leave the group and restart at once.
  const offline = await measure('Offline conversion', async () => {
    await Promise.all(INSTANCES.map((name) => app.stop(name, 'close-leave')));
    await operator.until(
      'an empty group',
      async () => (await operator.status())?.members.length === 0,
    );
    startAll('streams');
  });
  console.log(`Rolling restart to streams / offline conversion: ${(online / offline).toFixed(2)}`);
  const { actual, expected } = await app.finish();
  deepStrictEqual(actual, expected);
}

const skipReason = oracleSkipReason();
if (skipReason === undefined) {
  const kafka = await startKafka(KAFKA_VERSION);
  const gateway = new AuditedGateway();
  try {
    await compare(gateway, kafka.address);
  } finally {
    await gateway.destroy();
    await kafka.stop();
  }
} else {
  console.error(skipReason);
  process.exitCode = 1;
}
