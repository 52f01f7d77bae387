import { expect } from 'chai';
import { describeGroup } from '../../machines/admin/describe.ts';
import type { Profile } from '../../machines/model/profile.ts';
import { formatTasks } from '../../machines/model/task-list.ts';
import type { TaskOffset } from '../../machines/model/tasks.ts';
import type { Topology } from '../../machines/model/topology.ts';
import { activeOf, errorOf, GroupFixture, statusesOf } from '../support/machines/group-fixture.ts';
import {
  copartition,
  subtopology,
  topicInfo,
  topology,
} from '../support/machines/topology-samples.ts';

const ENDPOINT_A = { host: 'host-a', port: 7001 };
const ENDPOINT_B = { host: 'host-b', port: 7002 };
const SHUTDOWN = ['SHUTDOWN_APPLICATION'];
const SOURCE_READER = subtopology('0', { sourceTopics: ['in'] });

/** Each of these topologies is invalid in one way. */
const DUPLICATE_ID = topology(SOURCE_READER, SOURCE_READER);
const NEGATIVE_EPOCH: Topology = { epoch: -1, subtopologies: [SOURCE_READER] };
const BAD_SOURCE_INDEX = topology({
  ...SOURCE_READER,
  copartitionGroups: [copartition({ sourceTopics: [0, 5] })],
});
const BAD_REPARTITION_INDEX = topology({
  ...SOURCE_READER,
  copartitionGroups: [copartition({ sourceTopics: [0], repartitionSourceTopics: [0] })],
});

/** A subtopology that feeds a stateful one through a repartition topic. */
const CHAIN = topology(
  subtopology('0', { sourceTopics: ['in'], repartitionSinkTopics: ['r'] }),
  subtopology('1', {
    repartitionSourceTopics: [topicInfo('r')],
    stateChangelogTopics: [topicInfo('c')],
  }),
);

function createFixture(
  profile: Profile,
  topics: Readonly<Record<string, number>> = { in: 2 },
): GroupFixture {
  const fixture = new GroupFixture({ profile });
  fixture.coordinator.setTopic('in', 0);
  for (const [name, count] of Object.entries(topics)) fixture.coordinator.setTopic(name, count);
  return fixture;
}

function describeFixture({ coordinator }: GroupFixture) {
  const { entry: slot, behaviour, settings } = coordinator;
  return describeGroup(slot, { behaviour, settings });
}

/** The partition counts of internal topics in the describe response. */
function describedCounts(fixture: GroupFixture): Readonly<Record<string, number>> {
  const subtopologies = describeFixture(fixture).topology?.subtopologies ?? [];
  return Object.fromEntries(
    subtopologies
      .flatMap((sample) => [...sample.stateChangelogTopics, ...sample.repartitionSourceTopics])
      .map(({ name, partitions }) => [name, partitions]),
  );
}

/** The task offsets in the describe response. `A 0:1/9` means that task 0_0 is at offset 1 of 9. */
function describedOffsets(fixture: GroupFixture): readonly string[] {
  return describeFixture(fixture).members.map(({ memberId, taskOffsets, taskEndOffsets }) => {
    const ends = new Map(taskEndOffsets.map(({ partition, offset }) => [partition, offset]));
    const tasks = taskOffsets.map(
      ({ partition, offset }) => `${partition}:${offset}/${ends.get(partition) ?? '-'}`,
    );
    return [memberId, ...tasks].join(' ');
  });
}

function offsetReport(partition: number, offset: bigint): readonly TaskOffset[] {
  return [{ subtopologyId: '0', partition, offset }];
}

function joinErrors(fixture: GroupFixture, topologies: readonly Topology[]) {
  return topologies.map((sample) => errorOf(fixture.join('B', { with: { topology: sample } })));
}

