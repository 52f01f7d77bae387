import { cp } from 'node:fs/promises';
import { expect } from 'chai';
import { UNKNOWN_TOPIC_ID } from '../../machines/model/topics.ts';
import { startInProcess } from '../support/server/in-process-server.ts';
import { waitFor } from '../support/wait-for.ts';
import { SERVER_WAIT } from './build.ts';
import { InProcessBuild } from './in-process-build.ts';
import { withDeployment } from './scenario.ts';
import { collect, expectPreserved, fixture, readFixture } from './snapshot.ts';
import {
  FILE_PROBES,
  KAFKA_STORE,
  loadTopics,
  probeBackup,
  STORED_RELEASES,
  storeProbes,
  withGateway,
} from './stored-data.ts';
import { LOST_CHANGELOG, STOPPED } from './stored-loss.ts';
import { REPORTING } from './stored-reports.ts';

const CURRENT = new InProcessBuild();
/** The recorded group token was derived from this one. */
const ADMIN_TOKEN = 'an-admin-token-for-this-test';
/** When the recorded acceptance of a loss expires, by the store that has it. */
const ACCEPTED_UNTIL_MS = { level: 1_800_123_247_769, kafka: 1_800_123_293_138 };

/** Commits offset 7 for every partition, resets the group from a file, and returns its offsets. */
function resetFrom(file: string): Promise<string[]> {
  const partitions = { input: [0, 1, 2], 'other.topic-1': [0] };
  return withDeployment('standalone', (settings) =>
    CURRENT.serve(settings, async ({ client, port }) => {
      const topics = Object.entries(partitions).map(([name, indexes]) => ({
        name,
        numPartitions: indexes.length,
        replicationFactor: 1,
        partitions: indexes.map((partitionIndex) => ({ partitionIndex, committedOffset: 7n })),
      }));
      await client.call('CreateTopics', 7, { topics });
      await client.call('OffsetCommit', 8, { groupId: 'g', topics });
      const flags = [`--bootstrap=127.0.0.1:${port}`, `--from-file=${file}`, '--execute'];
      await CURRENT.run(['groups', 'reset-offsets', 'g', ...flags]);
      const request = { groups: [{ groupId: 'g', topics: null }] };
      const { groups } = await client.call('OffsetFetch', 8, request);
      return (groups[0]?.topics ?? []).flatMap(({ name, partitions }) =>
        partitions.map((each) => `${name} ${each.partitionIndex}: ${each.committedOffset}`),
      );
    }),
  );
}

describe('the data that a release wrote', function () {
  this.timeout(300_000);

  const probes = [FILE_PROBES, ...STORED_RELEASES.map(storeProbes)].flatMap((each) =>
    Object.entries(each),
  );
  for (const [name, probe] of probes) {
    it(`has everything in fixtures/${name}.json`, async () => {
      expectPreserved(readFixture(name), await probe(CURRENT));
    });
  }

  for (const release of STORED_RELEASES) {
    it(`is restored whole from a backup of ${release}`, async () => {
      const expected = readFixture(`${release}/standalone-level`);
      expectPreserved(expected, await probeBackup(CURRENT, release));
    });
  }

  // No route shows these fields, so the test reads the loaded groups.
  for (const [store, acceptedUntilMs] of Object.entries(ACCEPTED_UNTIL_MS)) {
    it(`has the tagged fields of the groups of 0f3159fb, with store=${store}`, () =>
      withGateway(async (settings, dataDir, kafka) => {
        if (store === 'kafka') await loadTopics(kafka, '0f3159fb');
        else await cp(fixture('0f3159fb', 'gateway'), dataDir, { recursive: true });
        const entries = Object.entries({ ...settings, ...(store === 'kafka' && KAFKA_STORE) });
        const flags = Object.fromEntries(entries.map(([name, value]) => [name, String(value)]));
        const { coordinator, stop } = await startInProcess(flags, { processMetrics: false });
        const load = (groupId: string) =>
          waitFor(`the group ${groupId}`, () => coordinator.view(groupId)?.group, SERVER_WAIT);
        try {
          expect((await load(REPORTING)).applicationDefaults).to.deep.equal({
            numStandbyReplicas: 1,
            rackAwareAssignmentTags: 'zone',
          });
          const { knownTopics, previousTopology, topology } = await load(STOPPED);
          const input = { name: 'input', topicId: kafka.topics.get('input')?.topicId };
          expect(knownTopics).to.deep.equal({
            topics: [
              { ...input, isLost: false, acceptedUntilMs },
              {
                name: LOST_CHANGELOG,
                topicId: UNKNOWN_TOPIC_ID,
                isLost: false,
                acceptedUntilMs: 0,
              },
            ],
            offsetsAtStop: [{ ...input, digest: -1_715_479_428_917_676_250n }],
            rejoinedAtMs: null,
          });
          expect(previousTopology).to.deep.equal({
            epoch: 0,
            subtopologies: [{ ...topology?.subtopologies[0], sourceTopics: ['in', 'input'] }],
          });
        } finally {
          await stop();
        }
      }));
  }

  it('sets the offsets in an offsets file of ee3d0091, and no others', async () => {
    expect(await resetFrom(fixture('ee3d0091', 'offsets.csv'))).to.have.members([
      'input 0: 0',
      'input 1: 9007199254740993',
      'input 2: 7',
      'other.topic-1 0: 42',
    ]);
  });

  it('restores the offsets in an undo file of 489bb8ff, and deletes one that did not exist', async () => {
    expect(await resetFrom(fixture('489bb8ff', 'undo.csv'))).to.have.members([
      'input 0: 0',
      'input 1: 9007199254740993',
      'other.topic-1 0: 42',
    ]);
  });

  it('opens the same routes with a group token of ac4f76cc, which is still issued', async () => {
    const { token, statuses } = readFixture('ac4f76cc/group-token');
    const env = { HEADGATE_ADMIN_TOKEN: ADMIN_TOKEN };
    expect(await CURRENT.run(['groups', 'token', 'orders/é'], { env })).to.equal(`${token}\n`);
    // The group does not exist, so a route that accepts the token returns status 404.
    const expected = { ...statuses, 'GET /groups/orders%2F%C3%A9/joined?clientId=a': 404 };
    const headers = { authorization: `Bearer ${token}`, 'content-type': 'application/json' };
    const observed = await withDeployment('standalone', (settings) =>
      CURRENT.serve({ ...settings, 'admin.token': ADMIN_TOKEN }, ({ admin }) =>
        collect(Object.keys(expected), async (request) => {
          const [method = '', path] = request.split(' ');
          const body = method === 'POST' ? '{"hosts":["a"]}' : null;
          return (await fetch(`http://${admin}${path}`, { method, headers, body })).status;
        }),
      ),
    );
    expect(observed).to.deep.equal(expected);
  });
});
