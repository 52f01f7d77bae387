import { expect } from 'chai';
import type { ErrorName } from '../../../machines/model/errors.ts';
import type { DescribedGroup, ListedGroup } from '../../../machines/state/commands.ts';
import type { DescriptionService } from '../../../src/server/description-service.ts';
import {
  handleDescribe,
  handleTopologyDescription,
} from '../../../src/server/handlers/describe.ts';
import {
  handleDeleteGroups,
  handleDescribeGroups,
  handleListGroups,
} from '../../../src/server/handlers/groups.ts';
import type { Authorizer } from '../../../src/server/security/authorizer.ts';
import { decodeResponseFrame, encodeResponseFrame } from '../../../src/wire/headers.ts';
import { sampleDescription } from '../../description/samples.ts';
import { incoming } from '../../support/server/incoming.ts';
import { standaloneDependencies } from '../../support/server/standalone-dependencies.ts';

const denying = (...denied: readonly string[]): Authorizer => ({
  allows: (_, operation, type, name) => !denied.includes(`${operation} ${type} ${name}`),
});

const STREAMS: ListedGroup = {
  groupId: 'g',
  protocolType: 'streams',
  groupState: 'NotReady',
  groupType: 'streams',
};
const SIMPLE: ListedGroup = {
  groupId: 's',
  protocolType: '',
  groupState: 'Empty',
  groupType: 'classic',
};

describe('handleListGroups()', () => {
  const request = { statesFilter: ['Stable'], typesFilter: ['Streams'] };

  it('passes both filters to the coordinator and returns its groups', async () => {
    const dependencies = await standaloneDependencies({
      list: async () => ({ error: 'NONE', groups: [STREAMS] }),
    });
    const response = await handleListGroups(dependencies)(request, incoming(5));
    expect(response).to.deep.equal({ errorCode: 0, groups: [STREAMS] });
    expect(dependencies.calls).to.deep.equal([
      { method: 'list', args: [{ states: ['Stable'], types: ['Streams'] }] },
    ]);
  });

  it('includes the state from version 4 and the type from version 5', async () => {
    const dependencies = await standaloneDependencies({
      list: async () => ({ error: 'NONE', groups: [STREAMS] }),
    });
    const seen = [];
    for (const version of [0, 3, 4, 5]) {
      const body = await handleListGroups(dependencies)(request, incoming(version));
      const frame = encodeResponseFrame('ListGroups', version, 1, body).subarray(4);
      const [group] = decodeResponseFrame('ListGroups', version, frame).groups;
      seen.push([group?.groupId, group?.protocolType, group?.groupState, group?.groupType]);
    }
    expect(seen).to.deep.equal([
      ['g', 'streams', '', ''],
      ['g', 'streams', '', ''],
      ['g', 'streams', 'NotReady', ''],
      ['g', 'streams', 'NotReady', 'streams'],
    ]);
  });

  it('omits unauthorized groups unless the principal has DESCRIBE on the cluster', async () => {
    const dependencies = await standaloneDependencies({
      list: async () => ({ error: 'NONE', groups: [STREAMS, SIMPLE] }),
    });
    const list = async (...denied: readonly string[]) => {
      const handler = handleListGroups({ ...dependencies, authorizer: denying(...denied) });
      const { errorCode, groups } = await handler(request, incoming(5));
      return [errorCode, groups?.map(({ groupId }) => groupId)];
    };
    expect(await list('DESCRIBE GROUP g')).to.deep.equal([0, ['g', 's']]);
    expect(await list('DESCRIBE GROUP g', 'DESCRIBE CLUSTER kafka-cluster')).to.deep.equal([
      0,
      ['s'],
    ]);
  });

  it('returns COORDINATOR_LOAD_IN_PROGRESS while a shard is loading', async () => {
    const dependencies = await standaloneDependencies({
      list: async () => ({ error: 'COORDINATOR_LOAD_IN_PROGRESS', groups: [] }),
    });
    expect(await handleListGroups(dependencies)(request, incoming(5))).to.deep.equal({
      errorCode: 14,
      groups: [],
    });
  });
});

