/**
 * The pass of standby placement that serves restarted processes (see standbys.ts).
 * workers/buffer/layout.ts defines the workspace arrays and the terms used here.
 */

import { invariant } from '../../../machines/model/errors.ts';
import { at, type Workspace } from '../../buffer/layout.ts';
import { type RunContext, STALE_OFFSET } from '../common/context.ts';
import { includes } from '../common/includes.ts';
import { listHolders, placeStandby } from '../common/replicas.ts';
import { removeTentative } from './place-uncontested.ts';

/**
 * Gives restarted processes standbys for the tasks on their disks, up to their share, so that they
 * do not have to restore other tasks instead. Call this function after `planUncontested`.
 *
 * To make room, another process may lose a tentative standby. That process must either be above its
 * share, or be able to take a standby of a moved task (one whose active owner changed) in exchange.
 * Each standby of a moved task then goes to a process that had the task, preferring the one that is
 * furthest below its share.
 *
 * @param movedCount The length of `selected`, which lists the moved tasks that need standbys.
 * @returns The number of standbys placed.
 */
export function reuseLocalState(run: RunContext, movedCount: number): number {
  const { workspace } = run;
  computeSurplus(workspace, run.totalQuota.floor);
  countMovedTasks(workspace, movedCount);
  return fillRestartedProcesses(run) + distributeMovedTasks(run, movedCount);
}

/** Fills `processSurplus`, including tentative standbys and excluding stale members. */
function computeSurplus(
  { count, tentativeStandbys, processOf, processSurplus }: Workspace,
  floor: number,
): void {
  processSurplus.fill(0);
  for (let m = 0; m < count.length; m++) {
    if (at(count, m) >= STALE_OFFSET) continue;
    const process = at(processOf, m);
    processSurplus[process] =
      at(processSurplus, process) + at(count, m) + at(tentativeStandbys, m) - floor;
  }
}

/** Fills `processMovedTasks` from the moved tasks in `selected`. */
function countMovedTasks(workspace: Workspace, taskCount: number): void {
  const {
    selected,
    processMovedTasks,
    processOf,
    candidateStart,
    candidateDiskStart,
    candidateMember,
    prevActive,
  } = workspace;
  processMovedTasks.fill(0);
  for (let i = 0; i < taskCount; i++) {
    const task = at(selected, i);
    const previousProcess = at(processOf, at(prevActive, task));
    processMovedTasks[previousProcess] = at(processMovedTasks, previousProcess) + 1;
    for (let c = at(candidateStart, task); c < at(candidateDiskStart, task); c++) {
      const process = at(processOf, at(candidateMember, c));
      processMovedTasks[process] = at(processMovedTasks, process) + 1;
    }
  }
}

/** Places standbys on restarted processes that have their state. Returns the number placed. */
function fillRestartedProcesses(run: RunContext): number {
  const { workspace, totalQuota } = run;
  const { processOf, processRestarted, processSurplus, diskStart, candidateTask } = workspace;
  let placed = 0;
  resetMemberCursors(workspace);
  for (let m = 0; m < processOf.length; m++) {
    const process = processOf[m] as number;
    if (processRestarted[process] !== 1) continue;
    const end = diskStart[m + 1] as number;
    for (let i = diskStart[m] as number; i < end && (processSurplus[process] as number) < 0; i++) {
      const task = candidateTask[i] as number;
      if (!tryFreeSlot(workspace, task, process)) continue;
      processSurplus[process] = (processSurplus[process] as number) + 1;
      placeStandby(run, task, findReceiverInProcess(workspace, m, totalQuota.floor));
      placed++;
    }
  }
  return placed;
}

/**
 * Returns whether the task has a free standby slot that the process may use. If necessary, evicts a
 * tentative standby from a process that can spare it.
 */
