import { expect } from 'chai';
import { resolveBehaviour } from '../../../machines/model/profile.ts';
import { configureTopology } from '../../../machines/topology/internal-topics.ts';
import {
  copartition,
  subtopology,
  topicInfo,
  topicsOf,
  topology,
} from '../../support/machines/topology-samples.ts';
import { sizesOf } from './configured-sizes.ts';

const kip = resolveBehaviour('kip');
const kafka = resolveBehaviour('kafka');

const joinTopology = (fixed: number) =>
  topology(
    subtopology('0', { sourceTopics: ['in'], repartitionSinkTopics: ['r'] }),
    subtopology('1', {
      sourceTopics: ['table'],
      repartitionSourceTopics: [topicInfo('r', { partitions: fixed })],
      stateChangelogTopics: [topicInfo('c')],
      copartitionGroups: [copartition({ sourceTopics: [0], repartitionSourceTopics: [0] })],
    }),
  );

describe('configureTopology() with copartition groups', () => {
  it('reports copartitioned sources with different partition counts', () => {
    const input = topology(
      subtopology('0', {
        sourceTopics: ['b', 'a'],
        copartitionGroups: [copartition({ sourceTopics: [0, 1] })],
      }),
    );
    expect(configureTopology(input, topicsOf({ a: 3, b: 5 }), kip).problem).to.deep.equal({
      status: 'INCORRECTLY_PARTITIONED_TOPICS',
      detail: 'Copartitioned topics have different partition counts: a=3, b=5',
    });
  });

  it('gives a repartition topic the partition count of its copartitioned source (rule 6.2)', () => {
    for (const table of [6, 3]) {
      expect(
        sizesOf(configureTopology(joinTopology(0), topicsOf({ in: 4, table }), kip)),
      ).to.deep.equal({
        problem: 'MISSING_INTERNAL_TOPICS',
        tasks: { '0': 4, '1': table },
        missing: { c: table, r: table },
      });
    }
  });

  it('reports a fixed partition count that differs from the copartitioned source', () => {
    expect(configureTopology(joinTopology(4), topicsOf({ in: 4, table: 6 }), kip)).to.deep.include({
      problem: {
        status: 'INCORRECTLY_PARTITIONED_TOPICS',
        detail:
          'Repartition topic r is configured with 4 partitions, ' +
          'but its copartition group requires 6',
      },
      subtopologies: [],
      missingInternalTopics: [],
    });
    expect(
      sizesOf(configureTopology(joinTopology(6), topicsOf({ in: 4, table: 6 }), kip)).tasks,
    ).to.deep.equal({ '0': 4, '1': 6 });
  });

  it('gives copartitioned repartition topics their largest partition count', () => {
    const input = topology(
      subtopology('0', { sourceTopics: ['a'], repartitionSinkTopics: ['r1'] }),
      subtopology('1', { sourceTopics: ['b'], repartitionSinkTopics: ['r2'] }),
      subtopology('2', {
        repartitionSourceTopics: [topicInfo('r1'), topicInfo('r2')],
        copartitionGroups: [copartition({ repartitionSourceTopics: [0, 1] })],
      }),
    );
    expect(sizesOf(configureTopology(input, topicsOf({ a: 2, b: 5 }), kip))).to.deep.equal({
      problem: 'MISSING_INTERNAL_TOPICS',
      tasks: { '0': 2, '1': 5, '2': 5 },
      missing: { r1: 5, r2: 5 },
    });
  });

  const withFixedCounts = (s1: number, s2: number, x: number) =>
    topology(
      subtopology('0', { sourceTopics: ['a'], repartitionSinkTopics: ['s1', 's2', 'x'] }),
      subtopology('1', {
        repartitionSourceTopics: [
          topicInfo('s1', { partitions: s1 }),
          topicInfo('s2', { partitions: s2 }),
        ],
        copartitionGroups: [copartition({ repartitionSourceTopics: [0, 1] })],
      }),
      subtopology('2', { repartitionSourceTopics: [topicInfo('x', { partitions: x })] }),
    );

  it('applies a fixed count to its whole group, and reports conflicting fixed counts', () => {
    expect(
      sizesOf(configureTopology(withFixedCounts(4, 0, 0), topicsOf({ a: 2 }), kip)).missing,
    ).to.deep.equal({ s1: 4, s2: 4, x: 2 });
    expect(
      configureTopology(withFixedCounts(4, 6, 0), topicsOf({ a: 2 }), kip).problem,
    ).to.deep.equal({
      status: 'INCORRECTLY_PARTITIONED_TOPICS',
      detail: 'Copartitioned topics have different partition counts: s1=4, s2=6',
    });
  });

  it('considers fixed counts outside the copartition group only in the kafka profile', () => {
    const topics = topicsOf({ a: 2 });
    expect(sizesOf(configureTopology(withFixedCounts(0, 0, 7), topics, kip)).missing).to.deep.equal(
      {
        s1: 2,
        s2: 2,
        x: 7,
      },
    );
    expect(
      sizesOf(configureTopology(withFixedCounts(0, 0, 7), topics, kafka)).missing,
    ).to.deep.equal({
      s1: 7,
      s2: 7,
      x: 7,
    });
    expect(sizesOf(configureTopology(withFixedCounts(4, 0, 7), topics, kip)).problem).to.equal(
      'MISSING_INTERNAL_TOPICS',
    );
    expect(sizesOf(configureTopology(withFixedCounts(4, 0, 7), topics, kafka)).problem).to.equal(
      'INCORRECTLY_PARTITIONED_TOPICS',
    );
  });
});