describe('handleDescribeGroups()', () => {
  async function describeGroups(version: number, error: ErrorName = 'NONE') {
    const dependencies = await standaloneDependencies({
      list: async ({ types }) => ({ error, groups: types[0] === 'classic' ? [SIMPLE] : [] }),
    });
    const request = { groups: ['g', 's'], includeAuthorizedOperations: false };
    const { groups = [] } = await handleDescribeGroups(dependencies)(request, incoming(version));
    return groups.map(({ groupId, errorCode = 0, groupState, protocolType, errorMessage }) => ({
      groupId,
      errorCode,
      groupState,
      protocolType,
      hasText: typeof errorMessage === 'string',
    }));
  }
  const simple = {
    groupId: 's',
    errorCode: 0,
    groupState: 'Empty',
    protocolType: '',
    hasText: false,
  };

  it('reports a streams group as Dead, with GROUP_ID_NOT_FOUND from version 6', async () => {
    const dead = { groupId: 'g', groupState: 'Dead', protocolType: undefined };
    expect(await describeGroups(5)).to.deep.equal([
      { ...dead, errorCode: 0, hasText: false },
      simple,
    ]);
    expect(await describeGroups(6)).to.deep.equal([
      { ...dead, errorCode: 69, hasText: true },
      simple,
    ]);
  });

  it('repeats a shard error in every entry', async () => {
    const entries = await describeGroups(6, 'COORDINATOR_LOAD_IN_PROGRESS');
    expect(entries.map(({ errorCode }) => errorCode)).to.deep.equal([14, 14]);
  });

  it('includes authorized operations on request', async () => {
    const dependencies = await standaloneDependencies({
      list: async () => ({ error: 'NONE', groups: [SIMPLE] }),
    });
    const handler = handleDescribeGroups({
      ...dependencies,
      authorizer: denying('DELETE GROUP s'),
    });
    const request = { groups: ['s'], includeAuthorizedOperations: true };
    const { groups } = await handler(request, incoming(5));
    // The bits of READ (3), DESCRIBE (8), DESCRIBE_CONFIGS (10) and ALTER_CONFIGS (11).
    expect(groups?.[0]?.authorizedOperations).to.equal(8 + 256 + 1024 + 2048);
  });

  it('omits authorized operations with GROUP_ID_NOT_FOUND', async () => {
    const dependencies = await standaloneDependencies({
      list: async () => ({ error: 'NONE', groups: [] }),
    });
    const request = { groups: ['none'], includeAuthorizedOperations: true };
    const described = async (version: number) => {
      const { groups } = await handleDescribeGroups(dependencies)(request, incoming(version));
      return [groups?.[0]?.errorCode ?? 0, groups?.[0]?.authorizedOperations];
    };
    expect([await described(5), await described(6)]).to.deep.equal([
      [0, 8 + 64 + 256 + 1024 + 2048],
      [69, -(2 ** 31)],
    ]);
  });
});

describe('handleDeleteGroups()', () => {
  async function deleteGroups(version: number, error: ErrorName, ids: readonly string[] = ['g']) {
    const dependencies = await standaloneDependencies({
      delete: async (groupIds) => groupIds.map((groupId) => ({ groupId, error, message: 'text' })),
    });
    const handler = handleDeleteGroups({ ...dependencies, authorizer: denying('DELETE GROUP no') });
    const { results } = await handler({ groupsNames: ids }, incoming(version));
    return results?.map(({ groupId, errorCode }) => [groupId, errorCode]);
  }

  it('deduplicates ids and returns GROUP_AUTHORIZATION_FAILED without DELETE', async () => {
    expect(await deleteGroups(2, 'NONE', ['g', 'no', 'g'])).to.deep.equal([
      ['no', 30],
      ['g', 0],
    ]);
  });

  it('maps GROUP_DELETION_FAILED to UNKNOWN_SERVER_ERROR before version 3', async () => {
    expect(await deleteGroups(3, 'GROUP_DELETION_FAILED')).to.deep.equal([['g', 134]]);
    expect(await deleteGroups(2, 'GROUP_DELETION_FAILED')).to.deep.equal([['g', -1]]);
    expect(await deleteGroups(2, 'NON_EMPTY_GROUP')).to.deep.equal([['g', 68]]);
  });
});

const noTasks = { activeTasks: [], standbyTasks: [], warmupTasks: [] };
const GROUP: DescribedGroup = {
  error: 'NONE',
  errorMessage: null,
  groupId: 'g',
  groupState: 'Stable',
  groupEpoch: 3,
  assignmentEpoch: 3,
  topology: {
    epoch: 0,
    subtopologies: [
      {
        subtopologyId: '0',
        sourceTopics: ['in'],
        repartitionSinkTopics: ['out-r'],
        stateChangelogTopics: [
          {
            name: 'c',
            partitions: 2,
            replicationFactor: 0,
            topicConfigs: [{ key: 'cleanup.policy', value: 'compact' }],
          },
        ],
        repartitionSourceTopics: [
          { name: 'r', partitions: 2, replicationFactor: 1, topicConfigs: [] },
        ],
      },
    ],
  },
  members: [
    {
      memberId: 'm',
      memberEpoch: 3,
      instanceId: null,
      rackId: 'rack',
      clientId: 'client-A',
      clientHost: '/127.0.0.1',
      topologyEpoch: 0,
      processId: 'p',
      userEndpoint: { host: 'h', port: 65_535 },
      clientTags: [{ key: 'zone', value: 'a' }],
      taskOffsets: [{ subtopologyId: '0', partition: 1, offset: 2n ** 53n + 1n }],
      taskEndOffsets: [],
      assignment: { ...noTasks, activeTasks: [{ subtopologyId: '0', partitions: [0, 1] }] },
      targetAssignment: noTasks,
      isClassic: false,
    },
  ],
  assignorName: 'sticky',
};
const MISSING: DescribedGroup = {
  ...GROUP,
  error: 'GROUP_ID_NOT_FOUND',
  errorMessage: 'text',
  groupState: '',
  groupEpoch: 0,
  assignmentEpoch: 0,
  topology: null,
  members: [],
  assignorName: null,
};

