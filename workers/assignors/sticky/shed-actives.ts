/**
 * Chooses which active tasks an overloaded member gives up (sheds) in the `sticky` assignor.
 * workers/buffer/layout.ts defines the workspace arrays and the terms used here.
 */

import { at, isSet, type Workspace } from '../../buffer/layout.ts';
import { isTaskOfKind, selectTask, sortSelected } from '../../buffer/task-order.ts';
import {
  CANDIDATE_KINDS,
  type CandidateKind,
  candidatesEnd,
  candidatesStart,
  hasCandidates,
} from '../common/candidates.ts';
import { placeActive, type RunContext, STALE_OFFSET } from '../common/context.ts';
import { listByProcess } from '../common/fan-out.ts';
import {
  findRestartedProcesses,
  selectTasksOnRestartedDisks,
} from '../common/restarted-processes.ts';

/**
 * Moves stateful active tasks from donors (members above the quota floor) to receivers (members
 * below it) whose process has the state. It only chooses among moves that balance requires anyway.
 * As a result, a restarted process gets back the tasks that are still on its disk.
 *
 * On entry, a donor's tasks are counted in `tentativeActives` rather than in `count`. That number
 * is decremented for each task shed.
 *
 * @returns Whether any task moved.
 */
export function shedActives(run: RunContext): boolean {
  const { workspace, statefulQuota } = run;
  const { size, stats } = workspace;
  if (stats.heldTasks + stats.replicaCandidates > 0) detectRestarts(run);
  if (stats.heldTasks === 0 || size.candidates === 0 || stats.staleMembers === size.members)
    return false;
  const { floor } = statefulQuota;
  const donors = countDonors(workspace, floor);
  if (donors === 0 || !markProcessesBelowFloor(workspace, floor)) return false;
  // A member never drops back below the floor, so these cursors only advance.
  workspace.processMemberCursor.set(workspace.processStart.subarray(0, size.processes));
  const state: ShedState = {
    run,
    floor,
    excessAtCeiling: Math.max(0, donors - statefulQuota.remainder),
    hasShed: false,
  };
  for (const kind of CANDIDATE_KINDS) {
    if (hasCandidates(workspace, kind)) shedToCandidates(state, kind);
  }
  if (size.members > size.processes && run.hasRestartedProcess && canShedMore(state)) {
    shedViaSiblings(state);
  }
  return state.hasShed;
}

function countDonors({ tentativeActives }: Workspace, floor: number): number {
  let donors = 0;
  for (let m = 0; m < tentativeActives.length; m++) {
    if ((tentativeActives[m] as number) > floor) donors++;
  }
  return donors;
}

/** Fills `processBelowFloor` and returns whether any process is flagged. */
function markProcessesBelowFloor(workspace: Workspace, floor: number): boolean {
  const { size, processOf, processBelowFloor } = workspace;
  let anyBelowFloor = false;
  processBelowFloor.fill(0);
  for (let m = 0; m < size.members; m++) {
    if (!isBelowFloor(workspace, m, floor)) continue;
    processBelowFloor[processOf[m] as number] = 1;
    anyBelowFloor = true;
  }
  return anyBelowFloor;
}

function detectRestarts(run: RunContext): void {
  const { stats, processOf, heldStateful, processHeld } = run.workspace;
  processHeld.fill(0);
  for (let m = 0; stats.heldTasks > 0 && m < processOf.length; m++) {
    const process = processOf[m] as number;
    processHeld[process] = (processHeld[process] as number) + (heldStateful[m] as number);
  }
  findRestartedProcesses(run, processHeld);
}

type ShedState = {
  readonly run: RunContext;
  readonly floor: number;
  /**
   * The quota lets only some members keep `floor + 1` tasks. This is the number of donors that must
   * still go down to `floor`.
   */
  excessAtCeiling: number;
  hasShed: boolean;
};

