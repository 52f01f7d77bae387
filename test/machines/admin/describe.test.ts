import { expect } from 'chai';
import {
  describeGroup,
  describeMissing,
  listGroup,
  matchesFilter,
} from '../../../machines/admin/describe.ts';
import { PersistentMap } from '../../../machines/lib/persistent-map.ts';
import { INITIAL_MEMBER_TRANSIENT } from '../../../machines/model/empty.ts';
import type { GroupEntry } from '../../../machines/model/group.ts';
import { type Behaviour, resolveBehaviour } from '../../../machines/model/profile.ts';
import type { TopicsView } from '../../../machines/model/topics.ts';
import type { Topology } from '../../../machines/model/topology.ts';
import { configureTopology } from '../../../machines/topology/internal-topics.ts';
import {
  REPARTITIONED,
  subtopology,
  topicInfo,
  topicsOf,
  topology,
} from '../../support/machines/topology-samples.ts';
import { entryOf, groupRecords, offsetRecord } from '../group-samples.ts';

const kip = resolveBehaviour('kip');
const kafka = resolveBehaviour('kafka');

function configuredWith(slot: GroupEntry, one: Topology, topics: TopicsView): GroupEntry {
  return {
    ...slot,
    transient: { ...slot.transient, configured: configureTopology(one, topics, kip) },
  };
}

const describeAs = (slot: GroupEntry, behaviour: Behaviour) =>
  describeGroup(slot, {
    behaviour,
    settings: { assignorName: 'sticky', assignorSelected: true },
  });

const asSent = {
  epoch: 0,
  subtopologies: [
    {
      subtopologyId: '0',
      sourceTopics: ['in'],
      repartitionSinkTopics: ['app-r-repartition'],
      stateChangelogTopics: [],
      repartitionSourceTopics: [],
    },
    {
      subtopologyId: '1',
      sourceTopics: [],
      repartitionSinkTopics: [],
      stateChangelogTopics: [topicInfo('app-agg-changelog')],
      repartitionSourceTopics: [topicInfo('app-r-repartition')],
    },
  ],
};
const decided = {
  ...asSent,
  subtopologies: [
    asSent.subtopologies[0],
    {
      ...asSent.subtopologies[1],
      stateChangelogTopics: [topicInfo('app-agg-changelog', { partitions: 4 })],
      repartitionSourceTopics: [topicInfo('app-r-repartition', { partitions: 4 })],
    },
  ],
};
const ALL_TOPICS = topicsOf({ in: 4, 'app-r-repartition': 4, 'app-agg-changelog': 4 });

