import { expect } from 'chai';
import { AdminClient } from '../../src/client/admin.ts';
import { ClusterClient } from '../../src/client/cluster-client.ts';
import { systemClock } from '../../src/lib/clock.ts';
import { apis } from '../../src/wire/apis.ts';
import { ERROR_CODES, errorCode, type WireErrorName } from '../../src/wire/errors.ts';
import { FakeBroker } from '../support/fake-kafka/fake-broker.ts';
import { rejectionOf } from '../support/rejection-of.ts';

const host = '127.0.0.1';
const allVersions = () =>
  new Map(
    Object.values(apis).map(({ key, minVersion: min, maxVersion: max }) => [key, { min, max }]),
  );

describe('AdminClient', () => {
  let first: FakeBroker;
  let second: FakeBroker;
  let client: AdminClient;
  let waits: number[];

  beforeEach(async () => {
    const common = { clusterId: 'c', clock: systemClock, versions: allVersions() };
    first = await FakeBroker.open({ nodeId: 1, ...common });
    second = await FakeBroker.open({ nodeId: 2, ...common });
    const brokers = [first, second].map(({ nodeId, port }) => ({ nodeId, host, port }));
    for (const broker of [first, second]) {
      broker.on('Metadata', ({ topics }) => ({
        brokers,
        topics: (topics ?? []).map(({ name }) => ({
          name,
          partitions: [0, 1].map((index) => ({ partitionIndex: index, leaderId: index + 1 })),
        })),
      }));
      broker.on('FindCoordinator', ({ coordinatorKeys }) => ({
        coordinators: coordinatorKeys.map((key) => ({ key, nodeId: 2, host, port: second.port })),
      }));
    }
    waits = [];
    client = await AdminClient.connect([{ host, port: first.port }], {
      clientId: 'test',
      retryForMs: 1_000,
      monotonicMs: () => 0,
      wait: async (ms) => {
        waits.push(ms);
      },
    });
  });

  afterEach(async () => {
    client.close();
    await first.stop();
    await second.stop();
  });

  it('names the missing right in each denial, whatever the broker says', async () => {
    const { GROUP_AUTHORIZATION_FAILED: group, TOPIC_AUTHORIZATION_FAILED: topic } = ERROR_CODES;
    const denied = { errorCode: group, errorMessage: 'Group authorization failed.' };
    const topics = [{ name: 'in', partitions: [{ partitionIndex: 0, errorCode: topic }] }];
    const offsets = [{ topic: 'in', partition: 0, offset: 1n }];
    for (const broker of [first, second]) {
      broker.on('DescribeConfigs', () => ({ results: [denied] }));
      broker.on('IncrementalAlterConfigs', () => ({ responses: [denied] }));
      broker.on('StreamsGroupDescribe', () => ({ groups: [denied] }));
      broker.on('DescribeGroups', () => ({ groups: [{ errorCode: group }] }));
      broker.on('OffsetFetch', () => ({ groups: [{ errorCode: group }] }));
      broker.on('OffsetCommit', () => ({ topics }));
      broker.on('OffsetDelete', () => ({ errorCode: group }));
      broker.on('CreateTopics', () => ({ topics: [{ name: 'in', errorCode: topic }] }));
    }
    expect(String(await rejectionOf(client.groupConfigs('g')))).to.equal(
      'ClientError: Cannot show the settings of group "g": GROUP_AUTHORIZATION_FAILED: Group authorization failed. The user needs DESCRIBE_CONFIGS (before Kafka 4.0, DESCRIBE), and for a change also ALTER_CONFIGS, on the group',
    );
    for (const [call, right] of [
      [
        () => client.alterGroupConfigs('g', new Map()),
        'ALTER_CONFIGS (before Kafka 4.0, READ and DELETE) on the group',
      ],
      [() => client.describe('g'), 'DESCRIBE on the group'],
      [() => client.subscriptions('g', 'classic'), 'DESCRIBE on the group'],
      [() => client.committedOffsets('g'), 'DESCRIBE on the group'],
      [() => client.commitOffsets('g', offsets), 'READ on each topic'],
      [() => client.deleteOffsets('g', offsets), 'DELETE on the group'],
      [() => client.createTopic('in', 1), 'CREATE on each topic'],
    ] as const)
      expect(String(await rejectionOf(call()))).to.contain(`. The user needs ${right}`);
  });

  it('connects to the first reachable address', async () => {
    await first.stop();
    const other = await AdminClient.connect(
      [
        { host, port: first.port },
        { host, port: second.port },
      ],
      { clientId: 'test' },
    );
    other.close();
    expect(second.requests('ApiVersions')).to.have.length(1);
    const failure = await rejectionOf(
      AdminClient.connect([{ host, port: first.port }], { clientId: 'test' }),
    );
    expect(failure).to.include({ failure: 'unreachable' });
  });

  it('lists the groups of all brokers, sorted and without duplicates', async () => {
    const groups = (...ids: string[]) => ({
      groups: ids.map((groupId) => ({ groupId, groupType: 'streams' })),
    });
    first.on('ListGroups', () => groups('c', 'a'));
    second.on('ListGroups', () => groups('b', 'a'));
    const sendGroupList = await client.listGroups(['streams']);
    expect(sendGroupList.map(({ groupId }) => groupId)).to.deep.equal(['a', 'b', 'c']);
    expect(first.requests('ListGroups').at(0)?.typesFilter).to.deep.equal(['streams']);
  });

  it('retries while the coordinator is moving or loading', async () => {
    const errors: WireErrorName[] = ['NOT_COORDINATOR', 'COORDINATOR_LOAD_IN_PROGRESS', 'NONE'];
    second.on('StreamsGroupDescribe', ({ groupIds }) => ({
      groups: groupIds.map((groupId) => ({
        groupId,
        groupState: 'Stable',
        errorCode: errorCode(errors.shift() ?? 'NONE'),
      })),
    }));
    const { group, coordinator } = await client.describe('g');
    expect(group).to.include({ groupId: 'g', groupState: 'Stable' });
    expect(coordinator).to.deep.equal({ nodeId: 2, host, port: second.port });
    expect(waits).to.deep.equal([100, 200]);
    expect(first.requests('FindCoordinator')).to.have.length(3);
  });

  for (const [errorMessage, expected] of [
    [null, 'offsets.topic.replication.factor'],
    ['The coordinator is not available.', 'offsets.topic.replication.factor'],
    ['The gateway has no port for the coordinator', 'has no port'],
  ] as const) {
    it(`explains a missing coordinator whose error message is ${JSON.stringify(errorMessage)}`, async () => {
      const coordinators = [
        { key: 'g', errorCode: ERROR_CODES.COORDINATOR_NOT_AVAILABLE, errorMessage },
      ];
      first.on('FindCoordinator', () => ({ coordinators }));
      expect(String(await rejectionOf(client.describe('g')))).to.contain(expected);
    });
  }

  it('stops retrying at the time limit and does not retry other errors', async () => {
    let error: WireErrorName = 'COORDINATOR_NOT_AVAILABLE';
    second.on('StreamsGroupDescribe', ({ groupIds }) => ({
      groups: groupIds.map((groupId) => ({ groupId, errorCode: errorCode(error) })),
    }));
    expect(await rejectionOf(client.describe('g'))).to.include({
      failure: 'rejected',
      error: 'COORDINATOR_NOT_AVAILABLE',
    });
    expect(waits).to.deep.equal([100, 200, 400]);
    error = 'GROUP_ID_NOT_FOUND';
    expect(await rejectionOf(client.describe('g'))).to.include({
      error: 'GROUP_ID_NOT_FOUND',
      message: `Cannot describe group "g" at 127.0.0.1:${second.port}: GROUP_ID_NOT_FOUND: the broker sent no error message`,
    });
    expect(waits).to.have.length(3);
  });

  it('replaces its idle connections after a timeout', async () => {
    const options = { clientId: 'test', retryConnectionFailures: true, wait: async () => {} };
    const cluster = new ClusterClient([{ host, port: first.port }], options);
    second.on('DeleteGroups', () => new Promise(() => {}));
    const lookups: boolean[] = [];
    try {
      const bootstrap = await cluster.anyBroker();
      await cluster.withRetries(() =>
        cluster.atCoordinator('g', 'delete', async (connection) => {
          if (lookups.push(bootstrap.isOpen) > 1) return;
          await connection.request('DeleteGroups', { groupsNames: ['g'] }, { timeoutMs: 1 });
        }),
      );
    } finally {
      cluster.close();
    }
    expect(lookups).to.deep.equal([true, false]);
  });

  it('commits the offsets that the committer has at the time of each attempt', async () => {
    const errors: WireErrorName[] = ['NOT_COORDINATOR', 'NONE'];
    second.on('OffsetCommit', () => ({
      topics: [{ name: 'in', partitions: [{ errorCode: errorCode(errors.shift() ?? 'NONE') }] }],
    }));
    const at = (offset: number) => [{ topic: 'in', partition: 0, offset: BigInt(offset) }];
    const committer = () => ({ memberId: 'm', memberEpoch: 1, offsets: at(5 + waits.length) });
    await client.commitOffsets('g', at(5), committer);
    const sent = second.requests('OffsetCommit').map(({ topics }) => topics[0]?.partitions[0]);
    expect(sent.map((partition) => partition?.committedOffset)).to.deep.equal([5n, 6n]);
  });

  it('fetches the committed offsets, without the partitions that have none', async () => {
    second.on('OffsetFetch', ({ groups }) => ({
      groups: groups.map(({ groupId }) => ({
        groupId,
        topics: [
          {
            name: 'in',
            partitions: [
              { partitionIndex: 0, committedOffset: 2n ** 60n, metadata: 'm' },
              { partitionIndex: 1, committedOffset: -1n },
            ],
          },
        ],
      })),
    }));
    expect(await client.committedOffsets('g')).to.deep.equal([
      { topic: 'in', partition: 0, offset: 2n ** 60n, leaderEpoch: -1, metadata: 'm' },
    ]);
    expect(second.received.filter(({ name }) => name === 'OffsetFetch').at(0)?.version).to.equal(9);
  });

  it('supports brokers without batched FindCoordinator and OffsetFetch', async () => {
    for (const broker of [first, second]) {
      broker.versions = new Map([
        ...allVersions(),
        [apis.FindCoordinator.key, { min: 0, max: 3 }],
        [apis.OffsetFetch.key, { min: 1, max: 7 }],
      ]);
      broker.on('FindCoordinator', () => ({ nodeId: 2, host, port: second.port }));
    }
    second.on('OffsetFetch', ({ groupId }) => ({
      topics: [{ name: groupId, partitions: [{ partitionIndex: 3, committedOffset: 7n }] }],
    }));
    const old = await AdminClient.connect([{ host, port: first.port }], { clientId: 'test' });
    try {
      expect(await old.committedOffsets('g')).to.deep.equal([
        { topic: 'g', partition: 3, offset: 7n, leaderEpoch: -1, metadata: '' },
      ]);
    } finally {
      old.close();
    }
  });

  it('fetches log start and end offsets from the partition leaders', async () => {
    for (const broker of [first, second]) {
      broker.on('ListOffsets', ({ topics }) => ({
        topics: topics.map(({ name, partitions }) => ({
          name,
          partitions: partitions.map(({ partitionIndex, timestamp }) => ({
            partitionIndex,
            errorCode: ERROR_CODES.NONE,
            offset: timestamp === -2n ? 1n : BigInt(10 * broker.nodeId),
          })),
        })),
      }));
    }
    const partitions = [0, 1, 2].map((partition) => ({ topic: 'in', partition }));
    expect(await client.logBounds(partitions)).to.deep.equal([
      { topic: 'in', partition: 0, start: 1n, end: 10n },
      { topic: 'in', partition: 1, start: 1n, end: 20n },
      { topic: 'in', partition: 2, start: undefined, end: undefined },
    ]);
    expect(await client.logBounds([])).to.deep.equal([]);
  });

  it('creates topics at the controller', async () => {
    for (const broker of [first, second]) {
      broker.on('CreateTopics', ({ topics }) => ({
        topics: topics.map(({ name }) => ({
          name,
          errorCode: errorCode(name === 'old' ? 'TOPIC_ALREADY_EXISTS' : 'NONE'),
          errorMessage: name === 'old' ? 'Topic exists' : null,
        })),
      }));
    }
    const brokers = [first, second].map(({ nodeId, port }) => ({ nodeId, host, port }));
    first.on('Metadata', () => ({ brokers, controllerId: 2 }));
    await client.createTopic('new', 3);
    expect(second.requests('CreateTopics').at(0)?.topics.at(0)).to.include({
      name: 'new',
      numPartitions: 3,
      replicationFactor: 1,
    });
    expect(first.requests('CreateTopics')).to.deep.equal([]);
    expect(await rejectionOf(client.createTopic('old', 3))).to.include({
      error: 'TOPIC_ALREADY_EXISTS',
      message: 'Cannot create topic "old": TOPIC_ALREADY_EXISTS: Topic exists',
    });
  });

  it('returns the error of a failed group deletion', async () => {
    second.on('DeleteGroups', ({ groupsNames }) => ({
      results: groupsNames.map((groupId) => ({
        groupId,
        errorCode: errorCode('NON_EMPTY_GROUP'),
        errorMessage: 'busy',
      })),
    }));
    expect(await client.deleteGroup('g')).to.deep.equal({
      groupId: 'g',
      error: 'NON_EMPTY_GROUP',
      message: 'busy',
    });
  });
});
