import { expect } from 'chai';
import { decideConvertToClassic } from '../../../machines/migration/convert-to-classic.ts';
import { emptyGroupEntry } from '../../../machines/model/empty.ts';
import { ApiError } from '../../../machines/model/errors.ts';
import type { GroupEntry } from '../../../machines/model/group.ts';
import { apply } from '../../../machines/state/apply.ts';
import { entryOf, GROUP, groupRecords, offsetRecord } from '../group-samples.ts';

function errorOf(entry: GroupEntry | undefined): string | undefined {
  try {
    decideConvertToClassic(entry);
    return undefined;
  } catch (error) {
    if (!(error instanceof ApiError)) throw error;
    return error.error;
  }
}

describe('decideConvertToClassic()', () => {
  it('deletes an empty streams group and keeps its offsets (O-3)', () => {
    const offset = offsetRecord('in', 0);
    const entry = entryOf([...groupRecords(), offset]);
    const left = {
      ...entry,
      transient: { ...entry.transient, incarnation: 4, inInitialDelay: true },
    };
    const decision = decideConvertToClassic(left);
    expect(decision).to.deep.equal({
      records: [
        { type: 'targetMetadata', groupId: GROUP, value: null },
        { type: 'groupMetadata', groupId: GROUP, value: null },
        { type: 'topology', groupId: GROUP, value: null },
      ],
      transient: emptyGroupEntry(GROUP).transient,
      reply: { kind: 'response', value: undefined },
      effects: [{ type: 'cancelInitialDelay' }],
      because: ['Converted to a classic group: the topology was deleted and the offsets were kept'],
    });
    const after = decision.records.reduce(apply, entry);
    expect({ ...after, transient: decision.transient }).to.deep.equal(entryOf([offset]));
  });

  it('rejects a group with members (MEM-2)', () => {
    expect(errorOf(entryOf(groupRecords({ A: {} })))).to.equal('INCONSISTENT_GROUP_PROTOCOL');
    const notReady = entryOf(groupRecords({ A: {} }, { isReady: false }));
    expect(errorOf(notReady)).to.equal('INCONSISTENT_GROUP_PROTOCOL');
  });

  it('returns GROUP_ID_NOT_FOUND if there is no streams group', () => {
    for (const entry of [undefined, entryOf([]), entryOf([offsetRecord('in', 0)])]) {
      expect(errorOf(entry)).to.equal('GROUP_ID_NOT_FOUND');
    }
  });
});
