import { expect } from 'chai';
import type { AssignmentProblem, AssignmentResult } from '../../../machines/model/assignment.ts';
import { ASSIGNORS } from '../../../machines/model/assignors.ts';
import type { TaskList, TaskOffset } from '../../../machines/model/tasks.ts';
import {
  applyResult,
  assignDirectly,
  assignmentMember as member,
  assignmentProblem as problem,
  tasks,
} from '../../support/assignors/assignment.ts';

const size = (list: TaskList): number =>
  list.reduce((sum, { partitions }) => sum + partitions.length, 0);

/** Creates the members of a process. Their ids start with the process id. */
function processOf(processId: string, members: number) {
  return Array.from({ length: members }, (_, i) => member(`${processId}-${i}`, { processId }));
}

/** Returns the problem after applying one assignment and then the given changes. */
function afterAssignment(
  from: AssignmentProblem,
  change: Partial<AssignmentProblem> = {},
): AssignmentProblem {
  return { ...applyResult(from, assignDirectly(from)), ...change };
}

function activesPer(of: 'member' | 'process', from: AssignmentProblem, result: AssignmentResult) {
  const counts = new Map<string, number>();
  from.members.forEach(({ memberId, processId }, i) => {
    const key = of === 'member' ? memberId : processId;
    counts.set(key, (counts.get(key) ?? 0) + size(result.members[i]?.active ?? []));
  });
  return [...counts.values()];
}

/** Counts the active tasks taken from members that are still in the group. */
function activesMoved(from: AssignmentProblem, result: AssignmentResult): number {
  return from.members.reduce((moved, { active }, i) => {
    const now = new Set(names(result.members[i]?.active ?? []));
    return moved + names(active).filter((task) => !now.has(task)).length;
  }, 0);
}

function names(list: TaskList): string[] {
  return list.flatMap(({ subtopologyId, partitions }) =>
    partitions.map((partition) => `${subtopologyId}_${partition}`),
  );
}

const reports = (...partitions: readonly number[]): TaskOffset[] =>
  partitions.map((partition) => ({ subtopologyId: '0', partition, offset: 1_000n }));

for (const assignor of ASSIGNORS) {
  describe(`${assignor} placement scenarios`, () => {
    const stateful = (taskCount: number) => [{ subtopologyId: '0', taskCount, stateful: true }];

    it('S11 converges in one run after a scale-out', () => {
      const members = processOf('P1', 10);
      const before = afterAssignment(problem({ assignor, subtopologies: stateful(450), members }));
      const grown = { ...before, members: [...before.members, ...processOf('P2', 10)] };
      const result = assignDirectly(grown);
      expect(new Set(activesPer('member', grown, result))).to.deep.equal(new Set([22, 23]));
      const perProcess = activesPer('process', grown, result);
      for (const count of perProcess) expect(count).to.be.within(220, 230);
      if (assignor !== 'sticky') expect(perProcess).to.deep.equal([225, 225]);
      else expect(activesMoved(grown, result)).to.equal(220);
      let after = applyResult(grown, result);
      for (const numStandbyReplicas of [1, 0, 0]) {
        after = { ...after, numStandbyReplicas };
        const again = assignDirectly(after);
        expect(again.members.map(({ active }) => active)).to.deep.equal(
          result.members.map(({ active }) => active),
        );
        after = applyResult(after, again);
      }
    });

    it('S11 converges in one run with 9 tasks on two processes', () => {
      const members = [...processOf('P1', 2), ...processOf('P2', 2)];
      const input = problem({ assignor, subtopologies: stateful(9), members });
      const result = assignDirectly(input);
      expect(activesPer('process', input, result).sort()).to.deep.equal([4, 5]);
      expect(activesPer('member', input, result).sort()).to.deep.equal([2, 2, 2, 3]);
      expect(assignDirectly(applyResult(input, result))).to.deep.equal(result);
    });

    it('S13 balances stateful and stateless tasks separately', () => {
      const subtopologies = [
        { subtopologyId: '0', taskCount: 4, stateful: false },
        { subtopologyId: '1', taskCount: 4, stateful: true },
      ];
      const counts = (processes: readonly string[]) => {
        const members = processes.flatMap((processId) => processOf(processId, 1));
        return assignDirectly(problem({ assignor, subtopologies, members })).members.map(
          ({ active }) =>
            ['0', '1'].map((id) => size(active.filter((entry) => entry.subtopologyId === id))),
        );
      };
      expect(counts(['A', 'B'])).to.deep.equal([
        [2, 2],
        [2, 2],
      ]);
      for (const perKind of counts(['A', 'B', 'C'])) {
        for (const count of perKind) expect(count).to.be.within(1, 2);
      }
    });

    if (assignor === 'balanced') return;

    it('S12 returns tasks to the processes that have their state after a full restart', () => {
      const members = [
        member('x', { processId: 'P2', taskOffsets: reports(2, 3) }),
        member('y', { processId: 'P1', taskOffsets: reports(0, 1) }),
      ];
      const input = problem({ assignor, subtopologies: stateful(4), members });
      expect(assignDirectly(input).members.map(({ active }) => active)).to.deep.equal([
        tasks({ '0': [2, 3] }),
        tasks({ '0': [0, 1] }),
      ]);
      const third = { ...input, members: [...members, member('z', { processId: 'P3' })] };
      const taken = assignDirectly(third).members.map(({ active }) => names(active));
      for (const [holder, partitions] of [
        [0, ['0_2', '0_3']],
        [1, ['0_0', '0_1']],
      ] as const) {
        expect(partitions).to.include.members(taken[holder] ?? []);
        expect(taken[holder]?.length).to.be.at.least(1);
      }
    });

    it('S14 scales with the fewest moves and no extra replicas', () => {
      let current = problem({ assignor, subtopologies: stateful(6), members: processOf('A', 1) });
      const moves: number[] = [];
      for (const processes of [['A'], ['A', 'B'], ['A', 'B', 'C'], ['A', 'B'], ['A']]) {
        const members = processes.map(
          (processId) =>
            current.members.find((m) => m.processId === processId) ??
            member(`${processId}-0`, { processId }),
        );
        current = { ...current, members };
        const result = assignDirectly(current);
        moves.push(activesMoved(current, result));
        for (const { standby } of result.members) expect(standby).to.deep.equal([]);
        current = applyResult(current, result);
      }
      expect(moves).to.deep.equal([0, 3, 2, 0, 0]);
    });

    it('S14 returns its replicas to a process after a quick restart', () => {
      const members = ['A', 'B', 'C'].flatMap((processId) => processOf(processId, 1));
      const input = problem({
        assignor,
        subtopologies: stateful(6),
        members,
        numStandbyReplicas: 1,
      });
      const before = afterAssignment(input);
      const [departed, ...staying] = before.members;
      const current = [...(departed?.active ?? []), ...(departed?.standby ?? [])];
      const restarted = member('A-again', {
        processId: 'A',
        taskOffsets: current.flatMap(({ partitions }) => reports(...partitions)),
      });
      const result = assignDirectly({ ...before, members: [restarted, ...staying] });
      const after = [...(result.members[0]?.active ?? []), ...(result.members[0]?.standby ?? [])];
      expect(names(after).sort()).to.deep.equal(names(current).sort());
    });
  });
}
