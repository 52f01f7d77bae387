import { expect } from 'chai';
import { resolveBehaviour } from '../../../machines/model/profile.ts';
import type { Topology } from '../../../machines/model/topology.ts';
import { configureTopology } from '../../../machines/topology/internal-topics.ts';
import { joinHeartbeat } from '../../support/actors/harness.ts';
import { harnessOnFaultyLog } from '../../support/actors/harness-on-faulty-log.ts';
import {
  copartition,
  subtopology,
  topicInfo,
  topicsOf,
  topology,
} from '../../support/machines/topology-samples.ts';
import { sizesOf } from './configured-sizes.ts';

const configure = (
  input: Topology,
  topics: Record<string, number>,
  profile: 'kip' | 'kafka' = 'kip',
) => configureTopology(input, topicsOf(topics), resolveBehaviour(profile));
const infos = (...names: string[]) => names.map((name) => topicInfo(name));
const joined = (sourceTopics: number[], repartitionSourceTopics: number[]) =>
  copartition({ sourceTopics, repartitionSourceTopics });

/** `stream.selectKey().join(table).groupBy().count()`. A foreign-key join has the same shape. */
const AGGREGATED_JOIN = topology(
  subtopology('0', { sourceTopics: ['stream'], repartitionSinkTopics: ['rekeyed'] }),
  subtopology('1', {
    sourceTopics: ['table'],
    repartitionSourceTopics: infos('rekeyed'),
    repartitionSinkTopics: ['totals'],
    copartitionGroups: [joined([0], [0])],
  }),
  subtopology('2', {
    repartitionSourceTopics: infos('totals'),
    stateChangelogTopics: infos('store'),
  }),
);
const SOURCES = { stream: 4, table: 2 };

describe('an aggregation after a join of unequal inputs', () => {
  it("keeps the count that either of Kafka's iteration orders gave it", () => {
    for (const totals of [2, 4]) {
      const existing = { ...SOURCES, rekeyed: 2, totals, store: totals };
      expect(sizesOf(configure(AGGREGATED_JOIN, existing))).to.deep.equal({
        problem: undefined,
        tasks: { '0': 4, '1': 2, '2': totals },
        missing: {},
      });
    }
  });

  it('gets the widest count at first, as in earlier releases, and reports it as ambiguous', () => {
    const configured = configure(AGGREGATED_JOIN, SOURCES);
    expect(sizesOf(configured).missing).to.deep.equal({ rekeyed: 2, totals: 4, store: 4 });
    expect(configured.ambiguousTopics).to.deep.equal(['totals']);
    expect(configure(AGGREGATED_JOIN, { stream: 2, table: 4 }).ambiguousTopics).to.equal(undefined);
  });

  it('sizes a missing topic by the repartition topic or changelog that exists', () => {
    const missing = (existing: Record<string, number>) =>
      sizesOf(configure(AGGREGATED_JOIN, { ...SOURCES, ...existing })).missing;
    expect(missing({ totals: 2 })).to.deep.equal({ rekeyed: 2, store: 2 });
    expect(missing({ store: 2 })).to.deep.equal({ rekeyed: 2, totals: 2 });
  });

  const rejected: Record<string, [Record<string, number>, string]> = {
    'a count below the bounds': [{ totals: 1 }, 'totals has 1 partitions, expected 2'],
    'a count above the bounds': [{ totals: 5 }, 'totals has 5 partitions, expected 4'],
    'a changelog outside the bounds': [{ store: 1 }, 'store has 1 partitions, expected 2'],
    'a changelog of another size': [{ totals: 2, store: 4 }, 'store has 4 partitions, expected 2'],
    'a joined topic of another size': [{ rekeyed: 4 }, 'rekeyed has 4 partitions, expected 2'],
    'a table that has grown': [{ table: 3, totals: 2 }, 'totals has 2 partitions, expected 3'],
  };
  for (const [title, [existing, detail]] of Object.entries(rejected)) {
    it(`rejects ${title}`, () => {
      expect(configure(AGGREGATED_JOIN, { ...SOURCES, ...existing }).problem).to.deep.equal({
        status: 'INCORRECTLY_PARTITIONED_TOPICS',
        detail: `Internal topic ${detail}`,
      });
    });
  }
});

