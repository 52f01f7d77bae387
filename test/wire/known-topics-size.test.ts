import { expect } from 'chai';
import { KNOWN_TOPICS_MAX } from '../../machines/model/known-topics.ts';
import { UNKNOWN_TOPIC_ID } from '../../machines/model/topics.ts';
import { RECORD_BYTES_MAX } from '../../machines/topology/topology-size.ts';
import { encodeGroupMetadata } from '../../src/wire/records/group-metadata-record.ts';

describe("a group's metadata record", () => {
  it('has room for the most known topics, with the longest names and every field', () => {
    const topic = { name: 'x'.repeat(249), topicId: UNKNOWN_TOPIC_ID };
    const most = <T>(entry: T): T[] => Array(KNOWN_TOPICS_MAX).fill(entry);
    const knownTopics = {
      topics: most({ ...topic, isLost: true, acceptedUntilMs: 1, firstAddedPartition: 1 }),
      offsetsAtStop: most({ ...topic, digest: 1n, partitions: 1 }),
      rejoinedAtMs: 1,
    };
    const record = encodeGroupMetadata({ ...METADATA, knownTopics });
    expect(record.length).to.be.below(RECORD_BYTES_MAX);
  });
});
