import { expect } from 'chai';
import type { AssignmentMember, AssignmentProblem } from '../../../machines/model/assignment.ts';
import type { TaskList, TaskOffset } from '../../../machines/model/tasks.ts';
import {
  applyResult,
  assignDirectly,
  assignmentMember as member,
  assignmentProblem as problem,
} from '../../support/assignors/assignment.ts';
import {
  countActives,
  excessStatefulMoves,
  range,
  spread,
} from '../../support/assignors/assignment-measures.ts';

const PER_PROCESS = 3;
const ZONES = ['a', 'b', 'c', 'd', 'e'];
const SUBTOPOLOGIES = ['0', '1', '2', '3'].map((subtopologyId, s) => ({
  subtopologyId,
  taskCount: 30,
  stateful: s % 2 === 0,
}));

/** Creates the two processes of a zone, with new member ids per generation. */
function processOf(
  zone: string,
  generation: number,
  disk: readonly TaskOffset[],
): AssignmentMember[] {
  return ['1', '2'].flatMap((number) =>
    Array.from({ length: PER_PROCESS }, (_, i) =>
      member(`${zone}${number}-${i}-life-${generation}`, {
        processId: `${zone}${number}`,
        clientTags: [{ key: 'zone', value: zone }],
        // The first member reports the offsets for the whole process.
        taskOffsets: i === 0 ? disk.filter((_, index) => index % 2 === Number(number) - 1) : [],
      }),
    ),
  );
}

const statefulTasks = (list: TaskList): string[] =>
  list.flatMap(({ subtopologyId, partitions }) =>
    Number(subtopologyId) % 2 === 0 ? partitions.map((p) => `${subtopologyId}_${p}`) : [],
  );

for (const assignor of ['sticky', 'highly_available'] as const) {
  describe(`a rolling bounce under ${assignor} (Q1, Q9, Q11)`, () => {
    it('keeps a replica of every task, stays balanced and reuses state when zones restart', () => {
      let current = problem({
        assignor,
        subtopologies: SUBTOPOLOGIES,
        members: ZONES.flatMap((zone) => processOf(zone, 0, [])),
        numStandbyReplicas: 1,
        rackAwareAssignmentTags: ['zone'],
      });
      current = applyResult(current, assignDirectly(current));
      for (let wave = 1; wave <= 10; wave++) {
        const zone = ZONES[wave % ZONES.length] as string;
        const isLeaving = (m: AssignmentMember) => m.processId.startsWith(zone);
        const replicas = current.members
          .filter((m) => !isLeaving(m))
          .flatMap(({ active, standby }) => statefulTasks([...active, ...standby]));
        expect(new Set(replicas).size, `wave ${wave}: tasks with a surviving replica`).to.equal(60);
        const disk = current.members
          .filter(isLeaving)
          .flatMap(({ active, standby }) => statefulTasks([...active, ...standby]))
          .map((task): TaskOffset => {
            const [subtopologyId = '', partition] = task.split('_');
            return { subtopologyId, partition: Number(partition), offset: 1_000n };
          });
        current = { ...current, members: current.members.filter((m) => !isLeaving(m)) };
        current = applyResult(current, assignDirectly(current));

        const restarted = processOf(zone, wave, disk);
        current = { ...current, members: [...current.members, ...restarted] };
        const result = assignDirectly(current);
        expect(spread(countActives(current, result, true)), 'Q1').to.be.at.most(1);
        const known = new Set(disk.map((report) => `${report.subtopologyId}_${report.partition}`));
        const returned = current.members.flatMap((m, i) =>
          isLeaving(m) ? statefulTasks(result.members[i]?.active ?? []) : [],
        );
        const cold = returned.filter((task) => !known.has(task));
        expect(cold, `wave ${wave}: tasks that came back without their state`).to.deep.equal([]);
        current = applyResult(current, result);
      }
    });
  });
}

describe('a rolling bounce without tags (Q1, Q2, Q4a, Q7x, Q9)', () => {
  it('returns all on-disk tasks to restarted processes and builds no replicas elsewhere', () => {
    const subtopologies = range(0, 9).map((s) => ({
      subtopologyId: String(s),
      taskCount: 40,
      stateful: s % 2 === 0,
    }));
    const membersOf = (process: number, generation: number, disk: readonly string[] = []) =>
      range(0, 3).map((i) =>
        member(`p${process}-${i}-life-${generation}`, {
          processId: `p${process}`,
          taskOffsets: disk
            .filter((_, index) => index % 4 === i)
            .map((task) => {
              const [subtopologyId = '', partition] = task.split('_');
              return { subtopologyId, partition: Number(partition), offset: 1_000n };
            }),
        }),
      );
    let current = problem({
      subtopologies,
      members: range(0, 9).flatMap((process) => membersOf(process, 0)),
      numStandbyReplicas: 1,
    });
    current = applyResult(current, assignDirectly(current));
    for (let wave = 1; wave <= 5; wave++) {
      const leaving = [2 * wave - 2, 2 * wave - 1];
      const isLeaving = (m: AssignmentMember) => leaving.some((p) => m.processId === `p${p}`);
      const replicasOf = (m: AssignmentMember) => statefulTasks([...m.active, ...m.standby]);
      const disks = leaving.map((p) =>
        current.members.filter((m) => m.processId === `p${p}`).flatMap(replicasOf),
      );
      current = { ...current, members: current.members.filter((m) => !isLeaving(m)) };
      current = applyResult(current, assignDirectly(current));
      const restarted = leaving.flatMap((p, i) => membersOf(p, wave, disks[i]));
      current = { ...current, members: [...current.members, ...restarted] };
      const result = assignDirectly(current);
      const stable = applyResult(current, result);

      expect(spread(countActives(current, result, true)), 'Q1').to.equal(0);
      expect(spread(countActives(current, result, false)), 'Q2').to.equal(0);
      expect(excessStatefulMoves(current, result), 'Q7x').to.equal(0);
      const tasksOf = (group: AssignmentProblem, processId: string) =>
        new Set(group.members.filter((m) => m.processId === processId).flatMap(replicasOf));
      const actual = leaving.map((p, i) => {
        const tasks = tasksOf(stable, `p${p}`);
        return (disks[i] ?? []).filter((task) => tasks.has(task)).length;
      });
      expect(actual, `wave ${wave}: states reused per process`).to.deep.equal([SHARE, SHARE]);
      const built = range(0, 9)
        .filter((p) => !leaving.includes(p))
        .flatMap((p) => {
          const before = tasksOf(current, `p${p}`);
          return [...tasksOf(stable, `p${p}`)].filter((task) => !before.has(task));
        });
      expect(built, `wave ${wave}: built elsewhere`).to.deep.equal([]);
      current = stable;
    }
  });
});

/** Replicas per process: 200 stateful tasks with one standby each, on ten processes. */
const SHARE = 40;
