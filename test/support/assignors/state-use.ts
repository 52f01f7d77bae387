/** Judges how an assignment uses the state that processes have. Nothing here repeats an assignor's steps. */

import { isDeepStrictEqual } from 'node:util';
import { expect } from 'chai';
import type { AssignmentProblem, AssignmentResult } from '../../../machines/model/assignment.ts';
import { has, NOT_STARTED, offsetOf, type Task } from '../reference/common.ts';
import { ReferenceGroup } from '../reference/group.ts';
import { assignDirectly } from './assignment.ts';
import { sum } from './assignment-measures.ts';

type State = 'best' | 'older' | 'none';

function stateOf(group: ReferenceGroup, task: Task, processId: string | undefined): State {
  if (group.previousActive.get(task)?.processId === processId) return 'best';
  const candidates = group.candidates.get(task) ?? [];
  const own = candidates.find((member) => member.processId === processId);
  if (own === undefined) return 'none';
  if (has(own.warmup, task)) return 'best';
  const [best = 0n, offset = 0n] = [candidates[0] ?? own, own].map(({ taskOffsets }) => {
    const reported = offsetOf(taskOffsets, task) ?? -1n;
    return reported === NOT_STARTED ? 0n : reported;
  });
  return best - offset > group.problem.acceptableRecoveryLag ? 'older' : 'best';
}

/**
 * Counts the stateful active tasks without a copy and on an older one, and the running tasks that move.
 * `uneven` adds up how far the processes are from their shares, overall and in each subtopology.
 */
export function stateUseOf(problem: AssignmentProblem, { members }: AssignmentResult) {
  const group = new ReferenceGroup(problem);
  const use = { restored: 0, onOlderCopy: 0, moved: 0, uneven: 0 };
  const placed: { subtopologyId: string; processId: string }[] = [];
  for (const task of group.tasks) {
    const owner = problem.members[members.findIndex(({ active }) => has(active, task))];
    if (owner !== (group.previousActive.get(task) ?? owner)) use.moved++;
    const state = task.stateful && owner ? stateOf(group, task, owner.processId) : 'best';
    if (state === 'none') use.restored++;
    if (state === 'older') use.onOlderCopy++;
    if (task.stateful && owner && group.isEligible(owner))
      placed.push({ ...task, processId: owner.processId });
  }
  const eligible = group.members.filter((member) => group.isEligible(member));
  const subtopologies = Map.groupBy(placed, ({ subtopologyId }) => subtopologyId).values();
  for (const pool of problem.assignor === 'sticky' ? [placed] : [placed, ...subtopologies]) {
    for (const id of group.eligibleProcesses()) {
      const share = (pool.length * group.eligibleMembersOf(id).length) / eligible.length;
      const count = pool.filter(({ processId }) => processId === id).length;
      use.uneven += Math.floor(Math.abs(count - share));
    }
  }
  return use;
}

/**
 * The reference assignors have no revision. A result must therefore equal the reference's, or be better
 * in its use of state or its balance, without moving more running tasks.
 */
export function expectReferenceOrBetter(
  problem: AssignmentProblem,
  reference: (problem: AssignmentProblem) => AssignmentResult,
  label = '',
): void {
  const [result, expected] = [assignDirectly(problem), reference(problem)];
  if (isDeepStrictEqual(result, expected)) return;
  const [ours, theirs] = [stateUseOf(problem, result), stateUseOf(problem, expected)];
  const measures = ['restored', 'uneven', 'onOlderCopy'] as const;
  const deciding = measures.find((name) => ours[name] !== theirs[name]);
  if (!deciding || ours[deciding] > theirs[deciding]) expect(result, label).to.deep.equal(expected);
  expect(ours.moved, `moves, ${label}`).to.be.at.most(theirs.moved);
}

const BELOW_SHARE = -1_000_000;
const STATE_COSTS = { best: 0, older: 1, none: 1_000 };

/**
 * Returns the best use of state among all placements in which each process has its share, rounded up or
 * down, of the stateful tasks and, if `bySubtopology`, of each subtopology. Running tasks move freely.
 *
 * This is a least-cost matching of tasks with places. Each task takes the cheapest augmenting path,
 * which the Bellman-Ford algorithm finds. The places below a share are so cheap that they all fill.
 */
export function bestStateUse(problem: AssignmentProblem, bySubtopology: boolean) {
  const group = new ReferenceGroup(problem);
  const tasks = group.tasks.filter(({ stateful }) => stateful);
  const arcs: Arc[] = [];
  const addShare = (from: string, to: string, processId: string, count: number) => {
    const share = (count * group.capacity(processId)) / problem.members.length;
    for (let place = 1; place <= Math.ceil(share); place++)
      arcs.push({ from, to, cost: place <= share ? BELOW_SHARE : 0 });
  };
  const poolOf = (task: Task) => (bySubtopology ? task.subtopologyId : 'all');
  const choices: (Arc & { state: State })[] = [];
  for (const processId of group.processIds) {
    addShare(`process ${processId}`, 'group', processId, tasks.length);
    for (const [pool, ofPool] of Map.groupBy(tasks, poolOf)) {
      const cell = `${pool} on ${processId}`;
      addShare(cell, `process ${processId}`, processId, ofPool.length);
      for (const task of ofPool) {
        const state = stateOf(group, task, processId);
        const from = `task ${tasks.indexOf(task)}`;
        choices.push({ from, to: cell, cost: STATE_COSTS[state], state });
      }
    }
  }
  for (const index of tasks.keys()) augment([...choices, ...arcs], `task ${index}`);
  const count = (state: State) =>
    sum(choices.map((arc) => Number(arc.state === state && arc.to.startsWith('task'))));
  return { restored: count('none'), onOlderCopy: count('older') };
}

type Arc = { from: string; to: string; cost: number };

/** Sends one unit from a node to the group on the cheapest path, and reverses that path's arcs. */
function augment(arcs: readonly Arc[], start: string): void {
  const best = new Map<string, { cost: number; arc?: Arc }>([[start, { cost: 0 }]]);
  for (let hasChanged = true; hasChanged;) {
    hasChanged = false;
    for (const arc of arcs) {
      const cost = (best.get(arc.from)?.cost ?? Infinity) + arc.cost;
      if (cost >= (best.get(arc.to)?.cost ?? Infinity)) continue;
      best.set(arc.to, { cost, arc });
      hasChanged = true;
    }
  }
  if (!best.has('group')) throw new Error(`No place is left for ${start}`);
  // A reversed arc ends where it began, which is the previous node of the path.
  for (let arc = best.get('group')?.arc; arc; arc = best.get(arc.to)?.arc)
    Object.assign(arc, { from: arc.to, to: arc.from, cost: -arc.cost });
}
