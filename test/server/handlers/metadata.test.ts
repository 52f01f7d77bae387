import { expect } from 'chai';
import type { Authorizer } from '../../../src/security/authorize.ts';
import { handleFindCoordinator } from '../../../src/server/handlers/find-coordinator.ts';
import {
  handleDescribeCluster,
  handleDescribeTopicPartitions,
  handleMetadata,
} from '../../../src/server/handlers/metadata.ts';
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

  it('shows this node alone, controller and leader of everything, at the address of the listener', async () => {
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

  it('shows all topics for null, and in version 0 for an empty list; else an empty list asks for none', async () => {
    const names = async (topics: [] | null, version: number) =>
      errors((await fetchMetadata(topics, version)).response)?.map(([name]) => name);
    expect(await names(null, 13)).to.deep.equal(['a', 'b']);
    expect(await names([], 0)).to.deep.equal(['a', 'b']);
    expect(await names([], 1)).to.deep.equal([]);
  });

  it('answers 3 for a topic that is not there, 17 for a name no topic can have, and creates nothing', async () => {
    const { response, parts: dependencies } = await fetchMetadata(
      ['none', 'a/b', '', '..', 'x'.repeat(250)].map((name) => ({ name })),
    );
    expect(errors(response)?.map(([, error]) => error)).to.deep.equal([3, 17, 17, 17, 17]);
    expect(dependencies.catalogue.list()).to.have.length(2);
  });

  it('finds topics by id, and answers 100 without a name for one that is not there', async () => {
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

  it('hides topics one may not describe: left out of all, 29 by name (topology-and-admin 18)', async () => {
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

  it('tells operations only in the versions that can', async () => {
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

  /** Asks until nothing is left, as the admin client does; gives what each answer held. */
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

  it('answers every topic asked for, also one that is not there (wire 6.5)', async () => {
    expect(await fetchAllPages(['c', 'none', 'a'], 2_000)).to.deep.equal([
      [
        ['a', 0, [0, 1, 2]],
        ['c', 0, [0, 1]],
        ['none', 3, []],
      ],
    ]);
  });

  it('sends lists of eligible leaders, not null: the Java admin client fails on that', async () => {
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

  it('answers all topics for an empty list', async () => {
    expect(
      (await fetchAllPages([], 2_000)).flat().map((topic) => (topic as [string])[0]),
    ).to.deep.equal(['a', 'b', 'c']);
  });

  it('goes on where it stopped until nothing is left', async () => {
    expect(await fetchAllPages([], 2)).to.deep.equal([
      [['a', 0, [0, 1]]],
      [
        ['a', 0, [2]],
        ['b', 0, [0]],
      ],
      [['c', 0, [0, 1]]],
    ]);
  });

  it('takes a limit that is no limit for 1', async () => {
    expect(await fetchAllPages(['a'], 0)).to.deep.equal([
      [['a', 0, [0]]],
      [['a', 0, [1]]],
      [['a', 0, [2]]],
    ]);
  });
});

describe('handleDescribeCluster()', () => {
  const request = { includeClusterAuthorizedOperations: false, includeFencedBrokers: false };

  it('shows this node, its own controller', async () => {
    const handler = handleDescribeCluster(await standaloneDependencies());
    expect(await handler({ ...request, endpointType: 1 }, incoming(2))).to.deep.equal({
      clusterId: 'cluster-1',
      controllerId: 1,
      brokers: [{ brokerId: 1, host: 'localhost', port: 9092 }],
      clusterAuthorizedOperations: -2_147_483_648,
    });
  });

  it('refuses to describe controllers (114) and what is unknown (115)', async () => {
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

  it('finds every group here', async () => {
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

  it('answers 15 for a transaction, and for a partition of a share group', async () => {
    const codes = async (keyType: number, key: string, version = 6) =>
      (await find(keyType, [key], version)).coordinators?.map(({ errorCode }) => errorCode);
    expect(await codes(1, 'tx')).to.deep.equal([15]);
    expect(await codes(2, `g:${UNKNOWN_ID}:0`)).to.deep.equal([15]);
  });

  it('answers 42 for a key type that does not exist, with a text, and for a share key that is none', async () => {
    const { coordinators } = await find(9, ['x'], 4);
    expect(coordinators).to.deep.equal([
      {
        key: 'x',
        ...noNode,
        errorCode: 42,
        errorMessage: 'Cannot find coordinator: key type 9, wanted 0, 1 or 2',
      },
    ]);
    const rejected = { key: 'x', ...noNode, errorCode: 42, errorMessage: '' };
    expect(await find(2, ['x'], 5)).to.deep.equal({ coordinators: [rejected] });
    expect(await find(2, ['x'], 6)).to.deep.equal({ coordinators: [rejected] });
  });
});
