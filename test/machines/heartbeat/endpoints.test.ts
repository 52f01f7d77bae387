import { expect } from 'chai';
import { endpointMap } from '../../../machines/heartbeat/endpoints.ts';
import { newMember } from '../../../machines/model/empty.ts';
import { invariant } from '../../../machines/model/errors.ts';
import type { GroupEntry } from '../../../machines/model/group.ts';
import { type Behaviour, resolveBehaviour } from '../../../machines/model/profile.ts';
import type { TopicsView } from '../../../machines/model/topics.ts';
import type { Topology } from '../../../machines/model/topology.ts';
import { apply } from '../../../machines/state/apply.ts';
import type { GroupRecord } from '../../../machines/state/records.ts';
import { configureTopology } from '../../../machines/topology/internal-topics.ts';
import {
  REPARTITIONED,
  STATELESS,
  subtopology,
  topicsOf,
  topology,
} from '../../support/machines/topology-samples.ts';
import { entryOf, groupRecords } from '../group-samples.ts';

const kip = resolveBehaviour('kip');
const kafka = resolveBehaviour('kafka');
/** For the samples in which some tasks have no owner. */
const assignedOnly = { ...kip, listTasksInTransit: false };

type Members = Parameters<typeof groupRecords>[0];

function configuredEntry(members: Members, sample: Topology, topics: TopicsView): GroupEntry {
  const entry = entryOf(groupRecords(members, { topology: sample }));
  return {
    ...entry,
    transient: { ...entry.transient, configured: configureTopology(sample, topics, kip) },
  };
}

function mapOf(entry: GroupEntry, topics: TopicsView, behaviour: Behaviour) {
  invariant(entry.group !== undefined, 'the sample has a group');
  return endpointMap({ group: entry.group, transient: entry.transient, topics, behaviour });
}

const active = (subtopologyId: string, ...partitions: number[]) => ({
  subtopologyId,
  partitions,
  assignmentEpochs: partitions.map(() => 3),
});
const HOST_A = { host: 'host-a', port: 50000 };
const HOST_B = { host: 'host-b', port: 65535 };

