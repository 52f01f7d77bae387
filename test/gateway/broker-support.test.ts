import { expect } from 'chai';
import { type ApiName, apis } from '../../src/wire/apis.ts';
import { ERROR_CODES } from '../../src/wire/errors.ts';
import { versionsWithoutStreams } from '../support/fake-kafka/fake-broker.ts';
import { FakeCluster } from '../support/fake-kafka/fake-cluster.ts';
import { JOIN, openGateway, type RunningGateway } from '../support/gateway/open-gateway.ts';
import { ManualClock } from '../support/manual-clock.ts';
import { rejectionOf } from '../support/rejection-of.ts';
import { advancing, waitFor } from '../support/wait-for.ts';
import { commitRequest, partitionErrors } from './commits.ts';

const NO_MEMBER = { memberId: '', generationIdOrMemberEpoch: -1 };

/** Supports these APIs from version 0 up to the given version, or not at all if it is null. */
function versionsUpTo(limits: Partial<Record<ApiName, number | null>>) {
  const versions = versionsWithoutStreams();
  for (const [name, max] of Object.entries(limits)) {
    const { key } = apis[name as ApiName];
    if (max === null) versions.delete(key);
    else versions.set(key, { min: 0, max });
  }
  return versions;
}

describe('A gateway in front of old brokers', () => {
  let clock: ManualClock;
  let cluster: FakeCluster;
  let running: RunningGateway;

  beforeEach(async () => {
    clock = new ManualClock();
    const versions = versionsUpTo({ OffsetCommit: 8, OffsetFetch: 7, DescribeConfigs: 4 });
    cluster = await FakeCluster.open(clock, 2, { versions });
    running = await openGateway(cluster, clock, { notReady: true });
  });

  afterEach(async () => {
    await running.stop();
    await cluster.stop();
  });

  /** Starts the gateway and returns the client of a member of group `g`. */
  async function join() {
    await running.gateway.ready({ failFast: true });
    const client = await running.client(1);
    await client.call('StreamsGroupHeartbeat', 1, JOIN);
    running.groups.states.set('g', 'Stable');
    running.gateway.groupWatcher.groupChanged('g', 'Stable');
    return client;
  }

  const receivedVersions = (api: ApiName) =>
    cluster
      .broker(1)
      .received.filter(({ name }) => name === api)
      .map(({ version }) => version);

  it('offers OffsetCommit version 9 to all groups and sends it as version 8', async () => {
    const client = await join();
    const { apiKeys } = await client.call('ApiVersions', 0, {});
    expect(apiKeys).to.deep.include({
      apiKey: apis.OffsetCommit.key,
      minVersion: 0,
      maxVersion: 9,
    });
    for (const body of [commitRequest([0]), commitRequest([0], NO_MEMBER, 'classic')]) {
      expect(partitionErrors(await client.call('OffsetCommit', 9, body))).to.deep.equal([
        ERROR_CODES.NONE,
      ]);
      expect(cluster.group(body.groupId).offsets.get('in 0')).to.equal(7n);
    }
    expect(receivedVersions('OffsetCommit')).to.deep.equal([8, 8]);
  });

  it('refuses to start if every broker lacks a required version, even without fail-fast', async () => {
    for (const broker of cluster.brokers) {
      broker.versions = versionsUpTo({ JoinGroup: null, TxnOffsetCommit: 2 });
    }
    expect(await rejectionOf(running.gateway.ready({ failFast: false }))).to.have.property(
      'message',
      'Upstream broker 1 is not supported: Headgate needs JoinGroup version 5 (found none), TxnOffsetCommit version 3 (found 2). Use Apache Kafka 2.8 or later.',
    );
  });

  it('starts if only one broker is too old, and names it until it is upgraded', async () => {
    const { versions } = cluster.broker(2);
    cluster.broker(2).versions = versionsUpTo({ JoinGroup: 4 });
    const response = await (await join()).call('OffsetCommit', 9, commitRequest([0]));
    expect(partitionErrors(response)).to.deep.equal([ERROR_CODES.NONE]);
    expect(running.gateway.brokerProblems()).to.deep.equal([{ nodeId: 2, reason: 'unsupported' }]);
    expect(running.log.texts('warn')).to.deep.equal([
      'Upstream broker 2 is not supported: Headgate needs JoinGroup version 5 (found 4). Use Apache Kafka 2.8 or later.',
    ]);
    cluster.broker(2).versions = versions;
    await waitFor(
      'the broker problem to clear',
      () => running.gateway.brokerProblems().length === 0,
      advancing(clock, 500),
    );
  });

  it('serves a cluster without transactions', async () => {
    cluster.broker(1).versions = versionsUpTo({ TxnOffsetCommit: null });
    const response = await (await join()).call('OffsetCommit', 9, commitRequest([0]));
    expect(partitionErrors(response)).to.deep.equal([ERROR_CODES.NONE]);
  });

  it('warns once and sends nothing if a broker loses a required version later', async () => {
    await join();
    cluster.broker(1).versions = versionsUpTo({ TxnOffsetCommit: 2 });
    for (let attempt = 0; attempt < 2; attempt++) {
      const client = await running.client(1);
      client.write(client.request('TxnOffsetCommit', 2, commitRequest([0], NO_MEMBER)));
      await client.closed;
    }
    expect(running.log.texts('warn')).to.deep.equal([
      'Cannot send TxnOffsetCommit version 3 upstream: the broker supports 0 to 2',
    ]);
    expect(cluster.broker(1).log.nonDebugLines).to.deep.equal([]);
  });

  it("keeps the retention time in an empty group's commit", async () => {
    const client = await join();
    running.groups.states.set('empty', 'Empty');
    const body = { ...commitRequest([0], NO_MEMBER, 'empty'), retentionTimeMs: 5_000n };
    await client.call('OffsetCommit', 4, body);
    expect(cluster.broker(1).requests('OffsetCommit')[0]?.retentionTimeMs).to.equal(5_000n);
  });

  for (const [name, version, groupId, isForwarded] of [
    ['OffsetCommit', 0, 'classic', true],
    ['OffsetCommit', 1, 'classic', true],
    ['OffsetCommit', 1, 'g', false],
    ['OffsetFetch', 0, 'classic', true],
    ['DescribeConfigs', 0, 'classic', true],
  ] as const) {
    const title = isForwarded
      ? `forwards ${name} version ${version}, which the codec lacks`
      : `does not forward ${name} version ${version} for a streams group with members`;
    it(title, async () => {
      const client = await join();
      const earlier = receivedVersions(name);
      cluster.broker(1).onFrame(apis[name].key, ({ correlationId }) => {
        const response = Buffer.from('0000000600000000cafe', 'hex');
        response.writeInt32BE(correlationId, 4);
        return response;
      });
      const frame = client.request<ApiName>(name, apis[name].minVersion, { groupId });
      frame.writeInt16BE(version, 6);
      client.write(frame);
      const responses = (await client.take(1)).map((response) => response.toString('hex'));
      expect(responses).to.deep.equal(isForwarded ? ['00000001cafe'] : []);
      expect(receivedVersions(name)).to.deep.equal(isForwarded ? [...earlier, version] : earlier);
    });
  }
});
