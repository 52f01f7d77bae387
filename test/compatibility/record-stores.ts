// Records the stores of a new release from this checkout, and their expected contents. See README.md.
import { existsSync } from 'node:fs';
import { cp, mkdir, writeFile } from 'node:fs/promises';
import { basename } from 'node:path';
import { expect } from 'chai';
import { toWire } from '../../src/description/wire-format.ts';
import { encodeRecordBatches } from '../../src/wire/record-batch.ts';
import type { FakeKafka } from '../support/fake-kafka/fake-kafka.ts';
import { ScriptedGroup } from '../support/migration/scripted-group.ts';
import { counting } from '../topology-view/samples.ts';
import { Build, type Server, type Settings } from './build.ts';
import { type Mode, runScenario, withDeployment } from './scenario.ts';
import { fixture, PROJECT_ROOT, serialize } from './snapshot.ts';
import {
  KAFKA_STORE,
  MIGRATING,
  STORED_RELEASES,
  storeProbes,
  withGateway,
} from './stored-data.ts';
import { storeUnfinishedDrain } from './stored-drain.ts';
import { storeRestorations } from './stored-restorations.ts';
import { storeTakeover, WITH_STANDBY, WITHOUT_STANDBY } from './stored-takeover.ts';

/** LevelDB's diagnostic log is excluded because it can contain local paths. */
const EXCLUDED_FILES = ['LOG', 'LOG.old', 'LOCK'];

const build = new Build(PROJECT_ROOT);
const release = STORED_RELEASES.at(-1) ?? expect.fail('No release is listed');
if (existsSync(fixture(release)))
  throw new Error(
    `The stores of ${release} are recorded already. Append the new release to STORED_RELEASES first.`,
  );

await mkdir(fixture(release, 'kafka'), { recursive: true });
await withDeployment('standalone', async (settings, dataDir) => {
  await fillStore(settings, 'standalone', fixture(release, 'standalone.backup'));
  await copyStore(dataDir, fixture(release, 'standalone'));
});
await withGateway(async (settings, dataDir) => {
  await fillStore(settings, 'gateway');
  await copyStore(dataDir, fixture(release, 'gateway'));
});
await withGateway(async (settings, _, kafka) => {
  await fillStore({ ...settings, ...KAFKA_STORE }, 'gateway');
  await saveTopics(kafka);
});
for (const [name, probe] of Object.entries(storeProbes(release)))
  await writeFile(fixture(`${name}.json`), serialize(await probe(build)));

async function fillStore(settings: Settings, mode: Mode, backup?: string): Promise<void> {
  // The restorations need a restart, which must not disturb the other groups.
  await storeRestorations(build, settings, mode);
  await build.serve(settings, async (server) => {
    await storeAllData(server, mode);
    if (backup) await build.run(['store', 'backup', backup, `--admin=${server.admin}`]);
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
