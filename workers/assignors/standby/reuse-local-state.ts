import { invariant } from '../../../machines/model/errors.ts';
import { at, type Workspace } from '../../buffer/layout.ts';
import { type RunContext, STALE_OFFSET } from '../common/context.ts';
import { includes } from '../common/includes.ts';
import { listHolders, placeStandby } from '../common/replicas.ts';
import { removeTentative } from './place-uncontested.ts';

/**
 * Finds standbys for processes that have come back with their disks: each takes, up to its share, the tasks that lie there
 * before it is given others that it would have to build. A copy leaves for it where its process stays even: it has more
 * than its share, or can make up for it with a task whose active has moved, which may as well stay with one of its holders
 * as with another. Those tasks go to whoever is the furthest below its share then.
 *
 * Works on what `planUncontested` has written down of the copies, and changes it.
 *
 * @param movedCount how many tasks are in `few`: those that lack standbys and whose active has moved.
 * @returns how many standbys were placed.
 *
 * Source: assignors section 3 (Q9), 6.1 (standby pass).
 */
export function reuseLocalState(run: RunContext, movedCount: number): number {
  const { workspace } = run;
  computeSurplus(workspace, run.totalQuota.floor);
  countMovedTasks(workspace, movedCount);
  return fillRestartedProcesses(run) + distributeMovedTasks(run, movedCount);
}

/** How many tasks each process has above its share, with the copies that are tentativeStandbys to stay; below zero it lacks some. */
function computeSurplus(
  { count, tentativeStandbys, procOf, procSurplus }: Workspace,
  floor: number,
): void {
  procSurplus.fill(0);
  for (let m = 0; m < count.length; m++) {
    if (at(count, m) >= STALE_OFFSET) continue;
    const process = at(procOf, m);
    procSurplus[process] =
      at(procSurplus, process) + at(count, m) + at(tentativeStandbys, m) - floor;
  }
}

/** Counts in `procPull` how many of the moved tasks in `few` may stay with each process as standbys. */
function countMovedTasks(workspace: Workspace, taskCount: number): void {
  const { selected, procMovedTasks, procOf, candStart, candDisk, candMember, prevActive } =
    workspace;
  procMovedTasks.fill(0);
  for (let i = 0; i < taskCount; i++) {
    const task = at(selected, i);
    const previousProcess = at(procOf, at(prevActive, task));
    procMovedTasks[previousProcess] = at(procMovedTasks, previousProcess) + 1;
    for (let c = at(candStart, task); c < at(candDisk, task); c++) {
      const process = at(procOf, at(candMember, c));
      procMovedTasks[process] = at(procMovedTasks, process) + 1;
    }
  }
}

/** Gives to those who have come back what lies on their disks. */
function fillRestartedProcesses(run: RunContext): number {
  const { workspace, totalQuota } = run;
  const { procOf, procRestarted, procSurplus, diskStart, candTask } = workspace;
  let placed = 0;
  resetMemberCursors(workspace);
  for (let m = 0; m < procOf.length; m++) {
    const process = procOf[m] as number;
    if (procRestarted[process] !== 1) continue;
    const end = diskStart[m + 1] as number;
    for (let i = diskStart[m] as number; i < end && (procSurplus[process] as number) < 0; i++) {
      const task = candTask[i] as number;
      if (!tryFreeSlot(workspace, task, process)) continue;
      procSurplus[process] = (procSurplus[process] as number) + 1;
      placeStandby(run, task, findReceiverInProcess(workspace, m, totalQuota.floor));
      placed++;
    }
  }
  return placed;
}

/**
 * Sees to it that a task lacks a standby for a process that does not hold it: if need be somebody who can gives up a copy
 * that is only written down.
 */
