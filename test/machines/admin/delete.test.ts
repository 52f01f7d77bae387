import { expect } from 'chai';
import { decideDelete } from '../../../machines/admin/delete.ts';
import { emptyGroupEntry } from '../../../machines/model/empty.ts';
import { ApiError } from '../../../machines/model/errors.ts';
import type { GroupEntry } from '../../../machines/model/group.ts';
import { apply } from '../../../machines/state/apply.ts';
import { fc } from '../../support/fast-check.ts';
import { entryOf, GROUP, groupRecords, offsetRecord, offsetTombstone } from '../group-samples.ts';

function apiErrorOf(entry: GroupEntry | undefined) {
  try {
    decideDelete(entry);
    return undefined;
  } catch (error) {
    if (!(error instanceof ApiError)) throw error;
    return { error: error.error, text: error.text };
  }
}

describe('decideDelete()', () => {
  it('S41 rejects the deletion of a group that has members (GS-4)', () => {
    const live = entryOf([...groupRecords({ A: {} }), offsetRecord('in', 0)]);
    expect(apiErrorOf(live)).to.deep.equal({ error: 'NON_EMPTY_GROUP', text: null });
    const notReady = entryOf(groupRecords({ A: {} }, { isReady: false }));
    expect(apiErrorOf(notReady)).to.deep.equal({ error: 'NON_EMPTY_GROUP', text: null });
  });

  it('S41 deletes an empty group together with its offsets', () => {
    const entry = entryOf([
      ...groupRecords(),
      offsetRecord('in', 1),
      offsetRecord('in', 0),
      offsetRecord('a', 0),
    ]);
    const emptied = {
      ...entry,
      transient: { ...entry.transient, incarnation: 4, inInitialDelay: true },
    };
    const decision = decideDelete(emptied);
    expect(decision).to.deep.equal({
      records: [
        offsetTombstone('a', 0),
        offsetTombstone('in', 0),
        offsetTombstone('in', 1),
        { type: 'targetMetadata', groupId: GROUP, value: null },
        { type: 'groupMetadata', groupId: GROUP, value: null },
        { type: 'topology', groupId: GROUP, value: null },
      ],
      transient: emptyGroupEntry(GROUP).transient,
      reply: { kind: 'response', value: undefined },
      effects: [{ type: 'cancelInitialDelay' }],
      because: ['The group was deleted on request; offsets deleted with it: 3'],
    });
    expect(apiErrorOf(decision.records.reduce(apply, emptied))).to.deep.equal({
      error: 'GROUP_ID_NOT_FOUND',
      text: null,
    });
  });

  it('deletes the offsets of a simple group', () => {
    const decision = decideDelete(entryOf([offsetRecord('in', 0)]));
    expect(decision.records).to.deep.equal([offsetTombstone('in', 0)]);
    expect(decision.effects).to.deep.equal([]);
  });

  it('returns GROUP_ID_NOT_FOUND for an unknown group', () => {
    for (const entry of [undefined, entryOf([])]) {
      expect(apiErrorOf(entry)).to.deep.equal({ error: 'GROUP_ID_NOT_FOUND', text: null });
    }
  });

  it('leaves a log that replays to an empty entry, for any offsets', async () => {
    const offsets = fc.uniqueArray(
      fc.record({ topic: fc.constantFrom('a', 'b', 'in'), partition: fc.nat({ max: 4 }) }),
      { selector: ({ topic, partition }) => `${topic} ${partition}` },
    );
    await fc.assert(
      fc.property(offsets, fc.boolean(), (committed, hasGroup) => {
        fc.pre(hasGroup || committed.length > 0);
        const before = [
          ...(hasGroup ? groupRecords() : []),
          ...committed.map(({ topic, partition }) => offsetRecord(topic, partition)),
        ];
        const { records } = decideDelete(entryOf(before));
        expect(entryOf([...before, ...records])).to.deep.equal(emptyGroupEntry(GROUP));
        // Compaction can remove the values and keep only the tombstones.
        expect(entryOf(records)).to.deep.equal(emptyGroupEntry(GROUP));
      }),
    );
  });
});
