import { expect } from 'chai';
import type { AssignmentMember } from '../../../machines/model/assignment.ts';
import { ASSIGNORS } from '../../../machines/model/assignors.ts';
import {
  applyResult,
  assignDirectly,
  assignmentMember as member,
  assignmentProblem as problem,
  tasks,
} from '../../support/assignors/assignment.ts';

const NOTHING = { active: [], standby: [] };
const subtopology = (subtopologyId: string, taskCount: number, stateful: boolean) => ({
  subtopologyId,
  taskCount,
  stateful,
});
const activeCount = ({ active }: Pick<AssignmentMember, 'active'>): number =>
  active.reduce((sum, { partitions }) => sum + partitions.length, 0);
const processMembers = (processId: string, members: number): AssignmentMember[] =>
  Array.from({ length: members }, (_, i) =>
    member(`${processId}-${String(i).padStart(2, '0')}`, { processId }),
  );

for (const assignor of ASSIGNORS) {
  describe(`${assignor} edge cases`, () => {
    const soloMember = (id: string, over: Partial<AssignmentMember> = {}) =>
      member(id, { processId: id.toUpperCase(), ...over });

    it('gives every member an empty list when there are no tasks', () => {
      const members = [soloMember('a'), soloMember('b')];
      const actual = assignDirectly(
        problem({ assignor, members, subtopologies: [subtopology('0', 0, true)] }),
      );
      expect(actual).to.deep.equal({ members: [NOTHING, NOTHING], unassigned: [] });
    });

    it('terminates when processes of different sizes fill up while in the skipped list', () => {
      const members = [
        ['m1', 'p3'],
        ['m2', 'p3'],
        ['m3', 'p3'],
        ['m4', 'p0'],
        ['m5', 'p1'],
        ['m6', 'p2'],
        ['m7', 'p0'],
        ['m8', 'p1'],
        ['m9', 'p0'],
      ].map(([id = '', processId = '']) =>
        member(id, {
          processId,
          ...(id === 'm6' && {
            taskOffsets: [{ subtopologyId: 'z', partition: 4, offset: 2n ** 53n }],
          }),
          ...(id === 'm9' && { active: tasks({ x: [0] }) }),
        }),
      );
      const subtopologies = [
        subtopology('1', 1, true),
        subtopology('x', 3, true),
        subtopology('z', 5, true),
      ];
      const actual = assignDirectly(problem({ assignor, members, subtopologies }));
      expect(actual.members.map(activeCount)).to.deep.equal(members.map(() => 1));
    });

    it('rejects a problem with tasks but no members', () => {
      const input = problem({ assignor, subtopologies: [subtopology('0', 1, true)] });
      expect(() => assignDirectly(input)).to.throw('{"status":"noProcess"}');
    });

    it('leaves unowned tasks unassigned when all members are stale', () => {
      const members = [soloMember('a', { active: tasks({ '0': [1] }), topologyEpoch: 0 })];
      const input = problem({ assignor, members, subtopologies: [subtopology('0', 2, true)] });
      expect(assignDirectly(input)).to.deep.equal({
        members: [{ active: tasks({ '0': [1] }), standby: [] }],
        unassigned: tasks({ '0': [0] }),
      });
    });

    it('lets stale members keep their share but gives them no new tasks', () => {
      const stale = soloMember('a', {
        active: tasks({ '0': [0] }),
        standby: tasks({ '0': [1] }),
        topologyEpoch: 0,
      });
      const input = problem({
        assignor,
        members: [stale, soloMember('b'), soloMember('c')],
        subtopologies: [subtopology('0', 6, true)],
        numStandbyReplicas: 1,
      });
      const [retained, ...eligible] = assignDirectly(input).members;
      expect(retained).to.deep.equal({
        active: tasks({ '0': [0] }),
        standby: tasks({ '0': [1] }),
      });
      expect(eligible.map(activeCount).sort()).to.deep.equal([2, 3]);
    });

    it('gives one task each when there are more members than tasks', () => {
      const input = problem({
        assignor,
        members: processMembers('A', 3).concat(processMembers('B', 3)),
        subtopologies: [subtopology('0', 2, true), subtopology('1', 2, false)],
      });
      const counts = assignDirectly(input).members.map(activeCount);
      expect(counts.sort()).to.deep.equal([0, 0, 1, 1, 1, 1]);
    });

    it('gives no standby in a group of one process (H5)', () => {
      const input = problem({
        assignor,
        members: processMembers('A', 2),
        subtopologies: [subtopology('0', 4, true)],
        numStandbyReplicas: 1,
      });
      for (const { standby } of assignDirectly(input).members) expect(standby).to.deep.equal([]);
    });

    it('puts a replica on every process, however small, when there are too few processes (H5)', () => {
      const input = problem({
        assignor,
        members: [...processMembers('A', 4), ...processMembers('B', 1)],
        subtopologies: [subtopology('0', 10, true)],
        numStandbyReplicas: 2,
      });
      const actual = assignDirectly(input).members;
      const replicas = actual.map(({ active, standby }) =>
        activeCount({ active: [...active, ...standby] }),
      );
      expect(replicas.at(-1)).to.equal(10);
      expect(replicas.reduce((a, b) => a + b, 0)).to.equal(20);
    });

    it('gives a process of 64 members 64 times the tasks of a process of one', () => {
      const input = problem({
        assignor,
        members: [...processMembers('A', 64), ...processMembers('B', 1)],
        subtopologies: [subtopology('0', 65 * 3, true)],
      });
      const counts = assignDirectly(input).members.map(activeCount);
      expect(new Set(counts)).to.deep.equal(new Set([3]));
    });

    it('ignores removed tasks and the state of tasks that became stateless', () => {
      const members = [
        soloMember('a', {
          active: tasks({ '0': [0, 9], gone: [0] }),
          standby: tasks({ '1': [0] }),
        }),
        soloMember('b', { taskOffsets: [{ subtopologyId: '1', partition: 0, offset: 5n }] }),
      ];
      const bare = [soloMember('a', { active: tasks({ '0': [0] }) }), soloMember('b')];
      const input = problem({
        assignor,
        members,
        subtopologies: [subtopology('0', 2, true), subtopology('1', 2, false)],
        numStandbyReplicas: 1,
      });
      expect(assignDirectly(input)).to.deep.equal(assignDirectly({ ...input, members: bare }));
    });

    it('places tasks of grown and of new subtopologies', () => {
      const input = problem({
        assignor,
        members: [soloMember('a'), soloMember('b')],
        subtopologies: [subtopology('0', 2, true)],
      });
      const grown = {
        ...applyResult(input, assignDirectly(input)),
        subtopologies: [subtopology('0', 4, true), subtopology('1', 2, false)],
      };
      expect(assignDirectly(grown).members.map(activeCount)).to.deep.equal([3, 3]);
    });
  });
}
