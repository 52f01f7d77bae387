import { expect } from 'chai';
import { systemClock } from '../../../src/lib/clock.ts';
import { apis } from '../../../src/wire/apis.ts';
import { errorCode, type WireErrorName } from '../../../src/wire/errors.ts';
import { FakeIo } from '../../support/fake-io.ts';
import { FakeBroker } from '../../support/fake-kafka/fake-broker.ts';
import { AdminFixture } from '../../support/server/admin-fixture.ts';

const host = '127.0.0.1';

describe('headgate groups', () => {
  let broker: FakeBroker;
  let io: FakeIo;

  beforeEach(async () => {
    const versions = new Map(
      Object.values(apis).map(({ key, minVersion: min, maxVersion: max }) => [key, { min, max }]),
    );
    broker = await FakeBroker.open({ nodeId: 1, clusterId: 'c', clock: systemClock, versions });
    const { port } = broker;
    broker.on('Metadata', ({ topics }) => ({
      brokers: [{ nodeId: 1, host, port }],
      topics: (topics ?? []).map(({ name }) => ({
        name,
        partitions: [{ partitionIndex: 0, leaderId: 1 }],
      })),
    }));
    broker.on('FindCoordinator', ({ coordinatorKeys }) => ({
      coordinators: coordinatorKeys.map((key) => ({ key, nodeId: 1, host, port })),
    }));
    io = new FakeIo();
  });

  afterEach(() => broker.stop());

  const run = (...args: readonly string[]) =>
    io.run('groups', ...args, '--bootstrap', `${host}:${broker.port}`);

  const tasks = (...partitions: number[]) => ({
    activeTasks: [{ subtopologyId: '0', partitions }],
    standbyTasks: [],
    warmupTasks: [],
  });

  const unknownText = () =>
    `Cannot describe group "x" at ${host}:${broker.port}: GROUP_ID_NOT_FOUND: Group not found\n`;

  function scriptDescribe(): void {
    broker.on('StreamsGroupDescribe', ({ groupIds }) => ({
      groups: groupIds.map((groupId) => ({
        groupId,
        groupState: 'Reconciling',
        groupEpoch: 4,
        assignmentEpoch: 3,
        assignorName: 'sticky',
        topology: {
          epoch: 0,
          subtopologies: [
            {
              subtopologyId: '0',
              sourceTopics: ['in', 'more'],
              stateChangelogTopics: [{ name: 'g-c', partitions: 4 }],
            },
          ],
        },
        members: [
          {
            memberId: 'A',
            clientId: 'app-1',
            processId: 'p',
            memberEpoch: 3,
            assignment: tasks(0, 1),
            targetAssignment: tasks(0),
            clientTags: [{ key: 'zone', value: 'a' }],
            taskOffsets: [{ subtopologyId: '0', partition: 1, offset: 2n ** 53n + 1n }],
          },
          {
            memberId: 'B',
            clientId: 'app-2',
            processId: 'q',
            memberEpoch: 4,
            assignment: tasks(2),
            targetAssignment: tasks(2),
          },
        ],
      })),
    }));
  }

  describe('with --admin', () => {
    let fixture: AdminFixture;
    beforeEach(async () => {
      fixture = await new AdminFixture().open();
      fixture.addresses = [{ host, port: broker.port }];
      scriptDescribe();
      broker.on('ListGroups', () => ({
        groups: [{ groupId: 'orders', groupType: 'streams', groupState: 'Stable' }],
      }));
    });
    afterEach(() => fixture.close());

    const admin = () => ['--admin', `${host}:${fixture.server.address.port}`];

    it('finds the coordinator through the admin API', async () => {
      expect(await io.run('groups', 'list', ...admin())).to.equal(0);
      expect(io.output).to.equal('GROUP   TYPE     STATE\norders  streams  Stable\n');
      io.output = '';
      expect(await io.run('groups', 'describe', 'orders', '--json', ...admin())).to.equal(0);
      const { coordinator, live } = JSON.parse(io.output);
      expect(coordinator).to.deep.equal({ nodeId: 1, host, port: broker.port });
      expect(live.groupId).to.equal('orders');
    });

    it('accepts --bootstrap for the same coordinator', async () => {
      expect(await run('describe', 'orders', ...admin())).to.equal(0);
      expect(io.errors).to.equal('');
    });

    it('members prints the state of an empty group instead of a table', async () => {
      expect(await io.run('groups', 'members', 'a/b?', ...admin())).to.equal(0);
      expect([io.output, io.errors]).to.deep.equal([
        '',
        'Group "a/b?" has no members (state: Empty)\n',
      ]);
    });

    it('rejects --bootstrap for a different coordinator', async () => {
      fixture.addresses = [
        { host: 'other', port: 9_092 },
        { host: 'other', port: 9_192 },
      ];
      expect(await run('describe', 'orders', ...admin())).to.equal(2);
      const [brokerPort, adminPort] = [broker.port, fixture.server.address.port];
      expect([io.output, io.errors]).to.deep.equal([
        '',
        `--bootstrap ${host}:${brokerPort} and --admin ${host}:${adminPort} refer to different coordinators: ` +
          `the first advertises ${host}:${brokerPort} and the second other:9092,other:9192. ` +
          'Correct or omit one of the options.\n',
      ]);
    });
  });

  it('list shows streams groups, or every type with --all', async () => {
    broker.on('ListGroups', ({ typesFilter }) => ({
      groups: [
        { groupId: 'orders', groupType: 'streams', groupState: 'Stable' },
        ...(typesFilter.length === 0
          ? [{ groupId: 'c', groupType: 'consumer', groupState: 'Empty' }]
          : []),
      ],
    }));
    expect(await run('list')).to.equal(0);
    expect(io.output).to.equal('GROUP   TYPE     STATE\norders  streams  Stable\n');
    await run('list', '--all');
    expect(io.output.split('\n').at(1)).to.equal('c       consumer  Empty');
    await run('list', '--json');
    expect(JSON.parse(io.output)).to.deep.equal([
      { groupId: 'orders', protocolType: '', groupState: 'Stable', groupType: 'streams' },
    ]);
  });

  it('describe shows state, epochs and topology', async () => {
    scriptDescribe();
    expect(await run('describe', 'orders')).to.equal(0);
    const coordinator = `127.0.0.1:${broker.port} (1)`;
    expect(io.output.split('\n').map((line) => line.split(/ {2,}/))).to.deep.equal([
      [
        'GROUP',
        'COORDINATOR',
        'ASSIGNOR',
        'STATE',
        'EPOCH',
        'ASSIGNMENT-EPOCH',
        'MEMBERS',
        'TOPOLOGY',
      ],
      ['orders', coordinator, 'sticky', 'Reconciling', '4', '3', '2', 'epoch 0'],
      [''],
      ['SUBTOPOLOGY', 'SOURCES', 'REPARTITION', 'CHANGELOGS'],
      ['0', 'in,more', '-', 'g-c'],
      [''],
    ]);
  });

  it('members shows current and target assignments', async () => {
    scriptDescribe();
    expect(await run('members', 'orders')).to.equal(0);
    expect(io.output.split('\n').map((line) => line.split(/ {2,}/))).to.deep.equal([
      ['MEMBER', 'NAME', 'HOST', 'CLIENT', 'PROCESS', 'EPOCH', 'TASKS', 'TARGET'],
      ['A', 'A', '-', 'app-1', 'p', '3', '0_0 0_1', '0_0'],
      ['B', 'B', '-', 'app-2', 'q', '4', '0_2', '(same)'],
      [''],
    ]);
  });

  it('members --json has the keys of the admin API, with null for what only that knows', async () => {
    scriptDescribe();
    expect(await run('members', 'orders', '--json')).to.equal(0);
    expect(JSON.parse(io.output)[0]).to.deep.equal({
      memberId: 'A',
      name: 'A',
      instanceId: null,
      processId: 'p',
      clientId: 'app-1',
      clientHost: '',
      protocol: 'streams',
      isClassic: false,
      isDirect: null,
      state: null,
      absence: null,
      draining: null,
      hurried: null,
      seenAtMs: null,
      memberEpoch: 3,
      previousMemberEpoch: null,
      topologyEpoch: 0,
      rebalanceTimeoutMs: null,
      rackId: null,
      userEndpoint: null,
      clientTags: { zone: 'a' },
      active: ['0_0', '0_1'],
      standby: [],
      assigned: { active: ['0_0', '0_1'], standby: [], warmup: [] },
      assignment: tasks(0, 1),
      target: { active: ['0_0'], standby: [], warmup: [] },
      targetAssignment: tasks(0),
      pendingRevocation: null,
      waitingFor: null,
      taskOffsets: { '0_1': '9007199254740993' },
      taskEndOffsets: {},
    });
  });

  const unknownGroup = () =>
    broker.on('StreamsGroupDescribe', ({ groupIds }) => ({
      groups: groupIds.map((groupId) => ({
        groupId,
        errorCode: errorCode('GROUP_ID_NOT_FOUND'),
        errorMessage: 'Group not found',
      })),
    }));

  it('offsets shows the lag where the end offset is known, for any group type', async () => {
    unknownGroup();
    broker.on('OffsetFetch', ({ groups }) => ({
      groups: groups.map(({ groupId }) => ({
        groupId,
        topics: [
          {
            name: 'in',
            partitions: [
              { partitionIndex: 0, committedOffset: 2n ** 53n + 1n },
              { partitionIndex: 1, committedOffset: 5n },
            ],
          },
        ],
      })),
    }));
    broker.on('ListOffsets', ({ topics }) => ({
      topics: topics.map(({ name, partitions }) => ({
        name,
        partitions: partitions.map(({ partitionIndex }) => ({
          partitionIndex,
          errorCode: 0,
          offset: 2n ** 53n + 4n,
        })),
      })),
    }));
    expect(await run('offsets', 'orders')).to.equal(0);
    expect(io.output).to.equal(
      [
        'TOPIC  PARTITION  OFFSET            END               LAG',
        'in     0          9007199254740993  9007199254740996  3',
        'in     1          5                 -                 -',
        '',
      ].join('\n'),
    );
    await run('offsets', 'orders', '--json');
    expect(JSON.parse(io.output).at(0)).to.include({ offset: '9007199254740993', lag: '3' });
  });

  it('offsets shows every source partition of a streams group, committed or not', async () => {
    scriptDescribe();
    broker.on('OffsetFetch', ({ groups }) => ({
      groups: groups.map(({ groupId }) => ({
        groupId,
        topics: [{ name: 'more', partitions: [{ partitionIndex: 0, committedOffset: 5n }] }],
      })),
    }));
    broker.on('ListOffsets', ({ topics }) => ({
      topics: topics.map(({ name, partitions }) => ({
        name,
        partitions: partitions.map(({ partitionIndex }) => ({ partitionIndex, offset: 7n })),
      })),
    }));
    expect(await run('offsets', 'orders')).to.equal(0);
    expect(io.output.split('\n').map((line) => line.split(/ {2,}/))).to.deep.equal([
      ['TOPIC', 'PARTITION', 'OFFSET', 'END', 'LAG'],
      ['in', '0', '-', '7', '-'],
      ['more', '0', '5', '7', '2'],
      [''],
    ]);
  });

  it('offsets reports the describe error for an unknown group', async () => {
    unknownGroup();
    broker.on('OffsetFetch', ({ groups }) => ({
      groups: groups.map(({ groupId }) => ({ groupId, topics: [] })),
    }));
    expect(await run('offsets', 'x')).to.equal(1);
    expect(io.errors).to.equal(unknownText());
  });

  describe('delete', () => {
    const OFFSET_ERRORS: Partial<Record<string, WireErrorName>> = {
      hidden: 'GROUP_AUTHORIZATION_FAILED',
      share: 'GROUP_ID_NOT_FOUND',
      faulty: 'UNKNOWN_SERVER_ERROR',
    };
    const copyOf = (groupId: string) =>
      `# Offsets of group "${groupId}" for reset-offsets --from-file\nin,0,7\nin,1,8\n\n`;
    let deleted: string[];

    beforeEach(() => {
      deleted = [];
      const partitions = [
        { partitionIndex: 1, committedOffset: 8n },
        { partitionIndex: 0, committedOffset: 7n },
      ];
      broker.on('OffsetFetch', ({ groups }) => ({
        groups: groups.map(({ groupId }) => ({
          groupId,
          errorCode: errorCode(OFFSET_ERRORS[groupId] ?? 'NONE'),
          topics: groupId === 'bare' ? [] : [{ name: 'in', partitions }],
        })),
      }));
      broker.on('DeleteGroups', ({ groupsNames }) => {
        deleted.push(...groupsNames);
        return {
          results: groupsNames.map((groupId) => ({
            groupId,
            errorCode: errorCode(groupId === 'busy' ? 'NON_EMPTY_GROUP' : 'NONE'),
          })),
        };
      });
    });

    it('prints the offsets and each result, and exits with code 1 if any deletion fails', async () => {
      expect(await run('delete', 'idle')).to.equal(0);
      expect(await run('delete', 'idle', 'bare', 'busy')).to.equal(1);
      expect(io.output).to.equal(
        `${copyOf('idle')}${copyOf('busy')}GROUP  RESULT\nidle   deleted\nbare   deleted\nbusy   NON_EMPTY_GROUP: the group still has members\n`,
      );
      expect(io.errors).to.equal('Failed to delete 1 of 3 groups\n');
    });

    it('prints the offsets to standard error with --json', async () => {
      expect(await run('delete', 'idle', '--json')).to.equal(0);
      expect(JSON.parse(io.output)).to.deep.equal([
        { groupId: 'idle', error: 'NONE', message: null },
      ]);
      expect(io.errors).to.equal(copyOf('idle'));
    });

    it('deletes a group whose offsets the user may not read, or that cannot have any', async () => {
      expect(await run('delete', 'hidden', 'share')).to.equal(0);
      expect(deleted).to.have.members(['hidden', 'share']);
      expect(io.errors).to.match(/^Warning: Cannot fetch offsets of group "hidden".*\n$/);
    });

    it('keeps only the group whose offsets a fault has hidden', async () => {
      expect(await run('delete', 'faulty', 'idle')).to.equal(1);
      expect(deleted).to.deep.equal(['idle']);
      expect(io.output).to.match(
        /^faulty +UNKNOWN_SERVER_ERROR: Cannot fetch offsets.*\nidle +deleted$/m,
      );
    });
  });

  describe('config', () => {
    const STANDBYS = 'streams.num.standby.replicas';
    const overrides = new Map<string, string>();

    beforeEach(() => {
      overrides.clear();
      broker.on('IncrementalAlterConfigs', ({ resources }) => ({
        responses: resources.map(({ resourceType, resourceName, configs }) => {
          if (configs.some(({ value }) => value === '9')) {
            const errorMessage = 'Nine is too many';
            return {
              resourceType,
              resourceName,
              errorCode: errorCode('INVALID_CONFIG'),
              errorMessage,
            };
          }
          for (const { name, value, configOperation } of configs) {
            if (configOperation === 1) overrides.delete(`${resourceType} ${resourceName} ${name}`);
            else overrides.set(`${resourceType} ${resourceName} ${name}`, value ?? '');
          }
          return { resourceType, resourceName };
        }),
      }));
      broker.on('DescribeConfigs', ({ resources }) => ({
        results: resources.map(({ resourceType, resourceName }) => {
          const override = overrides.get(`${resourceType} ${resourceName} ${STANDBYS}`);
          return {
            resourceType,
            resourceName,
            configs: [
              { name: 'consumer.session.timeout.ms', value: '45000', configSource: 5 },
              {
                name: STANDBYS,
                value: override ?? '0',
                configSource: override === undefined ? 4 : 8,
              },
              { name: 'streams.rack.aware.assignment.tags', value: '', configSource: 5 },
            ],
          };
        }),
      }));
    });

    it('shows streams settings with their sources', async () => {
      expect(await run('config', 'g')).to.equal(0);
      expect(io.output).to.equal(
        [
          'SETTING                             VALUE  SOURCE',
          'streams.num.standby.replicas        0      broker',
          'streams.rack.aware.assignment.tags  -      default',
          '',
        ].join('\n'),
      );
      expect(broker.requests('IncrementalAlterConfigs')).to.deep.equal([]);
    });

    it('sets and unsets overrides and shows the resulting values', async () => {
      expect(await run('config', 'g', '--set', `${STANDBYS}=1`, '--json')).to.equal(0);
      expect(JSON.parse(io.output)[0]).to.deep.equal({
        name: STANDBYS,
        value: '1',
        source: 'group',
      });
      expect(await run('config', 'g', '--unset', STANDBYS, '--json')).to.equal(0);
      expect(JSON.parse(io.output)[0]).to.include({ value: '0', source: 'broker' });
    });

    it('reports broker errors and invalid arguments', async () => {
      expect(await run('config', 'g', '--set', `${STANDBYS}=9`)).to.equal(1);
      expect(io.errors).to.equal(
        'Cannot change the settings of group "g": INVALID_CONFIG: Nine is too many\n',
      );
      expect(await run('config', 'g', '--set', STANDBYS)).to.equal(2);
      expect(io.errors).to.equal('Invalid --set: expected key=value\n');
      const both = ['--set', `${STANDBYS}=1`, '--unset', STANDBYS];
      expect(await run('config', 'g', ...both)).to.equal(2);
      expect(io.errors).to.equal(`Cannot both set and unset ${STANDBYS}\n`);
      const twice = ['--set', `${STANDBYS}=1`, '--set', `${STANDBYS}=2`];
      expect(await run('config', 'g', ...twice)).to.equal(2);
      expect(io.errors).to.equal(`Cannot set ${STANDBYS} more than once\n`);
      expect(overrides.size).to.equal(0);
    });
  });

  it('reports a broker error or connection failure in one line', async () => {
    unknownGroup();
    expect(await run('members', 'x')).to.equal(1);
    expect(io.errors).to.equal(unknownText());
    const { port } = broker;
    await broker.stop();
    expect(await run('list')).to.equal(1);
    expect(io.errors).to.equal(
      `Cannot connect to 127.0.0.1:${port}: connection refused (--bootstrap)\n`,
    );
  });
});
