/**
 * The first step of the `sticky` assignor. workers/buffer/layout.ts defines the workspace arrays
 * and the terms used here.
 */

import { isSet, type Workspace } from '../../buffer/layout.ts';
import {
  isTaskOfKind,
  listUnplaced,
  sortSelected,
  type TaskKind,
} from '../../buffer/task-order.ts';
import { lowestLimit, quotaFor, type RunContext, updateQuotas } from '../common/context.ts';
import { guaranteedShare } from '../common/quota.ts';
import { shedActives } from './shed-actives.ts';

/**
 * Keeps active tasks on their current owners as far as the quota allows.
 *
 * A member that has no more than its {@link guaranteedShare} keeps all its tasks. Any other member
 * first gives up tasks to underloaded processes that already have their state. It then keeps its
 * remaining tasks, in (partition, subtopology) order, until it reaches the quota.
 *
 * @returns The number of tasks left without an owner. They are written to `unplaced`, ascending.
 */
export function keepActives(run: RunContext, kind: TaskKind): number {
  const { workspace } = run;
  const { stats } = workspace;
  countTentativeActives(workspace, kind);
  let hasTentative = stats.heldTasks > 0 && confirmGuaranteed(run, kind);
  if (kind === 'stateful' && shedActives(run)) hasTentative = confirmGuaranteed(run, kind);
  if (hasTentative) keepWithinQuota(run, kind);
  return listUnplaced(workspace, kind);
}

/** Fills `tentativeActives`. Stale members get 0 because `startRun` has handled their tasks. */
function countTentativeActives(
  { tentativeActives, isStale, stats, heldStart, heldStateful }: Workspace,
  kind: TaskKind,
): void {
  if (kind === 'stateful') tentativeActives.set(heldStateful);
  for (let m = 0; kind === 'stateless' && m < tentativeActives.length; m++) {
    const held = (heldStart[m + 1] as number) - (heldStart[m] as number);
    tentativeActives[m] = held - (heldStateful[m] as number);
  }
  for (let m = 0; stats.staleMembers > 0 && m < tentativeActives.length; m++) {
    if (isSet(isStale, m)) tentativeActives[m] = 0;
  }
}

/**
 * Confirms the tentative tasks of each member that is within the guaranteed share. Returns whether
 * any member still has tentative tasks.
 */
function confirmGuaranteed(run: RunContext, kind: TaskKind): boolean {
  const { tentativeActives, count, processOf, processTaskCount, processStateless } = run.workspace;
  const guaranteed = guaranteedShare(quotaFor(run, kind), count, tentativeActives);
  let threshold = lowestLimit(run, kind);
  let hasTentative = false;
  for (let m = 0; m < tentativeActives.length; m++) {
    const tentative = tentativeActives[m] as number;
    if (tentative === 0) continue;
    const load = (count[m] as number) + tentative;
    if (load > guaranteed) {
      hasTentative = true;
      continue;
    }
    tentativeActives[m] = 0;
    count[m] = load;
    const process = processOf[m] as number;
    processTaskCount[process] = (processTaskCount[process] as number) + tentative;
    if (kind === 'stateless') {
      processStateless[process] = (processStateless[process] as number) + tentative;
    }
    if (load < threshold) continue;
    updateQuotas(run, load, kind);
    threshold = lowestLimit(run, kind);
  }
  return hasTentative;
}

/** Confirms tentative tasks one by one and unassigns those that exceed the quota. */
function keepWithinQuota(run: RunContext, kind: TaskKind): void {
  const { workspace } = run;
  const { prevActive, active, count, processOf, processTaskCount, processStateless } = workspace;
  const { tasks, taskCount } = sortTentativeActives(workspace, kind);
  const quota = quotaFor(run, kind);
  let threshold = lowestLimit(run, kind);
  for (let i = 0; i < taskCount; i++) {
    const task = tasks[i] as number;
    const member = prevActive[task] as number;
    if (active[task] !== member) continue;
    const load = (count[member] as number) + 1;
    if (load > quota.limit) {
      active[task] = -1;
      continue;
    }
    count[member] = load;
    const process = processOf[member] as number;
    processTaskCount[process] = (processTaskCount[process] as number) + 1;
    if (kind === 'stateless') processStateless[process] = (processStateless[process] as number) + 1;
    if (load < threshold) continue;
    updateQuotas(run, load, kind);
    threshold = lowestLimit(run, kind);
  }
}

/** Lists the current tasks of the unconfirmed members in (partition, subtopology) order. */
function sortTentativeActives(
  workspace: Workspace,
  kind: TaskKind,
): { readonly tasks: Int32Array; readonly taskCount: number } {
  const { tentativeActives, heldStart, heldTask, selected } = workspace;
  let length = 0;
  for (let m = 0; m < tentativeActives.length; m++) {
    if (tentativeActives[m] === 0) continue;
    const end = heldStart[m + 1] as number;
    for (let i = heldStart[m] as number; i < end; i++) {
      const task = heldTask[i] as number;
      if (isTaskOfKind(workspace, task, kind)) selected[length++] = task;
    }
  }
  return { tasks: sortSelected(workspace, length, kind), taskCount: length };
}