function tryFreeSlot(workspace: Workspace, task: number, process: number): boolean {
  const {
    size,
    active,
    standby,
    standbyCount,
    finalStandbyCount,
    processOf,
    processSurplus,
    processMovedTasks,
  } = workspace;
  const owner = active[task] as number;
  if (owner !== -1 && processOf[owner] === process) return false;
  const first = task * size.standbysPerTask;
  const end = first + (standbyCount[task] as number);
  const firstTentative = first + (finalStandbyCount[task] as number);
  let donor = -1;
  for (let slot = first; slot < end; slot++) {
    const member = standby[slot] as number;
    const holder = processOf[member] as number;
    if (holder === process) return false;
    if (donor !== -1 || slot < firstTentative) continue;
    if ((processSurplus[holder] as number) + (processMovedTasks[holder] as number) > 0)
      donor = member;
  }
  if (end < first + size.standbysPerTask) return true;
  if (donor === -1) return false;
  removeTentative(workspace, task, donor);
  recordLoss(workspace, donor);
  return true;
}

/** Updates the surplus and the member cursor after a member has lost a tentative standby. */
function recordLoss(
  {
    count,
    processOf,
    processSurplus,
    processMemberCursor,
    processStart,
    indexInProcess,
  }: Workspace,
  member: number,
): void {
  if (at(count, member) >= STALE_OFFSET) return;
  const process = at(processOf, member);
  processSurplus[process] = at(processSurplus, process) - 1;
  const index = at(processStart, process) + at(indexInProcess, member);
  processMemberCursor[process] = Math.min(at(processMemberCursor, process), index);
}

/** Places the standbys of moved tasks on their previous holders. Returns the number placed. */
function distributeMovedTasks(run: RunContext, movedCount: number): number {
  const { workspace, totalQuota } = run;
  const { size, selected, standbyCount, processOf, processSurplus } = workspace;
  let placed = 0;
  resetMemberCursors(workspace);
  for (let i = 0; i < movedCount; i++) {
    const task = selected[i] as number;
    while ((standbyCount[task] as number) < size.standbysPerTask) {
      const holder = findHolderWithLargestDeficit(workspace, task);
      if (holder === -1) break;
      const process = processOf[holder] as number;
      processSurplus[process] = (processSurplus[process] as number) + 1;
      placeStandby(run, task, findReceiverInProcess(workspace, holder, totalQuota.floor));
      placed++;
    }
  }
  return placed;
}

/**
 * Among the members that ran the task in any role, returns the one whose process is furthest below
 * its share, or -1 if none is below. Processes to which the task is already assigned are skipped.
 */
function findHolderWithLargestDeficit(workspace: Workspace, task: number): number {
  const {
    prevActive,
    candidateStart,
    candidateDiskStart,
    candidateMember,
    holders,
    processOf,
    processSurplus,
  } = workspace;
  const holderCount = listHolders(workspace, task);
  const end = candidateDiskStart[task] as number;
  let best = -1;
  let minSurplus = 0;
  let member = prevActive[task] as number;
  for (let c = candidateStart[task] as number; ; c++) {
    const process = processOf[member] as number;
    if (
      (processSurplus[process] as number) < minSurplus &&
      !includes(holders, holderCount, process)
    ) {
      best = member;
      minSurplus = processSurplus[process] as number;
    }
    if (c >= end) return best;
    member = candidateMember[c] as number;
  }
}

function resetMemberCursors({ size, processMemberCursor, processStart }: Workspace): void {
  processMemberCursor.set(processStart.subarray(0, size.processes));
}

/**
 * Returns the member if it is below the quota floor, or else the first such member of its process.
 */
function findReceiverInProcess(workspace: Workspace, member: number, floor: number): number {
  const { processOf, processMember, processMemberCursor, processStart } = workspace;
  if (isBelowFloor(workspace, member, floor)) return member;
  const process = at(processOf, member);
  const end = at(processStart, process + 1);
  let i = at(processMemberCursor, process);
  while (i < end && !isBelowFloor(workspace, at(processMember, i), floor)) i++;
  invariant(i < end, 'a process with a deficit must have a member below the quota floor');
  processMemberCursor[process] = i;
  return at(processMember, i);
}

function isBelowFloor(
  { count, tentativeStandbys }: Workspace,
  member: number,
  floor: number,
): boolean {
  return at(count, member) + at(tentativeStandbys, member) < floor;
}
