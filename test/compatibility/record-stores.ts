// Records what the build of the last release stores, and the expected contents. See README.md.
import { execFileSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { cp, mkdir, writeFile } from 'node:fs/promises';
import { basename, delimiter, join } from 'node:path';
import { expect } from 'chai';
import { toWire } from '../../src/description/wire-format.ts';
import { encodeRecordBatches } from '../../src/wire/record-batch.ts';
import { LIBRARY_FOLDER } from '../support/direct/java-library.ts';
import type { FakeKafka } from '../support/fake-kafka/fake-kafka.ts';
import { KAFKA_VERSION } from '../support/kafka/java-program.ts';
import { ScriptedGroup } from '../support/migration/scripted-group.ts';
import { oracleEnvironment, oracleHome, oracleScript } from '../support/oracle.ts';
import { LAST_RELEASE, releasedBuild, releasedLibraryJar } from '../support/released-build.ts';
import { inTemporaryFolder } from '../support/temporary-folder.ts';
import { counting } from '../topology-view/samples.ts';
import { Build, type Server, type Settings } from './build.ts';
import { type Mode, runScenario, withDeployment } from './scenario.ts';
import { fixture, serialize } from './snapshot.ts';
import {
  KAFKA_STORE,
  MIGRATING,
  STORED_RELEASES,
  storeProbes,
  withGateway,
} from './stored-data.ts';
import { storeUnfinishedDrain } from './stored-drain.ts';
import { storeLoss } from './stored-loss.ts';
import { recordPlaceholders } from './stored-placeholders.ts';
import { storeReports, storeSampledWaits } from './stored-reports.ts';
import { storeRestorations } from './stored-restorations.ts';
import { storeTakeover, WITH_STANDBY, WITHOUT_STANDBY } from './stored-takeover.ts';

/** LevelDB's diagnostic log is excluded because it can contain local paths. */
const EXCLUDED_FILES = ['LOG', 'LOG.old', 'LOCK'];

const build = new Build(await releasedBuild());
const release = STORED_RELEASES.at(-1) ?? expect.fail('No release is listed');
if (release !== LAST_RELEASE)
  throw new Error(`Append the last release, ${LAST_RELEASE}, to STORED_RELEASES first.`);
if (existsSync(fixture(release))) throw new Error(`The stores of ${release} are recorded already.`);

await mkdir(fixture(release, 'kafka'), { recursive: true });
await withDeployment('standalone', async (settings, dataDir) => {
  await fillStore(settings);
  await copyStore(dataDir, fixture(release, 'standalone'));
  // The backup needs a restart, or it would lack the journal entries of the server's stop.
  const backup = fixture(release, 'standalone.backup');
  await build.serve(settings, ({ admin }) =>
    build.run(['store', 'backup', backup, `--admin=${admin}`]),
  );
});
await withGateway(async (settings, dataDir, kafka) => {
  await fillStore(settings, kafka);
  await copyStore(dataDir, fixture(release, 'gateway'));
});
await withGateway(async (settings, _, kafka) => {
  await fillStore({ ...settings, ...KAFKA_STORE }, kafka);
  await saveTopics(kafka);
});
for (const [name, probe] of Object.entries(storeProbes(release)))
  await writeFile(fixture(`${name}.json`), serialize(await probe(build)));
await writeFile(fixture(release, 'placeholders.json'), serialize(await recordPlaceholders(build)));
await recordStateDirectory(fixture(release, 'state-directory'));

/** @param kafka The cluster of a gateway. A standalone server has none. */
async function fillStore(settings: Settings, kafka?: FakeKafka): Promise<void> {
  const mode = kafka === undefined ? 'standalone' : 'gateway';
  // The restorations need a restart, which must not disturb the other groups.
  await storeRestorations(build, settings, mode);
  await build.serve(settings, async (server) => {
    await storeReports(server);
    await storeSampledWaits(server);
    if (kafka !== undefined) await storeLoss(server, kafka);
    await storeAllData(server, mode);
  });
}

/** Adds topology descriptions, takeovers, an unfinished drain and a migration to the scenario. */
async function storeAllData(server: Server, mode: Mode): Promise<void> {
  // An assignor failure would write a local path to the journal.
  await runScenario(server, mode, { failAssignor: false });
  for (const [groupId, memberId, topologyEpoch] of [
    ['orders', 'a', 1],
    ['fallback', 'e', 2],
  ] as const) {
    const topologyDescription = toWire(counting(groupId));
    const request = { groupId, memberId, topologyEpoch, topologyDescription };
    const response = await server.client.call('StreamsGroupTopologyDescriptionUpdate', 0, request);
    expect(response.errorCode, response.errorMessage ?? groupId).to.equal(0);
  }
  await storeTakeover(server, WITH_STANDBY);
  await storeTakeover(server, WITHOUT_STANDBY);
  await storeUnfinishedDrain(server);
  if (mode === 'standalone') return;
  const group = new ScriptedGroup(
    { port: server.port, adminPort: Number(server.admin.split(':')[1]) },
    MIGRATING,
  );
  try {
    await group.sharing(...(await group.startClassic()), group.streams('s'));
    await group.until('a stable group', async () => {
      const { state } = await server.get<{ state: string }>(`/groups/${MIGRATING}/state`);
      return state.toLowerCase() === 'stable';
    });
  } finally {
    group.kill();
  }
}

async function copyStore(dataDir: string, destination: string): Promise<void> {
  const filter = (path: string) => !EXCLUDED_FILES.includes(basename(path));
  await cp(dataDir, destination, { recursive: true, filter });
}

/** Writes each partition of the store's topics in the format of a log segment. */
async function saveTopics(kafka: FakeKafka): Promise<void> {
  const topics: Record<string, unknown> = {};
  for (const [name, { configs, partitions }] of kafka.topics) {
    if (!name.startsWith('headgate-')) continue;
    topics[name] = { partitionCount: partitions.length, configs };
    for (const [index, { batches }] of partitions.entries())
      await writeFile(
        fixture(release, 'kafka', `${name}-${index}.log`),
        encodeRecordBatches(batches),
      );
  }
  await writeFile(fixture(release, 'kafka', 'topics.json'), JSON.stringify(topics));
}

/** Runs `RecordStateDirectory.java` with the release's library, and the helpers of the library's tests. */
async function recordStateDirectory(destination: string): Promise<void> {
  const options = { env: { ...oracleEnvironment, KAFKA_VERSION }, stdio: 'inherit' } as const;
  execFileSync('bash', [oracleScript, 'fetch'], options);
  const jars = [await releasedLibraryJar(), join(oracleHome, KAFKA_VERSION, 'lib/*')];
  const helpers = join(LIBRARY_FOLDER, 'src/test/java/io/headgate/streams/stores');
  const sources = [
    join(import.meta.dirname, 'RecordStateDirectory.java'),
    ...['FakeInstance.java', 'Fixtures.java'].map((file) => join(helpers, file)),
  ];
  await inTemporaryFolder(async (classes) => {
    const classPath = ['-cp', [classes, ...jars].join(delimiter)];
    execFileSync('javac', [...classPath, '-d', classes, ...sources], options);
    const main = 'io.headgate.streams.stores.RecordStateDirectory';
    execFileSync('java', [...classPath, main, destination], options);
  });
}
