import { expect } from 'chai';
import { handleFindCoordinator } from '../../../src/server/handlers/find-coordinator.ts';
import {
  handleDescribeCluster,
  handleDescribeTopicPartitions,
  handleMetadata,
} from '../../../src/server/handlers/metadata.ts';
import type { Authorizer } from '../../../src/server/security/authorizer.ts';
import { ZERO_UUID } from '../../../src/wire/reader.ts';
import { incoming } from '../../support/server/incoming.ts';
import { standaloneDependencies } from '../../support/server/standalone-dependencies.ts';

const hiding = (hidden: string): Authorizer => ({
  allows: (_, _operation, _type, name) => name !== hidden,
});
const UNKNOWN_ID = 'BBBBBBBBBBBBBBBBBBBBBA';
const PLAIN = {
  allowAutoTopicCreation: true,
  includeClusterAuthorizedOperations: false,
  includeTopicAuthorizedOperations: false,
};

describe('handleMetadata()', () => {
  async function fetchMetadata(
    topics: readonly { readonly name: string | null; readonly topicId?: string }[] | null,
    version = 13,
    change: { readonly authorizer?: Authorizer; readonly operations?: boolean } = {},
  ) {
    const dependencies = await standaloneDependencies({}, { topics: { b: 2, a: 1 } });
    const handler = handleMetadata({
      ...dependencies,
      authorizer: change.authorizer ?? dependencies.authorizer,
    });
    const requested = topics?.map(({ name, topicId = ZERO_UUID }) => ({ name, topicId })) ?? null;
    const request = {
      ...PLAIN,
      topics: requested,
      includeTopicAuthorizedOperations: change.operations === true,
      includeClusterAuthorizedOperations: change.operations === true,
    };
    return { parts: dependencies, response: await handler(request, incoming(version)) };
  }
  const errors = (response: Awaited<ReturnType<typeof fetchMetadata>>['response']) =>
    response.topics?.map(({ name, errorCode = 0 }) => [name, errorCode]);

  it("reports this node as the only broker, controller and leader, at the listener's address", async () => {
    const { response, parts: dependencies } = await fetchMetadata([{ name: 'b' }]);
    const replicas = { leaderId: 1, leaderEpoch: 0, replicaNodes: [1], isrNodes: [1] };
    expect(response).to.deep.equal({
      brokers: [{ nodeId: 1, host: 'localhost', port: 9092 }],
      clusterId: 'cluster-1',
      controllerId: 1,
      topics: [
        {
          name: 'b',
          topicId: dependencies.catalogue.byName('b')?.topicId,
          isInternal: false,
          partitions: [
            { partitionIndex: 0, ...replicas },
            { partitionIndex: 1, ...replicas },
          ],
          topicAuthorizedOperations: -2_147_483_648,
        },
      ],
      clusterAuthorizedOperations: -2_147_483_648,
    });
  });

  it('returns all topics for null, and for an empty list only in version 0', async () => {
    const names = async (topics: [] | null, version: number) =>
      errors((await fetchMetadata(topics, version)).response)?.map(([name]) => name);
    expect(await names(null, 13)).to.deep.equal(['a', 'b']);
    expect(await names([], 0)).to.deep.equal(['a', 'b']);
    expect(await names([], 1)).to.deep.equal([]);
  });

  it('returns UNKNOWN_TOPIC_OR_PARTITION or INVALID_TOPIC_EXCEPTION and never creates a topic', async () => {
    const { response, parts: dependencies } = await fetchMetadata(
      ['none', 'a/b', '', '..', 'x'.repeat(250)].map((name) => ({ name })),
    );
    expect(errors(response)?.map(([, error]) => error)).to.deep.equal([3, 17, 17, 17, 17]);
    expect(dependencies.catalogue.list()).to.have.length(2);
  });

  it('looks topics up by id and returns UNKNOWN_TOPIC_ID for an unknown one', async () => {
    const dependencies = await standaloneDependencies({}, { topics: { a: 1 } });
    const topicId = dependencies.catalogue.byName('a')?.topicId ?? '';
    const topics = [
      { name: null, topicId },
      { name: null, topicId: UNKNOWN_ID },
    ];
    const response = await handleMetadata(dependencies)({ ...PLAIN, topics }, incoming(12));
    expect(response.topics?.map(({ name, errorCode }) => [name, errorCode])).to.deep.equal([
      ['a', undefined],
      [null, 100],
    ]);
    expect(response.topics?.[1]?.topicId).to.equal(UNKNOWN_ID);
    const old = await handleMetadata(dependencies)({ ...PLAIN, topics }, incoming(11));
    expect(old.topics?.[1]?.name).to.equal('');
  });

  it('omits an unauthorized topic, or returns TOPIC_AUTHORIZATION_FAILED if it was requested', async () => {
    const authorizer = hiding('a');
    expect(errors((await fetchMetadata(null, 13, { authorizer })).response)).to.deep.equal([
      ['b', 0],
    ]);
    const named = await fetchMetadata([{ name: 'a' }, { name: 'b' }], 13, { authorizer });
    expect(errors(named.response)).to.deep.equal([
      ['a', 29],
      ['b', 0],
    ]);
  });

  it('includes authorized operations only in the versions that support them', async () => {
    const operationsIn = async (version: number) => {
      const { response } = await fetchMetadata([{ name: 'a' }], version, { operations: true });
      return [
        response.clusterAuthorizedOperations,
        response.topics?.[0]?.topicAuthorizedOperations,
      ];
    };
    const none = -2_147_483_648;
    expect(await operationsIn(7)).to.deep.equal([none, none]);
    expect(await operationsIn(10)).to.deep.equal([3_488, 3_576]);
    expect(await operationsIn(11)).to.deep.equal([none, 3_576]);
  });
});

