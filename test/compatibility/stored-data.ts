/** Records and probes the data that the later releases store. */

import { cp, mkdir, readFile, rm, writeFile } from 'node:fs/promises';
import { basename } from 'node:path';
import { expect } from 'chai';
import type { TaskHistoryResponse } from '../../src/admin/api/types.ts';
import { toWire } from '../../src/description/wire-format.ts';
import { decodeRecordBatches, encodeRecordBatches } from '../../src/wire/record-batch.ts';
import type { FakeKafka } from '../support/fake-kafka/fake-kafka.ts';
import { ScriptedGroup } from '../support/migration/scripted-group.ts';
import {
  isSince,
  OPTIONAL_STANDBY_RELEASE,
  REFUSED_DRAIN_RELEASE,
  type Release,
  TAKEOVER_RELEASE,
  TIMELINE_RELEASE,
} from '../support/released-build.ts';
import { plainLogin } from '../support/security/plain-login.ts';
import { WireClient } from '../support/server/wire-client.ts';
import { counting } from '../topology-view/samples.ts';
import type { Build, Server, Settings } from './build.ts';
import { createStatefulTopics } from './running-drain.ts';
import { type Mode, runScenario, withDeployment } from './scenario.ts';
import { readMetrics, readRoutes, readStoredData } from './server-probes.ts';
import { collect, FIRST_RELEASE, fixture, type Probe, readSnapshot, shapeOf } from './snapshot.ts';
import { readUnfinishedDrain, storeUnfinishedDrain } from './stored-drain.ts';
import { readPauses } from './stored-pauses.ts';
import { readRestorations, storeRestorations } from './stored-restorations.ts';
import { readTakeover, storeTakeover, WITH_STANDBY, WITHOUT_STANDBY } from './stored-takeover.ts';

/** LevelDB's diagnostic log is excluded because it can contain local paths. */
const EXCLUDED_FILES = ['LOG', 'LOG.old', 'LOCK'];
export const KAFKA_STORE = { store: 'kafka', 'offsets.topic.num.partitions': 2 };
const MIGRATING = 'migrating';
const USERS_FILE = fixture('ee3d0091', 'users.txt');
const USERS = ['orders', 'other'];

type RecordedTopics = Record<string, { partitionCount: number; configs: Record<string, string> }>;

export const storedDataProbes = (release: Release): Record<string, Probe> => ({
  'standalone-level': (build) =>
    withDeployment('standalone', async (settings, dataDir) => {
      await cp(fixture(release, 'standalone'), dataDir, { recursive: true });
      return build.serve(settings, (server) => readAllData(server, 'standalone', release));
    }),

  'gateway-level': (build) =>
    withGateway(async (settings, dataDir) => {
      await cp(fixture(release, 'gateway'), dataDir, { recursive: true });
      return build.serve(settings, (server) => readAllData(server, 'gateway', release));
    }),

  'kafka-store': (build) =>
    withGateway(async (settings, _, kafka) => {
      await loadTopics(kafka, release);
      return build.serve({ ...settings, ...KAFKA_STORE }, async (server) => ({
        // The Kafka store holds no ports.
        data: { ...(await readAllData(server, 'gateway', release)), ports: undefined },
        routes: await readRoutes(server, [
          '/instances',
          '/health/ready',
          `/groups/${MIGRATING}/migration`,
          `/api/machines?group=${MIGRATING}`,
          `/api/classic-rebalances?group=${MIGRATING}`,
        ]),
        commands: await build.runEach(
          ['instances', `groups migration ${MIGRATING}`],
          (command) => [...command.split(' '), `--admin=${server.admin}`, '--json'],
          (output) => shapeOf(JSON.parse(output)),
        ),
        metrics: await readMetrics(server),
      }));
    }),

  ...(release === 'ee3d0091' && HISTORY_AND_SECURITY_PROBES),
});

