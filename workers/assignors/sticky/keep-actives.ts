import { type Dense, isSet } from '../../buffer/layout.ts';
import { isTaskOfKind, listUnplaced, sortFew, type TaskKind } from '../../buffer/task-order.ts';
import { noteCount, quotaFor, type Run, watchedCount } from '../common/context.ts';
import { sureShare } from '../common/quota.ts';
import { handOver } from './shed-actives.ts';

/**
 * Step 1 of `sticky`, for tasks that are placed where they are held: whoever has no more than everybody is sure of keeps all
 * of it. The others hand over what somebody below the share has the state of, and keep the rest in (partition, subtopology)
 * order as far as the quota goes.
 *
 * @returns how many tasks of the kind have no owner then; `rest` lists them, ascending.
 *
 * Source: assignors 6.1.
 */
export function keepActives(run: Run, kind: TaskKind): number {
  const { dense } = run;
  const { facts } = dense;
  planHeld(dense, kind);
  let isAnyAbove = facts.held > 0 && keepSure(run, kind);
  if (kind === 'stateful' && handOver(run)) isAnyAbove = keepSure(run, kind);
  if (isAnyAbove) keepWithinQuota(run, kind);
  return listUnplaced(dense, kind);
}

/** Plans that members keep what they have; stale ones have kept what they may. */
function planHeld(
  { tentativeActives, frozen, facts, heldStart, heldStateful }: Dense,
  kind: TaskKind,
): void {
  if (kind === 'stateful') tentativeActives.set(heldStateful);
  for (let m = 0; kind === 'stateless' && m < tentativeActives.length; m++) {
    const held = (heldStart[m + 1] as number) - (heldStart[m] as number);
    tentativeActives[m] = held - (heldStateful[m] as number);
  }
  for (let m = 0; facts.stale > 0 && m < tentativeActives.length; m++)
    if (isSet(frozen, m)) tentativeActives[m] = 0;
}

/**
 * Puts what is tentativeActives for a member on its account if it is sure to keep all of it, and plans no more for it.
 *
 * @returns whether there are others; what they have is negative in `tentativeActives`.
 */
function keepSure(run: Run, kind: TaskKind): boolean {
  const { tentativeActives, count, procOf, procCount, procStateless } = run.dense;
  const sure = sureShare(quotaFor(run, kind), count, tentativeActives);
  let watched = watchedCount(run, kind);
  let isAnyAbove = false;
  for (let m = 0; m < tentativeActives.length; m++) {
    const plan = tentativeActives[m] as number;
    if (plan === 0) continue;
    const has = (count[m] as number) + plan;
    if (has > sure) {
      isAnyAbove = true;
      continue;
    }
    tentativeActives[m] = 0;
    count[m] = has;
    const process = procOf[m] as number;
    procCount[process] = (procCount[process] as number) + plan;
    if (kind === 'stateless') procStateless[process] = (procStateless[process] as number) + plan;
    if (has < watched) continue;
    noteCount(run, has, kind);
    watched = watchedCount(run, kind);
  }
  return isAnyAbove;
}

/**
 * Takes away from members that have too many what the quota does not allow.
 *
 * @returns how many tasks that is; `rest` lists them, in no order.
 */
function keepWithinQuota(run: Run, kind: TaskKind): void {
  const { dense } = run;
  const { prevActive, active, count, procOf, procCount, procStateless } = dense;
  const { tasks, taskCount } = orderHeldAbove(dense, kind);
  const quota = quotaFor(run, kind);
  let watched = watchedCount(run, kind);
  for (let i = 0; i < taskCount; i++) {
    const task = tasks[i] as number;
    const member = prevActive[task] as number;
    if (active[task] !== member) continue;
    const has = (count[member] as number) + 1;
    if (has > quota.limit) {
      active[task] = -1;
      continue;
    }
    count[member] = has;
    const process = procOf[member] as number;
    procCount[process] = (procCount[process] as number) + 1;
    if (kind === 'stateless') procStateless[process] = (procStateless[process] as number) + 1;
    if (has < watched) continue;
    noteCount(run, has, kind);
    watched = watchedCount(run, kind);
  }
}

/** The tasks that members with too many hold, in (partition, subtopology) order, and with them others where they are many. */
function orderHeldAbove(
  dense: Dense,
  kind: TaskKind,
): { readonly tasks: Int32Array; readonly taskCount: number } {
  const { tentativeActives, heldStart, heldTask, few } = dense;
  let length = 0;
  for (let m = 0; m < tentativeActives.length; m++) {
    if (tentativeActives[m] === 0) continue;
    const end = heldStart[m + 1] as number;
    for (let i = heldStart[m] as number; i < end; i++) {
      const task = heldTask[i] as number;
      if (isTaskOfKind(dense, task, kind)) few[length++] = task;
    }
  }
  return { tasks: sortFew(dense, length, kind), taskCount: length };
}
