import { at, type Workspace, type WorkspaceInput } from '../../buffer/layout.ts';
import { forEachTask, isOfKind, sortSelected, type TaskKind } from '../../buffer/task-order.ts';
import {
  CANDIDATE_KINDS,
  candidatesEnd,
  candidatesStart,
  hasCandidates,
} from '../common/candidates.ts';
import { COUNT_MASK, leastLoadedBy, type RunContext, startRun } from '../common/context.ts';
import { fanOutActives } from '../common/fan-out.ts';
import { listActives, listStandbys } from '../common/member-lists.ts';
import { findRestartedProcesses } from '../common/restarted-processes.ts';
import { placeStandbys } from '../standby/standbys.ts';
import { apportionTasks, computeShares, type Shares } from './shares.ts';
import { Spread } from './spread.ts';

/**
 * The highly available assignor: as even as `balanced`, by kind, in all and by subtopology, and nearly as sticky as
 * `sticky`. Each process first gets a number of tasks that is its share; then tasks stay with it, or come to it because
 * their state is there, as far as that number and the spread of their subtopology allow; the rest is dealt. Inside a
 * process tasks stay with their member. One pass: nothing is moved twice.
 *
 * Standbys are placed as by `sticky`. Fills the result arrays of `dense`, whatever stood in them and in the scratch.
 *
 * Source: assignors 6.3, 2.1.
 */
export function assignHighlyAvailable(workspace: Workspace): void {
  const run = startRun(workspace);
  const shares = computeShares(workspace);
  workspace.taskProc.fill(-1);
  const placed = new Int32Array(workspace.size.processes);
  for (const kind of ['stateful', 'stateless'] as const) {
    placeOnProcesses({ run, kind, shares, spread: new Spread(workspace, shares) }, placed);
    fanOutActives(run, kind, { sticky: true, balanceSubtopologies: true });
  }
  for (let m = 0; m < workspace.size.members; m++)
    run.totalQuota.recordCount(at(workspace.count, m));
  listActives(workspace, workspace.count, COUNT_MASK);
  if (workspace.size.slots > 0) placeStandbys(run);
  listStandbys(workspace, workspace.count, COUNT_MASK);
}

type PlacementPass = {
  readonly run: RunContext;
  readonly kind: TaskKind;
  readonly shares: Shares;
  readonly spread: Spread;
};

/** How many tasks a process may yet take; below zero it has to give some up. */
type SpareCapacity = Int32Array;

/** @param placed the actives of each process so far, without those that stale members keep; goes on. */
function placeOnProcesses(pass: PlacementPass, placed: Int32Array): void {
  const { run, kind, shares } = pass;
  const { workspace } = run;
  if (shares.memberCount === 0) return;
  let taskCount = placed.reduce((sum, count) => sum + count, 0);
  const held = placed.slice();
  forEachTask(workspace, kind, (task) => {
    if (at(workspace.active, task) !== -1) return;
    taskCount++;
    const holder = at(workspace.prevActive, task);
    if (holder === -1) return;
    const process = at(workspace.procOf, holder);
    held[process] = at(held, process) + 1;
  });
  if (kind === 'stateful') findRestartedProcesses(run, held);
  const target = apportionTasks(shares, taskCount, { minimum: placed, held });
  const spare: SpareCapacity = target.map((count, p) => count - at(placed, p));
  const deficit = target.map((count, p) => Math.max(0, count - at(held, p)));
  keepOnHolders(pass, spare, deficit);
  moveToLocalState(pass, spare);
  releaseSurplus(pass, spare);
  placeRemaining(pass, target, spare);
  forEachTask(workspace, kind, (task) => {
    const process = at(workspace.taskProc, task);
    if (process === -1) return;
    placed[process] = at(placed, process) + 1;
    workspace.procCount[process] = at(workspace.procCount, process) + 1;
    if (kind === 'stateless') {
      workspace.procStateless[process] = at(workspace.procStateless, process) + 1;
    }
  });
}

/**
 * Tasks stay where they are, as far as their subtopology stays even; a process may end with more than its share. Those
 * come last whose state lies also with a process that will get tasks: of what has to leave, they are the best to go.
 *
 * @param deficit how many tasks a process will get from others.
 */
function keepOnHolders(
  { run, kind, shares, spread }: PlacementPass,
  spare: SpareCapacity,
  deficit: Int32Array,
): void {
  const { workspace } = run;
  const { size, stats, subtopologyStart, active, prevActive, procOf, taskProc } = workspace;
  if (stats.held === 0) return;
  for (let s = 0; s < size.subtopologies; s++) {
    if (!isOfKind(workspace, s, kind)) continue;
    spread.start(s);
    for (const isMovable of size.candidates > 0 ? [false, true] : [false]) {
      for (let task = at(subtopologyStart, s); task < at(subtopologyStart, s + 1); task++) {
        const holder = at(prevActive, task);
        if (holder === -1 || at(active, task) !== -1) continue;
        const process = at(procOf, holder);
        if (at(shares.members, process) === 0 || !spread.hasCapacity(process)) continue;
        if (hasStateOnReceiver(workspace, task, deficit) !== isMovable) continue;
        spread.add(process);
        taskProc[task] = process;
        spare[process] = at(spare, process) - 1;
      }
    }
  }
}

