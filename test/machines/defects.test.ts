import { expect } from 'chai';
import { describeGroup } from '../../machines/admin/describe.ts';
import type { Profile } from '../../machines/model/profile.ts';
import type { TaskOffset } from '../../machines/model/tasks.ts';
import type { Topology } from '../../machines/model/topology.ts';
import { activeOf, errorOf, GroupFixture, statusesOf } from '../support/machines/group-fixture.ts';
import { copartition, info, subtopology, topology } from '../support/machines/topology-samples.ts';

const ENDPOINT_A = { host: 'host-a', port: 7001 };
const ENDPOINT_B = { host: 'host-b', port: 7002 };
const SHUTDOWN = ['SHUTDOWN_APPLICATION'];
const READING = subtopology('0', { sourceTopics: ['in'] });

/** Each of these topologies is invalid in one way. */
const TWICE = topology(READING, READING);
const NEGATIVE: Topology = { epoch: -1, subtopologies: [READING] };
const OUTSIDE = topology({
  ...READING,
  copartitionGroups: [copartition({ sourceTopics: [0, 5] })],
});
const OUTSIDE_REPARTITION = topology({
  ...READING,
  copartitionGroups: [copartition({ sourceTopics: [0], repartitionSourceTopics: [0] })],
});

/** A subtopology that feeds a stateful one through a repartition topic. */
const CHAIN = topology(
  subtopology('0', { sourceTopics: ['in'], repartitionSinkTopics: ['r'] }),
  subtopology('1', { repartitionSourceTopics: [info('r')], stateChangelogTopics: [info('c')] }),
);

function staged(
  profile: Profile,
  topics: Readonly<Record<string, number>> = { in: 2 },
): GroupFixture {
  const stage = new GroupFixture({ profile });
  stage.coordinator.setTopic('in', 0);
  for (const [name, count] of Object.entries(topics)) stage.coordinator.setTopic(name, count);
  return stage;
}

function shown({ coordinator }: GroupFixture) {
  const { slot, behaviour, settings } = coordinator;
  return describeGroup(slot, { behaviour, settings });
}

/** The partition counts of internal topics in the describe response. */
function shownCounts(stage: GroupFixture): Readonly<Record<string, number>> {
  const subtopologies = shown(stage).topology?.subtopologies ?? [];
  return Object.fromEntries(
    subtopologies
      .flatMap((one) => [...one.stateChangelogTopics, ...one.repartitionSourceTopics])
      .map(({ name, partitions }) => [name, partitions]),
  );
}

/** The task offsets in the describe response. `A 0:1/9` means that task 0_0 is at offset 1 of 9. */
function shownOffsets(stage: GroupFixture): readonly string[] {
  return shown(stage).members.map(({ memberId, taskOffsets, taskEndOffsets }) => {
    const ends = new Map(taskEndOffsets.map(({ partition, offset }) => [partition, offset]));
    const tasks = taskOffsets.map(
      ({ partition, offset }) => `${partition}:${offset}/${ends.get(partition) ?? '-'}`,
    );
    return [memberId, ...tasks].join(' ');
  });
}

function at(partition: number, offset: bigint): readonly TaskOffset[] {
  return [{ subtopologyId: '0', partition, offset }];
}

function refusals(stage: GroupFixture, topologies: readonly Topology[]) {
  return topologies.map((one) => errorOf(stage.join('B', { with: { topology: one } })));
}

