import { expect } from 'chai';
import { apis } from '../../../src/wire/apis.ts';
import { ERROR_CODES, errorName } from '../../../src/wire/errors.ts';
import { versionsWithoutStreams } from '../../support/fake-kafka/fake-broker.ts';
import { FakeCluster } from '../../support/fake-kafka/fake-cluster.ts';
import { JOIN, openGateway, type RunningGateway } from '../../support/gateway/open-gateway.ts';
import { ManualClock } from '../../support/manual-clock.ts';
import type { WireClient } from '../../support/server/wire-client.ts';
import { advancing, waitFor } from '../../support/wait-for.ts';

/** A static member is admitted with its first request. */
const STATIC_JOIN = {
  groupInstanceId: 'i',
  protocolType: 'consumer',
  protocols: [{ name: 'range' }],
  sessionTimeoutMs: 45_000,
};

describe('Gateway group and topic administration', () => {
  let clock: ManualClock;
  let cluster: FakeCluster;
  let running: RunningGateway;
  let client: WireClient;

  async function start(brokers = 1, versions = versionsWithoutStreams()): Promise<void> {
    clock = new ManualClock();
    cluster = await FakeCluster.open(clock, brokers, { versions });
    running = await openGateway(cluster, clock);
    client = await running.client(1);
  }

  beforeEach(() => start());

  afterEach(async () => {
    await running.stop();
    await cluster.stop();
  });

  async function restart(...args: Parameters<typeof start>): Promise<void> {
    await running.stop();
    await cluster.stop();
    await start(...args);
  }

  /** Creates a non-empty streams group and an upstream classic group. */
  async function createGroups(): Promise<void> {
    await client.call('StreamsGroupHeartbeat', 1, JOIN);
    running.groups.states.set('g', 'Stable');
    running.gateway.groupWatcher.groupChanged('g', 'Stable');
    cluster.group('other').protocolType = 'consumer';
  }

  describe('ListGroups', () => {
    const listGroups = async (connection: WireClient, version: number, body: object = {}) => {
      const { groups } = await connection.call('ListGroups', version, body);
      return groups.map(({ groupId, protocolType }) => `${groupId} ${protocolType}`).sort();
    };

    it('lists a streams group instead of its placeholder group', async () => {
      await createGroups();
      expect(await listGroups(client, 5)).to.deep.equal(['g streams', 'other consumer']);
      expect(await listGroups(client, 0)).to.deep.equal(['g streams', 'other consumer']);
    });

    it('lists a classic application that runs under the id of an empty streams group', async () => {
      await createGroups();
      running.groups.states.set('g', 'Empty');
      expect(await listGroups(client, 5), 'beside a placeholder').to.not.include('g consumer');
      cluster.group('g').setMember({ memberId: 'classic' });
      for (const version of [0, 5])
        expect(await listGroups(client, version)).to.deep.equal([
          'g consumer',
          'g streams',
          'other consumer',
        ]);
      cluster.group('g').expireSessions();
      for (const version of [0, 5])
        expect(await listGroups(client, version)).to.deep.equal(['g streams', 'other consumer']);
    });

    it('lists streams groups on only one broker', async () => {
      await restart(2);
      await createGroups();
      expect(await listGroups(await running.client(2), 5)).to.deep.equal(['other consumer']);
      expect(await listGroups(await running.client('bootstrap'), 5)).to.deep.equal([
        'g streams',
        'other consumer',
      ]);
    });

    it('removes the streams type from the upstream filter', async () => {
      await createGroups();
      expect(await listGroups(client, 5, { typesFilter: ['Streams'] })).to.deep.equal([
        'g streams',
      ]);
      expect(cluster.broker(1).requests('ListGroups')).to.deep.equal([]);
      await listGroups(client, 5, {
        typesFilter: ['Streams', 'Classic'],
        statesFilter: ['Stable'],
      });
      expect(cluster.broker(1).requests('ListGroups')).to.deep.equal([
        { statesFilter: ['Stable'], typesFilter: ['Classic'] },
      ]);
    });

    it("uses an older broker's version and treats its groups as classic", async () => {
      await restart(
        1,
        new Map([...versionsWithoutStreams(), [apis.ListGroups.key, { min: 0, max: 3 }]]),
      );
      await createGroups();
      expect(await listGroups(client, 5, { typesFilter: ['classic'] })).to.include(
        'other consumer',
      );
      expect(cluster.broker(1).received.at(-1)?.version).to.equal(3);
      expect(await listGroups(client, 5, { typesFilter: ['share'] })).to.not.include(
        'other consumer',
      );
      expect(await listGroups(client, 5, { statesFilter: ['Empty'] })).to.not.include(
        'other consumer',
      );
    });

    it('returns the upstream error', async () => {
      cluster
        .broker(1)
        .on('ListGroups', () => ({ errorCode: ERROR_CODES.COORDINATOR_NOT_AVAILABLE }));
      expect((await client.call('ListGroups', 5, {})).errorCode).to.equal(
        ERROR_CODES.COORDINATOR_NOT_AVAILABLE,
      );
    });
  });

  it('DescribeGroups reports a streams group as Dead and forwards other groups', async () => {
    await createGroups();
    cluster.broker(1).received.length = 0;
    cluster.broker(1).on('DescribeGroups', ({ groups }) => ({
      groups: groups.map((groupId) => ({ groupId, groupState: 'Stable' })),
    }));
    const { groups } = await client.call('DescribeGroups', 6, { groups: ['g', 'other'] });
    expect(groups.map((group) => [group.groupId, group.groupState, group.errorCode])).to.deep.equal(
      [
        ['g', 'Dead', ERROR_CODES.GROUP_ID_NOT_FOUND],
        ['other', 'Stable', ERROR_CODES.NONE],
      ],
    );
    expect(cluster.broker(1).requests('DescribeGroups')).to.deep.equal([
      { groups: ['other'], includeAuthorizedOperations: false },
    ]);
    const old = await client.call('DescribeGroups', 5, { groups: ['g'] });
    expect([old.groups[0]?.groupState, old.groups[0]?.errorCode]).to.deep.equal([
      'Dead',
      ERROR_CODES.NONE,
    ]);
  });

  it('DescribeGroups checks any number of empty streams groups with one upstream request', async () => {
    // This is more than Headgate's shared upstream connection can have in flight.
    const ids = Array.from({ length: 1_100 }, (_, index) => `g${index}`);
    for (const id of ids) running.groups.states.set(id, 'Empty');
    cluster.group('g1').setMember({ memberId: 'application' });
    cluster.group('g2').setMember({ memberId: 'own', groupInstanceId: 'headgate-shard-3' });
    const { groups } = await client.call('DescribeGroups', 3, { groups: ids });
    const alive = groups.filter(({ groupState }) => groupState !== 'Dead');
    expect(alive.map(({ groupId }) => groupId)).to.deep.equal(['g1']);
    const requests = cluster.broker(1).requests('DescribeGroups');
    expect(requests.length).to.equal(2);
    expect(requests.map((request) => request.groups)).to.deep.equal([ids, ['g1']]);
  });

  it("DescribeGroups returns the broker's error for an empty streams group", async () => {
    running.groups.states.set('g', 'Empty');
    const errorCode = ERROR_CODES.COORDINATOR_LOAD_IN_PROGRESS;
    cluster.broker(1).on('DescribeGroups', () => ({ groups: [{ groupId: 'g', errorCode }] }));
    const { groups } = await client.call('DescribeGroups', 6, { groups: ['g'] });
    expect(groups.map((group) => group.errorCode)).to.deep.equal([errorCode]);
  });

  it('ConsumerGroupDescribe returns GROUP_ID_NOT_FOUND for a streams group', async () => {
    await createGroups();
    cluster.broker(1).on('ConsumerGroupDescribe', ({ groupIds }) => ({
      groups: groupIds.map((groupId) => ({ groupId })),
    }));
    const { groups } = await client.call('ConsumerGroupDescribe', 0, { groupIds: ['g', 'other'] });
    expect(groups.map(({ groupId, errorCode }) => [groupId, errorCode])).to.deep.equal([
      ['g', ERROR_CODES.GROUP_ID_NOT_FOUND],
      ['other', ERROR_CODES.NONE],
    ]);
  });

  describe('DeleteGroups', () => {
    const deleteGroups = async (...groupsNames: string[]) => {
      const { results } = await client.call('DeleteGroups', 2, { groupsNames });
      return results.map(({ groupId, errorCode }) => `${groupId} ${errorName(errorCode)}`).sort();
    };

    it('rejects a non-empty streams group and deletes other groups', async () => {
      await createGroups();
      expect(await deleteGroups('g', 'other', 'missing')).to.deep.equal([
        'g NON_EMPTY_GROUP',
        'missing GROUP_ID_NOT_FOUND',
        'other NONE',
      ]);
      expect(cluster.group('g').members).to.have.length(1);
    });

    it('deletes an empty streams group locally and upstream', async () => {
      await createGroups();
      running.groups.states.set('g', 'Empty');
      expect(await deleteGroups('g')).to.deep.equal(['g NONE']);
      expect(running.groups.deleted).to.deep.equal(['g']);
      expect(cluster.groups.has('g')).to.equal(false);
    });

    it('deletes an empty streams group that does not exist upstream', async () => {
      running.groups.states.set('g', 'Empty');
      expect(await deleteGroups('g')).to.deep.equal(['g NONE']);
    });

    it('returns the error if the upstream deletion fails', async () => {
      running.groups.states.set('g', 'Empty');
      cluster.broker(1).on('DeleteGroups', () => ({
        results: [{ groupId: 'g', errorCode: ERROR_CODES.NOT_COORDINATOR }],
      }));
      expect(await deleteGroups('g')).to.deep.equal(['g NOT_COORDINATOR']);
    });

    it('deletes nothing while the cluster is unreachable', async () => {
      running.groups.states.set('g', 'Empty');
      await client.call('ApiVersions', 0, {});
      await cluster.broker(1).stop();
      expect(await deleteGroups('g')).to.deep.equal(['g COORDINATOR_NOT_AVAILABLE']);
      expect(running.groups.states.get('g')).to.equal('Empty');
    });
  });

  describe('guards', () => {
    it('rejects JoinGroup and ConsumerGroupHeartbeat for a streams group (MEM-2)', async () => {
      await createGroups();
      for (let version = 0; version <= 9; version++) {
        const join = await client.call('JoinGroup', version, { groupId: 'g', sessionTimeoutMs: 1 });
        expect(join.errorCode, `JoinGroup ${version}`).to.equal(
          ERROR_CODES.INCONSISTENT_GROUP_PROTOCOL,
        );
      }
      const consumer = { groupId: 'g', memberId: 'c', memberEpoch: 0 };
      const heartbeat = await client.call('ConsumerGroupHeartbeat', 1, consumer);
      expect(heartbeat.errorCode).to.equal(ERROR_CODES.GROUP_ID_NOT_FOUND);
    });

    it('forwards requests for other groups', async () => {
      cluster.broker(1).on('ConsumerGroupHeartbeat', () => ({ heartbeatIntervalMs: 77 }));
      const other = { groupId: 'other', memberId: 'c', memberEpoch: 0 };
      const heartbeat = await client.call('ConsumerGroupHeartbeat', 1, other);
      expect(heartbeat.heartbeatIntervalMs).to.equal(77);
      const join = await client.call('JoinGroup', 9, { groupId: 'other', ...STATIC_JOIN });
      expect(join.errorCode).to.equal(ERROR_CODES.NONE);
    });

    it('converts an empty streams group only for a JoinGroup without a member id (O-3)', async () => {
      running.groups.states.set('g', 'Empty');
      const returning = await client.call('JoinGroup', 9, { groupId: 'g', memberId: 'returning' });
      expect(returning.errorCode).to.equal(ERROR_CODES.UNKNOWN_MEMBER_ID);
      expect(cluster.broker(1).requests('JoinGroup')).to.deep.equal([]);
      expect(running.groups.converted).to.deep.equal([]);
      const join = await client.call('JoinGroup', 9, { groupId: 'g', ...STATIC_JOIN });
      expect(join.errorCode).to.equal(ERROR_CODES.NONE);
      expect(running.groups.converted).to.deep.equal(['g']);
    });

    it('closes the connection if the conversion times out', async () => {
      running.groups.states.set('g', 'Empty');
      running.groups.stuck.add('g');
      client.write(client.request('JoinGroup', 9, { groupId: 'g', ...STATIC_JOIN }));
      let isClosed = false;
      void client.closed.then(() => {
        isClosed = true;
      });
      await waitFor('the connection to close', () => isClosed, advancing(clock, 1_000));
      expect(cluster.broker(1).requests('JoinGroup')).to.deep.equal([]);
    });

    it('rejects a classic member if a streams member joins first (MEM-2)', async () => {
      cluster.group('g').setMember({ memberId: 'leftover', groupInstanceId: 'headgate-shard-3' });
      running.groups.states.set('g', 'Empty');
      cluster.broker(1).on('LeaveGroup', () => {
        running.groups.states.set('g', 'Stable');
        return { members: [] };
      });
      const join = await client.call('JoinGroup', 9, { groupId: 'g', ...STATIC_JOIN });
      expect(join.errorCode).to.equal(ERROR_CODES.INCONSISTENT_GROUP_PROTOCOL);
      const types = cluster
        .broker(1)
        .requests('JoinGroup')
        .map(({ protocolType }) => protocolType);
      expect(types).not.to.include('consumer');
    });

    it('closes the connection while the shard is loading', async () => {
      running.groups.shardError = 'COORDINATOR_LOAD_IN_PROGRESS';
      client.write(client.request('JoinGroup', 9, { groupId: 'g' }));
      await client.closed;
      expect(cluster.broker(1).requests('JoinGroup')).to.deep.equal([]);
    });
  });

  it('refreshes topic metadata after forwarding CreateTopics', async () => {
    await running.gateway.topics.ensureKnown(['out']);
    expect(running.gateway.topics.view().topic('out')).to.equal(undefined);
    await client.call('CreateTopics', 7, { topics: [{ name: 'out', numPartitions: 4 }] });
    await waitFor(
      'the topic metadata',
      () => running.gateway.topics.view().topic('out') !== undefined,
    );
    expect(running.gateway.topics.view().topic('out')?.partitionCount).to.equal(4);
  });

  it('creates internal topics through the controller', async () => {
    running.gateway.topicCreator.create(
      [
        {
          name: 'app-changelog',
          partitions: 3,
          replicationFactor: -1,
          configs: [{ key: 'cleanup.policy', value: 'compact' }],
        },
      ],
      10_000,
    );
    await waitFor('the topic', () => cluster.topics.has('app-changelog'));
    const [request] = cluster.broker(1).requests('CreateTopics');
    expect(request?.topics).to.deep.equal([
      {
        name: 'app-changelog',
        numPartitions: 3,
        replicationFactor: -1,
        assignments: [],
        configs: [{ name: 'cleanup.policy', value: 'compact' }],
      },
    ]);
  });

  it('retries with the new controller after NOT_CONTROLLER', async () => {
    await restart(2);
    let isMoved = false;
    cluster.broker(1).on('CreateTopics', ({ topics }) => {
      isMoved = true;
      return {
        topics: topics.map(({ name }) => ({ name, errorCode: ERROR_CODES.NOT_CONTROLLER })),
      };
    });
    for (const broker of cluster.brokers) {
      broker.on('Metadata', () => ({
        brokers: cluster.nodes(),
        clusterId: cluster.clusterId,
        controllerId: isMoved ? 2 : 1,
      }));
    }
    const topic = { name: 'new-topic', partitions: 1, replicationFactor: -1, configs: [] };
    running.gateway.topicCreator.create([topic], 10_000);
    await waitFor('the topic', () => cluster.topics.has('new-topic'));
    expect(running.gateway.topicCreator.failures([topic])).to.equal(undefined);
  });
});
