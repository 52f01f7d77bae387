/**
 * Places standbys in bulk where there is no choice to make, which is the case for most tasks of a
 * stable group. A task is contested if more members have its state than it needs standbys, or if
 * one of those members may exceed the quota. Only contested tasks are sorted and placed one by one.
 *
 * workers/buffer/layout.ts defines the workspace arrays and the terms used here.
 */

import { at, isSet, type Workspace } from '../../buffer/layout.ts';
import { type CandidateKind, candidateBounds } from '../common/candidates.ts';
import type { RunContext } from '../common/context.ts';
import { guaranteedShare } from '../common/quota.ts';

/**
 * Tentatively gives each task a standby on all its candidates of one kind, at most one per process,
 * provided that they fit its free slots. {@link confirmTentative} must follow.
 *
 * @returns The number of tasks with too many candidates. They are written to `worklist`.
 */
export function planUncontested(workspace: Workspace, kind: CandidateKind): number {
  const { size, subtopologyStart, stateful, worklist, active, processOf, candidateMember } =
    workspace;
  const { standby, standbyCount, tentativeStandbys } = workspace;
  const { standbysPerTask } = size;
  const { start, stop } = candidateBounds(workspace, kind);
  let length = 0;
  tentativeStandbys.fill(0);
  for (let s = 0; s < size.subtopologies; s++) {
    if (!isSet(stateful, s)) continue;
    const to = at(subtopologyStart, s + 1);
    for (let task = at(subtopologyStart, s); task < to; task++) {
      const end = stop[task] as number;
      let c = start[task] as number;
      const placed = standbyCount[task] as number;
      if (c === end || placed === standbysPerTask) continue;
      const owner = active[task] as number;
      const ownerProcess = owner === -1 ? -1 : (processOf[owner] as number);
      const first = task * standbysPerTask;
      let next = first + placed;
      for (; c < end; c++) {
        const member = candidateMember[c] as number;
        const process = processOf[member] as number;
        if (process === ownerProcess) continue;
        let slot = first;
        while (slot < next && processOf[standby[slot] as number] !== process) slot++;
        if (slot < next) continue;
        if (next === first + standbysPerTask) break;
        standby[next++] = member;
        tentativeStandbys[member] = (tentativeStandbys[member] as number) + 1;
      }
      if (c === end) {
        standbyCount[task] = next - first;
        continue;
      }
      // The task has more candidates than free slots, so undo its tentative standbys.
      worklist[length++] = task;
      while (next > first + placed) {
        const member = standby[--next] as number;
        tentativeStandbys[member] = (tentativeStandbys[member] as number) - 1;
        standby[next] = -1;
      }
    }
  }
  return length;
}

/** Removes one tentative standby and preserves the order of the others. */
export function removeTentative(workspace: Workspace, task: number, member: number): void {
  const { size, standby, standbyCount, tentativeStandbys } = workspace;
  const last = task * size.standbysPerTask + at(standbyCount, task) - 1;
  let slot = task * size.standbysPerTask;
  while (standby[slot] !== member) slot++;
  for (; slot < last; slot++) standby[slot] = at(standby, slot + 1);
  standby[last] = -1;
  standbyCount[task] = at(standbyCount, task) - 1;
  tentativeStandbys[member] = at(tentativeStandbys, member) - 1;
}

/** Removes all tentative standbys of a task. */
export function revertTentative(
  { size, standby, standbyCount, finalStandbyCount, tentativeStandbys }: Workspace,
  task: number,
): void {
  const from = task * size.standbysPerTask + at(finalStandbyCount, task);
  const end = task * size.standbysPerTask + at(standbyCount, task);
  for (let slot = from; slot < end; slot++) {
    const member = standby[slot] as number;
    tentativeStandbys[member] = (tentativeStandbys[member] as number) - 1;
    standby[slot] = -1;
  }
  standbyCount[task] = at(finalStandbyCount, task);
}

/**
 * Confirms the tentative standbys by adding them to the task counts. The exception is a task with a
 * tentative standby on a member that may exceed the quota: that task loses its tentative standbys
 * and is appended to `worklist`.
 *
 * @param length The current length of `worklist`.
 * @returns The new length of `worklist`.
 */
export function confirmTentative(run: RunContext, kind: CandidateKind, length: number): number {
  const { workspace, totalQuota } = run;
  const { tentativeStandbys, count, processOf, processTaskCount } = workspace;
  const contested = markOverQuota(workspace, guaranteedShare(totalQuota, count, tentativeStandbys))
    ? revertContested(workspace, kind, length)
    : length;
  for (let m = 0; m < tentativeStandbys.length; m++) {
    const tentative = tentativeStandbys[m] as number;
    if (tentative === 0) continue;
    run.missingStandbys -= tentative;
    const load = (count[m] as number) + tentative;
    count[m] = load;
    const process = processOf[m] as number;
    processTaskCount[process] = (processTaskCount[process] as number) + tentative;
    if (load === totalQuota.limit) totalQuota.recordCount(load);
  }
  return contested;
}

/** Fills `isOverQuota` and returns whether any member is flagged. */
function markOverQuota(
  { count, tentativeStandbys, isOverQuota }: Workspace,
  guaranteed: number,
): boolean {
  let anyOverQuota = false;
  isOverQuota.fill(0);
  for (let m = 0; m < tentativeStandbys.length; m++) {
    const tentative = tentativeStandbys[m] as number;
    if (tentative === 0 || (count[m] as number) + tentative <= guaranteed) continue;
    isOverQuota[m] = 1;
    anyOverQuota = true;
  }
  return anyOverQuota;
}

/** Reverts the tasks of flagged members, appends them to `worklist` and returns its new length. */
function revertContested(workspace: Workspace, kind: CandidateKind, length: number): number {
  const { isOverQuota, candidateTask, worklist } = workspace;
  const start = kind === 'replica' ? workspace.replicaStart : workspace.diskStart;
  let contested = length;
  for (let m = 0; m < isOverQuota.length; m++) {
    if (isOverQuota[m] === 0) continue;
    const end = start[m + 1] as number;
    for (let i = start[m] as number; i < end; i++) {
      const task = candidateTask[i] as number;
      if (!isContested(workspace, task)) continue;
      revertTentative(workspace, task);
      worklist[contested++] = task;
    }
  }
  return contested;
}

/** Whether the task has a tentative standby on a member flagged in `isOverQuota`. */
function isContested(
  { size, standby, standbyCount, finalStandbyCount, isOverQuota }: Workspace,
  task: number,
): boolean {
  const end = task * size.standbysPerTask + (standbyCount[task] as number);
  for (
    let slot = task * size.standbysPerTask + (finalStandbyCount[task] as number);
    slot < end;
    slot++
  ) {
    if (isOverQuota[standby[slot] as number] === 1) return true;
  }
  return false;
}
