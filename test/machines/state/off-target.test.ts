import { expect } from 'chai';
import { emptyGroupEntry, newMember } from '../../../machines/model/empty.ts';
import type { Group } from '../../../machines/model/group.ts';
import { countTasks, withEpoch } from '../../../machines/model/task-list.ts';
import { apply } from '../../../machines/state/apply.ts';
import { assignmentOf } from '../../../machines/state/member-fields.ts';
import type { GroupRecord } from '../../../machines/state/records.ts';
import { fc } from '../../support/fast-check.ts';
import { readRoles, writeRoles } from '../../support/warmup/refiner.ts';

const roles = fc.constantFrom(
  '[]|[]|[]',
  '0:[0]|[]|[]',
  '0:[1]|[]|[]',
  '[]|0:[0]|[]',
  '[]|[]|0:[0]',
);
const step = fc.record({
  memberId: fc.constantFrom('A', 'B', 'C', 'D'),
  /** Undefined removes the member or the target. */
  assignedTasks: fc.option(roles, { nil: undefined }),
  target: fc.option(roles, { nil: undefined }),
});
type Step = typeof step extends fc.Arbitrary<infer T> ? T : never;

function recordsOf({ memberId, assignedTasks, target }: Step): readonly GroupRecord[] {
  const groupId = 'G';
  const { active, standby, warmup } = readRoles(assignedTasks);
  const member = {
    ...newMember(memberId),
    assigned: { active: withEpoch(active, 1), standby, warmup },
  };
  const targetRecord: GroupRecord = {
    type: 'targetMember',
    groupId,
    memberId,
    value: target === undefined ? null : readRoles(target),
  };
  if (assignedTasks !== undefined) {
    return [
      targetRecord,
      { type: 'currentAssignment', groupId, memberId, value: assignmentOf(member) },
    ];
  }
  // Remove the member, then write its target: on replay a target can precede its member.
  return [
    { type: 'targetMember', groupId, memberId, value: null },
    { type: 'currentAssignment', groupId, memberId, value: null },
    { type: 'memberMetadata', groupId, memberId, value: null },
    targetRecord,
  ];
}

/** A naive reference implementation that compares the tasks as text. */
function offTargetOf({ members, targets }: Group): readonly string[] {
  return [...members.keys()].filter((memberId) => {
    const assigned = members.get(memberId)?.assigned ?? readRoles();
    return writeRoles(assigned) !== writeRoles(targets.get(memberId) ?? readRoles());
  });
}

function targetTasksOf({ members, targets }: Group): number {
  return [...members.keys()].reduce(
    (sum, memberId) => sum + countTasks(targets.get(memberId)?.active ?? []),
    0,
  );
}

describe('members off target', () => {
  it('match a full recomputation after every record (WU-2)', async () => {
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 24 }), (steps) => {
        let entry = emptyGroupEntry('G');
        for (const record of steps.flatMap(recordsOf)) {
          entry = apply(entry, record);
          const { group } = entry;
          if (group === undefined) continue;
          expect([...group.offTarget.keys()].sort()).to.deep.equal([...offTargetOf(group)].sort());
          expect(group.targetTaskCount).to.equal(targetTasksOf(group));
        }
      }),
    );
  });
});