describe('a join of two repartition topics beside unrelated explicit counts', () => {
  const beside = (...counts: number[]) =>
    topology(
      subtopology('0', {
        sourceTopics: ['in'],
        repartitionSinkTopics: ['left', 'right', ...counts.map((count) => `x${count}`)],
      }),
      subtopology('1', {
        repartitionSourceTopics: infos('left', 'right'),
        stateChangelogTopics: infos('store'),
        copartitionGroups: [joined([], [0, 1])],
      }),
      subtopology('2', {
        repartitionSourceTopics: counts.map((partitions) =>
          topicInfo(`x${partitions}`, { partitions }),
        ),
      }),
    );

  it("completes the topics to which Kafka's coordinator gave the explicit count", () => {
    const missing = (existing: Record<string, number>) =>
      sizesOf(configure(beside(3), { in: 6, x3: 3, ...existing })).missing;
    expect(missing({ left: 3 })).to.deep.equal({ right: 3, store: 3 });
    expect(missing({ store: 3 })).to.deep.equal({ left: 3, right: 3 });
  });

  it("accepts the classic assignor's topics in the kafka profile", () => {
    const existing = { in: 6, left: 6, right: 6, store: 6, x2: 2, x3: 3 };
    for (const input of [beside(3), beside(2, 3)])
      expect(configure(input, existing, 'kafka').problem).to.equal(undefined);
  });

  it('rejects unequal sides and a changed explicit count', () => {
    expect(configure(beside(3), { in: 6, left: 3, right: 6 }).problem?.detail).to.equal(
      'Copartitioned topics have different partition counts: left=3, right=6',
    );
    expect(configure(beside(3), { in: 6, x3: 6 }).problem?.detail).to.equal(
      'Internal topic x3 has 6 partitions, expected 3',
    );
  });
});

describe('copartition groups that share a repartition topic', () => {
  const overlapping = (...copartitionGroups: ReturnType<typeof joined>[]) =>
    topology(
      subtopology('0', { sourceTopics: ['in'], repartitionSinkTopics: ['other', 'shared'] }),
      subtopology('1', {
        sourceTopics: ['a', 'b'],
        repartitionSourceTopics: infos('other', 'shared'),
        copartitionGroups,
      }),
    );
  const TWO_TABLES = overlapping(joined([0], [0, 1]), joined([1], [1]));
  const MISMATCH = 'Copartitioned topics have different partition counts: a=1, b=4';

  it('get one count, in either order', () => {
    const groups = [joined([], [0, 1]), joined([0], [1])];
    for (const input of [overlapping(...groups), overlapping(...groups.toReversed())]) {
      const { missing } = sizesOf(configure(input, { in: 6, a: 2, b: 1 }));
      expect(missing).to.deep.equal({ other: 2, shared: 2 });
    }
  });

  it('keep running if only the group without a source topic has another count', () => {
    const input = overlapping(joined([], [0, 1]), joined([0], [1]));
    const { problem } = configure(input, { in: 6, a: 2, b: 1, other: 6, shared: 2 });
    expect(problem).to.equal(undefined);
  });

  it('get no topics with which a join would miss matches', () => {
    for (const existing of [{}, { other: 1 }, { shared: 4 }]) {
      const configured = configure(TWO_TABLES, { in: 6, a: 1, b: 4, ...existing });
      expect(configured.problem).to.deep.include({
        status: 'INCORRECTLY_PARTITIONED_TOPICS',
        detail: MISMATCH,
      });
      expect(configured.missingInternalTopics).to.deep.equal([]);
    }
  });

  it('are aligned group by group in the kafka profile, if their source topics differ', () => {
    const configured = configure(TWO_TABLES, { in: 6, a: 1, b: 4 }, 'kafka');
    expect(sizesOf(configured).missing).to.deep.equal({ other: 1, shared: 4 });
    expect(configured.toleratedMismatch).to.equal(MISMATCH);
  });

  it('are reported in the journal if they conflict', async () => {
    const { harness } = await harnessOnFaultyLog();
    for (const [name, count] of Object.entries({ in: 6, a: 1, b: 4, other: 1, shared: 4 }))
      harness.topics.set(name, count);
    await harness.heartbeat(joinHeartbeat('g', 'A', TWO_TABLES));
    expect(harness.journal.flatMap(({ because }) => because)).to.include(
      `${MISMATCH}, other=1, shared=4. A join of these topics can miss matches`,
    );
  });

  it('keep running with the topics that Kafka or an earlier release aligned group by group', () => {
    const existing = { in: 6, a: 1, b: 4, other: 1, shared: 4 };
    expect(configure(TWO_TABLES, existing)).to.deep.include({
      problem: undefined,
      toleratedMismatch: `${MISMATCH}, other=1, shared=4`,
    });
    expect(configure(TWO_TABLES, { ...existing, a: 2 }).problem?.status).to.equal(
      'INCORRECTLY_PARTITIONED_TOPICS',
    );
  });
});