/** Moves donors' tasks to receivers whose process is a candidate of the given kind. */
function shedToCandidates(state: ShedState, kind: CandidateKind): void {
  const { run, floor } = state;
  const { workspace } = run;
  const taskCount = selectSheddableTasks(workspace, floor, kind);
  const tasks = sortSelected(workspace, taskCount, 'stateful');
  for (let i = 0; i < taskCount; i++) {
    const task = at(tasks, i);
    const holder = at(workspace.prevActive, task);
    if (!mustShed(state, holder)) continue;
    const receiver = findReceiver(workspace, task, kind, floor);
    if (receiver === -1) continue;
    recordShed(state, holder);
    placeActive(run, task, receiver, 'stateful');
  }
}

/**
 * Handles a donor when no receiver has the state of any of its tasks. Another member of the donor's
 * process gives one of its own tasks to a restarted process, and takes one of the donor's tasks in
 * exchange. The second move is within a process, so it needs no state restoration.
 */
function shedViaSiblings(state: ShedState): void {
  const { run, floor } = state;
  const { workspace } = run;
  const { prevActive, active, processOf, tentativeActives, entry, entryStart, processCursor } =
    workspace;
  listRestartedTasksByOwner(workspace);
  processCursor.set(entryStart.subarray(0, processCursor.length));
  const taskCount = selectDonorTasks(workspace, floor);
  const tasks = sortSelected(workspace, taskCount, 'stateful');
  for (let i = 0; i < taskCount; i++) {
    const task = at(tasks, i);
    const holder = at(prevActive, task);
    if (at(active, task) !== holder || !mustShed(state, holder)) continue;
    const process = at(processOf, holder);
    const end = at(entryStart, process + 1);
    let receiver = -1;
    let next = at(processCursor, process);
    // Receivers only fill up, so a task that has no receiver now need not be tried again.
    for (; next < end && receiver === -1; next++) {
      if (at(active, at(entry, next)) !== at(prevActive, at(entry, next))) continue;
      receiver = findRestartedReceiver(workspace, at(entry, next), floor);
    }
    processCursor[process] = next;
    if (receiver === -1) continue;
    const siblingTask = at(entry, next - 1);
    const sibling = at(prevActive, siblingTask);
    // A sibling without tentative tasks is already counted, and swapping a task keeps its count.
    if (at(tentativeActives, sibling) === 0) active[task] = sibling;
    else {
      placeActive(run, task, sibling, 'stateful');
      tentativeActives[sibling] = at(tentativeActives, sibling) - 1;
    }
    recordShed(state, holder);
    placeActive(run, siblingTask, receiver, 'stateful');
  }
}

function canShedMore(state: ShedState): boolean {
  const { workspace } = state.run;
  let hasDonor = false;
  let hasReceiver = false;
  for (let m = 0; m < workspace.size.members; m++) {
    if (mustShed(state, m)) hasDonor = true;
    if (isBelowFloor(workspace, m, state.floor)) hasReceiver = true;
  }
  return hasDonor && hasReceiver;
}

function mustShed({ run, floor, excessAtCeiling }: ShedState, member: number): boolean {
  const load = currentLoad(run.workspace, member);
  return load < STALE_OFFSET && (load > floor + 1 || (load > floor && excessAtCeiling > 0));
}

function recordShed(state: ShedState, member: number): void {
  const { workspace } = state.run;
  if (currentLoad(workspace, member) === state.floor + 1) state.excessAtCeiling--;
  workspace.tentativeActives[member] = at(workspace.tentativeActives, member) - 1;
  state.hasShed = true;
}

/** Returns the confirmed plus tentative tasks, including {@link STALE_OFFSET} if it applies. */
function currentLoad({ tentativeActives, count }: Workspace, member: number): number {
  return at(count, member) + at(tentativeActives, member);
}

/**
 * Lists in `entry` the tasks whose state is on the disk of a restarted process, grouped by the
 * process that currently runs them.
 */
function listRestartedTasksByOwner(workspace: Workspace): void {
  const { prevActive, count, selected, processOf } = workspace;
  const length = selectTasksOnRestartedDisks(workspace);
  selected.subarray(0, length).sort();
  listByProcess(workspace, (visit) => {
    for (let i = 0; i < length; i++) {
      const holder = at(prevActive, at(selected, i));
      if (holder !== -1 && at(count, holder) < STALE_OFFSET) {
        visit(at(selected, i), at(processOf, holder));
      }
    }
  });
}

