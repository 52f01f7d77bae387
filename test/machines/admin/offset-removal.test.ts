import { expect } from 'chai';
import {
  decideExpiry,
  decideOffsetDelete,
  decideTopicsDeleted,
  validateOffsetDelete,
} from '../../../machines/admin/offsets.ts';
import type { GroupEntry } from '../../../machines/model/group.ts';
import { UNKNOWN_TOPIC_ID } from '../../../machines/model/topics.ts';
import { apply } from '../../../machines/state/apply.ts';
import { REPARTITIONED, topicIdOf, topicsOf } from '../../support/machines/topology-samples.ts';
import { IN, reads, UpdateFixture } from '../../support/machines/update-fixture.ts';
import {
  COORDINATOR,
  entryOf,
  GROUP,
  groupRecords,
  offsetRecord,
  offsetTombstone,
} from '../group-samples.ts';
import { CONTEXT, EMPTY, LIVE, SIMPLE, TOPICS, withOffsets } from './offset-samples.ts';

describe('validateOffsetDelete() and decideOffsetDelete()', () => {
  const topics = [
    { name: 'in', partitions: [0, 9] },
    { name: 'app-r-repartition', partitions: [0] },
    { name: 'app-agg-changelog', partitions: [0, 1] },
    { name: 'other', partitions: [0] },
    { name: 'nowhere', partitions: [0] },
  ];
  const request = { groupId: GROUP, topics };
  const errors = (entry: GroupEntry) =>
    validateOffsetDelete(entry, request, TOPICS).topics.flatMap((topic) =>
      topic.partitions.map((result) => `${topic.name}-${result.partition} ${result.error}`),
    );

  it('S45 treats a topic as subscribed only while the group has members (OFF-C8)', () => {
    const live = withOffsets(LIVE);
    expect(errors(live)).to.deep.equal([
      'in-0 GROUP_SUBSCRIBED_TO_TOPIC',
      'in-9 UNKNOWN_TOPIC_OR_PARTITION',
      'app-r-repartition-0 GROUP_SUBSCRIBED_TO_TOPIC',
      'app-agg-changelog-0 NONE',
      'app-agg-changelog-1 NONE',
      'other-0 NONE',
      'nowhere-0 UNKNOWN_TOPIC_OR_PARTITION',
    ]);
    expect(decideOffsetDelete(live, request, CONTEXT)).to.deep.equal({
      records: [offsetTombstone('app-agg-changelog', 0), offsetTombstone('other', 0)],
      transient: live.transient,
      reply: { kind: 'response', value: validateOffsetDelete(live, request, TOPICS) },
      effects: [],
      because: ['Offsets deleted on request: 2'],
    });
    const emptied = withOffsets(entryOf(groupRecords({}, { topology: REPARTITIONED })));
    expect(errors(emptied).filter((text) => text.endsWith(' NONE'))).to.have.length(5);
    expect(decideOffsetDelete(emptied, request, CONTEXT).records).to.deep.equal([
      offsetTombstone('in', 0),
      offsetTombstone('app-r-repartition', 0),
      offsetTombstone('app-agg-changelog', 0),
      offsetTombstone('other', 0),
    ]);
  });

  it('deletes and counts a repeated partition once', () => {
    const topic = { name: 'other', partitions: [0, 0] };
    const repeated = { groupId: GROUP, topics: [topic, topic] };
    expect(decideOffsetDelete(withOffsets(LIVE), repeated, CONTEXT)).to.deep.include({
      records: [offsetTombstone('other', 0)],
      because: ['Offsets deleted on request: 1'],
    });
  });

  it('distinguishes an unknown group from an empty group id', () => {
    expect(validateOffsetDelete(undefined, request, TOPICS)).to.deep.equal({
      error: 'GROUP_ID_NOT_FOUND',
      topics: [],
    });
    expect(validateOffsetDelete(undefined, { ...request, groupId: '' }, TOPICS)).to.deep.equal({
      error: 'INVALID_GROUP_ID',
      topics: [],
    });
    expect(validateOffsetDelete(SIMPLE, { ...request, topics: [] }, TOPICS)).to.deep.equal({
      error: 'NONE',
      topics: [],
    });
  });
});

