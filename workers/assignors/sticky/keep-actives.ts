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
 * Step 1 of `sticky`, for tasks that are placed where they are held: whoever has no more than everybody is sure of keeps all
 * of it. The others hand over what somebody below the share has the state of, and keep the rest in (partition, subtopology)
 * order as far as the quota goes.
 *
 * @returns how many tasks of the kind have no owner then; `rest` lists them, ascending.
 *
 * Source: assignors 6.1.
 */
export function keepActives(run: RunContext, kind: TaskKind): number {
  const { workspace } = run;
  const { stats } = workspace;
  countTentativeActives(workspace, kind);
  let hasTentative = stats.held > 0 && confirmGuaranteed(run, kind);
  if (kind === 'stateful' && shedActives(run)) hasTentative = confirmGuaranteed(run, kind);
  if (hasTentative) keepWithinQuota(run, kind);
  return listUnplaced(workspace, kind);
}

/** Plans that members keep what they have; stale ones have kept what they may. */
function countTentativeActives(
  { tentativeActives, isStale, stats, heldStart, heldStateful }: Workspace,
  kind: TaskKind,
): void {
  if (kind === 'stateful') tentativeActives.set(heldStateful);
  for (let m = 0; kind === 'stateless' && m < tentativeActives.length; m++) {
    const held = (heldStart[m + 1] as number) - (heldStart[m] as number);
    tentativeActives[m] = held - (heldStateful[m] as number);
  }
  for (let m = 0; stats.stale > 0 && m < tentativeActives.length; m++)
    if (isSet(isStale, m)) tentativeActives[m] = 0;
}

/**
 * Puts what is tentativeActives for a member on its account if it is sure to keep all of it, and plans no more for it.
 *
 * @returns whether there are others; what they have is negative in `tentativeActives`.
 */
function confirmGuaranteed(run: RunContext, kind: TaskKind): boolean {
  const { tentativeActives, count, procOf, procCount, procStateless } = run.workspace;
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
    const process = procOf[m] as number;
    procCount[process] = (procCount[process] as number) + tentative;
    if (kind === 'stateless')
      procStateless[process] = (procStateless[process] as number) + tentative;
    if (load < threshold) continue;
    updateQuotas(run, load, kind);
    threshold = lowestLimit(run, kind);
  }
  return hasTentative;
}

/**
 * Takes away from members that have too many what the quota does not allow.
 *
 * @returns how many tasks that is; `rest` lists them, in no order.
 */
function keepWithinQuota(run: RunContext, kind: TaskKind): void {
  const { workspace } = run;
  const { prevActive, active, count, procOf, procCount, procStateless } = workspace;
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
    const process = procOf[member] as number;
    procCount[process] = (procCount[process] as number) + 1;
    if (kind === 'stateless') procStateless[process] = (procStateless[process] as number) + 1;
    if (load < threshold) continue;
    updateQuotas(run, load, kind);
    threshold = lowestLimit(run, kind);
  }
}

/** The tasks that members with too many hold, in (partition, subtopology) order, and with them others where they are many. */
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
