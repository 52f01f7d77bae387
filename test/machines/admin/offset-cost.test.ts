import { expect } from 'chai';
import { emptyGroupEntry } from '../../../machines/model/empty.ts';
import type { CommittedOffset, GroupEntry } from '../../../machines/model/group.ts';
import { growthBytes } from '../../../machines/model/group-size.ts';
import { UNKNOWN_TOPIC_ID } from '../../../machines/model/topics.ts';
import { apply } from '../../../machines/state/apply.ts';

describe('the offsets of a topic with many partitions', () => {
  const PARTITIONS = 2_000;
  let metadataReads = 0;
  const committed = (metadata: string): CommittedOffset => ({
    offset: 1n,
    leaderEpoch: -1,
    topicId: UNKNOWN_TOPIC_ID,
    commitTimestampMs: 0,
    expireTimestampMs: -1,
    get metadata() {
      metadataReads++;
      return metadata;
    },
  });
  const put = (entry: GroupEntry, partition: number, value: CommittedOffset | null) =>
    apply(entry, { type: 'offsetCommit', groupId: 'g', topic: 'in', partition, value });

  it('are sized by the changed partitions alone, and the changes add up', () => {
    let entry = emptyGroupEntry('g');
    let bytes = 0;
    function changeEach(value: () => CommittedOffset | null): void {
      metadataReads = 0;
      for (let partition = 0; partition < PARTITIONS; partition++) {
        const next = put(entry, partition, value());
        bytes += growthBytes(entry, next);
        entry = next;
      }
      expect(metadataReads).to.be.at.most(2 * PARTITIONS);
      expect(bytes).to.equal(growthBytes(undefined, entry));
    }
    changeEach(() => committed(''));
    const withoutMetadata = bytes;
    changeEach(() => committed('ab'));
    expect(bytes - withoutMetadata).to.equal(4 * PARTITIONS);
    changeEach(() => null);
    expect(bytes).to.equal(0);
  });
});