describe('endpointMap()', () => {
  it('lists only partitions that exist in each source topic (I-7)', () => {
    const sample = topology(subtopology('0', { sourceTopics: ['a', 'b'] }));
    const topics = topicsOf({ a: 3, b: 5 });
    const assigned = { active: [active('0', 0, 1, 2, 3, 4)], standby: [], warmup: [] };
    const entry = configuredEntry({ A: { userEndpoint: HOST_A, assigned } }, sample, topics);
    expect(mapOf(entry, topics, kip)).to.deep.equal([
      {
        userEndpoint: HOST_A,
        activePartitions: [
          { topic: 'a', partitions: [0, 1, 2] },
          { topic: 'b', partitions: [0, 1, 2, 3, 4] },
        ],
        standbyPartitions: [],
      },
    ]);
  });

  it('is empty once no member has an endpoint', () => {
    const sample = topology(subtopology('0', { sourceTopics: ['a'] }));
    const topics = topicsOf({ a: 1 });
    let entry = configuredEntry(
      { A: { userEndpoint: HOST_A }, B: {}, C: { userEndpoint: HOST_B } },
      sample,
      topics,
    );
    expect([entry.group?.endpointCount, mapOf(entry, topics, kip).length]).to.deep.equal([2, 2]);
    const { memberId: _, ...metadata } = newMember('');
    const records: readonly GroupRecord[] = [
      { type: 'memberMetadata', groupId: 'g', memberId: 'A', value: metadata },
      { type: 'targetMember', groupId: 'g', memberId: 'C', value: null },
      { type: 'currentAssignment', groupId: 'g', memberId: 'C', value: null },
      { type: 'memberMetadata', groupId: 'g', memberId: 'C', value: null },
    ];
    for (const record of records) entry = apply(entry, record);
    expect([entry.group?.endpointCount, mapOf(entry, topics, kip)]).to.deep.equal([0, []]);
  });

  it('omits topics with no matching partitions and includes repartition topics (I-7)', () => {
    const topics = topicsOf({ in: 2, 'app-r-repartition': 2, 'app-agg-changelog': 2 });
    const assigned = { active: [active('0', 5), active('1', 0)], standby: [], warmup: [] };
    const entry = configuredEntry({ A: { userEndpoint: HOST_A, assigned } }, REPARTITIONED, topics);
    expect(mapOf(entry, topics, assignedOnly)).to.deep.equal([
      {
        userEndpoint: HOST_A,
        activePartitions: [{ topic: 'app-r-repartition', partitions: [0] }],
        standbyPartitions: [],
      },
    ]);
  });

  it('S39 Warm-ups and standbys are listed as standby partitions; pending revocation is not (I-7, I-8)', () => {
    const topics = topicsOf({ in: 4 });
    const entry = configuredEntry(
      {
        A: {
          userEndpoint: HOST_A,
          assigned: { active: [active('0', 1)], standby: [], warmup: [] },
          pendingRevocation: { active: [active('0', 3)], standby: [], warmup: [] },
        },
        B: {
          userEndpoint: HOST_B,
          assigned: {
            active: [],
            standby: [{ subtopologyId: '0', partitions: [2] }],
            warmup: [{ subtopologyId: '0', partitions: [1] }],
          },
        },
      },
      STATELESS,
      topics,
    );
    expect(mapOf(entry, topics, assignedOnly)).to.deep.equal([
      {
        userEndpoint: HOST_A,
        activePartitions: [{ topic: 'in', partitions: [1] }],
        standbyPartitions: [],
      },
      {
        userEndpoint: HOST_B,
        activePartitions: [],
        standbyPartitions: [{ topic: 'in', partitions: [1, 2] }],
      },
    ]);
  });

  const threads: Members = {
    A2: {
      userEndpoint: HOST_A,
      assigned: { active: [active('0', 0)], standby: [], warmup: [] },
    },
    A1: {
      userEndpoint: { ...HOST_A },
      assigned: { active: [active('0', 2)], standby: [], warmup: [] },
    },
    B1: { userEndpoint: HOST_B },
    C: {},
  };

  it('S38 The map covers all threads that share an endpoint, and ports are unsigned (I-6)', () => {
    const topics = topicsOf({ in: 3 });
    const entry = configuredEntry(threads, STATELESS, topics);
    const onB = { userEndpoint: HOST_B, activePartitions: [], standbyPartitions: [] };
    expect(mapOf(entry, topics, kip)).to.deep.equal([
      {
        userEndpoint: HOST_A,
        activePartitions: [{ topic: 'in', partitions: [0, 2] }],
        standbyPartitions: [],
      },
      onB,
    ]);
    expect(mapOf(entry, topics, kafka)).to.deep.equal([
      {
        userEndpoint: HOST_A,
        activePartitions: [{ topic: 'in', partitions: [2] }],
        standbyPartitions: [],
      },
      {
        userEndpoint: HOST_A,
        activePartitions: [{ topic: 'in', partitions: [0] }],
        standbyPartitions: [],
      },
      onB,
    ]);
  });

  it('S37 A map without entries is an empty list', () => {
    const entry = configuredEntry({ C: {} }, STATELESS, topicsOf({ in: 1 }));
    expect(mapOf(entry, topicsOf({ in: 1 }), kip)).to.deep.equal([]);
    expect(mapOf(entry, topicsOf({}), kafka)).to.deep.equal([]);
  });

  for (const behaviour of [kip, kafka]) {
    it(`returns empty lists while topics are missing (I-9, ${behaviour.profile})`, () => {
      const empty = { userEndpoint: HOST_A, activePartitions: [], standbyPartitions: [] };
      for (const [sample, topics] of [
        [STATELESS, topicsOf({})],
        [REPARTITIONED, topicsOf({ in: 2 })],
      ] as const) {
        const entry = configuredEntry({ A: { userEndpoint: HOST_A } }, sample, topics);
        expect(mapOf(entry, topics, behaviour)).to.deep.equal([empty]);
      }
    });
  }

  it('skips a deleted topic whose task is still assigned (I-11)', () => {
    const sample = topology(subtopology('0', { sourceTopics: ['a', 'b'] }));
    const assigned = { active: [active('0', 0)], standby: [], warmup: [] };
    const entry = configuredEntry(
      { A: { userEndpoint: HOST_A, assigned } },
      sample,
      topicsOf({ a: 1, b: 1 }),
    );
    expect(mapOf(entry, topicsOf({ b: 1 }), kip)).to.deep.equal([
      {
        userEndpoint: HOST_A,
        activePartitions: [{ topic: 'b', partitions: [0] }],
        standbyPartitions: [],
      },
    ]);
  });

  it('merges the partitions of a topic that two subtopologies read', () => {
    const sample = topology(
      subtopology('0', { sourceTopics: ['in'] }),
      subtopology('1', { sourceTopics: ['in'] }),
    );
    const topics = topicsOf({ in: 3 });
    const assigned = { active: [active('0', 2, 1), active('1', 1, 0)], standby: [], warmup: [] };
    const entry = configuredEntry({ A: { userEndpoint: HOST_A, assigned } }, sample, topics);
    expect(mapOf(entry, topics, kip)[0]?.activePartitions).to.deep.equal([
      { topic: 'in', partitions: [0, 1, 2] },
    ]);
    // Kafka 4.4.0 lists the topic once per subtopology.
    expect(mapOf(entry, topics, kafka)[0]?.activePartitions).to.deep.equal([
      { topic: 'in', partitions: [1, 2] },
      { topic: 'in', partitions: [0, 1] },
    ]);
  });

  it('caches the map until members, topology or topics change (I-10)', () => {
    const topics = topicsOf({ in: 3 });
    const entry = configuredEntry(threads, STATELESS, topics);
    const first = mapOf(entry, topics, kip);
    expect(
      mapOf({ ...entry, transient: { ...entry.transient, endpointEpoch: 9 } }, topics, kip),
    ).to.equal(first);
    expect(mapOf(entry, topicsOf({ in: 1 }), kip)).to.deep.equal([
      {
        userEndpoint: HOST_A,
        activePartitions: [{ topic: 'in', partitions: [0] }],
        standbyPartitions: [],
      },
      { userEndpoint: HOST_B, activePartitions: [], standbyPartitions: [] },
    ]);
  });

  for (const behaviour of [kip, kafka]) {
    it(`reuses the other entries when one member changes (I-10, ${behaviour.profile})`, () => {
      const topics = topicsOf({ in: 3 });
      const entry = configuredEntry(threads, STATELESS, topics);
      const before = mapOf(entry, topics, behaviour);
      const { group } = entry;
      const changed = group?.members.get('B1');
      invariant(group !== undefined && changed !== undefined, 'the sample has B1');
      const assigned = { active: [active('0', 1)], standby: [], warmup: [] };
      const members = group.members.set('B1', { ...changed, assigned });
      // An unrelated topic must not invalidate the cache.
      const others = topicsOf({ in: 3, other: 1 });
      const after = mapOf({ ...entry, group: { ...group, members } }, others, behaviour);
      const onB = {
        userEndpoint: HOST_B,
        activePartitions: [{ topic: 'in', partitions: [1] }],
        standbyPartitions: [],
      };
      expect(after).to.deep.equal([...before.slice(0, -1), onB]);
      for (const [index, { activePartitions, standbyPartitions }] of before
        .slice(0, -1)
        .entries()) {
        expect(after[index]?.activePartitions).to.equal(activePartitions);
        expect(after[index]?.standbyPartitions).to.equal(standbyPartitions);
      }
    });
  }

  it('updates a shared entry when one of its members leaves (I-6, I-10)', () => {
    const topics = topicsOf({ in: 3 });
    const entry = configuredEntry(threads, STATELESS, topics);
    mapOf(entry, topics, assignedOnly);
    const { group } = entry;
    invariant(group !== undefined, 'the sample has a group');
    const left = { ...entry, group: { ...group, members: group.members.delete('A2') } };
    expect(mapOf(left, topics, assignedOnly)[0]).to.deep.equal({
      userEndpoint: HOST_A,
      activePartitions: [{ topic: 'in', partitions: [2] }],
      standbyPartitions: [],
    });
  });
});
