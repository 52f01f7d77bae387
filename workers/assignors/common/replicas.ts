import { at, CANDIDATE, isSet, type Workspace } from '../../buffer/layout.ts';
import { forEachTask } from '../../buffer/task-order.ts';
import type { RunContext } from './context.ts';

/** What stands in `dense.standby` for a copy of which only the process is chosen yet; members are 0 and above. */
export function encodeProcess(process: number): number {
  return -2 - process;
}

/** The process that {@link encodeProcess} was given, or -1 when a place is empty or has its member. */
export function decodeProcess(slotValue: number): number {
  return slotValue < -1 ? -2 - slotValue : -1;
}

/** Lists the processes that hold the task so far in `holders`; returns how many they are. */
export function listHolders(workspace: Workspace, task: number): number {
  const { size, active, procOf, holders, standby, standbyCount } = workspace;
  let holderCount = 0;
  const owner = at(active, task);
  if (owner !== -1) holders[holderCount++] = at(procOf, owner);
  const from = task * size.slots;
  for (let i = from; i < from + at(standbyCount, task); i++) {
    const slotValue = at(standby, i);
    holders[holderCount++] = slotValue < -1 ? decodeProcess(slotValue) : at(procOf, slotValue);
  }
  return holderCount;
}

/** Marks those processes with the task. */
export function markHolders(workspace: Workspace, task: number): void {
  const holderCount = listHolders(workspace, task);
  for (let i = 0; i < holderCount; i++) workspace.marks[at(workspace.holders, i)] = task;
}

/**
 * Lets stale members keep the standbys that they hold.
 *
 * @returns how many they are.
 *
 * Source: assignors 2.1.
 */
export function keepStaleStandbys(run: RunContext): number {
  const { workspace } = run;
  const { size, candStart, candDisk, candMember, candRole, isStale, procOf, marks } = workspace;
  let retained = 0;
  forEachTask(workspace, 'stateful', (task) => {
    markHolders(workspace, task);
    for (let c = at(candStart, task); c < at(candDisk, task); c++) {
      if (at(workspace.standbyCount, task) >= size.slots) return;
      const member = at(candMember, c);
      if (candRole[c] !== CANDIDATE.standby || !isSet(isStale, member)) continue;
      if (at(marks, at(procOf, member)) === task) continue;
      placeStandby(run, task, member);
      run.totalQuota.removeTask();
      retained++;
    }
  });
  return retained;
}

/**
 * Puts a copy on a member, on its account and that of its process. Standbys that are only written down stay behind those
 * that are on an account.
 */
export function placeStandby(run: RunContext, task: number, member: number): void {
  const { size, standby, standbyCount, finalStandbyCount, procOf, procCount, count, marks } =
    run.workspace;
  const process = at(procOf, member);
  const placed = at(standbyCount, task);
  const slot = task * size.slots + at(finalStandbyCount, task);
  for (let i = task * size.slots + placed; i > slot; i--) standby[i] = at(standby, i - 1);
  standby[slot] = member;
  standbyCount[task] = placed + 1;
  finalStandbyCount[task] = at(finalStandbyCount, task) + 1;
  marks[process] = task;
  procCount[process] = at(procCount, process) + 1;
  const load = at(count, member) + 1;
  count[member] = load;
  run.totalQuota.recordCount(load);
}
