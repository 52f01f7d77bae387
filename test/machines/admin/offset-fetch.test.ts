import { expect } from 'chai';
import { fetchOffsets, validateFetch } from '../../../machines/admin/offsets.ts';
import type { OffsetFetchRequest } from '../../../machines/state/commands.ts';
import { entryOf, GROUP, offsetRecord } from '../group-samples.ts';
import { LIVE, SIMPLE } from './offset-samples.ts';

describe('validateFetch() and fetchOffsets()', () => {
  const fetchOf = (overrides: Partial<OffsetFetchRequest> = {}): OffsetFetchRequest => ({
    groupId: GROUP,
    memberId: null,
    memberEpoch: -1,
    topics: [{ name: 'in', partitions: [0] }],
    ...overrides,
  });

  it('S47 always accepts an admin fetch, and checks the epoch of a member (OFF-C7)', () => {
    expect(validateFetch(LIVE, fetchOf())).to.equal('NONE');
    expect(validateFetch(LIVE, fetchOf({ memberId: 'A', memberEpoch: 5 }))).to.equal('NONE');
    for (const memberEpoch of [-1, 4, 6]) {
      expect(validateFetch(LIVE, fetchOf({ memberId: 'A', memberEpoch }))).to.equal(
        'STALE_MEMBER_EPOCH',
      );
    }
    for (const [memberId, memberEpoch] of [
      ['Z', 5],
      ['Z', -1],
      ['', -1],
      ['', 5],
      [null, 5],
    ] as const) {
      expect(validateFetch(LIVE, fetchOf({ memberId, memberEpoch }))).to.equal('UNKNOWN_MEMBER_ID');
    }
  });

  it('skips the member check if there is no streams group', () => {
    for (const entry of [undefined, SIMPLE]) {
      expect(validateFetch(entry, fetchOf({ memberId: 'A', memberEpoch: 2 }))).to.equal('NONE');
    }
  });

  it('returns a group-level error and no topics when it rejects a fetch', () => {
    expect(fetchOffsets(LIVE, fetchOf({ memberId: 'Z', memberEpoch: 5 }))).to.deep.equal({
      error: 'UNKNOWN_MEMBER_ID',
      topics: [],
    });
  });

  const none = { offset: -1n, leaderEpoch: -1, metadata: '', error: 'NONE' };

  it('returns offsets in request order, with -1 for uncommitted partitions', () => {
    const entry = entryOf([
      offsetRecord('in', 1, { offset: 9n, leaderEpoch: 2, metadata: 'm' }),
      offsetRecord('a', 0),
    ]);
    const topics = [
      { name: 'in', partitions: [9, 1] },
      { name: 'nowhere', partitions: [0] },
    ];
    expect(fetchOffsets(entry, fetchOf({ topics }))).to.deep.equal({
      error: 'NONE',
      topics: [
        {
          name: 'in',
          partitions: [
            { ...none, partition: 9 },
            { partition: 1, offset: 9n, leaderEpoch: 2, metadata: 'm', error: 'NONE' },
          ],
        },
        { name: 'nowhere', partitions: [{ ...none, partition: 0 }] },
      ],
    });
    expect(fetchOffsets(undefined, fetchOf())).to.deep.equal({
      error: 'NONE',
      topics: [{ name: 'in', partitions: [{ ...none, partition: 0 }] }],
    });
  });

  it('returns all offsets in sorted order if the topic list is null', () => {
    const entry = entryOf([offsetRecord('in', 10), offsetRecord('in', 2), offsetRecord('a', 0)]);
    const seven = { offset: 7n, leaderEpoch: -1, metadata: '', error: 'NONE' };
    expect(fetchOffsets(entry, fetchOf({ topics: null }))).to.deep.equal({
      error: 'NONE',
      topics: [
        { name: 'a', partitions: [{ ...seven, partition: 0 }] },
        {
          name: 'in',
          partitions: [
            { ...seven, partition: 2 },
            { ...seven, partition: 10 },
          ],
        },
      ],
    });
    expect(fetchOffsets(undefined, fetchOf({ topics: null }))).to.deep.equal({
      error: 'NONE',
      topics: [],
    });
  });
});