const HISTORY_AND_SECURITY_PROBES: Record<string, Probe> = {
  /** The journals of both releases lack `lines`, so the kinds come from their sentences. */
  'task-histories': async (build) => ({
    [FIRST_RELEASE]: await withDeployment('standalone', async (settings, dataDir) => {
      await cp(fixture('standalone'), dataDir, { recursive: true });
      return build.serve(settings, (server) => readTaskHistories(server, ['orders']));
    }),
    ee3d0091: await withGateway(async (settings, dataDir) => {
      await cp(fixture('ee3d0091', 'gateway'), dataDir, { recursive: true });
      return build.serve(settings, (server) => readTaskHistories(server, ['orders', MIGRATING]));
    }),
  }),

  'security-files': (build) =>
    withDeployment('standalone', (settings) => {
      const security = {
        'security.protocol': 'SASL_PLAINTEXT',
        'sasl.users.file': USERS_FILE,
        'acl.file': fixture('ee3d0091', 'acls.txt'),
      };
      return build.serve({ ...settings, ...security }, async (server) => ({
        errorCodes: await collect(USERS, (user) => readVerdicts(server, user)),
        list: await build.json(['users', 'list', '--json', `--file=${USERS_FILE}`]),
        metrics: new Set([...(await readMetrics(server))].filter((line) => /auth/.test(line))),
      }));
    }),
};

/** The backup has the contents of the recorded standalone store. */
export function probeBackup(build: Build, release: Release) {
  return withDeployment('standalone', async (settings, dataDir) => {
    await build.run(['store', 'restore', fixture(release, 'standalone.backup'), dataDir]);
    return build.serve(settings, (server) => readAllData(server, 'standalone', release));
  });
}

/** Lets a build write the stores, the backup and the users file that the probes read. */
export async function recordStoredData(build: Build, release: Release): Promise<void> {
  const recorded = (name: string) => fixture(release, name);
  const fillStore = async (settings: Settings, mode: Mode, backup?: string) => {
    // The restorations need a restart, which must not disturb the other groups.
    if (isSince(release, REFUSED_DRAIN_RELEASE)) await storeRestorations(build, settings, mode);
    await build.serve(settings, async (server) => {
      await storeAllData(server, mode, release);
      if (backup) await build.run(['store', 'backup', backup, `--admin=${server.admin}`]);
    });
  };
  await rm(recorded('standalone.backup'), { force: true });
  await withDeployment('standalone', async (settings, dataDir) => {
    await fillStore(settings, 'standalone', recorded('standalone.backup'));
    await copyStore(dataDir, recorded('standalone'));
  });
  await withGateway(async (settings, dataDir) => {
    await fillStore(settings, 'gateway');
    await copyStore(dataDir, recorded('gateway'));
  });
  await withGateway(async (settings, _, kafka) => {
    await fillStore({ ...settings, ...KAFKA_STORE }, 'gateway');
    await saveTopics(kafka, release);
  });
  if (release !== 'ee3d0091') return;
  await rm(USERS_FILE, { force: true });
  for (const user of USERS) {
    const args = ['users', 'add', user, `--file=${USERS_FILE}`];
    await build.run(args, { input: `${user}-secret` });
  }
}

export async function copyStore(dataDir: string, destination: string): Promise<void> {
  await rm(destination, { recursive: true, force: true });
  const filter = (path: string) => !EXCLUDED_FILES.includes(basename(path));
  await cp(dataDir, destination, { recursive: true, filter });
}

/** Provides a fake cluster that serves its topics' real offsets and configs. */
export function withGateway<T>(
  work: (settings: Settings, dataDir: string, kafka: FakeKafka) => Promise<T>,
) {
  return withDeployment('gateway', (settings, dataDir, cluster = expect.fail('no cluster')) => {
    createStatefulTopics(cluster);
    cluster.restoreHandlers();
    return work(settings, dataDir, cluster.kafka);
  });
}

