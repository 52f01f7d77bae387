import { expect } from 'chai';
import { emptyGroupEntry, newGroup } from '../../../machines/model/empty.ts';
import type { GroupEntry } from '../../../machines/model/group.ts';
import type { CurrentAssignment, MemberMetadata } from '../../../machines/model/member.ts';
import type { TasksByRole } from '../../../machines/model/tasks.ts';
import { apply } from '../../../machines/state/apply.ts';
import type { GroupRecord } from '../../../machines/state/records.ts';
import { groupTombstones } from '../../../machines/state/tombstones.ts';
import { topologyOf } from '../../support/machines/group-fixture.ts';
import { plainGroup, plainMap } from '../../support/machines/plain-group.ts';
import { readTasks } from '../../support/machines/task-notation.ts';

const groupId = 'g';
const metadata: MemberMetadata = {
  instanceId: null,
  rackId: null,
  clientId: 'c',
  clientHost: '/127.0.0.1',
  rebalanceTimeoutMs: 60_000,
  topologyEpoch: 0,
  processId: 'p1',
  userEndpoint: null,
  clientTags: [],
};
const nothing = { active: [], standby: [], warmup: [] };

function active(text: string, epoch: number): CurrentAssignment['assigned'] {
  const tasks = readTasks(text).map((entry) => ({
    ...entry,
    assignmentEpochs: entry.partitions.map(() => epoch),
  }));
  return { ...nothing, active: tasks };
}

function member(memberId: string, change: Partial<MemberMetadata> | null = {}): GroupRecord {
  const value = change === null ? null : { ...metadata, ...change };
  return { type: 'memberMetadata', groupId, memberId, value };
}
function current(memberId: string, change: Partial<CurrentAssignment> | null): GroupRecord {
  const value = {
    memberEpoch: 2,
    previousMemberEpoch: 1,
    state: 'stable' as const,
    assigned: nothing,
    pendingRevocation: nothing,
    ...change,
  };
  return { type: 'currentAssignment', groupId, memberId, value: change === null ? null : value };
}
function target(memberId: string, value: TasksByRole | null = nothing): GroupRecord {
  return { type: 'targetMember', groupId, memberId, value };
}
function targetEpoch(assignmentEpoch: number | null): GroupRecord {
  const value = assignmentEpoch === null ? null : { assignmentEpoch, assignmentTimestampMs: 5 };
  return { type: 'targetMetadata', groupId, value };
}
function group(groupEpoch: number | null): GroupRecord {
  const value = {
    groupEpoch: groupEpoch ?? 0,
    metadataHash: 7n,
    validatedTopologyEpoch: 0,
    lastAssignmentConfigs: [],
    storedDescriptionTopologyEpoch: -1,
    failedDescriptionTopologyEpoch: -1,
  };
  return { type: 'groupMetadata', groupId, value: groupEpoch === null ? null : value };
}
const topology: GroupRecord = { type: 'topology', groupId, value: topologyOf('S') };
const offset = (value: boolean): GroupRecord => ({
  type: 'offsetCommit',
  groupId,
  topic: 'in',
  partition: 1,
  value: value
    ? {
        offset: 5n,
        leaderEpoch: -1,
        metadata: '',
        commitTimestampMs: 1,
        expireTimestampMs: -1,
        topicId: '',
      }
    : null,
});

function fold(...records: readonly GroupRecord[]): GroupEntry {
  return records.reduce(apply, emptyGroupEntry(groupId));
}

const stableGroupRecords: readonly GroupRecord[] = [
  topology,
  group(2),
  member('A'),
  member('B', { processId: 'p2' }),
  target('A'),
  target('B'),
  targetEpoch(2),
  current('A', { assigned: active('0:[0]', 2) }),
  current('B', { assigned: active('0:[1]', 2) }),
];

describe('S34 Loading makes no assumption about the order of records', () => {
  it('ignores tombstones for unknown keys (LOG-1)', () => {
    const entry = fold(
      group(null),
      topology.type === 'topology' ? { ...topology, value: null } : topology,
      targetEpoch(null),
      target('A', null),
      member('A', null),
      current('A', null),
      offset(false),
    );
    expect(entry).to.deep.equal(emptyGroupEntry(groupId));
  });

  it('creates the group and the member from whichever record comes first (LOG-2)', () => {
    const forwards = fold(...stableGroupRecords);
    const backwards = fold(...stableGroupRecords.toReversed());
    expect(forwards.group?.state).to.equal('Stable');
    expect(plainGroup(backwards.group)).to.deep.equal(plainGroup(forwards.group));
  });

  it('keeps the offsets of an id that becomes a streams group', () => {
    const entry = fold(offset(true), ...stableGroupRecords);
    expect(plainMap(entry.offsets)).to.deep.equal(plainMap(fold(offset(true)).offsets));
    expect(entry.group?.members.size).to.equal(2);
    expect(fold(offset(true), offset(false)).offsets.size).to.equal(0);
  });

  it('deletes a group and can create a new one with the same id', () => {
    const entry = fold(...stableGroupRecords);
    const gone = groupTombstones(entry).reduce(apply, entry);
    expect(gone.group).to.equal(undefined);
    const again = apply(gone, member('C'));
    expect(plainGroup(again.group)).to.deep.equal(plainGroup(fold(member('C')).group));
  });
});