describe('handleDescribeTopicPartitions()', () => {
  type Cursor = { readonly topicName: string; readonly partitionIndex: number };

  /** Follows the cursor as the admin client does, and returns the contents of each page. */
  async function fetchAllPages(names: readonly string[], limit: number): Promise<unknown[][]> {
    const dependencies = await standaloneDependencies({}, { topics: { a: 3, b: 1, c: 2 } });
    const handler = handleDescribeTopicPartitions(dependencies);
    const pages: unknown[][] = [];
    let cursor: Cursor | null = null;
    do {
      const topics = names.map((name) => ({ name }));
      const response = await handler(
        { topics, responsePartitionLimit: limit, cursor },
        incoming(0),
      );
      pages.push(
        (response.topics ?? []).map(({ name, errorCode = 0, partitions = [] }) => [
          name,
          errorCode,
          partitions.map(({ partitionIndex }) => partitionIndex),
        ]),
      );
      cursor = (response.nextCursor ?? null) as Cursor | null;
    } while (cursor !== null && pages.length < 20);
    return pages;
  }

  it('does not reveal whether an unauthorized topic exists', async () => {
    const dependencies = await standaloneDependencies({}, { topics: { a: 1 } });
    const handler = handleDescribeTopicPartitions({
      ...dependencies,
      authorizer: { allows: () => false },
    });
    const topics = [{ name: 'a' }, { name: 'none' }];
    const response = await handler(
      { topics, responsePartitionLimit: 10, cursor: null },
      incoming(0),
    );
    expect(response.topics).to.deep.equal(topics.map(({ name }) => ({ name, errorCode: 29 })));
  });

  it('returns an entry for every requested topic, including unknown ones', async () => {
    expect(await fetchAllPages(['c', 'none', 'a'], 2_000)).to.deep.equal([
      [
        ['a', 0, [0, 1, 2]],
        ['c', 0, [0, 1]],
        ['none', 3, []],
      ],
    ]);
  });

  it('sends empty eligible leader lists because the Java admin client fails on null', async () => {
    const handler = handleDescribeTopicPartitions(
      await standaloneDependencies({}, { topics: { a: 1 } }),
    );
    const request = { topics: [{ name: 'a' }], responsePartitionLimit: 10, cursor: null };
    const { topics = [] } = await handler(request, incoming(0));
    expect(topics[0]?.partitions).to.deep.equal([
      {
        partitionIndex: 0,
        leaderId: 1,
        leaderEpoch: 0,
        replicaNodes: [1],
        isrNodes: [1],
        eligibleLeaderReplicas: [],
        lastKnownElr: [],
      },
    ]);
  });

  it('returns all topics for an empty list', async () => {
    expect(
      (await fetchAllPages([], 2_000)).flat().map((topic) => (topic as [string])[0]),
    ).to.deep.equal(['a', 'b', 'c']);
  });

  it('resumes from the cursor until all partitions are returned', async () => {
    expect(await fetchAllPages([], 2)).to.deep.equal([
      [['a', 0, [0, 1]]],
      [
        ['a', 0, [2]],
        ['b', 0, [0]],
      ],
      [['c', 0, [0, 1]]],
    ]);
  });

  it('treats a partition limit of 0 as 1', async () => {
    expect(await fetchAllPages(['a'], 0)).to.deep.equal([
      [['a', 0, [0]]],
      [['a', 0, [1]]],
      [['a', 0, [2]]],
    ]);
  });
});

