import { expect } from 'chai';
import type { AssignmentMember } from '../../../../machines/model/assignment.ts';
import type { TaskOffset } from '../../../../machines/model/tasks.ts';
import {
  assignDirectly,
  assignmentMember as member,
  assignmentProblem as problem,
  tasks,
} from '../../../support/assignors/assignment.ts';

const stateful = (taskCount: number) => ({ subtopologyId: '0', taskCount, stateful: true });
const reports = (...partitions: readonly number[]): TaskOffset[] =>
  partitions.map((partition) => ({ subtopologyId: '0', partition, offset: 9_000n }));

/** Formats each member's assignment as `member: actives | standbys`. */
function placements(
  members: readonly AssignmentMember[],
  taskCount: number,
  numStandbyReplicas = 0,
): string[] {
  const subtopologies = [stateful(taskCount)];
  const result = assignDirectly(problem({ members, subtopologies, numStandbyReplicas }));
  return members.map(({ memberId }, i) => {
    const { active = [], standby = [] } = result.members[i] ?? {};
    return `${memberId}: ${active[0]?.partitions ?? ''} | ${standby[0]?.partitions ?? ''}`;
  });
}

describe('assignSticky() state reuse (Q9)', () => {
  it('lets a standby stay although a less loaded member has the task on disk', () => {
    // Each member gets 2 of the 8 replicas, although c has state for every task.
    const members = [
      member('a', { processId: 'A', active: tasks({ '0': [0, 1] }), standby: tasks({ '0': [2] }) }),
      member('b', { processId: 'B', active: tasks({ '0': [2] }), standby: tasks({ '0': [0, 1] }) }),
      member('c', { processId: 'C', active: tasks({ '0': [3] }), taskOffsets: reports(0, 1, 2) }),
      member('d', { processId: 'D', standby: tasks({ '0': [3] }) }),
    ];
    expect(placements(members, 4, 1)).to.deep.equal([
      'a: 0 | 1',
      'b: 2 | 0',
      'c: 3 | 2',
      'd: 1 | 3',
    ]);
  });

  it('sheds the tasks whose state the receiver has', () => {
    // Member a must give up two of its four tasks, and c has the state of the first two.
    const members = [
      member('a', { processId: 'A', active: tasks({ '0': [0, 1, 2, 3] }) }),
      member('c', { processId: 'C', taskOffsets: reports(0, 1) }),
    ];
    expect(placements(members, 4)).to.deep.equal(['a: 2,3 | ', 'c: 0,1 | ']);
  });

  it('does not move tasks in a balanced group just to reuse state', () => {
    const members = [
      member('a', { processId: 'A', active: tasks({ '0': [0, 1] }) }),
      member('c', { processId: 'C', active: tasks({ '0': [2, 3] }), taskOffsets: reports(0, 1) }),
    ];
    expect(placements(members, 4)).to.deep.equal(['a: 0,1 | ', 'c: 2,3 | ']);
  });

  it('prefers a replica to state on disk when shedding tasks', () => {
    const members = [
      member('a', { processId: 'A', active: tasks({ '0': [0, 1, 2] }) }),
      member('b', { processId: 'B', standby: tasks({ '0': [2] }), taskOffsets: reports(0) }),
      member('c', { processId: 'C', taskOffsets: reports(1) }),
    ];
    expect(placements(members, 3)).to.deep.equal(['a: 0 | ', 'b: 2 | ', 'c: 1 | ']);
  });

  it('lets siblings share what one member of a process reports', () => {
    const members = [
      member('a1', { processId: 'A', taskOffsets: reports(0, 1, 2, 3) }),
      member('a2', { processId: 'A' }),
      member('b1', { processId: 'B' }),
      member('b2', { processId: 'B', taskOffsets: reports(4, 5, 6, 7) }),
    ];
    const actual = placements(members, 8);
    expect(actual).to.deep.equal(['a1: 0,1 | ', 'a2: 2,3 | ', 'b1: 6,7 | ', 'b2: 4,5 | ']);
  });

  it('prefers a caught-up replica to a less loaded one', () => {
    const ends = reports(5).map((original) => ({ ...original, offset: 9_100n }));
    const members = [
      member('a', {
        processId: 'A',
        active: tasks({ '0': [0] }),
        standby: tasks({ '0': [5] }),
        taskOffsets: reports(5),
        taskEndOffsets: ends,
      }),
      member('b', { processId: 'B', standby: tasks({ '0': [5] }) }),
    ];
    expect(placements(members, 6)[0]).to.match(/^a: .*5/);
  });
});

describe('computeRackLimits() (Q10)', () => {
  it('lets a small rack exceed the quota only if every task needs a replica there', () => {
    const zone = (value: string) => ({ clientTags: [{ key: 'zone', value }] });
    const members = ['a', 'b', 'c', 'd'].map((id, i) =>
      member(id, { processId: id.toUpperCase(), ...zone(i < 3 ? 'left' : 'right') }),
    );
    const input = problem({
      members,
      subtopologies: [stateful(12)],
      numStandbyReplicas: 1,
      rackAwareAssignmentTags: ['zone'],
    });
    const replicasOf = (rightMembers: readonly AssignmentMember[]) =>
      assignDirectly({ ...input, members: rightMembers }).members.map(
        ({ active, standby }) =>
          (active[0]?.partitions.length ?? 0) + (standby[0]?.partitions.length ?? 0),
      );
    expect(replicasOf(members)).to.deep.equal([4, 4, 4, 12]);
    const own = members.map((original, i) => ({ ...original, ...zone(`${i}`) }));
    expect(replicasOf(own)).to.deep.equal([6, 6, 6, 6]);
  });
});
