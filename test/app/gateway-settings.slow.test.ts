import { expect } from 'chai';
import { systemClock } from '../../src/lib/clock.ts';
import { ERROR_CODES } from '../../src/wire/errors.ts';
import { partitionErrors } from '../gateway/commits.ts';
import { FakeCluster } from '../support/fake-kafka/fake-cluster.ts';
import { withGatewayApp } from '../support/gateway/gateway-app.ts';
import { inTemporaryFolder } from '../support/temporary-folder.ts';

const JOIN = {
  groupId: 'g',
  memberId: 'm',
  memberEpoch: 0,
  processId: 'p',
  rebalanceTimeoutMs: 60_000,
  topology: { epoch: 0, subtopologies: [{ subtopologyId: '0', sourceTopics: ['in'] }] },
  activeTasks: [],
  standbyTasks: [],
  warmupTasks: [],
};
const LONG_TEXT = 'x'.repeat(30_000);
const LARGE_TAGS = [...'abcde'].map((key) => ({ key, value: LONG_TEXT }));
const LARGE_REPORT = Array.from({ length: 140 }, (_, partition) => ({
  subtopologyId: LONG_TEXT,
  partition,
}));
const WITHOUT_STREAMS = { 'group.coordinator.rebalance.protocols': 'classic' };

describe('Settings in gateway mode', () => {
  let cluster: FakeCluster;

  beforeEach(async () => {
    cluster = await FakeCluster.open(systemClock);
    cluster.setTopic('in', 2);
  });

  afterEach(() => cluster.stop());

  for (const [title, settings, error] of [
    ['leaves the offset metadata limit to the cluster by default', {}, 'NONE'],
    [
      'applies offset.metadata.max.bytes if it is set',
      { 'offset.metadata.max.bytes': '4096' },
      'OFFSET_METADATA_TOO_LARGE',
    ],
  ] as const) {
    it(title, () =>
      withGatewayApp(cluster, settings, async (client) => {
        const { memberEpoch } = await client.call('StreamsGroupHeartbeat', 1, JOIN);
        const response = await client.call('OffsetCommit', 9, {
          groupId: 'g',
          memberId: 'm',
          generationIdOrMemberEpoch: memberEpoch,
          topics: [{ name: 'in', partitions: [{ committedMetadata: 'x'.repeat(5_000) }] }],
        });
        expect(partitionErrors(response)).to.deep.equal([ERROR_CODES[error]]);
      }),
    );
  }

  for (const [reason, settings, fields, error] of [
    ['the streams protocol is disabled', WITHOUT_STREAMS, {}, 'UNSUPPORTED_VERSION'],
    ['it has no topology', {}, { topology: null }, 'INVALID_REQUEST'],
    ['the member is too large', {}, { clientTags: LARGE_TAGS }, 'INVALID_REQUEST'],
    ['its offset report is too large', {}, { taskOffsets: LARGE_REPORT }, 'INVALID_REQUEST'],
    ['its end offset report is too large', {}, { taskEndOffsets: LARGE_REPORT }, 'INVALID_REQUEST'],
    ['it has too many tasks', { 'group.tasks.max': '1' }, {}, 'STREAMS_INVALID_TOPOLOGY'],
  ] as const) {
    it(`rejects a join without creating an upstream group if ${reason}`, () =>
      withGatewayApp(cluster, settings, async (client) => {
        const response = await client.call('StreamsGroupHeartbeat', 1, { ...JOIN, ...fields });
        expect(response.errorCode).to.equal(ERROR_CODES[error]);
        expect([...cluster.groups.keys()]).to.deep.equal([]);
      }));
  }

  it('creates no upstream group beyond groups.max', () =>
    withGatewayApp(cluster, { 'groups.max': '1' }, async (client) => {
      await client.call('StreamsGroupHeartbeat', 1, JOIN);
      const response = await client.call('StreamsGroupHeartbeat', 1, { ...JOIN, groupId: 'h' });
      expect(response.errorCode).to.equal(ERROR_CODES.GROUP_MAX_SIZE_REACHED);
      expect(response.errorMessage).to.contain('(groups.max)');
      expect([...cluster.groups.keys()]).to.deep.equal(['g']);
    }));

  it('keeps its store id across restarts, and has another with a new store', () =>
    inTemporaryFolder(async (folder) => {
      const join = (settings: Record<string, string>) =>
        withGatewayApp(cluster, settings, (client) =>
          client.call('StreamsGroupHeartbeat', 1, JOIN),
        );
      const onDisk = { store: 'level', 'data.dir': folder };
      expect((await join(onDisk)).errorCode).to.equal(ERROR_CODES.NONE);
      // Only the store id tells a gateway whether the placeholder is its own.
      expect((await join(onDisk)).errorCode).to.equal(ERROR_CODES.NONE);
      expect((await join({})).errorMessage).to.contain('Another Headgate deployment holds');
    }));

  it('does not finalize streams.version if the streams protocol is disabled', () =>
    withGatewayApp(cluster, WITHOUT_STREAMS, async (client) => {
      const software = { clientSoftwareName: 'c', clientSoftwareVersion: '1' };
      expect(await client.call('ApiVersions', 4, software)).to.deep.include({
        errorCode: ERROR_CODES.NONE,
        finalizedFeatures: [],
      });
    }));

  it("allows requests.in.flight.max to exceed the upstream connection's limit", () =>
    withGatewayApp(cluster, { 'requests.in.flight.max': '20000' }, async (client) => {
      cluster.broker(1).on('Heartbeat', () => ({}));
      const requests = Array.from({ length: 12_000 }, () => client.request('Heartbeat', 0, {}));
      client.write(Buffer.concat(requests));
      expect((await client.take(requests.length)).length).to.equal(requests.length);
    }));
});
