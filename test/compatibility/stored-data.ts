/** Opens the stores and files that the releases wrote, and reads everything in them. */

import { cp, readFile } from 'node:fs/promises';
import { expect } from 'chai';
import type { TaskHistoryResponse } from '../../src/admin/api/types.ts';
import { decodeRecordBatches } from '../../src/wire/record-batch.ts';
import type { FakeKafka } from '../support/fake-kafka/fake-kafka.ts';
import { ADMIN_TOKEN } from '../support/security/admin-token.ts';
import { plainLogin } from '../support/security/plain-login.ts';
import { WireClient } from '../support/server/wire-client.ts';
import type { Build, Server, Settings } from './build.ts';
import { createStatefulTopics } from './running-drain.ts';
import { type Mode, withDeployment } from './scenario.ts';
import { readMetrics, readRoutes, readStoredData } from './server-probes.ts';
import { collect, fixture, type Probe, readFixture, shapeOf } from './snapshot.ts';
import { readUnfinishedDrain } from './stored-drain.ts';
import { readJournal } from './stored-journal.ts';
import { readLoss } from './stored-loss.ts';
import { readPauses } from './stored-pauses.ts';
import { readReports, readSampledWaits } from './stored-reports.ts';
import { readCoordinatorStops, readRestorations } from './stored-restorations.ts';
import { readTakeover, WITH_STANDBY, WITHOUT_STANDBY } from './stored-takeover.ts';

/**
 * The folders of `fixtures/` that have a release's stores and backup, oldest first. The stores of the
 * first release, 0501eca, are directly in `fixtures/`.
 */
export const STORED_RELEASES = [
  'ee3d0091',
  'ac4f76cc',
  '489bb8ff',
  '3a794f68',
  '5cdea609',
  'ac2a8417',
  '23163e9f',
  '281fcec5',
  'e852b251',
  '0f3159fb',
] as const;
export type StoredRelease = (typeof STORED_RELEASES)[number];

export const KAFKA_STORE = { store: 'kafka', 'offsets.topic.num.partitions': 2 };
export const MIGRATING = 'migrating';
const USERS_FILE = fixture('ee3d0091', 'users.txt');
const USERS = ['orders', 'other'];

type RecordedTopics = Record<string, { partitionCount: number; configs: Record<string, string> }>;

/** Returns the probes of a release's stores, by the fixture that has the expected result of each. */
export const storeProbes = (release: StoredRelease): Record<string, Probe> => ({
  [`${release}/standalone-level`]: (build) =>
    withDeployment('standalone', async (settings, dataDir) => {
      await cp(fixture(release, 'standalone'), dataDir, { recursive: true });
      return build.serve(settings, (server) => readAllData(server, 'standalone', release));
    }),

  [`${release}/gateway-level`]: (build) =>
    withGateway(async (settings, dataDir) => {
      await cp(fixture(release, 'gateway'), dataDir, { recursive: true });
      return build.serve(settings, (server) => readAllData(server, 'gateway', release));
    }),

  [`${release}/kafka-store`]: (build) =>
    serveKafkaStore(build, release, async (server) => ({
      // The Kafka store holds no ports.
      data: { ...(await readAllData(server, 'gateway', release)), ports: undefined },
    })),
});

/** The probes of the remaining stores and files, by the fixture that has the expected result of each. */
export const FILE_PROBES: Record<string, Probe> = {
  'standalone-data': (build) => probeFirstStore(build, 'standalone'),
  'gateway-data': (build) => probeFirstStore(build, 'gateway'),

  'problem-file': (build) =>
    withDeployment('standalone', async (_, copy) => {
      const flags = ['--assignor', 'sticky', '--assignor', 'balanced', '--write', copy, '--json'];
      const file = fixture('saved-problem.jsonl');
      const result = await build.json(['assign', '--problem', file, ...flags]);
      return { result, rewritten: JSON.parse(await readFile(copy, 'utf8')) };
    }),

  /** The journals of both releases lack `lines`, so the kinds come from their sentences. */
  'ee3d0091/task-histories': async (build) => ({
    '0501eca': await withDeployment('standalone', async (settings, dataDir) => {
      await cp(fixture('standalone'), dataDir, { recursive: true });
      return build.serve(settings, (server) => readTaskHistories(server, ['orders']));
    }),
    ee3d0091: await withGateway(async (settings, dataDir) => {
      await cp(fixture('ee3d0091', 'gateway'), dataDir, { recursive: true });
      return build.serve(settings, (server) => readTaskHistories(server, ['orders', MIGRATING]));
    }),
  }),

  'ee3d0091/security-files': (build) =>
    serveWithUsers(build, async (server) => ({
      errorCodes: await collect(USERS, (user) => readVerdicts(server, user)),
      list: await build.json(['users', 'list', '--json', `--file=${USERS_FILE}`]),
    })),
};

