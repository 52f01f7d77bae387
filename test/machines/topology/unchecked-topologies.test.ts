import { expect } from 'chai';
import { resolveBehaviour } from '../../../machines/model/profile.ts';
import { configureTopology } from '../../../machines/topology/internal-topics.ts';
import { apiErrorOf } from '../../support/machines/api-error-of.ts';
import {
  subtopology,
  topicInfo,
  topicsOf,
  topology,
} from '../../support/machines/topology-samples.ts';
import { sizesOf } from './configured-sizes.ts';

const kafka = resolveBehaviour('kafka');

describe('configureTopology() in profile kafka', () => {
  it('rejects a topology that cannot be sized, once its sources exist (V-6, V-7, V-8)', () => {
    const unwritten = topology(
      subtopology('0', { sourceTopics: ['in'] }),
      subtopology('1', { repartitionSourceTopics: [topicInfo('r')] }),
    );
    const closed = topology(
      subtopology('0', {
        repartitionSourceTopics: [topicInfo('r')],
        repartitionSinkTopics: ['r'],
      }),
    );
    const bare = topology(subtopology('0', { sourceTopics: ['in'] }), subtopology('1'));
    for (const input of [unwritten, closed, bare]) {
      expect(
        apiErrorOf(() => configureTopology(input, topicsOf({ in: 2 }), kafka))?.error,
      ).to.equal('STREAMS_INVALID_TOPOLOGY');
    }
    expect(configureTopology(bare, topicsOf({}), kafka).problem?.status).to.equal(
      'MISSING_SOURCE_TOPICS',
    );
  });

  it('creates a fixed-size repartition topic that has no writer (V-6)', () => {
    const input = topology(
      subtopology('0', { sourceTopics: ['in'] }),
      subtopology('1', { repartitionSourceTopics: [topicInfo('r', { partitions: 3 })] }),
    );
    expect(sizesOf(configureTopology(input, topicsOf({ in: 2 }), kafka))).to.deep.equal({
      problem: 'MISSING_INTERNAL_TOPICS',
      tasks: { '0': 2, '1': 3 },
      missing: { r: 3 },
    });
  });

  it('applies a partition count set by one reader to all readers (V-13)', () => {
    const withReaders = (first: number, second: number) =>
      topology(
        subtopology('0', { sourceTopics: ['in'], repartitionSinkTopics: ['r'] }),
        subtopology('1', { repartitionSourceTopics: [topicInfo('r', { partitions: first })] }),
        subtopology('2', { repartitionSourceTopics: [topicInfo('r', { partitions: second })] }),
      );
    for (const input of [withReaders(5, 0), withReaders(0, 5)]) {
      const configured = configureTopology(input, topicsOf({ in: 2 }), kafka);
      expect(sizesOf(configured)).to.deep.equal({
        problem: 'MISSING_INTERNAL_TOPICS',
        tasks: { '0': 2, '1': 5, '2': 5 },
        missing: { r: 5 },
      });
      const sized = topicInfo('r', { partitions: 5 });
      expect(configured.subtopologies.flatMap((sub) => sub.repartitionSourceTopics)).to.deep.equal([
        sized,
        sized,
      ]);
    }
  });

  it('accepts a topic that has two roles (V-2, V-3, V-4)', () => {
    const alsoSource = topology(
      subtopology('0', { sourceTopics: ['in'], repartitionSinkTopics: ['r'] }),
      subtopology('1', { repartitionSourceTopics: [topicInfo('r')] }),
      subtopology('2', { sourceTopics: ['r'] }),
    );
    expect(configureTopology(alsoSource, topicsOf({ in: 2 }), kafka).problem?.status).to.equal(
      'MISSING_SOURCE_TOPICS',
    );
    expect(
      sizesOf(configureTopology(alsoSource, topicsOf({ in: 2, r: 2 }), kafka)).tasks,
    ).to.deep.equal({ '0': 2, '1': 2, '2': 2 });
    const alsoChangelog = topology(
      subtopology('0', { sourceTopics: ['in'], repartitionSinkTopics: ['r', 'c'] }),
      subtopology('1', {
        repartitionSourceTopics: [topicInfo('r')],
        stateChangelogTopics: [topicInfo('r'), topicInfo('c')],
      }),
    );
    expect(
      sizesOf(configureTopology(alsoChangelog, topicsOf({ in: 2 }), kafka)).missing,
    ).to.deep.equal({ c: 2, r: 2 });
  });

  it('creates a topic with the default replication factor if it specifies -1 (V-12)', () => {
    const input = topology(
      subtopology('0', {
        sourceTopics: ['in'],
        stateChangelogTopics: [topicInfo('c', { replicationFactor: -1 })],
      }),
    );
    const configured = configureTopology(input, topicsOf({ in: 2 }), kafka);
    expect(configured.missingInternalTopics).to.deep.equal([
      { name: 'c', partitions: 2, replicationFactor: -1, configs: [] },
    ]);
    expect(configured.subtopologies[0]?.stateChangelogTopics).to.deep.equal([
      topicInfo('c', { partitions: 2, replicationFactor: -1 }),
    ]);
  });
});