/** Each title starts with the name of the recorded trace that shows the defect in Kafka. */
for (const profile of ['kip', 'kafka'] as const) {
  describe(`defects of Apache Kafka 4.4.0 that the ${profile} profile does not reproduce`, () => {
    for (const [trace, what, one] of [
      ['topology-negative-epoch', 'a negative epoch (V-11)', NEGATIVE],
      ['topology-subtopology-twice', 'a duplicate subtopology id (V-10)', TWICE],
      ['topology-copartition-index-outside', 'a source index out of range (V-5)', OUTSIDE],
      [
        'topology-copartition-index-outside',
        'a repartition index out of range (V-5)',
        OUTSIDE_REPARTITION,
      ],
    ] as const) {
      it(`${trace}: rejects ${what} and stores nothing`, () => {
        const stage = staged(profile);
        const answer = stage.join('A', { with: { topology: one } });
        expect(answer?.error).to.equal('STREAMS_INVALID_TOPOLOGY');
        expect(answer?.errorMessage).to.match(/^Cannot use topology: /);
        expect([stage.describe(), stage.coordinator.log]).to.deep.equal([['no group'], []]);
      });
    }

    it('topology-unreadable-against-a-living-group: rejects an invalid topology in an existing group too (V-5, V-10, V-11)', () => {
      const stage = staged(profile);
      stage.join('A');
      const { slot } = stage.coordinator;
      expect(refusals(stage, [OUTSIDE, TWICE, NEGATIVE])).to.deep.equal(
        Array(3).fill('STREAMS_INVALID_TOPOLOGY'),
      );
      expect(stage.coordinator.slot).to.equal(slot);
      expect(errorOf(stage.beat('A'))).to.equal('NONE');
    });

    it('topology-repartition-two-sizes: rejects conflicting partition counts in either order (V-13)', () => {
      const read = (one: number, other: number) =>
        topology(
          subtopology('0', { sourceTopics: ['in'], repartitionSinkTopics: ['r'] }),
          subtopology('1', { repartitionSourceTopics: [info('r', { partitions: one })] }),
          subtopology('2', { repartitionSourceTopics: [info('r', { partitions: other })] }),
        );
      const stage = staged(profile);
      expect(refusals(stage, [read(3, 5), read(5, 3)])).to.deep.equal(
        Array(2).fill('STREAMS_INVALID_TOPOLOGY'),
      );
      expect(stage.describe()).to.deep.equal(['no group']);
    });

    it('topology-repartition-two-writers: sizes the topic for the writer with more tasks, in either order', () => {
      const written = (first: string, second: string) =>
        topology(
          subtopology('0', { sourceTopics: [first], repartitionSinkTopics: ['r'] }),
          subtopology('1', { sourceTopics: [second], repartitionSinkTopics: ['r'] }),
          subtopology('2', { repartitionSourceTopics: [info('r')] }),
        );
      for (const one of [written('narrow', 'wide'), written('wide', 'narrow')]) {
        const stage = staged(profile, { narrow: 2, wide: 5 });
        expect(statusesOf(stage.join('A', { with: { topology: one } }))).to.deep.equal([
          'MISSING_INTERNAL_TOPICS',
        ]);
        expect(stage.coordinator.createdTopics).to.deep.equal(['r:5']);
        stage.coordinator.setTopic('r', 5);
        stage.settle('A');
        expect(shownCounts(stage)).to.deep.equal({ r: 5 });
      }
    });

    for (const [trace, one, topics, counts] of [
      ['describe-before-first-beat', CHAIN, { in: 3, r: 3, c: 3 }, { c: 3, r: 3 }],
      [
        'topology-source-is-changelog',
        topology({ ...READING, stateChangelogTopics: [info('in')] }),
        { in: 3 },
        { in: 3 },
      ],
    ] as const) {
      it(`${trace}: describes partition counts immediately after the first join`, () => {
        const stage = staged(profile, topics);
        stage.join('A', { with: { topology: one } });
        expect(shown(stage).groupState).to.equal('Stable');
        expect(shownCounts(stage)).to.deep.equal(counts);
      });
    }

    it('describe-empty: still describes partition counts once the group is empty (N-1)', () => {
      const stage = staged(profile, { in: 2, r: 2, c: 2 });
      stage.join('A', { with: { topology: CHAIN } });
      stage.leave('A');
      expect(stage.describe()).to.deep.equal(['Empty 3/3']);
      expect(shownCounts(stage)).to.deep.equal({ c: 2, r: 2 });
    });

    it('topology-endpoint-while-source-missing: members with endpoints are served while a source is missing (I-9)', () => {
      const stage = staged(profile, {});
      const withA = { userEndpoint: ENDPOINT_A, endpointInformationEpoch: -1 };
      const joined = stage.join('A', { with: withA });
      const empty = { userEndpoint: ENDPOINT_A, activePartitions: [], standbyPartitions: [] };
      expect([errorOf(joined), statusesOf(joined)]).to.deep.equal([
        'NONE',
        ['MISSING_SOURCE_TOPICS'],
      ]);
      expect(joined?.partitionsByUserEndpoint).to.deep.equal([empty]);
      const second = stage.join('B', { with: { endpointInformationEpoch: -1 } });
      expect(second?.partitionsByUserEndpoint).to.deep.equal([empty]);
      stage.coordinator.setTopic('in', 2);
      stage.settle('A', 'B');
      const told = stage.beat('B', 'silent', { with: { endpointInformationEpoch: -1 } });
      const activePartitions = [{ topic: 'in', partitions: [0] }];
      expect(told?.partitionsByUserEndpoint).to.deep.equal([{ ...empty, activePartitions }]);
    });

    it('topology-uneven-sources: creates tasks for the largest source and lists only existing partitions (I-7, I-9)', () => {
      const uneven = topology(
        subtopology('0', { sourceTopics: ['a', 'b'], stateChangelogTopics: [info('c')] }),
      );
      const stage = staged(profile, { a: 3, b: 5 });
      const endpoint = { userEndpoint: ENDPOINT_A, endpointInformationEpoch: -1 };
      const joined = stage.join('A', { with: { ...endpoint, topology: uneven } });
      expect(statusesOf(joined)).to.deep.equal(['MISSING_INTERNAL_TOPICS']);
      stage.coordinator.setTopic('c', 5);
      const told = stage.beat('A', 'silent', { with: { endpointInformationEpoch: -1 } });
      expect(activeOf(told)).to.equal('0:[0-4]');
      expect(told?.partitionsByUserEndpoint).to.deep.equal([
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
      const stage = staged(profile);
      stage.join('A', { with: { endpointInformationEpoch: -1 } });
      stage.join('B', { with: { userEndpoint: ENDPOINT_B, endpointInformationEpoch: -1 } });
      stage.settle('A', 'B');
      const asks = (epoch: number) => {
        const answer = stage.beat('A', 'silent', { with: { endpointInformationEpoch: epoch } });
        return [answer?.endpointInformationEpoch, answer?.partitionsByUserEndpoint];
      };
      const [before] = asks(-1);
      stage.leave('B');
      const isNews = profile === 'kip';
      expect(asks(Number(before))).to.deep.equal([
        Number(before) + (isNews ? 1 : 0),
        isNews ? [] : null,
      ]);
      expect(asks(-1)[1]).to.deep.equal([]);
    });

    it('task-offsets: keeps the offsets of the first join until a later list replaces or clears them (OFS-1, OFS-2, ORD-2)', () => {
      const stage = staged(profile);
      stage.join('A', { with: { taskOffsets: at(0, 1n), taskEndOffsets: at(0, 9n) } });
      expect(shownOffsets(stage)).to.deep.equal(['A 0:1/9']);
      stage.beat('A');
      expect(shownOffsets(stage), 'no offsets sent').to.deep.equal(['A 0:1/9']);
      stage.beat('A', 'silent', { with: { taskOffsets: at(1, 7n) } });
      expect(shownOffsets(stage)).to.deep.equal(['A 1:7/-']);
      stage.beat('A', 'silent', { with: { taskOffsets: [] } });
      expect(shownOffsets(stage)).to.deep.equal(['A']);
    });

    it('task-offsets-in-joins: stores the offsets of every join (OFS-1, JOIN-5)', () => {
      const stage = staged(profile);
      stage.join('A', { with: { taskOffsets: at(0, 1n) } });
      stage.join('B', { with: { taskOffsets: at(1, 3n) } });
      expect(shownOffsets(stage)).to.deep.equal(['A 0:1/-', 'B 1:3/-']);
      stage.join('A', { with: { taskOffsets: at(0, 2n) } });
      expect(shownOffsets(stage)).to.deep.equal(['A 0:2/-', 'B 1:3/-']);
    });

    it('shutdown-in-the-creating-join: reports the shutdown request to later members (SHUT-1, SHUT-2)', () => {
      const stage = staged(profile);
      const joined = stage.join('A', { with: { shutdownApplication: true } });
      expect(statusesOf(joined)).to.deep.equal(SHUTDOWN);
      expect(statusesOf(stage.beat('A'))).to.deep.equal(SHUTDOWN);
      expect(statusesOf(stage.join('B'))).to.deep.equal(SHUTDOWN);
    });

    it('shutdown-and-the-only-static-member: keeps the shutdown request when the instance rejoins (SHUT-1, STAT-3)', () => {
      const stage = staged(profile);
      const instanceId = 'a';
      stage.join('A', { processId: 'p1', with: { instanceId } });
      stage.settle('A');
      stage.leave('A', { memberEpoch: -2, instanceId, shutdownApplication: true });
      const returned = stage.join('B', { processId: 'p1', with: { instanceId } });
      expect(statusesOf(returned)).to.deep.equal(SHUTDOWN);
      expect(statusesOf(stage.beat('B', 'told'))).to.deep.equal(SHUTDOWN);
    });

    it('topology-task-that-is-gone: accepts an assigned task after its topic has shrunk (REQ-16)', () => {
      const stage = staged(profile, { in: 4 });
      stage.join('A');
      stage.settle('A');
      stage.coordinator.setTopic('in', 2);
      const reported = stage.beat('A', 'told');
      expect([errorOf(reported), activeOf(reported)]).to.deep.equal(['NONE', '0:[0-1]']);
      const activeTasks = [{ subtopologyId: '0', partitions: [0, 1, 3] }];
      stage.beat('A', 'told');
      const strange = { activeTasks, standbyTasks: [], warmupTasks: [] };
      expect(errorOf(stage.beat('A', 'told', { with: strange, lost: true }))).to.equal(
        'INVALID_REQUEST',
      );
    });
  });
}
