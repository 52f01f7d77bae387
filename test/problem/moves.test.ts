import { expect } from 'chai';
import { forEachTask, taskKey } from '../../machines/model/task-list.ts';
import type { TaskList } from '../../machines/model/tasks.ts';
import { findMoves } from '../../src/problem/moves.ts';
import { type ProblemFile, taskListOf } from '../../src/problem/problem-file.ts';
import { parseProblemFile } from '../../src/problem/read-problem-file.ts';
import { assignDirectly, tasks } from '../support/assignors/assignment.ts';
import { forEachState } from '../support/assignors/assignment-scenario.ts';
import { stringifyProblem } from '../support/assignors/stringify-problem.ts';

const topology = [
  { id: '10', tasks: 2, stateful: true },
  { id: '2', tasks: 2, stateful: true },
];
const defaults = { reason: null, dropped: null, isUnderWay: false };
const member = (id: string, active: object, standby: object = {}) => ({
  id,
  process: id,
  active: active as Record<string, number[]>,
  standby: standby as Record<string, number[]>,
});

/** Builds a result that gives these tasks to members a, b and c, in that order. */
function resultOf(tasksOf: readonly { readonly active: TaskList; readonly standby: TaskList }[]) {
  return {
    memberIds: tasksOf.map((_, index) => 'abc'.charAt(index)),
    targets: tasksOf.map((member) => ({ ...member, warmup: [] })),
  };
}

