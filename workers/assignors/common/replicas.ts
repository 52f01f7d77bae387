/**
 * Reads and writes the standby slots of a task. workers/buffer/layout.ts defines the workspace
 * arrays and the terms used here.
 */

import { at, CANDIDATE, isSet, type Workspace } from '../../buffer/layout.ts';
import { forEachTask } from '../../buffer/task-order.ts';
import type { RunContext } from './context.ts';

/**
 * Encodes a process for a standby slot whose member has not been chosen yet. The value is below -1,
 * which distinguishes it from a member and from an empty slot.
 */
export function encodeProcess(process: number): number {
  return -2 - process;
}

/** Reverses {@link encodeProcess}. Returns -1 if the slot is empty or holds a member. */
export function decodeProcess(slotValue: number): number {
  return slotValue < -1 ? -2 - slotValue : -1;
}

/** Lists in `holders` the processes to which the task is assigned so far. Returns their number. */
export function listHolders(workspace: Workspace, task: number): number {
  const { size, active, processOf, holders, standby, standbyCount } = workspace;
  let holderCount = 0;
  const owner = at(active, task);
  if (owner !== -1) holders[holderCount++] = at(processOf, owner);
  const from = task * size.standbysPerTask;
  for (let i = from; i < from + at(standbyCount, task); i++) {
    const slotValue = at(standby, i);
    holders[holderCount++] = slotValue < -1 ? decodeProcess(slotValue) : at(processOf, slotValue);
  }
  return holderCount;
}

/** Marks the processes to which the task is assigned so far, so that searches skip them. */
export function markHolders(workspace: Workspace, task: number): void {
  const holderCount = listHolders(workspace, task);
  for (let i = 0; i < holderCount; i++) workspace.marks[at(workspace.holders, i)] = task;
}

/** Lets stale members keep their current standbys and returns the number retained. */
export function keepStaleStandbys(run: RunContext): number {
  const { workspace } = run;
  const {
    size,
    candidateStart,
    candidateDiskStart,
    candidateMember,
    candidateRole,
    isStale,
    processOf,
    marks,
  } = workspace;
  let retained = 0;
  forEachTask(workspace, 'stateful', (task) => {
    markHolders(workspace, task);
    for (let c = at(candidateStart, task); c < at(candidateDiskStart, task); c++) {
      if (at(workspace.standbyCount, task) >= size.standbysPerTask) return;
      const member = at(candidateMember, c);
      if (candidateRole[c] !== CANDIDATE.standby || !isSet(isStale, member)) continue;
      if (at(marks, at(processOf, member)) === task) continue;
      placeStandby(run, task, member);
      run.totalQuota.removeTask();
      retained++;
    }
  });
  return retained;
}

/**
 * Assigns a final standby, marks its process, and updates the counts and the quota. The standby is
 * inserted before the task's tentative standbys.
 */
export function placeStandby(run: RunContext, task: number, member: number): void {
  const {
    size,
    standby,
    standbyCount,
    finalStandbyCount,
    processOf,
    processTaskCount,
    count,
    marks,
  } = run.workspace;
  const process = at(processOf, member);
  const placed = at(standbyCount, task);
  const slot = task * size.standbysPerTask + at(finalStandbyCount, task);
  for (let i = task * size.standbysPerTask + placed; i > slot; i--) standby[i] = at(standby, i - 1);
  standby[slot] = member;
  standbyCount[task] = placed + 1;
  finalStandbyCount[task] = at(finalStandbyCount, task) + 1;
  marks[process] = task;
  processTaskCount[process] = at(processTaskCount, process) + 1;
  const load = at(count, member) + 1;
  count[member] = load;
  run.totalQuota.recordCount(load);
}