/** Writes the stateful tasks of all donors to `selected` and returns their number. */
function selectDonorTasks(workspace: Workspace, floor: number): number {
  const { tentativeActives, heldStart, heldTask, active, selected } = workspace;
  let length = 0;
  for (let m = 0; m < tentativeActives.length; m++) {
    if (at(tentativeActives, m) === 0 || currentLoad(workspace, m) <= floor) continue;
    for (let i = at(heldStart, m); i < at(heldStart, m + 1); i++) {
      const task = at(heldTask, i);
      if (at(active, task) === m && isTaskOfKind(workspace, task, 'stateful')) {
        selected[length++] = task;
      }
    }
  }
  return length;
}

/**
 * Lists in `selected` each task that a donor runs and for which a receiver's process has state.
 * Returns the number of tasks.
 */
function selectSheddableTasks(workspace: Workspace, floor: number, kind: CandidateKind): number {
  const { processOf, processBelowFloor, candidateTask } = workspace;
  const start = kind === 'replica' ? workspace.replicaStart : workspace.diskStart;
  let length = 0;
  for (let m = 0; m < processOf.length; m++) {
    if (processBelowFloor[processOf[m] as number] === 0) continue;
    const end = start[m + 1] as number;
    for (let i = start[m] as number; i < end; i++) {
      const task = candidateTask[i] as number;
      if (!isOnDonor(workspace, task, floor) || !isTaskOfKind(workspace, task, 'stateful')) {
        continue;
      }
      length = selectTask(workspace, task, length);
    }
  }
  return length;
}

function isOnDonor(workspace: Workspace, task: number, floor: number): boolean {
  const holder = workspace.prevActive[task] as number;
  if (holder === -1 || workspace.active[task] !== holder) return false;
  return (
    (workspace.tentativeActives[holder] as number) > 0 && currentLoad(workspace, holder) > floor
  );
}

/** Returns the first receiver found in the processes of the task's candidates, or -1. */
function findReceiver(
  workspace: Workspace,
  task: number,
  kind: CandidateKind,
  floor: number,
): number {
  const { candidateMember } = workspace;
  const end = candidatesEnd(workspace, task, kind);
  for (let c = candidatesStart(workspace, task, kind); c < end; c++) {
    const receiver = findReceiverInProcess(workspace, candidateMember[c] as number, floor);
    if (receiver !== -1) return receiver;
  }
  return -1;
}

/**
 * Returns the member if it is below the floor, or else the first such member of its process, or -1.
 */
function findReceiverInProcess(workspace: Workspace, member: number, floor: number): number {
  const { processOf, processStart, processMember, processMemberCursor } = workspace;
  const process = processOf[member] as number;
  const end = processStart[process + 1] as number;
  let i = processMemberCursor[process] as number;
  while (i < end && !isBelowFloor(workspace, at(processMember, i), floor)) i++;
  processMemberCursor[process] = i;
  if (i === end) return -1;
  return isBelowFloor(workspace, member, floor) ? member : at(processMember, i);
}

/** Like {@link findReceiver}, but considers only disk candidates in restarted processes. */
function findRestartedReceiver(workspace: Workspace, task: number, floor: number): number {
  const { candidateMember, processOf, processRestarted } = workspace;
  const end = candidatesEnd(workspace, task, 'disk');
  for (let c = candidatesStart(workspace, task, 'disk'); c < end; c++) {
    const member = at(candidateMember, c);
    if (!isSet(processRestarted, at(processOf, member))) continue;
    const receiver = findReceiverInProcess(workspace, member, floor);
    if (receiver !== -1) return receiver;
  }
  return -1;
}

/**
 * Whether the member is a receiver. A member that still has tentative tasks is not, even though its
 * `count`, which excludes those tasks, may be below the floor.
 */
function isBelowFloor(
  { tentativeActives, count }: Workspace,
  member: number,
  floor: number,
): boolean {
  return tentativeActives[member] === 0 && (count[member] as number) < floor;
}
