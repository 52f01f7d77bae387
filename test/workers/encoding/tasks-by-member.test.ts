import { expect } from 'chai';
import { type MemberTasks, NO_MEMBER_TASKS } from '../../../workers/encoding/member-tasks.ts';
import { previousNumbers, TasksByMember } from '../../../workers/encoding/tasks-by-member.ts';
import { fc } from '../../support/fast-check.ts';

describe('TasksByMember', () => {
  it('lists the tasks of each member after any sequence of patches', async () => {
    const change = fc.record({
      member: fc.nat({ max: 4 }),
      tasks: fc.uniqueArray(fc.nat({ max: 99 }), { maxLength: 60 }),
    });
    await fc.assert(
      fc.property(fc.array(change, { maxLength: 12 }), (changes) => {
        const lists = newLists(5);
        const members: MemberTasks[] = Array.from({ length: 5 }, () => NO_MEMBER_TASKS);
        for (const { member, tasks } of changes) {
          patch(lists, members, member, tasks);
          const expected = members.map(({ active }) => [...active].sort((a, b) => a - b));
          expect(
            members.map((_, m) => [...lists.tasks.subarray(lists.start[m], lists.start[m + 1])]),
          ).to.deep.equal(expected);
          expect([...lists.stateful]).to.deep.equal(
            expected.map((entry) => entry.filter(isEven).length),
          );
          expect(lists.tasks).to.have.length(expected.flat().length);
        }
      }),
    );
  });

  it('frees the memory of removed lists', () => {
    const many = Array.from({ length: 10_000 }, (_, task) => task);
    for (const method of ['rebuild', 'patch'] as const) {
      const lists = newLists(2);
      const members = [NO_MEMBER_TASKS, NO_MEMBER_TASKS];
      for (const tasks of [many, many.slice(1), many]) patch(lists, members, 0, tasks);
      expect(lists.bytes).to.be.above(80_000);
      for (let round = 0; round < 2; round++) {
        if (method === 'rebuild') lists.rebuild(2, () => {});
        else patch(lists, members, 0, []);
      }
      patch(lists, members, 0, []);
      expect(lists.bytes).to.be.below(1_000);
    }
  });
});

const isEven = (task: number) => task % 2 === 0;

/** Creates an empty list for each member. */
function newLists(memberCount: number): TasksByMember {
  const lists = new TasksByMember(({ active }) => active, isEven);
  lists.rebuild(memberCount, () => {});
  return lists;
}

/** Replaces the tasks of member `m`. */
function patch(lists: TasksByMember, members: MemberTasks[], m: number, tasks: readonly number[]) {
  const before = members[m] as MemberTasks;
  const after = { ...NO_MEMBER_TASKS, active: tasks };
  members[m] = after;
  const changes = [{ before, beforeNumber: m, after, afterNumber: m }];
  lists.patch(members.length, changes, previousNumbers(members.length, changes, undefined));
}