/** Adds topology descriptions, takeovers, an unfinished drain and a migration to the scenario. */
async function storeAllData(server: Server, mode: Mode, release: Release): Promise<void> {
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
  if (isSince(release, TAKEOVER_RELEASE)) await storeTakeover(server, WITH_STANDBY);
  if (isSince(release, OPTIONAL_STANDBY_RELEASE)) {
    await storeTakeover(server, WITHOUT_STANDBY);
    await storeUnfinishedDrain(server);
  }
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

async function readAllData(server: Server, mode: Mode, release: Release) {
  const data = {
    ...(await readStoredData(server, mode)),
    topologies: await collect(['orders', 'fallback'], (group) =>
      server.get(`/groups/${group}/topology?format=json`),
    ),
    ...(isSince(release, TAKEOVER_RELEASE) && {
      takeover: await readTakeover(server, WITH_STANDBY),
    }),
    ...(isSince(release, OPTIONAL_STANDBY_RELEASE) && {
      optionalStandbys: await readTakeover(server, WITHOUT_STANDBY),
      unfinishedDrain: await readUnfinishedDrain(server),
    }),
    ...(isSince(release, TIMELINE_RELEASE) && {
      timeline: await readPauses(server, WITHOUT_STANDBY.groupId),
    }),
    ...(isSince(release, REFUSED_DRAIN_RELEASE) && {
      restorations: await readRestorations(server),
    }),
  };
  if (mode === 'standalone') return data;
  // `pending` is not stored, and depends on when the group's topics are first fetched.
  const [{ pending, ...state }, journal, { phase, members }] = await Promise.all([
    server.get<{ pending: unknown }>(`/groups/${MIGRATING}/state`),
    server.get(`/groups/${MIGRATING}/journal`),
    server.get<{ phase: string; members: unknown }>(`/groups/${MIGRATING}/migration`),
  ]);
  return { ...data, migration: { state, journal, phase, members } };
}

/** Returns the epoch and kind of each step of each task. */
function readTaskHistories(server: Server, groupIds: readonly string[]) {
  return collect(groupIds, (groupId) =>
    collect(['0_0', '0_1', '0_2', '0_3'], async (task) => {
      const path = `/api/task-history?group=${groupId}&task=${task}`;
      const { events } = await server.get<TaskHistoryResponse>(path);
      return events.map(({ epoch, kind }) => `${epoch} ${kind}`);
    }),
  );
}

/** Writes each partition of the store's topics in the format of a log segment. */
async function saveTopics(kafka: FakeKafka, release: Release): Promise<void> {
  await mkdir(fixture(release, 'kafka'), { recursive: true });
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

async function loadTopics(kafka: FakeKafka, release: Release): Promise<void> {
  const topics: RecordedTopics = readSnapshot(`${release}/kafka/topics`);
  for (const [name, { partitionCount, configs }] of Object.entries(topics)) {
    kafka.createTopic(name, partitionCount, configs);
    for (let index = 0; index < partitionCount; index++) {
      const segment = await readFile(fixture(release, 'kafka', `${name}-${index}.log`));
      const partition = kafka.partition(name, index);
      partition.batches = decodeRecordBatches(segment);
      partition.endOffset = (partition.batches.at(-1)?.records.at(-1)?.offset ?? -1n) + 1n;
    }
  }
}

/** Returns the error codes of requests that depend on each rule of `acls.txt`. */
async function readVerdicts({ port }: Server, user: string) {
  const client = await plainLogin(await WireClient.connect(port), user);
  try {
    const topics = ['orders-1', 'orders-secret', 'other', 'remote'].map((name) => ({
      name,
      numPartitions: 1,
      replicationFactor: 1,
    }));
    const created = await client.call('CreateTopics', 7, { topics, validateOnly: true });
    const described = await client.call('StreamsGroupDescribe', 0, { groupIds: ['my app', 'b'] });
    return Object.fromEntries([
      ...created.topics.map(({ name, errorCode }) => [`topic ${name}`, errorCode]),
      ...described.groups.map(({ groupId, errorCode }) => [`group ${groupId}`, errorCode]),
    ]);
  } finally {
    client.destroy();
  }
}