describe('describeGroup()', () => {
  it('S40 always includes the topology', () => {
    const members = { A: {} };
    const notReady = entryOf(groupRecords(members, { topology: REPARTITIONED, isReady: false }));
    const missing = configuredWith(notReady, REPARTITIONED, topicsOf({}));
    const incomplete = configuredWith(notReady, REPARTITIONED, topicsOf({ in: 4 }));
    for (const slot of [notReady, missing, incomplete]) {
      const { groupState, topology: shown } = describeAs(slot, kip);
      expect({ groupState, topology: shown }).to.deep.equal({
        groupState: 'NotReady',
        topology: asSent,
      });
    }
    const ready = entryOf(groupRecords(members, { topology: REPARTITIONED }));
    const stable = describeAs(configuredWith(ready, REPARTITIONED, ALL_TOPICS), kip);
    expect(stable).to.deep.include({ error: 'NONE', groupState: 'Stable', topology: decided });
    const left = entryOf(groupRecords({}, { topology: REPARTITIONED }));
    expect(describeAs(configuredWith(left, REPARTITIONED, ALL_TOPICS), kip)).to.deep.include({
      groupState: 'Empty',
      topology: decided,
      members: [],
    });
    expect(describeAs(left, kip)).to.deep.include({ groupState: 'Empty', topology: asSent });
  });

  it('also shows computed partition counts in the kafka profile', () => {
    const slot = configuredWith(
      entryOf(groupRecords({ A: {} }, { topology: REPARTITIONED })),
      REPARTITIONED,
      ALL_TOPICS,
    );
    expect(describeAs(slot, kafka).topology).to.deep.equal(decided);
  });

  it('shows the stored topology if the configured one has a different epoch', () => {
    const slot = entryOf(groupRecords({ A: {} }, { topology: { ...REPARTITIONED, epoch: 1 } }));
    const behind = configuredWith(slot, REPARTITIONED, ALL_TOPICS);
    expect(describeAs(behind, kip).topology).to.deep.equal({ ...asSent, epoch: 1 });
  });

  it('returns an empty topology for a group that has none', () => {
    const records = groupRecords().filter((record) => record.type !== 'topology');
    expect(describeAs(entryOf(records), kip).topology).to.deep.equal({
      epoch: 0,
      subtopologies: [],
    });
  });

  it('sorts subtopologies and topics, and keeps duplicates only in the kafka profile', () => {
    const one = topology(
      subtopology('9', {
        sourceTopics: ['in', 'b', 'in'],
        repartitionSinkTopics: ['r2', 'r1'],
        stateChangelogTopics: [
          topicInfo('d'),
          topicInfo('c', { topicConfigs: [{ key: 'z', value: '1' }] }),
        ],
      }),
      subtopology('10', { sourceTopics: ['in'] }),
    );
    const slot = entryOf(groupRecords({}, { topology: one, isReady: false }));
    const expected = (sourceTopics: readonly string[]) => [
      {
        subtopologyId: '10',
        sourceTopics: ['in'],
        repartitionSinkTopics: [],
        stateChangelogTopics: [],
        repartitionSourceTopics: [],
      },
      {
        subtopologyId: '9',
        sourceTopics,
        repartitionSinkTopics: ['r1', 'r2'],
        stateChangelogTopics: [
          topicInfo('c', { topicConfigs: [{ key: 'z', value: '1' }] }),
          topicInfo('d'),
        ],
        repartitionSourceTopics: [],
      },
    ];
    expect(describeAs(slot, kip).topology?.subtopologies).to.deep.equal(expected(['b', 'in']));
    expect(describeAs(slot, kafka).topology?.subtopologies).to.deep.equal(
      expected(['b', 'in', 'in']),
    );
  });

  it("includes each member's assignment, target assignment and task offsets", () => {
    const slot = entryOf(
      groupRecords({
        B: { memberEpoch: 2 },
        A: {
          instanceId: 'i',
          rackId: 'r',
          clientId: 'c',
          clientHost: '/10.0.0.1',
          processId: 'p',
          userEndpoint: { host: 'h', port: 1 },
          clientTags: [{ key: 'zone', value: 'z' }],
          target: { active: [{ subtopologyId: '0', partitions: [0] }], standby: [], warmup: [] },
          assigned: {
            active: [{ subtopologyId: '0', partitions: [0, 1], assignmentEpochs: [2, 3] }],
            standby: [{ subtopologyId: '0', partitions: [2] }],
            warmup: [{ subtopologyId: '0', partitions: [3] }],
          },
          pendingRevocation: {
            active: [{ subtopologyId: '0', partitions: [9], assignmentEpochs: [1] }],
            standby: [],
            warmup: [],
          },
        },
      }),
    );
    const taskOffsets = [{ subtopologyId: '0', partition: 2, offset: 2n ** 60n }];
    const heard = { ...INITIAL_MEMBER_TRANSIENT, taskOffsets };
    const transient = { ...slot.transient, members: PersistentMap.from([['A', heard]]) };
    expect(describeAs({ ...slot, transient }, kip)).to.deep.include({
      groupId: 'g',
      groupState: 'Reconciling',
      groupEpoch: 3,
      assignmentEpoch: 3,
      assignorName: 'sticky',
      members: [
        {
          memberId: 'A',
          memberEpoch: 3,
          instanceId: 'i',
          rackId: 'r',
          clientId: 'c',
          clientHost: '/10.0.0.1',
          topologyEpoch: 0,
          processId: 'p',
          userEndpoint: { host: 'h', port: 1 },
          clientTags: [{ key: 'zone', value: 'z' }],
          taskOffsets,
          taskEndOffsets: [],
          assignment: {
            activeTasks: [{ subtopologyId: '0', partitions: [0, 1] }],
            standbyTasks: [{ subtopologyId: '0', partitions: [2] }],
            warmupTasks: [{ subtopologyId: '0', partitions: [3] }],
          },
          targetAssignment: {
            activeTasks: [{ subtopologyId: '0', partitions: [0] }],
            standbyTasks: [],
            warmupTasks: [],
          },
          isClassic: false,
        },
        {
          memberId: 'B',
          memberEpoch: 2,
          instanceId: null,
          rackId: null,
          clientId: 'client-B',
          clientHost: '/127.0.0.1',
          topologyEpoch: 0,
          processId: 'p-B',
          userEndpoint: null,
          clientTags: [],
          taskOffsets: [],
          taskEndOffsets: [],
          assignment: { activeTasks: [], standbyTasks: [], warmupTasks: [] },
          targetAssignment: { activeTasks: [], standbyTasks: [], warmupTasks: [] },
          isClassic: false,
        },
      ],
    });
  });
});

