import { expect } from 'chai';
import { assignSticky } from '../../../workers/assignors/sticky/sticky.ts';
import { BufferPool } from '../../../workers/buffer/buffer-pool.ts';
import type { Workspace } from '../../../workers/buffer/layout.ts';
import { encodeProblem } from '../../../workers/encoding/encode.ts';
import { findViolation } from '../../../workers/validation/validate.ts';
import { assignmentMember, assignmentProblem, tasks } from '../../support/assignors/assignment.ts';

/**
 * Corrupts a valid assignment and returns the violation found.
 *
 * There are six members, two per process. Tasks 0 to 5 are stateless and 6 to 11 stateful. Member m
 * has the active tasks m and 6 + m, and a standby of task 6 + (m + 2) % 6.
 */
function violationAfter(
  corrupt: (workspace: Workspace) => void,
  staleMember?: number,
): string | undefined {
  const members = ['a', 'b', 'c', 'd', 'e', 'f'].map((memberId, m) =>
    assignmentMember(memberId, {
      processId: `P${m >> 1}`,
      topologyEpoch: m === staleMember ? 0 : 1,
      active: tasks({ l: [m], s: [m] }),
      standby: tasks({ s: [(m + 2) % 6] }),
    }),
  );
  const subtopologies = [
    { subtopologyId: 'l', taskCount: 6, stateful: false },
    { subtopologyId: 's', taskCount: 6, stateful: true },
  ];
  const problem = assignmentProblem({ members, subtopologies, numStandbyReplicas: 1 });
  const { workspace } = encodeProblem(problem, new BufferPool());
  assignSticky(workspace);
  corrupt(workspace);
  return findViolation(workspace);
}

/** Overwrites the per-member active lists and updates `active` to match. */
function setActives(workspace: Workspace, lists: readonly (readonly number[])[]): void {
  workspace.activeTask.set(lists.flat());
  workspace.active.fill(-1);
  lists.forEach((list, m) => {
    workspace.activeStart[m + 1] = (workspace.activeStart[m] ?? 0) + list.length;
    for (const t of list) workspace.active[t] = m;
  });
}

/** Like {@link setActives}. The lists may hold more standbys than a task has slots. */
function setStandbys(workspace: Workspace, lists: readonly (readonly number[])[]): void {
  workspace.standbyTask.set(lists.flat());
  workspace.standby.fill(-1);
  lists.forEach((list, m) => {
    workspace.standbyStart[m + 1] = (workspace.standbyStart[m] ?? 0) + list.length;
    for (const t of list) workspace.standby[t] = m;
  });
}

const STANDBYS = [[8], [9], [10], [11], [6], [7]];

