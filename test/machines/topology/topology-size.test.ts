import { expect } from 'chai';
import { ApiError } from '../../../machines/model/errors.ts';
import type { Topology } from '../../../machines/model/topology.ts';
import {
  RECORD_BYTES_MAX,
  SUBTOPOLOGIES_MAX,
  validateTopologySize,
} from '../../../machines/topology/topology-size.ts';
import { encodeRecord } from '../../../src/wire/records/group-record.ts';

/** Builds one subtopology with the given number of source topics and a changelog for each. */
function wide(topics: number): Topology {
  const names = Array.from({ length: topics }, (_, at) => `topic-with-a-rather-long-name-${at}`);
  return {
    epoch: 0,
    subtopologies: [
      {
        subtopologyId: '0',
        sourceTopics: names,
        sourceTopicRegex: [],
        stateChangelogTopics: names.map((name) => ({
          name: `${name}-changelog`,
          partitions: 0,
          replicationFactor: 0,
          topicConfigs: [{ key: 'cleanup.policy', value: 'compact' }],
        })),
        repartitionSinkTopics: [],
        repartitionSourceTopics: [],
        copartitionGroups: [
          {
            sourceTopics: names.map((_, at) => at),
            sourceTopicRegex: [],
            repartitionSourceTopics: [],
          },
        ],
      },
    ],
  };
}

describe('validateTopologySize()', () => {
  it('rejects a topology with too many subtopologies', () => {
    const [one] = wide(1).subtopologies;
    if (one === undefined) throw new Error('no subtopology');
    const of = (count: number): Topology => ({
      epoch: 0,
      subtopologies: Array.from({ length: count }, (_, at) => ({
        ...one,
        subtopologyId: String(at),
      })),
    });
    expect(() => validateTopologySize(of(SUBTOPOLOGIES_MAX))).not.to.throw();
    expect(() => validateTopologySize(of(SUBTOPOLOGIES_MAX + 1)))
      .to.throw(ApiError)
      .that.includes({ error: 'STREAMS_INVALID_TOPOLOGY' });
  });

  it('rejects a topology that does not fit in a record, and reports the size and the limit', () => {
    expect(() => validateTopologySize(wide(1000))).to.not.throw();
    expect(() => validateTopologySize(wide(12_000)))
      .to.throw(ApiError, new RegExp(`about \\d+ bytes, but the limit is ${RECORD_BYTES_MAX}`))
      .with.property('error', 'STREAMS_INVALID_TOPOLOGY');
  });

  it('agrees with the size of the encoded record', () => {
    for (const topics of [6000, 8000, 12_000]) {
      const value = wide(topics);
      const real = encodeRecord({ type: 'topology', groupId: 'g', value }).value?.length ?? 0;
      let refused = false;
      try {
        validateTopologySize(value);
      } catch {
        refused = true;
      }
      expect(refused, `${topics} topics, ${real} bytes`).to.equal(real > RECORD_BYTES_MAX);
    }
  });
});