/** Each title starts with the name of the recorded trace that shows the defect in Kafka. */
for (const profile of ['kip', 'kafka'] as const) {
  describe(`defects of Apache Kafka 4.4.0 that the ${profile} profile does not reproduce`, () => {
    for (const [trace, defect, sample] of [
      ['topology-negative-epoch', 'a negative epoch (V-11)', NEGATIVE_EPOCH],
      ['topology-subtopology-twice', 'a duplicate subtopology id (V-10)', DUPLICATE_ID],
      ['topology-copartition-index-outside', 'a source index out of range (V-5)', BAD_SOURCE_INDEX],
      [
        'topology-copartition-index-outside',
        'a repartition index out of range (V-5)',
        BAD_REPARTITION_INDEX,
      ],
    ] as const) {
      it(`${trace}: rejects ${defect} and stores nothing`, () => {
        const fixture = createFixture(profile);
        const response = fixture.join('A', { with: { topology: sample } });
        expect(response?.error).to.equal('STREAMS_INVALID_TOPOLOGY');
        expect(response?.errorMessage).to.match(/^Cannot use topology: /);
        expect([fixture.describe(), fixture.coordinator.log]).to.deep.equal([['no group'], []]);
      });
    }

    it('topology-unreadable-against-a-living-group: rejects an invalid topology in an existing group too (V-5, V-10, V-11)', () => {
      const fixture = createFixture(profile);
      fixture.join('A');
      const { entry: slot } = fixture.coordinator;
      expect(joinErrors(fixture, [BAD_SOURCE_INDEX, DUPLICATE_ID, NEGATIVE_EPOCH])).to.deep.equal(
        Array(3).fill('STREAMS_INVALID_TOPOLOGY'),
      );
      expect(fixture.coordinator.entry).to.equal(slot);
      expect(errorOf(fixture.heartbeat('A'))).to.equal('NONE');
    });

    it('topology-repartition-two-sizes: rejects conflicting partition counts in either order (V-13)', () => {
      const read = (sample: number, other: number) =>
        topology(
          subtopology('0', { sourceTopics: ['in'], repartitionSinkTopics: ['r'] }),
          subtopology('1', { repartitionSourceTopics: [topicInfo('r', { partitions: sample })] }),
          subtopology('2', { repartitionSourceTopics: [topicInfo('r', { partitions: other })] }),
        );
      const fixture = createFixture(profile);
      expect(joinErrors(fixture, [read(3, 5), read(5, 3)])).to.deep.equal(
        Array(2).fill('STREAMS_INVALID_TOPOLOGY'),
      );
      expect(fixture.describe()).to.deep.equal(['no group']);
    });

    it('topology-repartition-two-writers: sizes the topic for the writer with more tasks, in either order', () => {
      const written = (first: string, second: string) =>
        topology(
          subtopology('0', { sourceTopics: [first], repartitionSinkTopics: ['r'] }),
          subtopology('1', { sourceTopics: [second], repartitionSinkTopics: ['r'] }),
          subtopology('2', { repartitionSourceTopics: [topicInfo('r')] }),
        );
      for (const sample of [written('narrow', 'wide'), written('wide', 'narrow')]) {
        const fixture = createFixture(profile, { narrow: 2, wide: 5 });
        expect(statusesOf(fixture.join('A', { with: { topology: sample } }))).to.deep.equal([
          'MISSING_INTERNAL_TOPICS',
        ]);
        expect(fixture.coordinator.createdTopics).to.deep.equal(['r:5']);
        fixture.coordinator.setTopic('r', 5);
        fixture.settle('A');
        expect(describedCounts(fixture)).to.deep.equal({ r: 5 });
      }
    });

    for (const [trace, sample, topics, counts] of [
      ['describe-before-first-beat', CHAIN, { in: 3, r: 3, c: 3 }, { c: 3, r: 3 }],
      [
        'topology-source-is-changelog',
        topology({ ...SOURCE_READER, stateChangelogTopics: [topicInfo('in')] }),
        { in: 3 },
        { in: 3 },
      ],
    ] as const) {
      it(`${trace}: describes partition counts immediately after the first join`, () => {
        const fixture = createFixture(profile, topics);
        fixture.join('A', { with: { topology: sample } });
        expect(describeFixture(fixture).groupState).to.equal('Stable');
        expect(describedCounts(fixture)).to.deep.equal(counts);
      });
    }

    it('describe-empty: still describes partition counts once the group is empty (N-1)', () => {
      const fixture = createFixture(profile, { in: 2, r: 2, c: 2 });
      fixture.join('A', { with: { topology: CHAIN } });
      fixture.leave('A');
      expect(fixture.describe()).to.deep.equal(['Empty 3/3']);
      expect(describedCounts(fixture)).to.deep.equal({ c: 2, r: 2 });
    });

    it('topology-endpoint-while-source-missing: members with endpoints are served while a source is missing (I-9)', () => {
      const fixture = createFixture(profile, {});
      const withA = { userEndpoint: ENDPOINT_A, endpointInformationEpoch: -1 };
      const joined = fixture.join('A', { with: withA });
      const empty = { userEndpoint: ENDPOINT_A, activePartitions: [], standbyPartitions: [] };
      expect([errorOf(joined), statusesOf(joined)]).to.deep.equal([
        'NONE',
        ['MISSING_SOURCE_TOPICS'],
      ]);
      expect(joined?.partitionsByUserEndpoint).to.deep.equal([empty]);
      const second = fixture.join('B', { with: { endpointInformationEpoch: -1 } });
      expect(second?.partitionsByUserEndpoint).to.deep.equal([empty]);
      fixture.coordinator.setTopic('in', 2);
      fixture.settle('A', 'B');
      const response = fixture.heartbeat('B', 'silent', { with: { endpointInformationEpoch: -1 } });
      const activePartitions = [{ topic: 'in', partitions: [0] }];
      expect(response?.partitionsByUserEndpoint).to.deep.equal([{ ...empty, activePartitions }]);
    });

    it('topology-uneven-sources: creates tasks for the largest source and lists only existing partitions (I-7, I-9)', () => {
      const uneven = topology(
        subtopology('0', { sourceTopics: ['a', 'b'], stateChangelogTopics: [topicInfo('c')] }),
      );
      const fixture = createFixture(profile, { a: 3, b: 5 });
      const endpoint = { userEndpoint: ENDPOINT_A, endpointInformationEpoch: -1 };
      const joined = fixture.join('A', { with: { ...endpoint, topology: uneven } });
      expect(statusesOf(joined)).to.deep.equal(['MISSING_INTERNAL_TOPICS']);
      fixture.coordinator.setTopic('c', 5);
      const response = fixture.heartbeat('A', 'silent', { with: { endpointInformationEpoch: -1 } });
      expect(activeOf(response)).to.equal('0:[0-4]');
      expect(response?.partitionsByUserEndpoint).to.deep.equal([
        {
          userEndpoint: ENDPOINT_A,
          activePartitions: [
            { topic: 'a', partitions: [0, 1, 2] },
            { topic: 'b', partitions: [0, 1, 2, 3, 4] },
          ],
          standbyPartitions: [],
        },
      ]);
    });

    // In the kafka profile a removal does not bump the endpoint epoch. The traces
    // endpoint-epoch-moves, endpoint-one-entry-per-member and endpoint-standby-partitions rely on
    // that.
    it('endpoint-of-a-member-that-left: omits removed members from the map (IQ-1, IQ-2, I-3)', () => {
      const fixture = createFixture(profile);
      fixture.join('A', { with: { endpointInformationEpoch: -1 } });
      fixture.join('B', { with: { userEndpoint: ENDPOINT_B, endpointInformationEpoch: -1 } });
      fixture.settle('A', 'B');
      const fetchEndpoints = (epoch: number) => {
        const response = fixture.heartbeat('A', 'silent', {
          with: { endpointInformationEpoch: epoch },
        });
        return [response?.endpointInformationEpoch, response?.partitionsByUserEndpoint];
      };
      const [before] = fetchEndpoints(-1);
      fixture.leave('B');
      const bumpsEpoch = profile === 'kip';
      expect(fetchEndpoints(Number(before))).to.deep.equal([
        Number(before) + (bumpsEpoch ? 1 : 0),
        bumpsEpoch ? [] : null,
      ]);
      expect(fetchEndpoints(-1)[1]).to.deep.equal([]);
    });

    it('describe-reconciling: describes a task on its member until the revocation is confirmed (12.4, N-1)', () => {
      const fixture = createFixture(profile);
      const described = () => {
        const { groupState, members } = describeFixture(fixture);
        const tasks = members.map(({ assignment }) => formatTasks(assignment.activeTasks));
        return [groupState, ...tasks];
      };
      fixture.join('A');
      fixture.settle('A');
      fixture.join('B');
      expect(activeOf(fixture.heartbeat('A', 'told'))).to.equal('0:[0]');
      expect(described()).to.deep.equal(['Reconciling', '0_0, 0_1', '']);
      fixture.heartbeat('A', 'told');
      expect(described()).to.deep.equal(['Reconciling', '0_0', '']);
      fixture.heartbeat('B', 'told');
      expect(described()).to.deep.equal(['Stable', '0_0', '0_1']);
    });

    it('rejoin-with-other-fields: clears the rack of a static member that returns without one (FLD-1, GE-2)', () => {
      const fixture = createFixture(profile);
      const instanceId = 'a';
      const described = () => {
        const { groupEpoch, members } = describeFixture(fixture);
        return [groupEpoch, ...members.map(({ rackId }) => rackId)];
      };
      fixture.join('A', { processId: 'p1', with: { instanceId, rackId: 'r1' } });
      fixture.heartbeat('A', 'told', { with: { instanceId, rackId: null } });
      expect(described(), 'after a heartbeat without a rack').to.deep.equal([2, 'r1']);
      fixture.leave('A', { memberEpoch: -2, instanceId });
      fixture.join('B', { processId: 'p1', with: { instanceId, rackId: null } });
      expect(described()).to.deep.equal([3, null]);
    });

    it('task-offsets: keeps the offsets of the first join until a later list replaces or clears them (OFS-1, OFS-2, ORD-2)', () => {
      const fixture = createFixture(profile);
      fixture.join('A', {
        with: { taskOffsets: offsetReport(0, 1n), taskEndOffsets: offsetReport(0, 9n) },
      });
      expect(describedOffsets(fixture)).to.deep.equal(['A 0:1/9']);
      fixture.heartbeat('A');
      expect(describedOffsets(fixture), 'no offsets sent').to.deep.equal(['A 0:1/9']);
      fixture.heartbeat('A', 'silent', { with: { taskOffsets: offsetReport(1, 7n) } });
      expect(describedOffsets(fixture)).to.deep.equal(['A 1:7/-']);
      fixture.heartbeat('A', 'silent', { with: { taskOffsets: [] } });
      expect(describedOffsets(fixture)).to.deep.equal(['A']);
    });

    it('task-offsets-in-joins: stores the offsets of every join (OFS-1, JOIN-5)', () => {
      const fixture = createFixture(profile);
      fixture.join('A', { with: { taskOffsets: offsetReport(0, 1n) } });
      fixture.join('B', { with: { taskOffsets: offsetReport(1, 3n) } });
      expect(describedOffsets(fixture)).to.deep.equal(['A 0:1/-', 'B 1:3/-']);
      fixture.join('A', { with: { taskOffsets: offsetReport(0, 2n) } });
      expect(describedOffsets(fixture)).to.deep.equal(['A 0:2/-', 'B 1:3/-']);
    });

    it('shutdown-in-the-creating-join: reports the shutdown request to later members (SHUT-1, SHUT-2)', () => {
      const fixture = createFixture(profile);
      const joined = fixture.join('A', { with: { shutdownApplication: true } });
      expect(statusesOf(joined)).to.deep.equal(SHUTDOWN);
      expect(statusesOf(fixture.heartbeat('A'))).to.deep.equal(SHUTDOWN);
      expect(statusesOf(fixture.join('B'))).to.deep.equal(SHUTDOWN);
    });

    it('shutdown-and-the-only-static-member: keeps the shutdown request when the instance rejoins (SHUT-1, STAT-3)', () => {
      const fixture = createFixture(profile);
      const instanceId = 'a';
      fixture.join('A', { processId: 'p1', with: { instanceId } });
      fixture.settle('A');
      fixture.leave('A', { memberEpoch: -2, instanceId, shutdownApplication: true });
      const returned = fixture.join('B', { processId: 'p1', with: { instanceId } });
      expect(statusesOf(returned)).to.deep.equal(SHUTDOWN);
      expect(statusesOf(fixture.heartbeat('B', 'told'))).to.deep.equal(SHUTDOWN);
    });

    it('topology-task-that-is-gone: accepts an assigned task after its topic has shrunk (REQ-16)', () => {
      const fixture = createFixture(profile, { in: 4 });
      fixture.join('A');
      fixture.settle('A');
      fixture.coordinator.setTopic('in', 2);
      const reported = fixture.heartbeat('A', 'told');
      expect([errorOf(reported), activeOf(reported)]).to.deep.equal(['NONE', '0:[0-1]']);
      const activeTasks = [{ subtopologyId: '0', partitions: [0, 1, 3] }];
      fixture.heartbeat('A', 'told');
      const unknownTasks = { activeTasks, standbyTasks: [], warmupTasks: [] };
      expect(errorOf(fixture.heartbeat('A', 'told', { with: unknownTasks, lost: true }))).to.equal(
        'INVALID_REQUEST',
      );
    });
  });
}