describe('decideExpiry()', () => {
  const contextAt = (nowMs: number) => ({ nowMs, coordinator: COORDINATOR });

  it('S45 expires the offsets of an empty group, then deletes the group', () => {
    const empty = [
      offsetRecord('in', 0),
      offsetRecord('other', 0, { commitTimestampMs: 500 }),
    ].reduce(apply, EMPTY);
    expect(decideExpiry(empty, contextAt(999))).to.equal(undefined);
    const first = decideExpiry(empty, contextAt(1_000));
    expect(first).to.deep.equal({
      records: [offsetTombstone('in', 0)],
      transient: empty.transient,
      reply: { kind: 'response', value: 1 },
      effects: [],
      because: ['Offsets expired: 1'],
    });
    const later = (first?.records ?? []).reduce(apply, empty);
    const second = decideExpiry(later, contextAt(1_500));
    expect(second?.because).to.deep.equal([
      'Offsets expired: 1',
      'The group was deleted: it is empty and no offsets are left',
    ]);
    const deleted = (second?.records ?? []).reduce(apply, later);
    expect({ group: deleted.group, offsets: deleted.offsets.size }).to.deep.equal({
      group: undefined,
      offsets: 0,
    });
  });

  for (const [title, old, isStored, expired] of [
    ['names it', reads('in', 'in2'), true, ['other']],
    ['has a pattern', { ...IN, sourceTopicRegex: ['in2.*'] }, true, []],
    ['is not stored', reads('in', 'in2'), false, []],
  ] as const) {
    it(`keeps the offsets of a removed input while a stale member's topology ${title}`, () => {
      const fixture = new UpdateFixture(old);
      fixture.joinWith('C', 1, [IN]);
      if (!isStored) fixture.forgetOtherTopologies();
      const expiredTopics = () => {
        const { entry } = fixture.coordinator;
        const committed = ['in', 'in2', 'other']
          .map((topic) => ({ ...offsetRecord(topic, 0), groupId: entry.groupId }))
          .reduce(apply, entry);
        const records = decideExpiry(committed, contextAt(1_000))?.records ?? [];
        return records.map((record) => 'topic' in record && record.topic);
      };
      expect(expiredTopics()).to.deep.equal(expired);
      fixture.leave('A');
      expect(expiredTopics()).to.deep.equal(['in2', 'other']);
    });
  }

  it('agrees with OffsetDelete about an input that only a stale member reads', () => {
    const fixture = new UpdateFixture(reads('in', 'in2'));
    fixture.joinWith('C', 1, [IN]);
    const deletionError = () => {
      const { entry } = fixture.coordinator;
      const request = { groupId: entry.groupId, topics: [{ name: 'in2', partitions: [0] }] };
      return validateOffsetDelete(entry, request, topicsOf({ in2: 1 })).topics[0]?.partitions[0]
        ?.error;
    };
    expect(deletionError()).to.equal('GROUP_SUBSCRIBED_TO_TOPIC');
    fixture.leave('A');
    expect(deletionError()).to.equal('NONE');
  });

  it('S46 keeps the offsets of subscribed topics even if the group is not stable', () => {
    const members = { A: { memberEpoch: 2 } };
    const states = {
      Reconciling: withOffsets(entryOf(groupRecords(members, { topology: REPARTITIONED }))),
      NotReady: withOffsets(
        entryOf(groupRecords(members, { topology: REPARTITIONED, isReady: false })),
      ),
      Assigning: withOffsets(
        entryOf([
          ...groupRecords(members, { topology: REPARTITIONED }),
          {
            type: 'targetMetadata',
            groupId: GROUP,
            value: { assignmentEpoch: 2, assignmentTimestampMs: 0 },
          },
        ]),
      ),
    };
    for (const [state, entry] of Object.entries(states)) {
      expect(entry.group?.state).to.equal(state);
      expect(decideExpiry(entry, contextAt(2 ** 40))?.records).to.deep.equal([
        offsetTombstone('app-agg-changelog', 0),
        offsetTombstone('other', 0),
      ]);
    }
  });

  it("uses an offset's own expiry timestamp if it has one", () => {
    const entry = entryOf([
      offsetRecord('in', 0, { expireTimestampMs: 400 }),
      offsetRecord('in', 1, { expireTimestampMs: 4_000 }),
    ]);
    expect(decideExpiry(entry, contextAt(399))).to.equal(undefined);
    expect(decideExpiry(entry, contextAt(3_999))?.records).to.deep.equal([
      offsetTombstone('in', 0),
    ]);
    expect(decideExpiry(entry, contextAt(4_000))?.reply).to.deep.equal({
      kind: 'response',
      value: 2,
    });
  });

  it('deletes an empty group without offsets immediately and cancels its initial delay', () => {
    const delaying = { ...EMPTY, transient: { ...EMPTY.transient, inInitialDelay: true } };
    const decision = decideExpiry(delaying, contextAt(0));
    expect(decision?.effects).to.deep.equal([{ type: 'cancelInitialDelay' }]);
    expect(decision?.reply).to.deep.equal({ kind: 'response', value: 0 });
    expect(decision?.transient.inInitialDelay).to.equal(false);
    expect((decision?.records ?? []).reduce(apply, delaying).group).to.equal(undefined);
    expect(decideExpiry(entryOf([]), contextAt(0))).to.equal(undefined);
  });
});

describe('decideTopicsDeleted()', () => {
  it('deletes the offsets of a deleted topic unless their topic id differs', () => {
    const entry = entryOf([
      offsetRecord('in', 1, { topicId: topicIdOf('in') }),
      offsetRecord('in', 0, { topicId: UNKNOWN_TOPIC_ID }),
      offsetRecord('in', 2, { topicId: topicIdOf('another') }),
      offsetRecord('other', 0),
    ]);
    expect(decideTopicsDeleted(entry, new Map([['in', topicIdOf('in')]]))).to.deep.equal({
      records: [offsetTombstone('in', 0), offsetTombstone('in', 1)],
      transient: entry.transient,
      reply: { kind: 'response', value: 2 },
      effects: [],
      because: ['Offsets dropped with their topics: 2'],
    });
    expect(decideTopicsDeleted(entry, new Map([['x', UNKNOWN_TOPIC_ID]]))).to.equal(undefined);
  });
});
