import { expect } from 'chai';
import type { AssignmentProblem, AssignmentResult } from '../../../machines/model/assignment.ts';
import type { TaskList, TaskOffset } from '../../../machines/model/tasks.ts';
import {
  applyResult,
  assignDirectly,
  assignmentMember as member,
  assignmentProblem as problem,
  tasks,
} from '../../support/assignors/assignment.ts';
import { referenceHighlyAvailable } from '../../support/reference/highly-available.ts';
import { referenceSticky } from '../../support/reference/sticky.ts';

const PROCESSES = 8;
const PER_PROCESS = 4;
const TASKS = 160;

/** Creates a process with new member ids per generation. Its first member reports the disk. */
function processOf(number: number, generation: number, disk: readonly TaskOffset[] = []) {
  return Array.from({ length: PER_PROCESS }, (_, i) =>
    member(`p${number}-${i}-life-${generation}`, {
      processId: `p${number}`,
      taskOffsets: i === 0 ? disk : [],
    }),
  );
}

const namesOf = (list: TaskList): string[] =>
  list.flatMap(({ subtopologyId, partitions }) => partitions.map((p) => `${subtopologyId}_${p}`));

function offsets(byName: Readonly<Record<string, bigint>>): TaskOffset[] {
  return Object.entries(byName).map(([name, offset]) => {
    const [subtopologyId = '', partition] = name.split('_');
    return { subtopologyId, partition: Number(partition), offset };
  });
}

/** Maps each task to the process that holds it in the selected role. */
function processByTask(
  { members }: AssignmentProblem,
  rolesOf: (index: number) => TaskList,
): Map<string, string> {
  return new Map(
    members.flatMap(({ processId }, i) =>
      namesOf(rolesOf(i)).map((name): [string, string] => [name, processId]),
    ),
  );
}

/** Process p0 leaves, its tasks are reassigned, and it rejoins with its state on disk. */
function restartScenario(): {
  readonly before: AssignmentProblem;
  readonly disk: ReadonlySet<string>;
} {
  let current = problem({
    subtopologies: ['0', '1'].map((subtopologyId) => ({
      subtopologyId,
      taskCount: TASKS / 2,
      stateful: true,
    })),
    members: Array.from({ length: PROCESSES }, (_, p) => processOf(p, 0)).flat(),
    numStandbyReplicas: 1,
  });
  current = applyResult(current, assignDirectly(current));
  const leaving = current.members.filter((m) => m.processId === 'p0');
  const disk = leaving.flatMap((m) => [...namesOf(m.active), ...namesOf(m.standby)]);
  current = { ...current, members: current.members.filter((m) => m.processId !== 'p0') };
  current = applyResult(current, assignDirectly(current));
  const onDisk = offsets(Object.fromEntries(disk.map((name) => [name, 1_000n])));
  const members = [...current.members, ...processOf(0, 1, onDisk)];
  return { before: { ...current, members }, disk: new Set(disk) };
}

