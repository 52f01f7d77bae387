import { expect } from 'chai';
import { decideExpiry } from '../../../machines/admin/offsets.ts';
import { COORDINATOR, entryOf, groupRecords } from '../group-samples.ts';

describe('decideExpiry() for an empty group without local offsets', () => {
  const empty = entryOf(groupRecords({}));

  it('keeps the group if offsets are stored upstream', () => {
    expect(empty.group?.state).to.equal('Empty');
    const coordinator = { ...COORDINATOR, offsetsStoredUpstream: true };
    expect(decideExpiry(empty, { nowMs: 1, coordinator })).to.equal(undefined);
  });

  it('deletes the group if offsets are stored locally', () => {
    const because = decideExpiry(empty, { nowMs: 1, coordinator: COORDINATOR })?.because;
    expect(because).to.deep.equal(['The group was deleted: it is empty and no offsets are left']);
  });
});