describe('apply()', () => {
  it('sets the fields of each record type and derives readiness (LOG-5)', () => {
    const summarize = (...records: readonly GroupRecord[]) => {
      const { group: set } = fold(...records);
      return {
        epochs: [set?.groupEpoch, set?.assignmentEpoch, set?.validatedTopologyEpoch],
        hash: set?.metadataHash,
        timestamp: set?.assignmentTimestampMs,
        topology: set?.topology?.epoch,
        members: [...(set?.members.keys() ?? [])],
        targets: [...(set?.targets.keys() ?? [])],
        state: set?.state,
      };
    };
    const fresh = summarize(member('A'));
    expect(fresh).to.deep.equal({
      epochs: [1, 1, -1],
      hash: 0n,
      timestamp: 0,
      topology: undefined,
      members: ['A'],
      targets: [],
      state: 'NotReady',
    });
    expect(summarize(member('A'), group(7))).to.deep.equal({
      ...fresh,
      epochs: [7, 1, 0],
      hash: 7n,
    });
    expect(summarize(member('A'), targetEpoch(4))).to.deep.equal({
      ...fresh,
      epochs: [1, 4, -1],
      timestamp: 5,
    });
    expect(summarize(member('A'), target('A'))).to.deep.equal({ ...fresh, targets: ['A'] });
    expect(summarize(member('A'), topology)).to.deep.equal({ ...fresh, topology: 0 });
    expect(summarize(member('A'), topology, group(7)).state).to.equal('Assigning');
  });

  it('leaves a member at epoch -1 without tasks after its assignment tombstone (LOG-3)', () => {
    const { group: after } = fold(...stableGroupRecords, current('A', null));
    const left = after?.members.get('A');
    expect([left?.memberEpoch, left?.previousMemberEpoch, left?.assigned]).to.deep.equal([
      -1,
      -1,
      nothing,
    ]);
    expect(after?.holders.active.has('0_0')).to.equal(false);
    expect(after?.holders.active.get('0_1')).to.equal('p2');
  });

  it('rejects out-of-order tombstones (LOG-3, LOG-4)', () => {
    const wrong: readonly (readonly GroupRecord[])[] = [
      [member('A', null)],
      [current('A', null), member('A', null)],
      [targetEpoch(null)],
      [group(null)],
    ];
    for (const records of wrong)
      expect(() => fold(...stableGroupRecords, ...records)).to.throw('Invariant');
  });

  it('lets the later of two claims win and never fails (LOG-7)', () => {
    const second = current('B', { assigned: active('0:[0-1]', 3) });
    const both = fold(...stableGroupRecords, second);
    expect(both.group?.holders.active.get('0_0')).to.equal('p2');
    // A releases a task that the index attributes to B, which changes nothing.
    const released = apply(both, current('A', {}));
    expect(released.group?.holders.active.get('0_0')).to.equal('p2');
  });

  it('updates the task holders when a member changes process', () => {
    const entry = fold(...stableGroupRecords, member('A', { processId: 'p9' }));
    expect(entry.group?.holders.active.get('0_0')).to.equal('p9');
  });

  it('counts tasks pending revocation as held', () => {
    const entry = fold(
      ...stableGroupRecords,
      current('A', { pendingRevocation: active('0:[0]', 2) }),
    );
    expect(entry.group?.holders.active.get('0_0')).to.equal('p1');
  });

  it('counts the members of a process that hold a replica', () => {
    const replica = { ...nothing, standby: readTasks('0:[3]') };
    const entry = fold(
      member('A'),
      member('B'),
      ...['A', 'B'].map((id) => current(id, { assigned: replica })),
    );
    expect(entry.group?.holders.standby.get('0_3')).to.deep.equal(new Map([['p1', 2]]));
    const less = apply(entry, current('A', {}));
    expect(less.group?.holders.standby.get('0_3')).to.deep.equal(new Map([['p1', 1]]));
    const none = apply(less, current('B', {}));
    expect(none.group?.holders.standby.size).to.equal(0);
  });

  it('keeps an instance id when its former holder is removed', () => {
    const entry = fold(member('A', { instanceId: 'i' }), member('B', { instanceId: 'i' }));
    expect(entry.group?.staticMembers.get('i')).to.equal('B');
    const gone = [current('A', null), member('A', null)].reduce(apply, entry);
    expect(gone.group?.staticMembers.get('i')).to.equal('B');
  });

  it('starts a group at group epoch 1 and assignment epoch 1', () => {
    const { groupEpoch, assignmentEpoch, validatedTopologyEpoch } = newGroup(groupId);
    expect([groupEpoch, assignmentEpoch, validatedTopologyEpoch]).to.deep.equal([1, 1, -1]);
  });
});

describe('groupTombstones()', () => {
  it('returns tombstones in the order that replay requires', () => {
    const tombstones = groupTombstones(fold(...stableGroupRecords)).map((record) =>
      'memberId' in record ? `${record.type} ${record.memberId}` : record.type,
    );
    expect(tombstones).to.deep.equal([
      'currentAssignment A',
      'currentAssignment B',
      'targetMember A',
      'targetMember B',
      'targetMetadata',
      'memberMetadata A',
      'memberMetadata B',
      'groupMetadata',
      'topology',
    ]);
  });
});