describe('handleDescribe()', () => {
  const all = {
    groupIds: ['g'],
    includeAuthorizedOperations: false,
    includeTopologyDescription: true,
  };

  async function describeOn(
    version: number,
    change: {
      authorizer?: Authorizer;
      descriptions?: DescriptionService;
      streamsEnabled?: boolean;
      group?: DescribedGroup;
    } = {},
    request = all,
  ) {
    const { group = GROUP, ...rest } = change;
    const dependencies = await standaloneDependencies({
      describe: async (ids) => ids.map((groupId) => ({ ...group, groupId })),
    });
    const body = await handleDescribe({ ...dependencies, ...rest })(request, incoming(version));
    const frame = encodeResponseFrame('StreamsGroupDescribe', version, 1, body).subarray(4);
    return decodeResponseFrame('StreamsGroupDescribe', version, frame).groups;
  }

  const { error: _error, ...described } = GROUP;

  it('returns every field in version 1, with description status NOT_STORED (12.1)', async () => {
    expect(await describeOn(1)).to.deep.equal([
      {
        ...described,
        errorCode: 0,
        authorizedOperations: -2_147_483_648,
        topologyDescription: null,
        topologyDescriptionStatus: 1,
      },
    ]);
  });

  it('omits the assignor and description in version 0', async () => {
    expect(await describeOn(0)).to.deep.equal([
      {
        ...described,
        errorCode: 0,
        assignorName: null,
        authorizedOperations: -2_147_483_648,
        topologyDescription: null,
        topologyDescriptionStatus: 0,
      },
    ]);
  });

  it('omits authorized operations and description status from an error entry', async () => {
    const request = { ...all, includeAuthorizedOperations: true };
    const { error: _missing, ...bare } = MISSING;
    expect(await describeOn(1, { group: MISSING }, request)).to.deep.equal([
      {
        ...bare,
        errorCode: 69,
        authorizedOperations: -2_147_483_648,
        topologyDescription: null,
        topologyDescriptionStatus: 0,
      },
    ]);
  });

  it('includes authorized operations on request', async () => {
    const request = { ...all, includeAuthorizedOperations: true };
    const [group] = await describeOn(1, {}, request);
    expect(group?.authorizedOperations).to.equal(8 + 64 + 256 + 1024 + 2048);
  });

  it('returns two entries for a duplicate id', async () => {
    const groups = await describeOn(1, {}, { ...all, groupIds: ['g', 'g'] });
    expect(groups.map(({ groupId }) => groupId)).to.deep.equal(['g', 'g']);
  });

  it('returns UNSUPPORTED_VERSION in each entry when the protocol is disabled', async () => {
    const groups = await describeOn(1, { streamsEnabled: false });
    expect(groups.map(({ groupId, errorCode }) => [groupId, errorCode])).to.deep.equal([['g', 35]]);
  });

  it('returns GROUP_AUTHORIZATION_FAILED without DESCRIBE on the group', async () => {
    const authorizer = denying('DESCRIBE GROUP g');
    const groups = await describeOn(1, { authorizer }, { ...all, groupIds: ['g', 'h'] });
    expect(groups.map(({ groupId, errorCode }) => [groupId, errorCode])).to.deep.equal([
      ['g', 30],
      ['h', 0],
    ]);
  });

  for (const topic of ['in', 'out-r', 'c', 'r']) {
    it(`returns only TOPIC_AUTHORIZATION_FAILED without DESCRIBE on topic ${topic}`, async () => {
      const [group] = await describeOn(1, { authorizer: denying(`DESCRIBE TOPIC ${topic}`) });
      expect(group).to.deep.include({ groupId: 'g', errorCode: 29, members: [], topology: null });
      expect(group?.errorMessage).to.be.a('string');
    });
  }

  it('needs no permission on topics that only the description names (12.7)', async () => {
    const description = sampleDescription();
    const [entry] = await describeOn(
      1,
      {
        authorizer: denying('DESCRIBE TOPIC out'),
        descriptions: {
          push: async () => {},
          lookUp: async () => ({ status: 'AVAILABLE', description }),
        },
      },
      { ...all, groupIds: ['g'] },
    );
    expect(entry).to.deep.include({
      topologyDescriptionStatus: 3,
      topologyDescription: description,
    });
  });
});

describe('handleTopologyDescription()', () => {
  const request = {
    groupId: '',
    memberId: '',
    topologyEpoch: 0,
    topologyDescription: { subtopologies: [], globalStores: [] },
  };

  it('returns UNSUPPORTED_VERSION before validation because there is no plugin', async () => {
    const response = await handleTopologyDescription(await standaloneDependencies())(
      request,
      incoming(0),
    );
    expect(response).to.deep.include({ errorCode: 35 });
    expect(response.errorMessage).to.include('no plugin');
  });

  it('returns GROUP_AUTHORIZATION_FAILED without READ on the group', async () => {
    const dependencies = {
      ...(await standaloneDependencies()),
      authorizer: denying('READ GROUP '),
    };
    expect(
      (await handleTopologyDescription(dependencies)(request, incoming(0))).errorCode,
    ).to.equal(30);
  });
});
