import { expect } from 'chai';
import { ERROR_CODES } from '../../../src/wire/errors.ts';
import type { FakeCluster } from '../../support/fake-kafka/fake-cluster.ts';
import { GatewayFixture } from '../../support/gateway/gateway-fixture.ts';
import { JOIN, type RunningGateway } from '../../support/gateway/open-gateway.ts';
import type { WireClient } from '../../support/server/wire-client.ts';
import { waitFor } from '../../support/wait-for.ts';
import { commitRequest, partitionErrors } from '../commits.ts';

describe('Gateway offset fetches and deletions', () => {
  let fixture: GatewayFixture;
  let cluster: FakeCluster;
  let running: RunningGateway;
  let client: WireClient;

  beforeEach(async () => {
    fixture = await GatewayFixture.start();
    ({ cluster, running } = fixture);
    client = await running.client(1);
    await client.call('StreamsGroupHeartbeat', 1, JOIN);
    fixture.setGroupState('Stable');
  });

  afterEach(() => fixture.stop());

  describe('OffsetFetch', () => {
    const groupRequest = (groupId: string, member: object = {}) => ({
      groupId,
      ...member,
      topics: [{ name: 'in', partitionIndexes: [0] }],
    });

    it('validates the member locally and fetches upstream without a member id', async () => {
      cluster.group('g').offsets.set('in 0', 5n);
      const { groups } = await client.call('OffsetFetch', 9, {
        requireStable: true,
        groups: [groupRequest('g', { memberId: 'm', memberEpoch: 3 })],
      });
      expect(groups[0]?.topics[0]?.partitions[0]?.committedOffset).to.equal(5n);
      const sent = cluster.broker(1).requests('OffsetFetch').at(-1);
      expect(sent?.requireStable).to.equal(true);
      expect(sent?.groups[0]).to.deep.include({ groupId: 'g', memberId: null, memberEpoch: -1 });
    });

    it('splits a request that mixes streams groups and other groups (S47)', async () => {
      running.groups.states.set('h', 'Stable');
      running.groups.validateFetch = () => 'STALE_MEMBER_EPOCH';
      cluster.group('foreign').offsets.set('in 0', 8n);
      const foreign = groupRequest('foreign', { memberId: 'x', memberEpoch: 1 });
      const { groups } = await client.call('OffsetFetch', 9, {
        groups: [groupRequest('g'), foreign],
      });
      expect(groups.map(({ groupId, errorCode }) => [groupId, errorCode])).to.deep.equal([
        ['g', ERROR_CODES.STALE_MEMBER_EPOCH],
        ['foreign', ERROR_CODES.NONE],
      ]);
      // A rejected fetch lists no partitions, since they would appear to have no offset.
      expect(groups[0]?.topics).to.deep.equal([]);
      expect(groups[1]?.topics[0]?.partitions[0]?.committedOffset).to.equal(8n);
      const sent = cluster.broker(1).requests('OffsetFetch').at(-1);
      expect(sent?.groups.map(({ groupId, memberId }) => [groupId, memberId])).to.deep.equal([
        ['foreign', 'x'],
      ]);
    });

    it('forwards a request without streams groups unchanged', async () => {
      await client.call('OffsetFetch', 9, {
        groups: [groupRequest('foreign', { memberId: 'x', memberEpoch: 1 })],
      });
      const sent = cluster.broker(1).requests('OffsetFetch').at(-1);
      expect(sent?.groups[0]?.memberId).to.equal('x');
    });

    it('supports the single-group versions', async () => {
      cluster.broker(1).on('OffsetFetch', ({ groupId, topics }) => ({
        topics: (topics ?? []).map(({ name, partitionIndexes }) => ({
          name,
          partitions: partitionIndexes.map((partitionIndex) => ({
            partitionIndex,
            committedOffset: groupId === 'g' ? 5n : 0n,
            metadata: '',
          })),
        })),
      }));
      for (let version = 1; version <= 7; version++) {
        const response = await client.call('OffsetFetch', version, {
          groupId: 'g',
          topics: [{ name: 'in', partitionIndexes: [0] }],
        });
        expect(response.topics[0]?.partitions[0], String(version)).to.deep.include({
          committedOffset: 5n,
          errorCode: ERROR_CODES.NONE,
        });
      }
      running.groups.validateFetch = () => 'UNKNOWN_MEMBER_ID';
      const body = { groupId: 'g', topics: [{ name: 'in', partitionIndexes: [0] }] };
      const oldest = await client.call('OffsetFetch', 1, body);
      expect(oldest.topics[0]?.partitions[0]?.errorCode).to.equal(ERROR_CODES.UNKNOWN_MEMBER_ID);
      const newer = await client.call('OffsetFetch', 7, body);
      expect([newer.errorCode, newer.topics]).to.deep.equal([ERROR_CODES.UNKNOWN_MEMBER_ID, []]);
    });
  });

  describe('OffsetDelete', () => {
    const body = {
      groupId: 'g',
      topics: [
        { name: 'in', partitions: [{ partitionIndex: 0 }] },
        { name: 'old', partitions: [{ partitionIndex: 0 }, { partitionIndex: 1 }] },
      ],
    };

    it('removes the placeholder during the deletion and keeps source topic offsets', async () => {
      running.groups.validateDelete = (topic) =>
        topic === 'in' ? 'GROUP_SUBSCRIBED_TO_TOPIC' : 'NONE';
      const { offsets } = cluster.group('g');
      for (const key of ['in 0', 'old 0', 'old 1']) offsets.set(key, 1n);
      const response = await client.call('OffsetDelete', 0, body);
      expect(response.topics).to.deep.equal([
        {
          name: 'in',
          partitions: [{ partitionIndex: 0, errorCode: ERROR_CODES.GROUP_SUBSCRIBED_TO_TOPIC }],
        },
        {
          name: 'old',
          partitions: [
            { partitionIndex: 0, errorCode: ERROR_CODES.NONE },
            { partitionIndex: 1, errorCode: ERROR_CODES.NONE },
          ],
        },
      ]);
      expect([...offsets.keys()]).to.deep.equal(['in 0']);
      await waitFor('the placeholder to join', () => running.gateway.placeholders().has('joined'));
      const steps = cluster.broker(1).received.map(({ name }) => name);
      const join = ['JoinGroup', 'JoinGroup'];
      expect(
        steps.filter((name) => /^(JoinGroup|LeaveGroup|OffsetDelete)$/.test(name)),
      ).to.deep.equal([...join, 'LeaveGroup', 'OffsetDelete', ...join]);
    });

    it("returns a retriable error instead of removing another gateway's placeholder", async () => {
      const [placeholder] = cluster.group('g').members;
      if (placeholder !== undefined) placeholder.memberId = 'other-gateway';
      expect(
        partitionErrors(await client.call('OffsetCommit', 9, commitRequest([0]))),
      ).to.deep.equal([ERROR_CODES.NOT_COORDINATOR]);
      const response = await client.call('OffsetDelete', 0, body);
      expect(response.errorCode).to.equal(ERROR_CODES.COORDINATOR_NOT_AVAILABLE);
      expect(cluster.broker(1).requests('LeaveGroup')).to.deep.equal([]);
      expect(cluster.broker(1).requests('OffsetDelete')).to.deep.equal([]);
    });

    it('forwards requests for other groups', async () => {
      cluster.group('foreign').offsets.set('in 0', 1n);
      const response = await client.call('OffsetDelete', 0, { ...body, groupId: 'foreign' });
      expect(response.errorCode).to.equal(ERROR_CODES.NONE);
      expect(cluster.broker(1).requests('LeaveGroup')).to.deep.equal([]);
    });
  });
});
