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
function withTopics(topics: number): Topology {
  const names = Array.from(
    { length: topics },
    (_, index) => `topic-with-a-rather-long-name-${index}`,
  );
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
            sourceTopics: names.map((_, index) => index),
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
    const [template] = withTopics(1).subtopologies;
    if (template === undefined) throw new Error('no subtopology');
    const withSubtopologies = (count: number): Topology => ({
      epoch: 0,
      subtopologies: Array.from({ length: count }, (_, index) => ({
        ...template,
        subtopologyId: String(index),
      })),
    });
    expect(() => validateTopologySize(withSubtopologies(SUBTOPOLOGIES_MAX))).not.to.throw();
    expect(() => validateTopologySize(withSubtopologies(SUBTOPOLOGIES_MAX + 1)))
      .to.throw(ApiError)
      .that.includes({ error: 'STREAMS_INVALID_TOPOLOGY' });
  });

  it('rejects a topology that does not fit in a record, and reports the size and the limit', () => {
    expect(() => validateTopologySize(withTopics(1000))).to.not.throw();
    expect(() => validateTopologySize(withTopics(12_000)))
      .to.throw(ApiError, new RegExp(`about \\d+ bytes, but the limit is ${RECORD_BYTES_MAX}`))
      .with.property('error', 'STREAMS_INVALID_TOPOLOGY');
  });

  it('agrees with the size of the encoded record', () => {
    for (const topics of [6000, 8000, 12_000]) {
      const value = withTopics(topics);
      const encodedBytes =
        encodeRecord({ type: 'topology', groupId: 'g', value }).value?.length ?? 0;
      let rejected = false;
      try {
        validateTopologySize(value);
      } catch {
        rejected = true;
      }
      expect(rejected, `${topics} topics, ${encodedBytes} bytes`).to.equal(
        encodedBytes > RECORD_BYTES_MAX,
      );
    }
  });
});
