import { expect } from 'chai';
import { requireMember } from '../../../machines/membership/find-member.ts';
import { emptyGroupEntry, newMember } from '../../../machines/model/empty.ts';
import { ApiError } from '../../../machines/model/errors.ts';
import type { Group } from '../../../machines/model/group.ts';
import { apply } from '../../../machines/state/apply.ts';
import { topologyOf } from '../../support/machines/group-fixture.ts';
import { SimulatedMember } from '../../support/machines/simulated-member.ts';

/** Builds a group from a map of member ids to instance ids. */
function groupOf(members: Readonly<Record<string, string | null>>): Group {
  const { memberId: _, ...member } = newMember('');
  const entry = Object.entries(members).reduce(
    (before, [memberId, instanceId]) =>
      apply(before, {
        type: 'memberMetadata',
        groupId: 'g',
        memberId,
        value: { ...member, instanceId },
      }),
    emptyGroupEntry('g'),
  );
  if (entry.group === undefined) throw new Error('no group');
  return entry.group;
}

describe('requireMember()', () => {
  const group = groupOf({ A: null, S: 'i' });
  const find = (memberId: string, instanceId: string | null): string => {
    const request = new SimulatedMember(memberId, 'p', topologyOf('S')).request('silent');
    try {
      return requireMember(group, { ...request, instanceId }).memberId;
    } catch (error) {
      if (!(error instanceof ApiError)) throw error;
      return error.error;
    }
  };

  it('looks up the member id if no instance id is sent (MEM-3, MEM-4, LEAVE-1)', () => {
    expect(find('A', null)).to.equal('A');
    expect(find('S', null)).to.equal('S');
    expect(find('X', null)).to.equal('UNKNOWN_MEMBER_ID');
  });

  it('requires the sender to hold the instance id that it sends (STAT-6, LEAVE-2)', () => {
    expect(find('S', 'i')).to.equal('S');
    expect(find('A', 'i')).to.equal('FENCED_INSTANCE_ID');
    expect(find('A', 'j')).to.equal('UNKNOWN_MEMBER_ID');
  });
});