/** Probes of the interfaces that need a migrating group in a Kafka store, or SASL users. */
export const DEPLOYMENT_PROBES: Record<string, Probe> = {
  'kafka-store-server': (build) =>
    serveKafkaStore(build, 'e852b251', async (server) => {
      // Some metrics have a series only after the first request of their kind.
      await readAllData(server, 'gateway', 'e852b251');
      return {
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
      };
    }),

  'security-metrics': (build) =>
    serveWithUsers(
      build,
      async (server) =>
        new Set([...(await readMetrics(server))].filter((line) => /auth/.test(line))),
    ),
};

/** The backup has the contents of the recorded standalone store. */
export function probeBackup(build: Build, release: StoredRelease) {
  return withDeployment('standalone', async (settings, dataDir) => {
    await build.run(['store', 'restore', fixture(release, 'standalone.backup'), dataDir]);
    return build.serve(settings, (server) => readAllData(server, 'standalone', release));
  });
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

function probeFirstStore(build: Build, mode: Mode) {
  return withDeployment(mode, async (settings, dataDir) => {
    await cp(fixture(mode), dataDir, { recursive: true });
    return build.serve(settings, (server) => readStoredData(server, mode));
  });
}

function serveKafkaStore<T>(
  build: Build,
  release: StoredRelease,
  work: (server: Server) => Promise<T>,
): Promise<T> {
  return withGateway(async (settings, _, kafka) => {
    await loadTopics(kafka, release);
    return build.serve({ ...settings, ...KAFKA_STORE }, work);
  });
}

function serveWithUsers<T>(build: Build, work: (server: Server) => Promise<T>): Promise<T> {
  const security = {
    'security.protocol': 'SASL_PLAINTEXT',
    'admin.token': ADMIN_TOKEN,
    'sasl.users.file': USERS_FILE,
    'acl.file': fixture('ee3d0091', 'acls.txt'),
  };
  return withDeployment('standalone', (settings) =>
    build.serve({ ...settings, ...security }, work),
  );
}

async function readAllData(server: Server, mode: Mode, release: StoredRelease) {
  const isSince = (first: StoredRelease) =>
    STORED_RELEASES.indexOf(release) >= STORED_RELEASES.indexOf(first);
  const data = {
    ...(await readStoredData(server, mode)),
    topologies: await collect(['orders', 'fallback'], (group) =>
      server.get(`/groups/${group}/topology?format=json`),
    ),
    ...(isSince('ac2a8417') && {
      takeover: await readTakeover(server, WITH_STANDBY),
    }),
    ...(isSince('23163e9f') && {
      optionalStandbys: await readTakeover(server, WITHOUT_STANDBY),
      unfinishedDrain: await readUnfinishedDrain(server),
    }),
    ...(isSince('281fcec5') && {
      timeline: await readPauses(server, WITHOUT_STANDBY.groupId),
    }),
    ...(isSince('e852b251') && {
      restorations: await readRestorations(server),
    }),
    ...(isSince('0f3159fb') && {
      reports: await readReports(server),
      coordinatorStops: await readCoordinatorStops(server),
      sampledWaits: await readSampledWaits(server),
      ...(mode === 'gateway' && { loss: await readLoss(server) }),
    }),
  };
  if (mode === 'standalone') return data;
  // `pending` is not stored, and depends on when the group's topics are first fetched.
  const [{ pending, ...state }, journal, { phase, members }] = await Promise.all([
    server.get<{ pending: unknown }>(`/groups/${MIGRATING}/state`),
    readJournal(server.get, MIGRATING),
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

export async function loadTopics(kafka: FakeKafka, release: StoredRelease): Promise<void> {
  const topics: RecordedTopics = readFixture(`${release}/kafka/topics`);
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
