/**
 * Revises a placement of stateful tasks, so that as few as its balance allows are restored.
 *
 * The assignors place each task once, and choose the processes that round their share up before they
 * look at any state. Suppose that A has 0_0 and 0_1 on disk, and B has only 0_0. A gets 0_0 and is
 * then full, so B must restore 0_1. Giving 0_1 to A and 0_0 to B restores nothing.
 *
 * The revision finds the placement with the least cost, as a flow problem. In order of priority, it
 * moves few running tasks, restores few tasks, evens out the shares, and uses few older copies. No
 * process ends further from a share than it was. Moving fewer tasks is no reason for a revision by
 * itself: the result must be better in the other three respects. If the solver runs out of steps, the
 * first placement stays.
 *
 * workers/buffer/layout.ts defines the workspace arrays and the terms used here.
 */

import { at, isSet, type Workspace } from '../../buffer/layout.ts';
import { hasMoved } from '../../buffer/task-order.ts';
import type { RunContext } from '../common/context.ts';
import type { Shares } from '../common/shares.ts';
import { holderOf, IMBALANCE, RESTORATION, stateCost } from './placement-cost.ts';
import { PlacementNetwork } from './placement-network.ts';

/**
 * Assigns all active tasks, with a revision unless that moves an additional running task.
 *
 * A revision sees only stateful tasks and processes. It can still displace a stateless task, or a
 * task of another member of the same process, so the finished assignments are compared.
 *
 * @param assignActives Starts a run and assigns its active tasks. It may be called three times.
 */
export function assignWithRevision(assignActives: (mayRevise: boolean) => RunContext): RunContext {
  const revised = assignActives(true);
  const { workspace } = revised;
  if (!revised.isRevised || workspace.stats.heldTasks === 0) return revised;
  const moves = countMoves(workspace);
  // All runs write to the same workspace, so the revised assignment must be computed again if it wins.
  const unrevised = assignActives(false);
  return countMoves(workspace) < moves ? unrevised : assignActives(true);
}

function countMoves(workspace: Workspace): number {
  let moves = 0;
  for (let task = 0; task < workspace.size.tasks; task++) if (hasMoved(workspace, task)) moves++;
  return moves;
}

/**
 * Revises the stateful tasks that have a process in `taskProcess`. Sets `run.isRevised` if any changes.
 *
 * @param balance Whether each subtopology is balanced too, or only all stateful tasks together.
 */
export function revisePlacement(
  run: RunContext,
  shares: Shares,
  balance: 'subtopologies' | 'overall',
): void {
  const { workspace } = run;
  const { tasks, subtopologies } = listPlacedTasks(workspace);
  const before = measure(workspace, tasks, workspace.taskProcess);
  // In a running group, a task on an older copy is worth neither a search nor a revision. The task keeps
  // running elsewhere while that copy catches up.
  const costOf = ({ restorations, cost }: typeof before): number =>
    workspace.stats.heldTasks === 0 ? cost : restorations * RESTORATION;
  const mayImprove =
    run.isUneven ||
    before.restorations > countUnavoidableRestorations(workspace, shares, tasks) ||
    costOf(before) > before.restorations * RESTORATION;
  if (!mayImprove) return;
  const pools = balance === 'overall' ? [tasks] : subtopologies;
  const network = new PlacementNetwork(workspace, shares, pools);
  const placement = network.solve();
  if (placement === undefined) return;
  const after = measure(workspace, tasks, placement);
  if (costOf(after) - network.removedImbalance * IMBALANCE >= costOf(before)) return;
  workspace.taskProcess.set(placement);
  run.isRevised = true;
}

/** Lists the stateful tasks that have a process, as a whole and by subtopology. Overwrites `worklist`. */
function listPlacedTasks(workspace: Workspace): {
  readonly tasks: Int32Array;
  readonly subtopologies: readonly Int32Array[];
} {
  const { size, stateful, subtopologyStart, taskProcess, worklist } = workspace;
  const subtopologies: Int32Array[] = [];
  let length = 0;
  for (let s = 0; s < size.subtopologies; s++) {
    if (!isSet(stateful, s)) continue;
    const start = length;
    for (let task = at(subtopologyStart, s); task < at(subtopologyStart, s + 1); task++)
      if (at(taskProcess, task) !== -1) worklist[length++] = task;
    subtopologies.push(worklist.subarray(start, length));
  }
  return { tasks: worklist.subarray(0, length), subtopologies };
}

/** Returns the tasks that a placement restores, and the cost of its state without that of moves. */
function measure(
  workspace: Workspace,
  tasks: Int32Array,
  placement: Int32Array,
): { readonly restorations: number; readonly cost: number } {
  let restorations = 0;
  let cost = 0;
  for (let i = 0; i < tasks.length; i++) {
    const task = at(tasks, i);
    const taskCost = stateCost(workspace, task, at(placement, task));
    if (taskCost === RESTORATION) restorations++;
    cost += taskCost;
  }
  return { restorations, cost };
}

/**
 * Returns a lower bound on the restorations, which spares most runs the search. A task that has no
 * state anywhere is restored, and so is each task for which a process's own state does not suffice.
 */
function countUnavoidableRestorations(
  workspace: Workspace,
  { members, memberCount }: Shares,
  tasks: Int32Array,
): number {
  const { size, candidateStart, processOf, heldStateful, replicaStart, diskStart } = workspace;
  let lost = 0;
  for (let i = 0; i < tasks.length; i++) {
    const task = at(tasks, i);
    const hasCopy = at(candidateStart, task) < at(candidateStart, task + 1);
    if (!hasCopy && holderOf(workspace, task) === -1) lost++;
  }
  const lacking = members.map((count) => Math.floor((tasks.length * count) / memberCount));
  for (let m = 0; m < size.members; m++) {
    const replicas = at(replicaStart, m + 1) - at(replicaStart, m);
    const onDisk = at(diskStart, m + 1) - at(diskStart, m);
    const process = at(processOf, m);
    lacking[process] = at(lacking, process) - at(heldStateful, m) - replicas - onDisk;
  }
  return Math.max(
    lost,
    lacking.reduce((sum, count) => sum + Math.max(0, count), 0),
  );
}
