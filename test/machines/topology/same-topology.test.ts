import { expect } from 'chai';
import { resolveBehaviour } from '../../../machines/model/profile.ts';
import type { Subtopology, Topology } from '../../../machines/model/topology.ts';
import { sameTopology } from '../../../machines/topology/topology.ts';
import { fc } from '../../support/fast-check.ts';
import {
  copartition,
  sourceSubtopology,
  subtopology,
  topicInfo,
  topology,
} from '../../support/machines/topology-samples.ts';

const kip = resolveBehaviour('kip');
const kafka = resolveBehaviour('kafka');

describe('sameTopology()', () => {
  const joined = sourceSubtopology('1', {
    sourceTopics: ['a', 'b'],
    sourceTopicRegex: ['x.*', 'y.*'],
    repartitionSourceTopics: [
      topicInfo('r1', {
        topicConfigs: [
          { key: 'k', value: '1' },
          { key: 'l', value: '2' },
        ],
      }),
      topicInfo('r2', { partitions: 3 }),
    ],
    stateChangelogTopics: [topicInfo('c1'), topicInfo('c2')],
    repartitionSinkTopics: ['r1', 'r2'],
    copartitionGroups: [
      copartition({ sourceTopics: [0], repartitionSourceTopics: [0, 1] }),
      copartition({ sourceTopics: [1], sourceTopicRegex: [1] }),
    ],
  });
  const original = topology(sourceSubtopology('0'), joined);

  const reordered = sourceSubtopology('1', {
    sourceTopics: ['b', 'a'],
    sourceTopicRegex: ['y.*', 'x.*'],
    repartitionSourceTopics: [
      topicInfo('r2', { partitions: 3 }),
      topicInfo('r1', {
        topicConfigs: [
          { key: 'l', value: '2' },
          { key: 'k', value: '1' },
        ],
      }),
    ],
    stateChangelogTopics: [topicInfo('c2'), topicInfo('c1')],
    repartitionSinkTopics: ['r2', 'r1'],
    copartitionGroups: [
      copartition({ sourceTopics: [0], sourceTopicRegex: [0] }),
      copartition({ sourceTopics: [1], repartitionSourceTopics: [0, 1] }),
    ],
  });

  it('S24 ignores the order of all lists in the kip profile (E-2)', () => {
    expect(sameTopology(original, topology(reordered, sourceSubtopology('0')), kip)).to.equal(true);
  });

  it('S24 ignores only the order of subtopologies in the kafka profile (E-2)', () => {
    expect(sameTopology(original, topology(joined, sourceSubtopology('0')), kafka)).to.equal(true);
    expect(sameTopology(original, topology(reordered, sourceSubtopology('0')), kafka)).to.equal(
      false,
    );
    const orders: Partial<Subtopology>[] = [
      { sourceTopics: ['b', 'a'] },
      { stateChangelogTopics: joined.stateChangelogTopics.toReversed() },
      { repartitionSinkTopics: ['r2', 'r1'] },
      { copartitionGroups: joined.copartitionGroups.toReversed() },
      {
        copartitionGroups: joined.copartitionGroups.with(
          0,
          copartition({ sourceTopics: [0], repartitionSourceTopics: [1, 0] }),
        ),
      },
    ];
    for (const order of orders) {
      expect(
        sameTopology(original, topology(sourceSubtopology('0'), { ...joined, ...order }), kafka),
      ).to.equal(false);
    }
  });

  it('detects every difference in content, in both profiles (E-2, E-4)', () => {
    const others: Topology[] = [
      { ...original, epoch: 1 },
      topology(sourceSubtopology('0')),
      topology(sourceSubtopology('0'), { ...joined, subtopologyId: '2' }),
      topology(sourceSubtopology('0'), { ...joined, sourceTopics: ['a', 'b', 'c'] }),
      topology(sourceSubtopology('0'), { ...joined, sourceTopicRegex: ['x.*', 'z.*'] }),
      topology(sourceSubtopology('0'), { ...joined, repartitionSinkTopics: ['r1'] }),
      topology(sourceSubtopology('0'), { ...joined, stateChangelogTopics: [topicInfo('c1')] }),
      topology(sourceSubtopology('0'), {
        ...joined,
        stateChangelogTopics: [topicInfo('c1'), topicInfo('c2', { replicationFactor: 2 })],
      }),
      topology(sourceSubtopology('0'), {
        ...joined,
        repartitionSourceTopics: [topicInfo('r1'), topicInfo('r2', { partitions: 3 })],
      }),
      topology(sourceSubtopology('0'), {
        ...joined,
        repartitionSourceTopics: joined.repartitionSourceTopics.with(1, topicInfo('r2')),
      }),
      topology(sourceSubtopology('0'), { ...joined, copartitionGroups: [] }),
      topology(sourceSubtopology('0'), {
        ...joined,
        copartitionGroups: joined.copartitionGroups.with(0, copartition({ sourceTopics: [0] })),
      }),
    ];
    for (const other of others) {
      for (const behaviour of [kip, kafka]) {
        expect(sameTopology(original, other, behaviour), JSON.stringify(other)).to.equal(false);
        expect(sameTopology(other, original, behaviour), JSON.stringify(other)).to.equal(false);
      }
    }
  });

  it('accepts a clone, and distinguishes copartition groups with different topics', async () => {
    const names = fc.uniqueArray(fc.constantFrom('a', 'b', 'c', 'd'), { minLength: 1 });
    await fc.assert(
      fc.property(names, fc.nat({ max: 3 }), fc.nat({ max: 3 }), (sourceTopics, i, j) => {
        const grouped = (index: number) =>
          topology(
            subtopology('0', {
              sourceTopics,
              copartitionGroups: [copartition({ sourceTopics: [index % sourceTopics.length] })],
            }),
          );
        const [left, right] = [grouped(i), grouped(j)];
        expect(sameTopology(left, structuredClone(left), kafka)).to.equal(true);
        expect(sameTopology(left, right, kip)).to.equal(
          i % sourceTopics.length === j % sourceTopics.length,
        );
      }),
    );
  });
});
