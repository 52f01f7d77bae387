import { expect } from 'chai';
import {
  handleCreatePartitions,
  handleCreateTopics,
  handleDeleteTopics,
  handleListPartitionReassignments,
} from '../../../src/server/handlers/topics.ts';
import type { Authorizer } from '../../../src/server/security/authorizer.ts';
import { ZERO_UUID } from '../../../src/wire/reader.ts';
import { incoming } from '../../support/server/incoming.ts';
import type { TestDependencies } from '../../support/server/standalone-dependencies.ts';
import { standaloneDependencies } from '../../support/server/standalone-dependencies.ts';

const denying = (...denied: readonly string[]): Authorizer => ({
  allows: (_, operation, type, name) => !denied.includes(`${operation} ${type} ${name}`),
});

type TopicSpec = {
  readonly name: string;
  readonly numPartitions?: number;
  readonly replicationFactor?: number;
  readonly assignments?: readonly { partitionIndex: number; brokerIds: readonly number[] }[];
  readonly configs?: readonly { name: string; value: string | null }[];
};

async function create(
  dependencies: TestDependencies,
  topics: readonly TopicSpec[],
  options: { readonly validateOnly?: boolean; readonly authorizer?: Authorizer } = {},
) {
  const { validateOnly = false, authorizer = dependencies.authorizer } = options;
  const request = {
    timeoutMs: 1_000,
    validateOnly,
    topics: topics.map((topic) => ({
      numPartitions: -1,
      replicationFactor: -1,
      assignments: [],
      configs: [],
      ...topic,
    })),
  };
  const { topics: created = [] } = await handleCreateTopics({ ...dependencies, authorizer })(
    request,
    incoming(7),
  );
  return created;
}
const codes = (results: readonly { readonly errorCode?: number | undefined }[] = []) =>
  results.map(({ errorCode = 0 }) => errorCode);

describe('handleCreateTopics()', () => {
  it('creates and describes topics, using the default partition count for -1', async () => {
    const dependencies = await standaloneDependencies();
    const created = await create(dependencies, [
      { name: 'a', numPartitions: 4, configs: [{ name: 'retention.ms', value: '5' }] },
      { name: 'b' },
    ]);
    expect(
      created.map(({ name, topicId, numPartitions, replicationFactor }) => ({
        name,
        topicId,
        numPartitions,
        replicationFactor,
      })),
    ).to.deep.equal(
      [
        { name: 'a', numPartitions: 4 },
        { name: 'b', numPartitions: 3 },
      ].map((topic) => ({
        ...topic,
        topicId: dependencies.catalogue.byName(topic.name)?.topicId,
        replicationFactor: 1,
      })),
    );
    const config = created[0]?.configs?.find(({ name }) => name === 'retention.ms');
    expect(config).to.deep.equal({
      name: 'retention.ms',
      value: '5',
      readOnly: false,
      configSource: 1,
      isSensitive: false,
    });
  });

  it('rejects existing, invalid and duplicate topics and creates the rest', async () => {
    const dependencies = await standaloneDependencies({}, { topics: { there: 1 } });
    const created = await create(dependencies, [
      { name: 'there' },
      { name: 'a/b' },
      { name: 'none', numPartitions: 0 },
      { name: 'three', replicationFactor: 3 },
      { name: 'odd', configs: [{ name: 'cleanup.policy', value: 'never' }] },
      { name: 'twice' },
      { name: 'twice' },
      { name: 'good' },
    ]);
    expect(codes(created)).to.deep.equal([36, 17, 37, 38, 40, 42, 42, 0]);
    expect(created[0]).to.have.all.keys('name', 'errorCode', 'errorMessage');
    expect(
      created.slice(0, 7).every(({ errorMessage }) => typeof errorMessage === 'string'),
    ).to.equal(true);
    expect(dependencies.catalogue.list().map(({ name }) => name)).to.deep.equal(['good', 'there']);
  });

  it('creates nothing with validateOnly', async () => {
    const dependencies = await standaloneDependencies();
    const options = { validateOnly: true };
    const [validated] = await create(dependencies, [{ name: 'a', numPartitions: 2 }], options);
    expect(validated).to.deep.include({ topicId: ZERO_UUID, numPartitions: 2 });
    expect(
      codes(await create(dependencies, [{ name: 'a', numPartitions: 0 }], options)),
    ).to.deep.equal([37]);
    expect(dependencies.catalogue.list()).to.deep.equal([]);
  });

  it('accepts a manual replica assignment only if it is complete and uses this node', async () => {
    const dependencies = await standaloneDependencies();
    const on = (...brokers: number[]) =>
      brokers.map((broker, partitionIndex) => ({ partitionIndex, brokerIds: [broker] }));
    const created = await create(dependencies, [
      { name: 'a', assignments: on(1, 1) },
      { name: 'b', assignments: on(1, 2) },
      { name: 'c', assignments: [{ partitionIndex: 1, brokerIds: [1] }] },
      { name: 'd', numPartitions: 1, assignments: on(1) },
    ]);
    expect(codes(created)).to.deep.equal([0, 42, 42, 42]);
    expect(dependencies.catalogue.byName('a')?.partitionCount).to.equal(2);
  });

  it('requires CREATE on the cluster or on the topic', async () => {
    const dependencies = await standaloneDependencies();
    const both = ['CREATE CLUSTER kafka-cluster', 'CREATE TOPIC a'];
    const authorizer = denying(...both);
    expect(
      codes(await create(dependencies, [{ name: 'a' }, { name: 'b' }], { authorizer })),
    ).to.deep.equal([29, 0]);
  });
});

