import { expect } from 'chai';
import { decideCommit } from '../../../machines/admin/offsets.ts';
import type { GroupEntry } from '../../../machines/model/group.ts';
import { UNKNOWN_TOPIC_ID } from '../../../machines/model/topics.ts';
import type { CommitRequest } from '../../../machines/state/commands.ts';
import { decodeRecord, encodeRecord } from '../../../src/wire/records/group-record.ts';
import { topicIdOf } from '../../support/machines/topology-samples.ts';
import { entryOf, GROUP, groupRecords, offsetRecord } from '../group-samples.ts';
import { byA, CONTEXT, commitOf, EMPTY, errorsOf, LIVE, SIMPLE } from './offset-samples.ts';

describe('validateCommit() and decideCommit()', () => {
  it('accepts a negative epoch from any client if the group is empty (OFF-C1)', () => {
    expect(errorsOf(EMPTY, commitOf({ in: [0] }))).to.deep.equal(['NONE']);
    expect(errorsOf(EMPTY, commitOf({ in: [0] }, byA(-1)))).to.deep.equal(['NONE']);
    expect(errorsOf(EMPTY, commitOf({ in: [0] }, { apiVersion: 2 }))).to.deep.equal(['NONE']);
    expect(errorsOf(EMPTY, commitOf({ in: [0] }, { memberEpoch: 0 }))).to.deep.equal([
      'UNKNOWN_MEMBER_ID',
    ]);
  });

  it('S47 accepts an admin commit only if the group is empty', () => {
    expect(errorsOf(LIVE, commitOf({ in: [0] }))).to.deep.equal(['UNKNOWN_MEMBER_ID']);
    expect(errorsOf(LIVE, commitOf({ in: [0] }, { memberId: 'Z', memberEpoch: 5 }))).to.deep.equal([
      'UNKNOWN_MEMBER_ID',
    ]);
    expect(errorsOf(EMPTY, commitOf({ in: [0] }))).to.deep.equal(['NONE']);
  });

  it('returns UNSUPPORTED_VERSION to a known member below version 9 (OFF-C3)', () => {
    for (const apiVersion of [2, 8]) {
      expect(errorsOf(LIVE, commitOf({ in: [0] }, byA(5, { apiVersion })))).to.deep.equal([
        'UNSUPPORTED_VERSION',
      ]);
    }
    const unknown = { memberId: 'Z', memberEpoch: 5, apiVersion: 8 };
    expect(errorsOf(LIVE, commitOf({ in: [0] }, unknown))).to.deep.equal(['UNKNOWN_MEMBER_ID']);
  });

  it('accepts any partition at the current member epoch, even outside the topology', () => {
    const request = commitOf({ in: [0, 3], other: [0] }, byA(5, { instanceId: 'ignored' }));
    expect(errorsOf(LIVE, request)).to.deep.equal(['NONE', 'NONE', 'NONE']);
  });

  it('rejects an epoch higher than the member epoch (OFF-C4)', () => {
    expect(errorsOf(LIVE, commitOf({ in: [0, 1] }, byA(99)))).to.deep.equal([
      'STALE_MEMBER_EPOCH',
      'STALE_MEMBER_EPOCH',
    ]);
  });

  it('S44 accepts a commit sent just before a rebalance (OFF-C5)', () => {
    const commitErrors = (partitions: number[], epoch: number) =>
      errorsOf(LIVE, commitOf({ in: partitions }, byA(epoch)));
    expect(commitErrors([2], 2), 'pending revocation').to.deep.equal(['NONE']);
    expect(commitErrors([0], 4), 'owned since 2').to.deep.equal(['NONE']);
    expect(commitErrors([0, 2], 2)).to.deep.equal(['NONE', 'NONE']);
    expect(commitErrors([1], 4)).to.deep.equal(['NONE']);
    expect(commitErrors([1], 3), 'owned since 4 only').to.deep.equal(['STALE_MEMBER_EPOCH']);
    expect(commitErrors([3], 4), 'a standby task').to.deep.equal(['STALE_MEMBER_EPOCH']);
    expect(commitErrors([0], -1), 'no epoch').to.deep.equal(['STALE_MEMBER_EPOCH']);
    expect(commitErrors([0], 10), 'a future epoch').to.deep.equal(['STALE_MEMBER_EPOCH']);
    const repartition = commitOf({ 'app-r-repartition': [3] }, byA(1));
    expect(errorsOf(LIVE, repartition)).to.deep.equal(['NONE']);
  });

  it('rejects a whole commit with an old epoch if one partition was not owned then (OFF-C5)', () => {
    expect(errorsOf(LIVE, commitOf({ in: [0, 1] }, byA(2)))).to.deep.equal([
      'STALE_MEMBER_EPOCH',
      'STALE_MEMBER_EPOCH',
    ]);
    for (const topic of ['other', 'app-agg-changelog']) {
      expect(errorsOf(LIVE, commitOf({ in: [0], [topic]: [0] }, byA(4)))).to.deep.equal([
        'STALE_MEMBER_EPOCH',
        'STALE_MEMBER_EPOCH',
      ]);
    }
    expect(decideCommit(LIVE, commitOf({ in: [0, 1] }, byA(2)), CONTEXT).records).to.deep.equal([]);
  });

  it('reports unknown partitions and excludes them from the epoch check (OFF-C5)', () => {
    expect(errorsOf(LIVE, commitOf({ in: [0, 9], nowhere: [0] }, byA(4)))).to.deep.equal([
      'NONE',
      'UNKNOWN_TOPIC_OR_PARTITION',
      'UNKNOWN_TOPIC_OR_PARTITION',
    ]);
    expect(errorsOf(LIVE, commitOf({ nowhere: [0] }, byA(99)))).to.deep.equal([
      'UNKNOWN_TOPIC_OR_PARTITION',
    ]);
    expect(errorsOf(LIVE, commitOf({ in: [0, 4, -1] }, byA(99)))).to.deep.equal([
      'STALE_MEMBER_EPOCH',
      'UNKNOWN_TOPIC_OR_PARTITION',
      'UNKNOWN_TOPIC_OR_PARTITION',
    ]);
  });

  it('accepts any earlier epoch after a static member rejoins (OFF-C6)', () => {
    const rejoined = entryOf(
      groupRecords({
        A: {
          instanceId: 'i',
          memberEpoch: 5,
          assigned: {
            active: [{ subtopologyId: '0', partitions: [0], assignmentEpochs: [0] }],
            standby: [],
            warmup: [],
          },
        },
      }),
    );
    expect(errorsOf(rejoined, commitOf({ in: [0] }, byA(0)))).to.deep.equal(['NONE']);
  });

  it('rejects only the partition whose metadata is too long', () => {
    const metadatas = ['ö'.repeat(4096), 'm'.repeat(4097), ''];
    const request = {
      ...commitOf({}, byA(5)),
      topics: [
        {
          name: 'in',
          topicId: UNKNOWN_TOPIC_ID,
          partitions: metadatas.map((metadata, partition) => ({
            partition,
            offset: 1n,
            leaderEpoch: -1,
            metadata,
          })),
        },
      ],
    };
    expect(errorsOf(LIVE, request)).to.deep.equal(['NONE', 'OFFSET_METADATA_TOO_LARGE', 'NONE']);
    expect(decideCommit(LIVE, request, CONTEXT).records.map((record) => record.type)).to.deep.equal(
      ['offsetCommit', 'offsetCommit'],
    );
  });

  it('chooses the error for an unknown group by API version', () => {
    for (const entry of [undefined, entryOf([])]) {
      expect(errorsOf(entry, commitOf({ in: [0] }, byA(4)))).to.deep.equal(['GROUP_ID_NOT_FOUND']);
      expect(errorsOf(entry, commitOf({ in: [0] }, byA(4, { apiVersion: 8 })))).to.deep.equal([
        'ILLEGAL_GENERATION',
      ]);
      expect(errorsOf(entry, commitOf({ in: [0] }))).to.deep.equal(['NONE']);
    }
  });

  it('accepts only admin commits for a simple group', () => {
    expect(errorsOf(SIMPLE, commitOf({ in: [0] }, byA(4)))).to.deep.equal(['UNKNOWN_MEMBER_ID']);
    expect(errorsOf(SIMPLE, commitOf({ in: [0] }))).to.deep.equal(['NONE']);
  });

  it('validates transactional commits, using ILLEGAL_GENERATION below version 6 (OFF-C2)', () => {
    const inTransaction = (overrides: Partial<CommitRequest>) =>
      commitOf({ in: [1] }, { transactional: true, apiVersion: 6, ...overrides });
    const error = (entry: GroupEntry | undefined, overrides: Partial<CommitRequest>) =>
      errorsOf(entry, inTransaction(overrides))[0];
    expect(error(LIVE, {}), 'no member').to.equal('NONE');
    expect(error(LIVE, { instanceId: 'i' }), 'an instance').to.equal('UNKNOWN_MEMBER_ID');
    expect(error(LIVE, { memberEpoch: 5 }), 'an epoch').to.equal('UNKNOWN_MEMBER_ID');
    expect(error(LIVE, byA(5, { apiVersion: 3 }))).to.equal('NONE');
    expect(error(LIVE, byA(9))).to.equal('STALE_MEMBER_EPOCH');
    expect(error(LIVE, byA(9, { apiVersion: 5 }))).to.equal('ILLEGAL_GENERATION');
    expect(error(LIVE, byA(3, { apiVersion: 5 }))).to.equal('ILLEGAL_GENERATION');
    expect(error(LIVE, byA(4))).to.equal('NONE');
    expect(error(LIVE, { memberId: 'Z', memberEpoch: 2, apiVersion: 4 })).to.equal(
      'UNKNOWN_MEMBER_ID',
    );
    expect(error(undefined, byA(4))).to.equal('GROUP_ID_NOT_FOUND');
    expect(error(undefined, byA(4, { apiVersion: 5 }))).to.equal('ILLEGAL_GENERATION');
    expect(error(undefined, {})).to.equal('NONE');
  });

  it('stores only the accepted offsets, unchanged', () => {
    const topicId = topicIdOf('in');
    const request: CommitRequest = {
      ...commitOf({}, byA(5)),
      topics: [
        {
          name: 'in',
          topicId,
          partitions: [
            { partition: 0, offset: 2n ** 63n - 1n, leaderEpoch: 4, metadata: 'größe' },
            { partition: 9, offset: 1n, leaderEpoch: -1, metadata: '' },
            { partition: 1, offset: -5n, leaderEpoch: -1, metadata: '' },
          ],
        },
      ],
    };
    const decision = decideCommit(LIVE, request, CONTEXT);
    const stored = { commitTimestampMs: 5_000, expireTimestampMs: -1, topicId };
    expect(decision.records).to.deep.equal([
      offsetRecord('in', 0, {
        ...stored,
        offset: 2n ** 63n - 1n,
        leaderEpoch: 4,
        metadata: 'größe',
      }),
      offsetRecord('in', 1, { ...stored, offset: -5n, leaderEpoch: -1, metadata: '' }),
    ]);
    expect(decision.transient).to.equal(LIVE.transient);
    expect(decision.effects).to.deep.equal([]);
  });
});

describe('decideCommit() with an explicit retention time', () => {
  const request: CommitRequest = commitOf({ in: [0] }, byA(5, { retentionMs: 400 }));

  it('stores the expiry timestamp in a record that survives encoding', () => {
    const [record] = decideCommit(LIVE, request, CONTEXT).records;
    expect(record).to.deep.include({ type: 'offsetCommit', groupId: GROUP, topic: 'in' });
    expect(record).to.have.nested.property('value.expireTimestampMs', CONTEXT.nowMs + 400);
    if (record === undefined) return;
    const { key, value } = encodeRecord(record);
    expect(decodeRecord(key, value)).to.deep.equal(record);
  });

  it('caps the expiry timestamp at the largest safe integer', () => {
    const unlimited = { ...request, retentionMs: Number.MAX_SAFE_INTEGER };
    expect(decideCommit(LIVE, unlimited, CONTEXT).records[0]).to.have.nested.property(
      'value.expireTimestampMs',
      Number.MAX_SAFE_INTEGER,
    );
  });
});
