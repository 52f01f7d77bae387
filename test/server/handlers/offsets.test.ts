import { expect } from 'chai';
import type { GroupCoordinator } from '../../../actors/group-coordinator.ts';
import { handleOffsetCommit } from '../../../src/server/handlers/offset-commit.ts';
import { handleOffsetDelete } from '../../../src/server/handlers/offset-delete.ts';
import { handleOffsetFetch } from '../../../src/server/handlers/offset-fetch.ts';
import type { Authorizer } from '../../../src/server/security/authorizer.ts';
import { decodeResponseFrame, encodeResponseFrame } from '../../../src/wire/headers.ts';
import { ZERO_UUID } from '../../../src/wire/reader.ts';
import { incoming } from '../../support/server/incoming.ts';
import { standaloneDependencies } from '../../support/server/standalone-dependencies.ts';

const denying = (...denied: readonly string[]): Authorizer => ({
  allows: (_, operation, type, name) => !denied.includes(`${operation} ${type} ${name}`),
});
const UNKNOWN_ID = 'BBBBBBBBBBBBBBBBBBBBBA';
const TOPICS = { topics: { in: 3, out: 1 } };

describe('handleOffsetCommit()', () => {
  /** Rejects partition 1 and commits all others. */
  const commit: GroupCoordinator['commit'] = async ({ topics }) => ({
    topics: topics.map(({ name, partitions }) => ({
      name,
      partitions: partitions.map(({ partition }) => ({
        partition,
        error: partition === 1 ? 'OFFSET_METADATA_TOO_LARGE' : 'NONE',
      })),
    })),
  });
  const partition = (partitionIndex: number, committedMetadata: string | null = 'm') => ({
    partitionIndex,
    committedOffset: 2n ** 60n,
    committedLeaderEpoch: 4,
    committedMetadata,
  });
  const request = {
    groupId: 'g',
    generationIdOrMemberEpoch: 3,
    memberId: 'm',
    groupInstanceId: 'i',
    retentionTimeMs: -1n,
  };
  const errors = (
    topics: readonly {
      partitions?: readonly { errorCode?: number | undefined }[] | undefined;
    }[] = [],
  ) => topics.map(({ partitions = [] }) => partitions.map(({ errorCode }) => errorCode));

  it('omits an existing topic with no requested partitions', async () => {
    const dependencies = await standaloneDependencies({ commit }, TOPICS);
    const topics = ['in', 'none', 'out'].map((name) => ({
      name,
      topicId: ZERO_UUID,
      partitions: name === 'out' ? [partition(0)] : [],
    }));
    const response = await handleOffsetCommit(dependencies)({ ...request, topics }, incoming(9));
    expect(response.topics?.map(({ name }) => name)).to.deep.equal(['none', 'out']);
    expect(errors(response.topics)).to.deep.equal([[], [0]]);
  });

  it('passes every field to the coordinator and returns an error code per partition', async () => {
    const dependencies = await standaloneDependencies({ commit }, TOPICS);
    const topics = [
      { name: 'in', topicId: ZERO_UUID, partitions: [partition(0), partition(1, null)] },
      { name: 'none', topicId: ZERO_UUID, partitions: [partition(0)] },
    ];
    const response = await handleOffsetCommit(dependencies)({ ...request, topics }, incoming(9));
    expect(errors(response.topics)).to.deep.equal([[0, 12], [0]]);
    const committed = (index: number, metadata: string) => ({
      partition: index,
      offset: 2n ** 60n,
      leaderEpoch: 4,
      metadata,
    });
    expect(dependencies.calls[0]?.args).to.deep.equal([
      {
        groupId: 'g',
        memberId: 'm',
        memberEpoch: 3,
        instanceId: 'i',
        transactional: false,
        apiVersion: 9,
        retentionMs: undefined,
        topics: [
          {
            name: 'in',
            topicId: dependencies.catalogue.byName('in')?.topicId,
            partitions: [committed(0, 'm'), committed(1, '')],
          },
          { name: 'none', topicId: ZERO_UUID, partitions: [committed(0, 'm')] },
        ],
      },
    ]);
  });

  it('clamps the retention time that old clients send', async () => {
    const dependencies = await standaloneDependencies({ commit }, TOPICS);
    const topics = [{ name: 'in', topicId: ZERO_UUID, partitions: [partition(0)] }];
    for (const retentionTimeMs of [0n, 5_000n, -7n, 2n ** 63n - 1n])
      await handleOffsetCommit(dependencies)({ ...request, retentionTimeMs, topics }, incoming(4));
    expect(
      dependencies.calls.map(({ args }) => (args[0] as { retentionMs?: number }).retentionMs),
    ).to.deep.equal([0, 5_000, 0, Number.MAX_SAFE_INTEGER]);
  });

  it('identifies topics by id from version 10 and returns UNKNOWN_TOPIC_ID for an unknown one', async () => {
    const dependencies = await standaloneDependencies({ commit }, TOPICS);
    const id = dependencies.catalogue.byName('in')?.topicId ?? '';
    const topics = [
      { name: '', topicId: UNKNOWN_ID, partitions: [partition(0), partition(2)] },
      { name: '', topicId: id, partitions: [partition(2)] },
    ];
    const body = await handleOffsetCommit(dependencies)({ ...request, topics }, incoming(10));
    const frame = encodeResponseFrame('OffsetCommit', 10, 1, body).subarray(4);
    expect(decodeResponseFrame('OffsetCommit', 10, frame).topics).to.deep.equal([
      {
        name: '',
        topicId: UNKNOWN_ID,
        partitions: [
          { partitionIndex: 0, errorCode: 100 },
          { partitionIndex: 2, errorCode: 100 },
        ],
      },
      { name: '', topicId: id, partitions: [{ partitionIndex: 2, errorCode: 0 }] },
    ]);
  });

  it('returns GROUP_AUTHORIZATION_FAILED or TOPIC_AUTHORIZATION_FAILED without READ', async () => {
    const dependencies = await standaloneDependencies({ commit }, TOPICS);
    const topics = ['in', 'out'].map((name) => ({
      name,
      topicId: ZERO_UUID,
      partitions: [partition(0)],
    }));
    const codes = async (...denied: readonly string[]) => {
      const handler = handleOffsetCommit({ ...dependencies, authorizer: denying(...denied) });
      return errors((await handler({ ...request, topics }, incoming(9))).topics);
    };
    expect(await codes('READ GROUP g')).to.deep.equal([[30], [30]]);
    expect(await codes('READ TOPIC in', 'READ TOPIC out')).to.deep.equal([[29], [29]]);
    expect(dependencies.calls).to.deep.equal([]);
    expect(await codes('READ TOPIC in')).to.deep.equal([[29], [0]]);
  });
});