function tryFreeSlot(workspace: Workspace, task: number, process: number): boolean {
  const {
    size,
    active,
    standby,
    standbyCount,
    finalStandbyCount,
    procOf,
    procSurplus,
    procMovedTasks,
  } = workspace;
  const owner = active[task] as number;
  if (owner !== -1 && procOf[owner] === process) return false;
  const first = task * size.slots;
  const end = first + (standbyCount[task] as number);
  const firstTentative = first + (finalStandbyCount[task] as number);
  let donor = -1;
  for (let slot = first; slot < end; slot++) {
    const member = standby[slot] as number;
    const holder = procOf[member] as number;
    if (holder === process) return false;
    if (donor !== -1 || slot < firstTentative) continue;
    if ((procSurplus[holder] as number) + (procMovedTasks[holder] as number) > 0) donor = member;
  }
  if (end < first + size.slots) return true;
  if (donor === -1) return false;
  removeTentative(workspace, task, donor);
  recordLoss(workspace, donor);
  return true;
}

/** A member has lost a tentativeStandbys copy; its process may land a task on it again. What a stale one has is nobody's account. */
function recordLoss(
  { count, procOf, procSurplus, procMemberCursor, procStart, indexInProcess }: Workspace,
  member: number,
): void {
  if (at(count, member) >= STALE_OFFSET) return;
  const process = at(procOf, member);
  procSurplus[process] = at(procSurplus, process) - 1;
  const index = at(procStart, process) + at(indexInProcess, member);
  procMemberCursor[process] = Math.min(at(procMemberCursor, process), index);
}

/** Gives the moved tasks to their holders below the share, the one that is the furthest below first. */
function distributeMovedTasks(run: RunContext, movedCount: number): number {
  const { workspace, totalQuota } = run;
  const { size, selected, standbyCount, procOf, procSurplus } = workspace;
  let placed = 0;
  resetMemberCursors(workspace);
  for (let i = 0; i < movedCount; i++) {
    const task = selected[i] as number;
    while ((standbyCount[task] as number) < size.slots) {
      const holder = findHolderWithLargestDeficit(workspace, task);
      if (holder === -1) break;
      const process = procOf[holder] as number;
      procSurplus[process] = (procSurplus[process] as number) + 1;
      placeStandby(run, task, findReceiverInProcess(workspace, holder, totalQuota.floor));
      placed++;
    }
  }
  return placed;
}

/** Of those that ran a task or have a copy, and whose process does not hold it yet, the furthest below its share; or -1. */
function findHolderWithLargestDeficit(workspace: Workspace, task: number): number {
  const { prevActive, candStart, candDisk, candMember, holders, procOf, procSurplus } = workspace;
  const holderCount = listHolders(workspace, task);
  const end = candDisk[task] as number;
  let best = -1;
  let minSurplus = 0;
  let member = prevActive[task] as number;
  for (let c = candStart[task] as number; ; c++) {
    const process = procOf[member] as number;
    if ((procSurplus[process] as number) < minSurplus && !includes(holders, holderCount, process)) {
      best = member;
      minSurplus = procSurplus[process] as number;
    }
    if (c >= end) return best;
    member = candMember[c] as number;
  }
}

/** From where on a member of each process is looked for that is below the share; {@link recordLoss} steps back. */
function resetMemberCursors({ size, procMemberCursor, procStart }: Workspace): void {
  procMemberCursor.set(procStart.subarray(0, size.processes));
}

/** The member, or the first of its process that is below the floor; a process that lacks tasks has one. */
function findReceiverInProcess(workspace: Workspace, member: number, floor: number): number {
  const { procOf, procMember, procMemberCursor, procStart } = workspace;
  if (isBelowFloor(workspace, member, floor)) return member;
  const process = at(procOf, member);
  const end = at(procStart, process + 1);
  let i = at(procMemberCursor, process);
  while (i < end && !isBelowFloor(workspace, at(procMember, i), floor)) i++;
  invariant(i < end, 'a process that lacks tasks has a member to take one');
  procMemberCursor[process] = i;
  return at(procMember, i);
}

function isBelowFloor(
  { count, tentativeStandbys }: Workspace,
  member: number,
  floor: number,
): boolean {
  return at(count, member) + at(tentativeStandbys, member) < floor;
}