describe('findMoves()', () => {
  it('lists the old and new owner of each moved task, in task order', () => {
    const file: ProblemFile = {
      cell: 'c',
      topology,
      members: [
        member('a', { '10': [0], '2': [0, 1] }),
        member('b', {}, { '10': [0], '2': [0] }),
        member('c', {}, { '2': [1] }),
      ],
    };
    const result = resultOf([
      { active: tasks({ '10': [0] }), standby: tasks({ '2': [0] }) },
      { active: tasks({ '2': [0] }), standby: tasks({ '10': [0] }) },
      { active: tasks({ '10': [1] }), standby: tasks({ '2': [1] }) },
    ]);
    const moves = findMoves(file, result);
    expect(moves.map(({ task, role, from, to }) => [task, role, from, to])).to.deep.equal([
      ['10_1', 'active', null, 'c'],
      ['2_0', 'active', 'a', 'b'],
      ['2_0', 'standby', 'b', 'a'],
      ['2_1', 'active', 'a', null],
    ]);
  });

  it('gives the reason for a dropped replica when it is known', () => {
    const file: ProblemFile = {
      cell: 'c',
      configs: { numStandbyReplicas: 1 },
      topology,
      members: [
        { ...member('a', { '10': [0, 1] }, { '2': [1] }), process: 'p' },
        member('b', { '10': [0], '2': [0, 1] }, { '10': [1] }),
        { ...member('c', {}, { '10': [0, 1], '2': [0] }), process: 'p' },
      ],
    };
    const result = resultOf([
      { active: tasks({ '10': [0] }), standby: [] },
      { active: tasks({ '2': [0] }), standby: tasks({ '10': [0, 1] }) },
      { active: [], standby: [] },
    ]);
    const dropped = findMoves(file, result).map((move) => [
      move.task,
      move.role,
      move.from,
      move.dropped,
    ]);
    expect(dropped).to.deep.equal([
      ['10_0', 'active', 'b', 'heldTwice'],
      ['10_0', 'standby', 'c', null],
      ['10_1', 'active', 'a', null],
      ['10_1', 'standby', 'c', 'enoughCopies'],
      ['2_0', 'standby', 'c', null],
      ['2_1', 'active', 'b', null],
      ['2_1', 'standby', 'a', null],
    ]);
  });

  it('distinguishes the reasons for dropping a standby', () => {
    const problemWith = (numStandbyReplicas: number, ...removed: string[]): ProblemFile => {
      const all = [
        { ...member('a', { '10': [0, 1] }), process: 'p' },
        { ...member('b', {}, { '10': [0] }), process: 'p' },
        member('c', {}, { '10': [1], '3': [0] }),
      ];
      return {
        cell: 'c',
        configs: { numStandbyReplicas },
        topology: [...topology, { id: '3', tasks: 1 }],
        members: all.filter(({ id }) => !removed.includes(id)),
        departed: all.filter(({ id }) => removed.includes(id)),
      };
    };
    const allActives = { active: tasks({ '10': [0, 1] }), standby: [] };
    const none = { active: [], standby: [] };
    const dropped = (file: ProblemFile) =>
      findMoves(file, resultOf([allActives, none, none])).map((move) => [
        move.task,
        move.from,
        move.dropped,
      ]);
    expect(dropped(problemWith(1, 'c'))).to.deep.equal([
      ['10_0', 'b', 'runsThere'],
      ['10_1', 'c', 'tooFewProcesses'],
      ['3_0', 'c', 'stateless'],
    ]);
    expect(dropped(problemWith(0))).to.deep.equal([
      ['10_0', 'b', 'runsThere'],
      ['10_1', 'c', 'enoughCopies'],
      ['3_0', 'c', 'stateless'],
    ]);
    // A process was available but the assignor did not use it, so the reason is unknown.
    expect(dropped(problemWith(1))[1]).to.deep.equal(['10_1', 'c', null]);
  });

  it('marks moves that the saved target assignment already includes', () => {
    const file: ProblemFile = {
      cell: 'c',
      topology,
      members: [
        member('a', { '10': [0] }),
        { ...member('b', {}), target: { active: { '10': [0, 1] }, standby: { '2': [0] } } },
      ],
    };
    const result = resultOf([
      { active: tasks({ '10': [1] }), standby: tasks({ '2': [0] }) },
      { active: tasks({ '10': [0], '2': [0] }), standby: [] },
    ]);
    const underWay = findMoves(file, result).map(({ task, to, isUnderWay }) => [
      task,
      to,
      isUnderWay,
    ]);
    expect(underWay).to.deep.equal([
      ['10_0', 'b', true],
      ['10_1', 'a', false],
      ['2_0', 'b', false],
      ['2_0', 'a', false],
    ]);
  });

  it('reports the moved and dropped tasks of departed members', () => {
    const file: ProblemFile = {
      cell: 'c',
      topology,
      members: [member('a', { '2': [0] }), member('b', {})],
      departed: [member('z', { '2': [0, 1] }, { '10': [0, 1] })],
    };
    const result = resultOf([
      { active: tasks({ '2': [0] }), standby: tasks({ '10': [0] }) },
      { active: tasks({ '2': [1] }), standby: [] },
    ]);
    expect(findMoves(file, result)).to.deep.equal([
      { task: '10_0', role: 'standby', from: 'z', hasLeft: true, to: 'a', ...defaults },
      {
        ...{ task: '10_1', role: 'standby', from: 'z', hasLeft: true, to: null },
        ...{ ...defaults, dropped: 'enoughCopies' },
      },
      {
        ...{ task: '2_0', role: 'active', from: 'z', hasLeft: true, to: null },
        ...{ ...defaults, dropped: 'heldTwice' },
      },
      { task: '2_1', role: 'active', from: 'z', hasLeft: true, to: 'b', ...defaults },
    ]);
  });

  it('returns moves that transform the current assignment into the result', () => {
    for (let seed = 0; seed < 60; seed++) {
      forEachState(seed, 'small', (scenario) => {
        const { problem } = scenario;
        const result = assignDirectly(problem);
        const file = parseProblemFile(stringifyProblem(problem));
        const targets = result.members.map((member) => ({ ...member, warmup: [] }));
        const memberIds = problem.members.map(({ memberId }) => memberId);
        const replicas = new Set(
          file.members.flatMap((member) => [
            ...replicaKeys(member.id, 'active', taskListOf(member.active)),
            ...replicaKeys(member.id, 'standby', taskListOf(member.standby)),
          ]),
        );
        for (const { task, role, from, to } of findMoves(file, { memberIds, targets })) {
          if (from !== null) replicas.delete(`${from} ${role} ${task}`);
          if (to !== null) replicas.add(`${to} ${role} ${task}`);
        }
        const expected = memberIds.flatMap((id, index) => [
          ...replicaKeys(id, 'active', result.members[index]?.active ?? []),
          ...replicaKeys(id, 'standby', result.members[index]?.standby ?? []),
        ]);
        expect([...replicas].sort()).to.deep.equal(expected.sort());
        return result;
      });
    }
  });
});

function replicaKeys(memberId: string, role: string, list: TaskList): string[] {
  const names: string[] = [];
  forEachTask(list, (subtopologyId, partition) => {
    names.push(`${memberId} ${role} ${taskKey(subtopologyId, partition)}`);
  });
  return names;
}