describe('findViolation()', () => {
  it('accepts a valid result', () => {
    expect(violationAfter(() => {})).to.equal(undefined);
    expect(violationAfter(() => {}, 3)).to.equal(undefined);
  });

  it('finds a task with no owner or two owners (H1)', () => {
    expect(
      violationAfter((workspace) =>
        setActives(workspace, [[0], [1, 7], [2, 8], [3, 9], [4, 10], [5, 11]]),
      ),
    ).to.equal('H1: task 6 has no active owner');
    expect(
      violationAfter((workspace) =>
        setActives(workspace, [
          [0, 6],
          [0, 7],
          [2, 8],
          [3, 9],
          [4, 10],
          [5, 11],
        ]),
      ),
    ).to.equal('H1: task 0 is active on both members 0 and 1');
    expect(
      violationAfter((workspace) => {
        workspace.active[3] = 0;
      }),
    ).to.equal('H1: task 3 has two different owners');
  });

  it('finds unknown tasks and invalid list offsets (H2)', () => {
    expect(
      violationAfter((workspace) =>
        setActives(workspace, [
          [0, 12],
          [1, 7],
          [2, 8],
          [3, 9],
          [4, 10],
          [5, 11],
        ]),
      ),
    ).to.equal('H2: active task 12 of member 0 is unknown or out of order');
    expect(
      violationAfter((workspace) => {
        workspace.activeStart[2] = 99;
      }),
    ).to.equal('H2: the active task list of member 1 ends at invalid offset 99');
    expect(
      violationAfter((workspace) => setStandbys(workspace, [[-1], ...STANDBYS.slice(1)])),
    ).to.equal('H2: standby task -1 of member 0 is unknown or out of order');
  });

  it('finds a task twice on a process (H3)', () => {
    // Task 7 is active on member 1, of the same process as member 0.
    expect(
      violationAfter((workspace) => setStandbys(workspace, [[7], [9], [10], [11], [6], [8]])),
    ).to.equal('H3: task 7 is assigned twice to process 0');
  });

  it('finds a standby of a stateless task (H4)', () => {
    expect(
      violationAfter((workspace) => setStandbys(workspace, [[2], ...STANDBYS.slice(1)])),
    ).to.equal('H4: stateless task 2 has a standby');
  });

  it('finds too few and too many standbys (H5)', () => {
    expect(
      violationAfter((workspace) => setStandbys(workspace, [[], ...STANDBYS.slice(1)])),
    ).to.equal('H5: task 8 has 0 standbys, expected 1');
    expect(
      violationAfter((workspace) => setStandbys(workspace, [[8], [9], [10], [11], [6], [8]])),
    ).to.equal('H5: task 8 has more than 1 standbys');
  });

  it('finds a member above its share of all or of stateful tasks (H7)', () => {
    expect(
      violationAfter((workspace) =>
        setActives(workspace, [[0, 1, 6], [7], [2, 8], [3, 9], [4, 10], [5, 11]]),
      ),
    ).to.equal('H7: member 0 has 3 active tasks, expected at most 2');
    expect(
      violationAfter((workspace) =>
        setActives(workspace, [
          [6, 7],
          [0, 1],
          [2, 8],
          [3, 9],
          [4, 10],
          [5, 11],
        ]),
      ),
    ).to.equal('H7: member 0 has 2 stateful active tasks, expected at most 1');
  });

  it('finds a new task on a stale member (ASG-11)', () => {
    expect(
      violationAfter(
        (workspace) =>
          setActives(workspace, [
            [1, 6],
            [0, 7],
            [2, 8],
            [3, 9],
            [4, 10],
            [5, 11],
          ]),
        0,
      ),
    ).to.equal('Stale topology: member 0 cannot receive new active task 1');
    expect(
      violationAfter((workspace) => setStandbys(workspace, [[9], [8], [10], [11], [6], [7]]), 0),
    ).to.equal('Stale topology: member 0 cannot receive new standby task 9');
  });

  it('finds per-member lists that differ from the per-task arrays', () => {
    expect(
      violationAfter((workspace) => {
        workspace.standby.set([4, 5, 0, 1, 2, 2], 6);
      }),
    ).to.equal('H2: the per-member task lists do not match the per-task assignment');
  });

  it('detects the corruption of any single value', () => {
    const ruleIds = new Set<string>();
    for (const name of RESULT) {
      violationAfter((workspace) => {
        const { length } = workspace[name];
        for (let i = 0; i < length; i++) {
          const right = workspace[name][i] as number;
          for (let wrong = -1; wrong <= 12; wrong++) {
            if (wrong === right || isUnused(workspace, name, i)) continue;
            workspace[name][i] = wrong;
            const violation = findViolation(workspace);
            expect(violation, `${name}[${i}] = ${wrong} instead of ${right}`).to.not.equal(
              undefined,
            );
            ruleIds.add(violation?.slice(0, 2) ?? '');
          }
          workspace[name][i] = right;
        }
        expect(findViolation(workspace)).to.equal(undefined);
      });
    }
    expect([...ruleIds].sort()).to.deep.equal(['H1', 'H2', 'H3', 'H4', 'H5']);
  });
});

const RESULT = [
  'active',
  'standby',
  'activeStart',
  'activeTask',
  'standbyStart',
  'standbyTask',
] as const;

/** The standby slots of stateless tasks and the tail of `standbyTask` are not in the result. */
function isUnused(workspace: Workspace, name: (typeof RESULT)[number], i: number): boolean {
  if (name === 'standby') return i < 6;
  return name === 'standbyTask' && i >= (workspace.standbyStart[6] as number);
}