describe('handleCreatePartitions()', () => {
  async function grow(
    dependencies: TestDependencies,
    ...topics: readonly (readonly [string, number])[]
  ) {
    const request = {
      timeoutMs: 1_000,
      validateOnly: false,
      topics: topics.map(([name, count]) => ({ name, count, assignments: null })),
    };
    return codes((await handleCreatePartitions(dependencies)(request, incoming(3))).results);
  }

  it('increases a partition count and rejects an unchanged count, an unknown topic and duplicates', async () => {
    const dependencies = await standaloneDependencies({}, { topics: { a: 2, b: 2, c: 2 } });
    expect(
      await grow(dependencies, ['a', 5], ['b', 2], ['none', 3], ['c', 3], ['c', 4]),
    ).to.deep.equal([0, 37, 3, 42, 42]);
    expect(dependencies.catalogue.list().map(({ partitionCount }) => partitionCount)).to.deep.equal(
      [5, 2, 2],
    );
  });

  it('requires a manual assignment to place each new partition on this node', async () => {
    const dependencies = await standaloneDependencies({}, { topics: { a: 2 } });
    const assign = async (...lists: number[][]) => {
      const assignments = lists.map((brokerIds) => ({ brokerIds }));
      const topics = [{ name: 'a', count: 4, assignments }];
      const request = { topics, timeoutMs: 1_000, validateOnly: true };
      return codes((await handleCreatePartitions(dependencies)(request, incoming(3))).results)[0];
    };
    expect(await assign([1], [1])).to.equal(0);
    expect(await assign([1])).to.equal(42);
    expect(await assign([1], [2])).to.equal(42);
  });
});

describe('handleDeleteTopics()', () => {
  type TopicRef = { readonly name: string | null; readonly topicId: string };

  async function remove(dependencies: TestDependencies, topics: readonly TopicRef[], version = 6) {
    const request = {
      timeoutMs: 1_000,
      topics: version >= 6 ? topics : [],
      topicNames: version >= 6 ? [] : topics.map(({ name }) => name ?? ''),
    };
    return (await handleDeleteTopics(dependencies)(request, incoming(version))).responses ?? [];
  }
  const named = (name: string): TopicRef => ({ name, topicId: ZERO_UUID });

  it('deletes by name and by id and notifies the coordinator', async () => {
    const notified: string[] = [];
    const dependencies = await standaloneDependencies(
      { topicsDeleted: (topics) => void notified.push(...topics.map(({ name }) => name)) },
      { topics: { a: 1, b: 1, c: 1 } },
    );
    const id = dependencies.catalogue.byName('b')?.topicId ?? '';
    const results = await remove(dependencies, [
      named('a'),
      { name: null, topicId: id },
      named('none'),
      { name: null, topicId: 'BBBBBBBBBBBBBBBBBBBBBA' },
      { name: 'c', topicId: id },
      { name: null, topicId: ZERO_UUID },
    ]);
    expect(results.map(({ name, errorCode }) => [name, errorCode])).to.deep.equal([
      ['a', 0],
      ['b', 0],
      ['none', 3],
      [null, 100],
      ['c', 42],
      [null, 42],
    ]);
    expect(dependencies.catalogue.list().map(({ name }) => name)).to.deep.equal(['c']);
    expect(notified).to.deep.equal(['a', 'b']);
  });

  it('deletes by name before version 6', async () => {
    const dependencies = await standaloneDependencies(
      { topicsDeleted: () => {} },
      { topics: { a: 1 } },
    );
    expect(codes(await remove(dependencies, [named('a'), named('a')], 5))).to.deep.equal([0, 3]);
  });

  it('returns UNKNOWN_TOPIC_ID without the name for an unauthorized deletion by id', async () => {
    const dependencies = await standaloneDependencies({}, { topics: { a: 1 } });
    const topicId = dependencies.catalogue.byName('a')?.topicId ?? '';
    const denied = {
      ...dependencies,
      authorizer: denying('DELETE TOPIC a', 'DELETE CLUSTER kafka-cluster'),
    };
    expect(await remove(denied, [{ name: null, topicId }])).to.deep.equal([
      { name: null, topicId, errorCode: 100, errorMessage: null },
    ]);
    expect(codes(await remove(denied, [named('a')]))).to.deep.equal([29]);
  });
});

describe('handleListPartitionReassignments()', () => {
  it('returns no reassignments', async () => {
    const handler = handleListPartitionReassignments(await standaloneDependencies());
    const response = await handler({ timeoutMs: 1_000, topics: null }, incoming(0));
    expect(response).to.deep.equal({ errorCode: 0, errorMessage: null });
  });
});