describe('handleOffsetFetch()', () => {
  const fetched = (name: string, partition: number, offset: bigint) => ({
    name,
    partitions: [{ partition, offset, leaderEpoch: 7, metadata: 'm', error: 'NONE' as const }],
  });
  const fetchOffsets: GroupCoordinator['fetchOffsets'] = async ({ topics }) => ({
    error: 'NONE',
    topics:
      topics === null
        ? [fetched('in', 0, 5n), fetched('gone', 0, 6n)]
        : topics.map(({ name }) => fetched(name, 0, 5n)),
  });
  const withOffset = {
    partitionIndex: 0,
    committedOffset: 5n,
    committedLeaderEpoch: 7,
    metadata: 'm',
    errorCode: 0,
  };
  const withoutOffset = {
    partitionIndex: 1,
    committedOffset: -1n,
    committedLeaderEpoch: -1,
    metadata: '',
    errorCode: 0,
  };
  const singleGroupRequest = {
    groupId: 'g',
    topics: [{ name: 'in', partitionIndexes: [0, 1] }],
    groups: [],
    requireStable: false,
  };
  const multiGroupRequest = (
    topics: readonly { name?: string; topicId?: string; partitionIndexes: number[] }[] | null,
    requireStable = false,
  ) => ({
    groupId: '',
    topics: [],
    requireStable,
    groups: [
      {
        groupId: 'g',
        memberId: 'm',
        memberEpoch: 3,
        topics: topics?.map((entry) => ({ name: '', topicId: ZERO_UUID, ...entry })) ?? null,
      },
    ],
  });

  async function sendFetch(
    request: Parameters<ReturnType<typeof handleOffsetFetch>>[0],
    version: number,
    change: { stubs?: Partial<GroupCoordinator>; authorizer?: Authorizer } = {},
  ) {
    const dependencies = await standaloneDependencies(change.stubs ?? { fetchOffsets }, TOPICS);
    const { authorizer = dependencies.authorizer } = change;
    const body = await handleOffsetFetch({ ...dependencies, authorizer })(
      request,
      incoming(version),
    );
    const frame = encodeResponseFrame('OffsetFetch', version, 1, body).subarray(4);
    const idOf = (name: string) => dependencies.catalogue.byName(name)?.topicId ?? '';
    return {
      response: decodeResponseFrame('OffsetFetch', version, frame),
      calls: dependencies.calls,
      idOf,
    };
  }

  it('fetches a single group without a member id before version 8', async () => {
    for (const version of [1, 4, 5, 7]) {
      const { response, calls } = await sendFetch(singleGroupRequest, version);
      const [first, second] = response.topics[0]?.partitions ?? [];
      const leaderEpoch = version < 5 ? -1 : 7;
      expect(first).to.deep.equal({ ...withOffset, committedLeaderEpoch: leaderEpoch });
      expect(second).to.deep.equal(withoutOffset);
      expect(calls[0]?.args).to.deep.equal([
        {
          groupId: 'g',
          memberId: null,
          memberEpoch: -1,
          topics: [{ name: 'in', partitions: [0, 1] }],
        },
        { stable: false },
      ]);
    }
  });

  it('reports a group error per partition in version 1 and at the top level from version 2', async () => {
    const stubs: Partial<GroupCoordinator> = {
      fetchOffsets: async () => ({ error: 'NOT_COORDINATOR', topics: [] }),
    };
    const { response: first } = await sendFetch(singleGroupRequest, 1, { stubs });
    expect(first.topics[0]?.partitions.map(({ errorCode }) => errorCode)).to.deep.equal([16, 16]);
    const { response: second } = await sendFetch(singleGroupRequest, 2, { stubs });
    expect([second.errorCode, second.topics]).to.deep.equal([16, []]);
  });

  it('passes the member id, member epoch and requireStable to the coordinator in version 9', async () => {
    const { response, calls } = await sendFetch(
      multiGroupRequest([{ name: 'in', partitionIndexes: [0, 1] }], true),
      9,
    );
    expect(response.groups).to.deep.equal([
      {
        groupId: 'g',
        errorCode: 0,
        topics: [{ name: 'in', topicId: ZERO_UUID, partitions: [withOffset, withoutOffset] }],
      },
    ]);
    expect(calls[0]?.args).to.deep.equal([
      {
        groupId: 'g',
        memberId: 'm',
        memberEpoch: 3,
        topics: [{ name: 'in', partitions: [0, 1] }],
      },
      { stable: true },
    ]);
  });

  it('identifies topics by id in version 10 and returns UNKNOWN_TOPIC_ID for an unknown one', async () => {
    const { idOf } = await sendFetch(multiGroupRequest([]), 10);
    const topics = [
      { topicId: UNKNOWN_ID, partitionIndexes: [1] },
      { topicId: idOf('in'), partitionIndexes: [0] },
    ];
    const { response } = await sendFetch(multiGroupRequest(topics), 10);
    expect(response.groups[0]?.topics).to.deep.equal([
      { name: '', topicId: UNKNOWN_ID, partitions: [{ ...withoutOffset, errorCode: 100 }] },
      { name: '', topicId: idOf('in'), partitions: [withOffset] },
    ]);
  });

  it('returns all topics for null, except those without an id in version 10', async () => {
    const names = (await sendFetch(multiGroupRequest(null), 9)).response.groups[0]?.topics;
    expect(names?.map(({ name }) => name)).to.deep.equal(['in', 'gone']);
    const { response, idOf } = await sendFetch(multiGroupRequest(null), 10);
    expect(response.groups[0]?.topics.map(({ topicId }) => topicId)).to.deep.equal([idOf('in')]);
  });

  it('requires DESCRIBE on the group and on each topic', async () => {
    const group = await sendFetch(multiGroupRequest(null), 9, {
      authorizer: denying('DESCRIBE GROUP g'),
    });
    expect(group.response.groups).to.deep.equal([{ groupId: 'g', topics: [], errorCode: 30 }]);
    const authorizer = denying('DESCRIBE TOPIC in');
    const all = await sendFetch(multiGroupRequest(null), 9, { authorizer });
    expect(all.response.groups[0]?.topics.map(({ name }) => name)).to.deep.equal(['gone']);
    const named = await sendFetch(multiGroupRequest([{ name: 'in', partitionIndexes: [1] }]), 9, {
      authorizer,
    });
    expect(named.response.groups[0]?.topics[0]?.partitions).to.deep.equal([
      { ...withoutOffset, errorCode: 29 },
    ]);
  });

  it('fetches several groups in one request', async () => {
    const { groups } = multiGroupRequest([]);
    const request = {
      ...multiGroupRequest([]),
      groups: [...groups, ...groups.map((entry) => ({ ...entry, groupId: 'h' }))],
    };
    const { response } = await sendFetch(request, 9);
    expect(response.groups.map(({ groupId }) => groupId)).to.deep.equal(['g', 'h']);
  });
});