describe('describeMissing()', () => {
  it('returns an error entry without state, topology or assignor', () => {
    const entry = {
      groupState: '',
      groupEpoch: 0,
      assignmentEpoch: 0,
      topology: null,
      members: [],
      assignorName: null,
    };
    expect(describeMissing('x')).to.deep.equal({
      ...entry,
      error: 'GROUP_ID_NOT_FOUND',
      errorMessage: 'Cannot find streams group "x"',
      groupId: 'x',
    });
    expect(describeMissing('')).to.deep.equal({
      ...entry,
      error: 'INVALID_GROUP_ID',
      errorMessage: null,
      groupId: '',
    });
  });
});

describe('listGroup()', () => {
  it('lists a streams group with its state', () => {
    expect(listGroup(entryOf(groupRecords({ A: {} })))).to.deep.equal({
      groupId: 'g',
      protocolType: 'streams',
      groupState: 'Stable',
      groupType: 'streams',
    });
  });

  it('lists a simple group as an empty classic group, and omits an empty entry', () => {
    expect(listGroup(entryOf([offsetRecord('in', 0)]))).to.deep.equal({
      groupId: 'g',
      protocolType: '',
      groupState: 'Empty',
      groupType: 'classic',
    });
    expect(listGroup(entryOf([]))).to.equal(undefined);
  });
});

describe('matchesFilter()', () => {
  const stream = (groupState: string) =>
    ({ groupId: groupState, protocolType: 'streams', groupState, groupType: 'streams' }) as const;
  const all = [
    stream('Stable'),
    stream('NotReady'),
    stream('Empty'),
    { groupId: 'simple', protocolType: '', groupState: 'Empty', groupType: 'classic' },
  ] as const;
  const found = (behaviour: Behaviour, states: string[], types: string[] = []) =>
    all.filter((one) => matchesFilter(one, { states, types }, behaviour)).map((one) => one.groupId);

  for (const behaviour of [kip, kafka]) {
    it(`S43 ignores case in filters (${behaviour.profile})`, () => {
      expect(found(behaviour, [])).to.deep.equal(['Stable', 'NotReady', 'Empty', 'simple']);
      for (const word of ['stable', 'STABLE', 'Stable', ' stable ']) {
        expect(found(behaviour, [word])).to.deep.equal(['Stable']);
      }
      for (const word of ['not_ready', 'NOT_READY', 'Not_Ready']) {
        expect(found(behaviour, [word])).to.deep.equal(['NotReady']);
      }
      expect(found(behaviour, ['empty'])).to.deep.equal(['Empty', 'simple']);
      expect(found(behaviour, ['empty'], ['Streams'])).to.deep.equal(['Empty']);
      expect(found(behaviour, ['empty'], ['CLASSIC'])).to.deep.equal(['simple']);
      expect(found(behaviour, [], ['streams'])).to.deep.equal(['Stable', 'NotReady', 'Empty']);
      expect(found(behaviour, ['nonsense', 'stable'], ['nonsense', 'streams'])).to.deep.equal([
        'Stable',
      ]);
      expect(found(behaviour, ['nonsense'])).to.deep.equal([]);
      expect(found(behaviour, [''])).to.deep.equal([]);
      expect(found(behaviour, [], ['consumer'])).to.deep.equal([]);
    });
  }

  it('accepts the spelling NotReady only in the kip profile (GS-3)', () => {
    for (const word of ['NotReady', 'notready']) {
      expect(found(kip, [word])).to.deep.equal(['NotReady']);
      expect(found(kafka, [word])).to.deep.equal([]);
    }
  });
});