/** Whether the state of a task lies with a process that will get tasks, as a copy or on disk. */
function hasStateOnReceiver(workspace: WorkspaceInput, task: number, deficit: Int32Array): boolean {
  const { candStart, candMember, procOf } = workspace;
  for (let c = at(candStart, task); c < at(candStart, task + 1); c++) {
    if (at(deficit, at(procOf, at(candMember, c))) > 0) return true;
  }
  return false;
}

/** Tasks that are nowhere, or on a process above its share, go to processes below it that have their state. */
function moveToLocalState({ run, kind, spread }: PlacementPass, spare: SpareCapacity): void {
  const { workspace } = run;
  const { size, subtopologyStart, active, candMember, procOf, taskProc } = workspace;
  for (const candidateKind of CANDIDATE_KINDS) {
    if (!hasCandidates(workspace, candidateKind)) continue;
    for (let s = 0; s < size.subtopologies; s++) {
      if (!isOfKind(workspace, s, kind)) continue;
      spread.start(s);
      for (let task = at(subtopologyStart, s); task < at(subtopologyStart, s + 1); task++) {
        const from = at(taskProc, task);
        if (at(active, task) !== -1 || (from !== -1 && at(spare, from) >= 0)) continue;
        const end = candidatesEnd(workspace, task, candidateKind);
        for (let c = candidatesStart(workspace, task, candidateKind); c < end; c++) {
          const to = at(procOf, at(candMember, c));
          if (at(spare, to) <= 0 || !spread.hasCapacity(to)) continue;
          if (from !== -1) {
            spread.remove(from);
            spare[from] = at(spare, from) + 1;
          }
          spread.add(to);
          taskProc[task] = to;
          spare[to] = at(spare, to) - 1;
          break;
        }
      }
    }
  }
}

/** Processes above their share give up the last of their tasks, in (partition, subtopology) order. */
function releaseSurplus({ run, kind }: PlacementPass, spare: SpareCapacity): void {
  const { workspace } = run;
  const { selected, taskProc } = workspace;
  let length = 0;
  forEachTask(workspace, kind, (task) => {
    const process = at(taskProc, task);
    if (process !== -1 && at(spare, process) < 0) selected[length++] = task;
  });
  const tasks = sortSelected(workspace, length, kind);
  for (let i = length - 1; i >= 0; i--) {
    const task = at(tasks, i);
    const process = at(taskProc, task);
    if (at(spare, process) >= 0) continue;
    taskProc[task] = -1;
    spare[process] = at(spare, process) + 1;
  }
}

/**
 * What is left of a subtopology goes to processes that have room: first to those with less than their whole share of it,
 * then to the least loaded that keeps it even, else to whoever makes it the least uneven.
 */
function placeRemaining(
  { run, kind, spread }: PlacementPass,
  target: Int32Array,
  spare: SpareCapacity,
): void {
  const { workspace } = run;
  const { size, subtopologyStart, active, taskProc, marks, procActive } = workspace;
  for (let p = 0; p < size.processes; p++) procActive[p] = at(target, p) - at(spare, p);
  const processes = leastLoadedBy(run, procActive);
  for (let p = 0; p < size.processes; p++) if (at(spare, p) <= 0) processes.drop(p);
  for (let s = 0; s < size.subtopologies; s++) {
    if (!isOfKind(workspace, s, kind)) continue;
    // A mark of its own, which no task has.
    const fullMark = size.tasks + s;
    let isStarted = false;
    let nextBelowFloor = 0;
    for (let task = at(subtopologyStart, s); task < at(subtopologyStart, s + 1); task++) {
      if (at(active, task) !== -1 || at(taskProc, task) !== -1) continue;
      if (!isStarted) spread.start(s);
      isStarted = true;
      while (
        nextBelowFloor < size.processes &&
        !(at(spare, nextBelowFloor) > 0 && spread.isBelowFloor(nextBelowFloor))
      ) {
        nextBelowFloor++;
      }
      let process =
        nextBelowFloor < size.processes ? nextBelowFloor : processes.firstUnmarked(fullMark);
      while (process !== -1 && !spread.hasCapacity(process)) {
        marks[process] = fullMark;
        process = processes.firstUnmarked(fullMark);
      }
      if (process === -1) process = spread.findLeastExcess(spare);
      taskProc[task] = process;
      spread.add(process);
      spare[process] = at(spare, process) - 1;
      procActive[process] = at(procActive, process) + 1;
      if (at(spare, process) === 0) processes.drop(process);
    }
  }
}