describe('handleDescribeCluster()', () => {
  const request = { includeClusterAuthorizedOperations: false, includeFencedBrokers: false };

  it('reports this node as the only broker and the controller', async () => {
    const handler = handleDescribeCluster(await standaloneDependencies());
    expect(await handler({ ...request, endpointType: 1 }, incoming(2))).to.deep.equal({
      clusterId: 'cluster-1',
      controllerId: 1,
      brokers: [{ brokerId: 1, host: 'localhost', port: 9092 }],
      clusterAuthorizedOperations: -2_147_483_648,
    });
  });

  it('returns MISMATCHED_ENDPOINT_TYPE for controllers and UNSUPPORTED_ENDPOINT_TYPE for an unknown type', async () => {
    const handler = handleDescribeCluster(await standaloneDependencies());
    const code = async (endpointType: number) =>
      (await handler({ ...request, endpointType }, incoming(2))).errorCode;
    expect([await code(2), await code(3)]).to.deep.equal([114, 115]);
  });
});

describe('handleFindCoordinator()', () => {
  const noNode = { nodeId: -1, host: '', port: -1 };

  async function find(keyType: number, keys: readonly string[], version = 6) {
    const handler = handleFindCoordinator(await standaloneDependencies());
    return handler({ key: keys[0] ?? '', keyType, coordinatorKeys: keys }, incoming(version));
  }

  it('returns this node for every group', async () => {
    const thisNode = { nodeId: 1, host: 'localhost', port: 9092, errorCode: 0, errorMessage: '' };
    expect(await find(0, ['g', 'h'])).to.deep.equal({
      coordinators: [
        { key: 'g', ...thisNode },
        { key: 'h', ...thisNode },
      ],
    });
    expect(await find(0, ['g'], 3)).to.deep.equal(thisNode);
    expect(await find(0, [])).to.deep.equal({ coordinators: [] });
  });

  it('returns COORDINATOR_NOT_AVAILABLE for transaction and share keys', async () => {
    const codes = async (keyType: number, key: string, version = 6) =>
      (await find(keyType, [key], version)).coordinators?.map(({ errorCode }) => errorCode);
    expect(await codes(1, 'tx')).to.deep.equal([15]);
    expect(await codes(2, `g:${UNKNOWN_ID}:0`)).to.deep.equal([15]);
  });

  it('returns INVALID_REQUEST for an unknown key type or a malformed share key', async () => {
    const { coordinators } = await find(9, ['x'], 4);
    expect(coordinators).to.deep.equal([
      {
        key: 'x',
        ...noNode,
        errorCode: 42,
        errorMessage: 'Cannot find coordinator: key type 9, expected 0, 1 or 2',
      },
    ]);
    const rejected = { key: 'x', ...noNode, errorCode: 42, errorMessage: '' };
    expect(await find(2, ['x'], 5)).to.deep.equal({ coordinators: [rejected] });
    expect(await find(2, ['x'], 6)).to.deep.equal({ coordinators: [rejected] });
  });
});