describe('a process that restarts with state on disk (Q9)', () => {
  it('receives a task from a sibling of the overloaded member if it has only that state', () => {
    // B has state only for 0_0, which a1 runs, but the overloaded member is a2.
    const before = problem({
      subtopologies: [{ subtopologyId: '0', taskCount: 3, stateful: true }],
      members: [
        member('a1', { processId: 'A', active: tasks({ 0: [0] }) }),
        member('a2', { processId: 'A', active: tasks({ 0: [1, 2] }) }),
        member('b1', {
          processId: 'B',
          taskOffsets: [{ subtopologyId: '0', partition: 0, offset: 7n }],
        }),
      ],
    });
    expect(assignDirectly(before).members.map(({ active }) => namesOf(active))).to.deep.equal([
      ['0_1'],
      ['0_2'],
      ['0_0'],
    ]);
    expect(assignDirectly(before)).to.deep.equal(referenceSticky(before));
  });

  it('receives a standby on a previously full member that has given one up (H3)', () => {
    const before = problem({
      assignor: 'highly_available',
      numStandbyReplicas: 1,
      subtopologies: [
        { subtopologyId: '0', taskCount: 9, stateful: true },
        { subtopologyId: '1', taskCount: 2, stateful: true },
      ],
      members: [
        member('a', {
          processId: 'P9',
          standby: tasks({ 0: [6] }),
          taskOffsets: offsets({ '0_8': 934n, '1_1': 615n }),
        }),
        member('b', { processId: 'P2' }),
        member('c', { active: tasks({ 0: [2, 4, 7] }) }),
        member('d', { processId: 'P4', taskOffsets: offsets({ '0_6': 668n, '1_1': 1n }) }),
        member('e', { processId: 'P3', active: tasks({ 0: [6] }) }),
        member('f', {
          processId: 'P9',
          standby: tasks({ 0: [7] }),
          warmup: tasks({ 0: [1] }),
          taskOffsets: offsets({ '0_0': 640n, '0_2': 673n }),
        }),
      ],
    });
    expect(assignDirectly(before)).to.deep.equal(referenceHighlyAvailable(before));
  });

  it('does not count a standby taken from a stale member as freed capacity', () => {
    const before = problem({
      numStandbyReplicas: 1,
      subtopologies: [{ subtopologyId: '0', taskCount: 4, stateful: true }],
      members: [
        member('a', {
          processId: 'A',
          active: tasks({ 0: [2] }),
          standby: tasks({ 0: [3] }),
          warmup: tasks({ 0: [0] }),
          taskOffsets: offsets({ '0_1': 7n }),
        }),
        member('b', { processId: 'A', active: tasks({ 0: [1] }), warmup: tasks({ 0: [2] }) }),
        member('c', {
          processId: 'B',
          topologyEpoch: 0,
          active: tasks({ 0: [0, 3] }),
          standby: tasks({ 0: [1] }),
          warmup: tasks({ 0: [2] }),
        }),
        member('d', { processId: 'C', taskOffsets: offsets({ '0_1': 2n, '0_2': 2n }) }),
      ],
    });
    expect(assignDirectly(before)).to.deep.equal(referenceSticky(before));
  });

  it('has local state for all its active tasks and as many standbys as possible', () => {
    const { before, disk } = restartScenario();
    const result: AssignmentResult = assignDirectly(before);
    const active = processByTask(before, (i) => result.members[i]?.active ?? []);
    const standby = processByTask(before, (i) => result.members[i]?.standby ?? []);
    const activeBefore = processByTask(before, (i) => before.members[i]?.active ?? []);
    const standbyBefore = processByTask(before, (i) => before.members[i]?.standby ?? []);

    const actives = [...active].filter(([, processId]) => processId === 'p0');
    expect(actives.length).to.equal(TASKS / PROCESSES);
    expect(actives.filter(([name]) => !disk.has(name))).to.deep.equal([]);

    // Moved tasks are excluded because their standbys stay with the previous owner. No process may
    // give up a standby that needs restoring while it keeps one that p0 has on disk.
    const unmoved = [...standby].filter(([name]) => active.get(name) === activeBefore.get(name));
    const movedWithoutState = unmoved.filter(
      ([name, processId]) =>
        processId !== standbyBefore.get(name) && !(processId === 'p0' && disk.has(name)),
    );
    const retainedDespiteDisk = unmoved.filter(
      ([name, processId]) => processId === standbyBefore.get(name) && disk.has(name),
    );
    const donors = new Set(movedWithoutState.map(([name]) => standbyBefore.get(name)));
    expect(retainedDespiteDisk.filter(([, processId]) => donors.has(processId))).to.deep.equal([]);
    const warm = [...standby].filter(([name, processId]) => processId === 'p0' && disk.has(name));
    expect(warm.length).to.equal(TASKS / PROCESSES);
    expect(result).to.deep.equal(referenceSticky(before));
  });
});
