/** The source patterns of docs/frameworks.md, with its code as printed. */

import { join } from 'node:path';
import { expect } from 'chai';
import { type DirectApplication, PARTITIONS } from '../../../support/direct/direct-application.ts';
import { buildApplication, MavenApplication } from '../maven-application.ts';
import type { Scenario } from '../scenarios.ts';

const KEYS = 50;

/** Creates a matching topic with one record for each key. */
async function addMatch({ cluster, input }: DirectApplication, suffix: string): Promise<void> {
  const topic = `${input}-${suffix}`;
  await cluster.client.call('createTopics', { topics: { [topic]: PARTITIONS } });
  await cluster.client.call('produce', { topic, count: KEYS, keys: KEYS });
}

async function expectCounts(app: DirectApplication, count: number): Promise<void> {
  const { keys } = await app.digest(count * KEYS);
  const exact = { n: count, last: String(count), steps: true };
  expect(Object.values(keys)).to.deep.equal(new Array(KEYS).fill(exact));
}

function streamsProperties({ id, cluster }: DirectApplication): string[] {
  return [
    `application.id=${id}`,
    `state.dir=${join(cluster.folder, `${id}-state`)}`,
    'statestore.cache.max.bytes=0',
  ];
}

/** Starts the application, and expects it to count a first match and a later one. */
async function countMatches(
  app: DirectApplication,
  args: readonly string[],
  afterwards?: (jvm: MavenApplication) => Promise<void>,
): Promise<void> {
  await app.createTopics();
  await addMatch(app, 'first');
  const jvm = new MavenApplication(args);
  await jvm.during(async () => {
    await jvm.logs('REBALANCING to RUNNING');
    await expectCounts(app, 1);
    expect((await app.settled(1)).members[0]?.isDirect).to.equal(true);
    await addMatch(app, 'later');
    await expectCounts(app, 2);
    await afterwards?.(jvm);
  });
}

const SPRING: Scenario = {
  id: 'pattern-spring',
  title: 'counts new matches with Spring, also after Spring has restarted Kafka Streams',
  options: {},
  async run(app, gateway) {
    const args = [
      ...(await buildApplication(app.cluster, 'spring/PatternSpringApplication.java')),
      'example.PatternSpringApplication',
      '--spring.main.web-application-type=none',
      `--spring.kafka.bootstrap-servers=${app.cluster.brokers}`,
      `--headgate.bootstrap.servers=${gateway.bootstrap}`,
      `--spring.kafka.streams.application-id=${app.id}`,
      ...streamsProperties(app).map((property) => `--spring.kafka.streams.properties.${property}`),
    ];
    await countMatches(app, args, async (jvm) => {
      jvm.child.stdin.write('stop\n');
      await jvm.logs('Done with stop');
      // The reused topology still names the deleted match.
      await app.cluster.client.call('deleteTopics', { topics: [`${app.input}-first`] });
      await addMatch(app, 'while-stopped');
      jvm.child.stdin.write('start\n');
      await jvm.logs('Done with start');
      await expectCounts(app, 3);
      await addMatch(app, 'after-restart');
      await expectCounts(app, 4);
    });
  },
};

const MICRONAUT: Scenario = {
  id: 'pattern-micronaut',
  title: 'counts a new match with Micronaut',
  options: {},
  async run(app, gateway) {
    await countMatches(app, [
      ...(await buildApplication(app.cluster, 'micronaut/PatternMicronautApplication.java')),
      ...['-Dmicronaut.server.host=127.0.0.1', '-Dmicronaut.server.port=-1'],
      '-Dmicronaut.env.deduction=false',
      '-Dkafka.health.enabled=false',
      `-Dkafka.bootstrap.servers=${app.cluster.brokers}`,
      `-Dheadgate.bootstrap.servers=${gateway.bootstrap}`,
      ...streamsProperties(app).map((property) => `-Dkafka.streams.default.${property}`),
      'example.PatternMicronautApplication',
    ]);
  },
};

export const FRAMEWORK_PATTERNS: readonly Scenario[] = [SPRING, MICRONAUT];
