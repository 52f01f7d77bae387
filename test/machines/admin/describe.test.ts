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

function configuredWith(entry: GroupEntry, definition: Topology, topics: TopicsView): GroupEntry {
  return {
    ...entry,
    transient: { ...entry.transient, configured: configureTopology(definition, topics, kip) },
  };
}

const describeAs = (entry: GroupEntry, behaviour: Behaviour) =>
  describeGroup(entry, {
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
const withCounts = {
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
    for (const entry of [notReady, missing, incomplete]) {
      const { groupState, topology: described } = describeAs(entry, kip);
      expect({ groupState, topology: described }).to.deep.equal({
        groupState: 'NotReady',
        topology: asSent,
      });
    }
    const ready = entryOf(groupRecords(members, { topology: REPARTITIONED }));
    const stable = describeAs(configuredWith(ready, REPARTITIONED, ALL_TOPICS), kip);
    expect(stable).to.deep.include({ error: 'NONE', groupState: 'Stable', topology: withCounts });
    const emptied = entryOf(groupRecords({}, { topology: REPARTITIONED }));
    expect(describeAs(configuredWith(emptied, REPARTITIONED, ALL_TOPICS), kip)).to.deep.include({
      groupState: 'Empty',
      topology: withCounts,
      members: [],
    });
    expect(describeAs(emptied, kip)).to.deep.include({ groupState: 'Empty', topology: asSent });
  });

  it('also shows computed partition counts in the kafka profile', () => {
    const entry = configuredWith(
      entryOf(groupRecords({ A: {} }, { topology: REPARTITIONED })),
      REPARTITIONED,
      ALL_TOPICS,
    );
    expect(describeAs(entry, kafka).topology).to.deep.equal(withCounts);
  });

  it('names a repeated sink of a ready topology once in the kafka profile', () => {
    const subtopologies = REPARTITIONED.subtopologies.map((each) => ({
      ...each,
      repartitionSinkTopics: each.repartitionSinkTopics.flatMap((name) => [name, name]),
    }));
    const repeated = { ...REPARTITIONED, subtopologies };
    const entry = entryOf(groupRecords({ A: {} }, { topology: repeated }));
    expect(describeAs(configuredWith(entry, repeated, ALL_TOPICS), kafka).topology).to.deep.equal(
      withCounts,
    );
  });

  it('shows the stored topology if the configured one has a different epoch', () => {
    const entry = entryOf(groupRecords({ A: {} }, { topology: { ...REPARTITIONED, epoch: 1 } }));
    const stale = configuredWith(entry, REPARTITIONED, ALL_TOPICS);
    expect(describeAs(stale, kip).topology).to.deep.equal({ ...asSent, epoch: 1 });
  });

  it('returns an empty topology for a group that has none (rule 12.6)', () => {
    const records = groupRecords().filter((record) => record.type !== 'topology');
    expect(describeAs(entryOf(records), kip).topology).to.deep.equal({
      epoch: 0,
      subtopologies: [],
    });
  });

  it('sorts subtopologies and topics, and keeps duplicates only in the kafka profile', () => {
    const unsorted = topology(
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
    const entry = entryOf(groupRecords({}, { topology: unsorted, isReady: false }));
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
    expect(describeAs(entry, kip).topology?.subtopologies).to.deep.equal(expected(['b', 'in']));
    expect(describeAs(entry, kafka).topology?.subtopologies).to.deep.equal(
      expected(['b', 'in', 'in']),
    );
  });

  it("includes each member's assigned and revoking tasks, target assignment and task offsets", () => {
    const entry = entryOf(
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
            standby: [{ subtopologyId: '0', partitions: [8] }],
            warmup: [{ subtopologyId: '1', partitions: [7] }],
          },
        },
      }),
    );
    const taskOffsets = [{ subtopologyId: '0', partition: 2, offset: 2n ** 60n }];
    const reported = { ...INITIAL_MEMBER_TRANSIENT, taskOffsets };
    const transient = { ...entry.transient, members: PersistentMap.from([['A', reported]]) };
    expect(describeAs({ ...entry, transient }, kip)).to.deep.include({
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
            activeTasks: [{ subtopologyId: '0', partitions: [0, 1, 9] }],
            standbyTasks: [{ subtopologyId: '0', partitions: [2, 8] }],
            warmupTasks: [
              { subtopologyId: '0', partitions: [3] },
              { subtopologyId: '1', partitions: [7] },
            ],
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
  const streamsGroup = (groupState: string) =>
    ({ groupId: groupState, protocolType: 'streams', groupState, groupType: 'streams' }) as const;
  const all = [
    streamsGroup('Stable'),
    streamsGroup('NotReady'),
    streamsGroup('Empty'),
    { groupId: 'simple', protocolType: '', groupState: 'Empty', groupType: 'classic' },
  ] as const;
  const matchingIds = (behaviour: Behaviour, states: string[], types: string[] = []) =>
    all
      .filter((group) => matchesFilter(group, { states, types }, behaviour))
      .map((group) => group.groupId);

  for (const behaviour of [kip, kafka]) {
    it(`S43 ignores case in filters (${behaviour.profile})`, () => {
      expect(matchingIds(behaviour, [])).to.deep.equal(['Stable', 'NotReady', 'Empty', 'simple']);
      for (const state of ['stable', 'STABLE', 'Stable', ' stable ']) {
        expect(matchingIds(behaviour, [state])).to.deep.equal(['Stable']);
      }
      for (const state of ['not_ready', 'NOT_READY', 'Not_Ready']) {
        expect(matchingIds(behaviour, [state])).to.deep.equal(['NotReady']);
      }
      expect(matchingIds(behaviour, ['empty'])).to.deep.equal(['Empty', 'simple']);
      expect(matchingIds(behaviour, ['empty'], ['Streams'])).to.deep.equal(['Empty']);
      expect(matchingIds(behaviour, ['empty'], ['CLASSIC'])).to.deep.equal(['simple']);
      expect(matchingIds(behaviour, [], ['streams'])).to.deep.equal([
        'Stable',
        'NotReady',
        'Empty',
      ]);
      expect(matchingIds(behaviour, ['nonsense', 'stable'], ['nonsense', 'streams'])).to.deep.equal(
        ['Stable'],
      );
      expect(matchingIds(behaviour, ['nonsense'])).to.deep.equal([]);
      expect(matchingIds(behaviour, [''])).to.deep.equal([]);
      expect(matchingIds(behaviour, [], [' streams '])).to.deep.equal([]);
      expect(matchingIds(behaviour, [], ['consumer'])).to.deep.equal([]);
    });
  }

  it('accepts the spelling NotReady only in the kip profile (GS-3)', () => {
    for (const state of ['NotReady', 'notready']) {
      expect(matchingIds(kip, [state])).to.deep.equal(['NotReady']);
      expect(matchingIds(kafka, [state])).to.deep.equal([]);
    }
  });
});
