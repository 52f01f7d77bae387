import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import { MAVEN_ENVIRONMENT } from '../direct/java-library.ts';
import { oracleHome, run } from '../oracle.ts';
import { JavaProgram } from './java-program.ts';

/** Maven Central has no `connect-mirror` of Kafka 4.4.0. */
const VERSION = '4.3.2';
const CACHE_FOLDER = `mirror-maker-${VERSION}`;

/** These settings suit single brokers, and shorten the waits. None selects groups or topics. */
const TEST_SETTINGS = [
  'replication.factor=1',
  ...['checkpoints', 'offset-syncs'].map((topic) => `${topic}.topic.replication.factor=1`),
  ...['config', 'offset', 'status'].map((topic) => `${topic}.storage.replication.factor=1`),
  ...['offset', 'status'].map((topic) => `${topic}.storage.partitions=1`),
  ...['refresh.groups', 'emit.checkpoints', 'sync.group.offsets'].map(
    (job) => `${job}.interval.seconds=2`,
  ),
  'offset.lag.max=0',
  'emit.heartbeats.enabled=false',
];

/** Downloads MirrorMaker 2 if necessary, and starts it. Of two equal keys, the later one applies. */
export async function startMirrorMaker(
  folder: string,
  properties: readonly string[],
): Promise<JavaProgram<never>> {
  const download = [
    ...['-q', '-B', '-f', 'test/oracle/mirror-maker', 'dependency:copy-dependencies'],
    `-Dkafka.version=${VERSION}`,
    `-DoutputDirectory=${join(oracleHome, CACHE_FOLDER, 'lib')}`,
  ];
  const { code, output } = await run('mvn', download, {
    timeoutMs: 300_000,
    env: MAVEN_ENVIRONMENT,
  });
  expect(code, output).to.equal(0);
  const file = join(folder, 'mirror-maker.properties');
  writeFileSync(file, [...properties, ...TEST_SETTINGS].join('\n'));
  const name = 'org.apache.kafka.connect.mirror.MirrorMaker';
  return new JavaProgram({ name, version: CACHE_FOLDER, jvmOptions: ['-Xmx512m'] }, file);
}
