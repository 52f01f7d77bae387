import { expect } from 'chai';
import type { ApiName } from '../../../src/wire/apis.ts';
import { ERROR_CODES } from '../../../src/wire/errors.ts';
import { decodeResponseFrame } from '../../../src/wire/headers.ts';
import type { FakeCluster } from '../../support/fake-kafka/fake-cluster.ts';
import { GatewayFixture } from '../../support/gateway/gateway-fixture.ts';
import { JOIN, type RunningGateway } from '../../support/gateway/open-gateway.ts';
import type { ManualClock } from '../../support/manual-clock.ts';
import type { WireClient } from '../../support/server/wire-client.ts';
import { waitFor } from '../../support/wait-for.ts';
import { commitRequest, MEMBER, partitionErrors } from '../commits.ts';

const IDENTITY = {
  generationIdOrMemberEpoch: 2,
  memberId: 'member-1',
  groupInstanceId: 'headgate-shard-3',
};

describe('Gateway offset commits', () => {
  let fixture: GatewayFixture;
  let clock: ManualClock;
  let cluster: FakeCluster;
  let running: RunningGateway;
  let client: WireClient;

  beforeEach(async () => {
    fixture = await GatewayFixture.start();
    ({ clock, cluster, running } = fixture);
    client = await running.client(1);
    await client.call('StreamsGroupHeartbeat', 1, JOIN);
    fixture.setGroupState('Stable');
  });

  afterEach(() => fixture.stop());

  /** Delays the broker's responses. Each function in the returned array releases one. */
  function delayResponses<N extends ApiName>(name: N, respond: () => object): (() => void)[] {
    const pending: (() => void)[] = [];
    cluster
      .broker(1)
      .on(name, () => new Promise((resolve) => pending.push(() => resolve(respond() as never))));
    return pending;
  }

  const commitResponse = (code: number = ERROR_CODES.NONE) => ({
    topics: [{ name: 'in', partitions: [{ partitionIndex: 0, errorCode: code }] }],
  });

  for (const [name, version] of [
    ['OffsetCommit', 9],
    ['TxnOffsetCommit', 5],
    ['TxnOffsetCommit', 3],
  ] as const) {
    it(`sends ${name} v${version} upstream with the placeholder's identity`, async () => {
      const extra = name === 'TxnOffsetCommit' ? { transactionalId: 't', producerId: 9n } : {};
      const response = await client.call(name, version, { ...extra, ...commitRequest([0, 1]) });
      expect(partitionErrors(response)).to.deep.equal([ERROR_CODES.NONE, ERROR_CODES.NONE]);
      const [sent] = cluster.broker(1).requests(name);
      expect(sent).to.deep.include({ groupId: 'g', ...IDENTITY });
      expect(sent?.topics[0]?.partitions[1]).to.deep.equal({
        partitionIndex: 1,
        committedOffset: 7n,
        committedLeaderEpoch: 4,
        committedMetadata: 'meta',
      });
      expect(cluster.group('g').offsets.get('in 1')).to.equal(7n);
    });
  }

  it('validates the member id and epoch that the client sent', async () => {
    await client.call('OffsetCommit', 9, commitRequest([0], { ...MEMBER, groupInstanceId: 'i' }));
    expect(running.groups.validatedCommits[0]).to.deep.include({
      groupId: 'g',
      memberId: 'm',
      memberEpoch: 3,
      instanceId: 'i',
      transactional: false,
      apiVersion: 9,
    });
  });

  it('does not forward a commit that fails validation', async () => {
    running.groups.validateCommit = () => 'STALE_MEMBER_EPOCH';
    expect(partitionErrors(await client.call('OffsetCommit', 9, commitRequest([0])))).to.deep.equal(
      [ERROR_CODES.STALE_MEMBER_EPOCH],
    );
    expect(
      partitionErrors(await client.call('TxnOffsetCommit', 5, commitRequest([0]))),
    ).to.deep.equal([ERROR_CODES.ILLEGAL_GENERATION]);
    running.groups.validateCommit = () => 'UNKNOWN_MEMBER_ID';
    expect(partitionErrors(await client.call('OffsetCommit', 9, commitRequest([0])))).to.deep.equal(
      [ERROR_CODES.UNKNOWN_MEMBER_ID],
    );
    const sent = cluster.broker(1).received.filter(({ name }) => name.endsWith('OffsetCommit'));
    expect(sent).to.deep.equal([]);
  });

  describe('uncached topics', () => {
    const validateTopic = (topic: string) =>
      running.gateway.topics.view().topic(topic) === undefined
        ? 'UNKNOWN_TOPIC_OR_PARTITION'
        : 'NONE';

    it('are fetched before a commit is validated', async () => {
      cluster.setTopic('in', 2);
      running.groups.validateCommit = ({ topics }) => validateTopic(topics[0]?.name ?? '');
      expect(
        partitionErrors(await client.call('OffsetCommit', 9, commitRequest([0, 1]))),
      ).to.deep.equal([ERROR_CODES.NONE, ERROR_CODES.NONE]);
      expect(
        partitionErrors(await client.call('TxnOffsetCommit', 5, commitRequest([0]))),
      ).to.deep.equal([ERROR_CODES.NONE]);
    });

    it('are fetched before a deletion is validated', async () => {
      cluster.setTopic('old', 1);
      cluster.group('g').offsets.set('old 0', 1n);
      running.groups.validateDelete = validateTopic;
      const topics = [{ name: 'old', partitions: [{ partitionIndex: 0 }] }];
      const response = await client.call('OffsetDelete', 0, { groupId: 'g', topics });
      expect(response.topics[0]?.partitions[0]?.errorCode).to.equal(ERROR_CODES.NONE);
      expect(cluster.group('g').offsets.size).to.equal(0);
    });

    it('cause COORDINATOR_LOAD_IN_PROGRESS while their metadata is unavailable', async () => {
      cluster.broker(1).on('Metadata', () => ({
        brokers: cluster.nodes(),
        topics: [{ name: 'in', errorCode: ERROR_CODES.LEADER_NOT_AVAILABLE }],
      }));
      expect(
        partitionErrors(await client.call('OffsetCommit', 9, commitRequest([0]))),
      ).to.deep.equal([ERROR_CODES.COORDINATOR_LOAD_IN_PROGRESS]);
      const topics = [{ name: 'in', partitions: [{ partitionIndex: 0 }] }];
      const deleted = await client.call('OffsetDelete', 0, { groupId: 'g', topics });
      expect(deleted.errorCode).to.equal(ERROR_CODES.COORDINATOR_LOAD_IN_PROGRESS);
      expect(running.groups.validatedCommits).to.deep.equal([]);
    });
  });

  it('forwards commits of other groups in their original version', async () => {
    const simple = commitRequest([0], {}, 'foreign');
    expect(partitionErrors(await client.call('OffsetCommit', 4, simple))).to.deep.equal([
      ERROR_CODES.NONE,
    ]);
    const [received] = cluster.broker(1).received.filter(({ name }) => name === 'OffsetCommit');
    expect(received?.version).to.equal(4);
    expect(running.groups.validatedCommits).to.deep.equal([]);
  });

  it('commits to an empty group without a member identity', async () => {
    fixture.setGroupState('Empty');
    await waitFor('the placeholder to leave', () => cluster.group('g').members.length === 0);
    const simple = commitRequest([0], { memberId: '', generationIdOrMemberEpoch: -1 });
    expect(partitionErrors(await client.call('OffsetCommit', 8, simple))).to.deep.equal([
      ERROR_CODES.NONE,
    ]);
    expect(cluster.broker(1).requests('OffsetCommit')[0]).to.deep.include({
      generationIdOrMemberEpoch: -1,
      memberId: '',
      groupInstanceId: null,
    });
  });

  it('holds a commit to a group that has just become empty until the placeholder has left', async () => {
    // The first commit opens the upstream connection and fetches the topic's metadata.
    await client.call('OffsetCommit', 9, commitRequest([0]));
    const leaves = delayResponses('LeaveGroup', () => {
      cluster.group('g').expireSessions();
      return { members: [{ memberId: IDENTITY.memberId }] };
    });
    fixture.setGroupState('Empty');
    await waitFor('the LeaveGroup request', () => leaves.length === 1);
    const simple = commitRequest([0], { memberId: '', generationIdOrMemberEpoch: -1 });
    const response = client.call('OffsetCommit', 8, simple);
    // These round trips give a commit that is not held the time to reach the broker.
    const other = await running.client(1);
    for (let trip = 0; trip < 5; trip++) await other.call('Metadata', 12, { topics: [] });
    expect(cluster.broker(1).requests('OffsetCommit')).to.have.length(1);
    leaves[0]?.();
    expect(partitionErrors(await response)).to.deep.equal([ERROR_CODES.NONE]);
  });

  it("adds the placeholder's identity to a transactional commit without a member (OFF-C2)", async () => {
    const noMember = { memberId: '', generationIdOrMemberEpoch: -1 };
    const response = await client.call('TxnOffsetCommit', 3, commitRequest([0], noMember));
    expect(partitionErrors(response)).to.deep.equal([ERROR_CODES.NONE]);
    expect(cluster.broker(1).requests('TxnOffsetCommit')[0]).to.deep.include(IDENTITY);
  });

  it('returns COORDINATOR_LOAD_IN_PROGRESS while the shard is loading', async () => {
    running.groups.shardError = 'COORDINATOR_LOAD_IN_PROGRESS';
    expect(
      partitionErrors(await client.call('OffsetCommit', 9, commitRequest([0, 1]))),
    ).to.deep.equal([
      ERROR_CODES.COORDINATOR_LOAD_IN_PROGRESS,
      ERROR_CODES.COORDINATOR_LOAD_IN_PROGRESS,
    ]);
  });

  for (const error of ['ILLEGAL_GENERATION', 'UNKNOWN_MEMBER_ID'] as const) {
    it(`returns a retriable error and rejoins after an upstream ${error}`, async () => {
      cluster.broker(1).on('OffsetCommit', () => commitResponse(ERROR_CODES[error]));
      expect(
        partitionErrors(await client.call('OffsetCommit', 9, commitRequest([0]))),
      ).to.deep.equal([ERROR_CODES.COORDINATOR_LOAD_IN_PROGRESS]);
      await waitFor(
        '2 JoinGroup requests',
        () => cluster.broker(1).requests('JoinGroup').length === 2,
      );
    });
  }

  it('returns NOT_COORDINATOR and stops forwarding after a takeover', async () => {
    const [placeholder] = cluster.group('g').members;
    if (placeholder !== undefined) placeholder.memberId = 'other-gateway';
    expect(partitionErrors(await client.call('OffsetCommit', 9, commitRequest([0])))).to.deep.equal(
      [ERROR_CODES.NOT_COORDINATOR],
    );
    expect(partitionErrors(await client.call('OffsetCommit', 9, commitRequest([0])))).to.deep.equal(
      [ERROR_CODES.NOT_COORDINATOR],
    );
    expect(cluster.broker(1).requests('OffsetCommit')).to.have.length(1);
  });

  it('returns a retriable error for a partition that the broker omitted', async () => {
    cluster.broker(1).on('OffsetCommit', () => commitResponse());
    expect(
      partitionErrors(await client.call('OffsetCommit', 9, commitRequest([0, 1]))),
    ).to.deep.equal([ERROR_CODES.NONE, ERROR_CODES.COORDINATOR_LOAD_IN_PROGRESS]);
  });

  it('validates a transactional commit again after the broker accepts it', async () => {
    const pending = delayResponses('TxnOffsetCommit', commitResponse);
    client.write(client.request('TxnOffsetCommit', 5, commitRequest([0])));
    await waitFor('the delayed request', () => pending.length === 1);
    running.groups.validateCommit = () => 'STALE_MEMBER_EPOCH';
    pending[0]?.();
    const [frame] = await client.take(1);
    if (frame === undefined) throw new Error('No response');
    expect(partitionErrors(decodeResponseFrame('TxnOffsetCommit', 5, frame))).to.deep.equal([
      ERROR_CODES.ILLEGAL_GENERATION,
    ]);
  });

  it('returns UNSTABLE_OFFSET_COMMIT to a stable fetch while a commit is in flight', async () => {
    const pending = delayResponses('TxnOffsetCommit', commitResponse);
    cluster.group('g').offsets.set('in 1', 3n);
    client.write(client.request('TxnOffsetCommit', 5, commitRequest([0])));
    await waitFor('the delayed request', () => pending.length === 1);
    const other = await running.client(1);
    const fetch = (requireStable: boolean) =>
      other.call('OffsetFetch', 9, {
        requireStable,
        groups: [{ groupId: 'g', topics: [{ name: 'in', partitionIndexes: [0, 1] }] }],
      });
    const stable = (await fetch(true)).groups[0]?.topics[0]?.partitions;
    expect(
      stable?.map((partition) => [partition.errorCode, partition.committedOffset]),
    ).to.deep.equal([
      [ERROR_CODES.UNSTABLE_OFFSET_COMMIT, -1n],
      [ERROR_CODES.NONE, 3n],
    ]);
    const unchecked = (await fetch(false)).groups[0]?.topics[0]?.partitions;
    expect(unchecked?.map(({ errorCode }) => errorCode)).to.deep.equal([
      ERROR_CODES.NONE,
      ERROR_CODES.NONE,
    ]);
    pending[0]?.();
    await client.take(1);
    const after = (await fetch(true)).groups[0]?.topics[0]?.partitions;
    expect(after?.map(({ errorCode }) => errorCode)).to.deep.equal([
      ERROR_CODES.NONE,
      ERROR_CODES.NONE,
    ]);
  });

  it('serializes commits to the same partition and runs others concurrently', async () => {
    const pending = delayResponses('OffsetCommit', commitResponse);
    const others = [await running.client(1), await running.client(1), await running.client(1)];
    others[0]?.write(client.request('OffsetCommit', 9, commitRequest([0])));
    others[1]?.write(client.request('OffsetCommit', 9, commitRequest([0, 1])));
    others[2]?.write(client.request('OffsetCommit', 9, commitRequest([2])));
    await waitFor('2 delayed requests', () => pending.length === 2);
    await clock.settle();
    expect(pending).to.have.length(2);
    // The two commits to partition 0 may arrive in either order.
    for (const release of pending.splice(0)) release();
    await waitFor('the delayed request', () => pending.length === 1);
  });

  it('disconnects the client if the outcome of its commit is unknown', async () => {
    cluster.broker(1).on('TxnOffsetCommit', () => 'close');
    client.write(client.request('TxnOffsetCommit', 5, commitRequest([0])));
    await client.closed;
    expect(client.frames).to.deep.equal([]);
  });

  it('returns COORDINATOR_NOT_AVAILABLE if the request could not be sent', async () => {
    const fresh = await running.client(1);
    await fresh.call('ApiVersions', 0, {});
    await running.gateway.topics.ensureKnown(['in']);
    await cluster.broker(1).stop();
    expect(partitionErrors(await fresh.call('OffsetCommit', 9, commitRequest([0])))).to.deep.equal([
      ERROR_CODES.COORDINATOR_NOT_AVAILABLE,
    ]);
    const fetched = await fresh.call('OffsetFetch', 9, {
      groups: [{ groupId: 'g', topics: [{ name: 'in', partitionIndexes: [0] }] }],
    });
    expect(fetched.groups.map(({ errorCode }) => errorCode)).to.deep.equal([
      ERROR_CODES.COORDINATOR_NOT_AVAILABLE,
    ]);
  });

  it('does not let later requests on a connection overtake a commit', async () => {
    cluster.broker(1).on('ListOffsets', () => ({}));
    client.write(
      Buffer.concat([
        client.request('OffsetCommit', 9, commitRequest([0])),
        client.request('ListOffsets', 6, {}),
        client.request('OffsetCommit', 9, commitRequest([1])),
      ]),
    );
    await client.take(3);
    const order = cluster.broker(1).received.map(({ name }) => name);
    expect(order.slice(-3)).to.deep.equal(['OffsetCommit', 'ListOffsets', 'OffsetCommit']);
  });
});