describe('handleOffsetDelete()', () => {
  const deleteOffsets: GroupCoordinator['deleteOffsets'] = async ({ groupId, topics }) =>
    groupId === 'none'
      ? { error: 'GROUP_ID_NOT_FOUND', topics: [] }
      : {
          error: 'NONE',
          topics: topics.map(({ name, partitions }) => ({
            name,
            partitions: partitions.map((partition) => ({
              partition,
              error: name === 'out' ? 'GROUP_SUBSCRIBED_TO_TOPIC' : 'NONE',
            })),
          })),
        };

  async function remove(
    topics: Readonly<Record<string, readonly number[]>>,
    groupId = 'g',
    authorizer: Authorizer = denying(),
  ) {
    const dependencies = await standaloneDependencies({ deleteOffsets }, TOPICS);
    const requested = Object.entries(topics).map(([name, partitions]) => ({
      name,
      partitions: partitions.map((partitionIndex) => ({ partitionIndex })),
    }));
    const handler = handleOffsetDelete({ ...dependencies, authorizer });
    const response = await handler({ groupId, topics: requested }, incoming(0));
    const codes = response.topics?.map(({ name, partitions = [] }) => [
      name,
      partitions.map(({ partitionIndex, errorCode }) => [partitionIndex, errorCode]),
    ]);
    return { error: response.errorCode ?? 0, codes, calls: dependencies.calls };
  }

  it('returns UNKNOWN_TOPIC_OR_PARTITION for nonexistent partitions and submits the rest', async () => {
    const { error, codes, calls } = await remove({ in: [0, 9], nowhere: [0], out: [0] });
    expect(error).to.equal(0);
    expect(codes).to.deep.equal([
      [
        'in',
        [
          [0, 0],
          [9, 3],
        ],
      ],
      ['nowhere', [[0, 3]]],
      ['out', [[0, 86]]],
    ]);
    expect(calls[0]?.args).to.deep.equal([
      {
        groupId: 'g',
        topics: [
          { name: 'in', partitions: [0] },
          { name: 'out', partitions: [0] },
        ],
      },
    ]);
  });

  it('omits an existing topic with no requested partitions', async () => {
    expect((await remove({ in: [], nowhere: [] })).codes).to.deep.equal([['nowhere', []]]);
  });

  it('returns GROUP_ID_NOT_FOUND even if none of the topics exists', async () => {
    expect(await remove({ nowhere: [0] }, 'none')).to.deep.include({ error: 69, codes: undefined });
  });

  it('requires a non-empty group id, DELETE on the group and READ on the topic', async () => {
    expect((await remove({ in: [0] }, '')).error).to.equal(24);
    expect((await remove({ in: [0] }, 'g', denying('DELETE GROUP g'))).error).to.equal(30);
    const { codes } = await remove({ in: [0] }, 'g', denying('READ TOPIC in'));
    expect(codes).to.deep.equal([['in', [[0, 29]]]]);
  });
});
