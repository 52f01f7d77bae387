/**
 * Builds each member's slice: its target assignment, adjusted for the tasks that are not yet ready
 * to move (staged tasks). `refine.ts` defines the other terms.
 */

import {
  ACTIVE,
  type MovementIndex,
  NONE,
  ROWS_PER_MEMBER,
  STANDBY,
  type TaskRows,
} from '../model/movement-index.ts';
import type { KeptStandby, MovementPlan, RefinerState } from '../model/refinement.ts';
import {
  appendTask,
  countTasks,
  hasTask,
  type MutableTaskList,
  unionTasks,
} from '../model/task-list.ts';
import { NO_TASKS, type TaskIds, type TaskList, type TasksByRole } from '../model/tasks.ts';
import { membersOf, movementOf, processOf, replicasOn, taskOf } from './find-movements.ts';

/** Returns the runner of each movement, or `NONE` if it is not staged. */
export function findRunners(
  { holders }: MovementIndex,
  plans: readonly MovementPlan[],
): Int32Array {
  const runners = new Int32Array(holders.length).fill(NONE);
  plans.forEach(({ outcome, interim }, movement) => {
    if (outcome === 'staged') runners[movement] = interim?.member ?? holders[movement] ?? NONE;
  });
  return runners;
}

/** Collects the tasks that each member gets in addition to its target and the tasks that it holds. */
export function buildState(
  {
    index,
    plans,
    allocated,
    runners,
    detours,
  }: Pick<RefinerState, 'index' | 'plans' | 'allocated' | 'runners' | 'detours'>,
  keptStandbys: readonly KeptStandby[],
  usesPlacementRules: boolean,
): RefinerState {
  const interimTasks: TasksByMember = new Map();
  const warmingStandbys: TasksByMember = new Map();
  const postponesStandby = new Uint8Array(plans.length);
  plans.forEach(({ interim, standbyHost }, movement) => {
    if (interim !== undefined) {
      // In a log written by another coordinator, the interim runner can be a second holder.
      const task = taskOf(index, movement);
      const held = index.members[interim.member]?.assigned.active ?? NO_TASKS;
      if (!hasTask(held, task.subtopologyId, task.partition))
        append(interimTasks, interim.member, task);
    }
    if (standbyHost === NONE || allocated.has(movement)) return;
    append(warmingStandbys, standbyHost, taskOf(index, movement));
    if (!usesPlacementRules) postponesStandby[movement] = 1;
  });
  const kept: TasksByMember = new Map();
  for (const standby of keptStandbys) {
    const member = index.memberIndexById.get(standby.memberId) ?? NONE;
    if (!standby.hasTimedOut) append(kept, member, standby);
  }
  const extraStandbys = new Map<number, TaskList>(warmingStandbys);
  for (const [member, tasks] of kept)
    extraStandbys.set(member, add(tasks, warmingStandbys.get(member)));
  return {
    index,
    plans,
    allocated,
    runners,
    detours,
    postponesStandby,
    interimTasks,
    extraStandbys,
  };
}

type TasksByMember = Map<number, MutableTaskList>;

/** Tasks must be appended in order. */
function append(
  byMember: TasksByMember,
  member: number,
  { subtopologyId, partition }: { readonly subtopologyId: string; readonly partition: number },
): void {
  appendTask(byMember.getOrInsert(member, []), subtopologyId, partition);
}

/**
 * Builds a member's slice by adjusting its target. No task appears in two roles.
 *
 * - Active: remove staged tasks, then add those for which the member is the runner.
 * - Standby: remove withheld standbys, then add kept standbys and those that serve as warm-ups.
 * - Warm-up: add the member's incoming tasks that have a slot.
 *
 * @returns Undefined if the slice equals the target.
 */
export function buildSlice(state: RefinerState, member: number): TasksByRole | undefined {
  const refinerMember = state.index.members[member];
  if (refinerMember === undefined || !hasSlice(state, member)) return undefined;
  const { assigned, target } = refinerMember;
  const retained = pickMoving(state, assigned.active, isRunner, member);
  const stagedHere = add(retained, state.interimTasks.get(member));
  const standbys = filterMoving(state, target.standby, isStandbyAllowed, member);
  return {
    active: add(filterMoving(state, target.active, isNotStaged, member), stagedHere),
    standby: add(standbys, state.extraStandbys.get(member)),
    warmup: add(target.warmup, warmupsOf(state, member)),
  };
}

/** Whether a member's slice differs from its target. Does not build the slice. */
export function hasSlice(state: RefinerState, member: number): boolean {
  const { assignedRows, targetRows } = state.index;
  const row = ROWS_PER_MEMBER * member;
  return (
    state.detours?.rerouted.has(member) === true ||
    state.interimTasks.has(member) ||
    state.extraStandbys.has(member) ||
    countMatches(state, targetRows, row + ACTIVE, isStaged) > 0 ||
    countMatches(state, assignedRows, row + ACTIVE, isRunner) > 0 ||
    countMatches(state, targetRows, row + STANDBY, isStandbyWithheld) > 0
  );
}

/** Returns the number of active tasks in a member's slice minus the number in its target. */
export function surplusOf(state: RefinerState, member: number): number {
  const { assignedRows, targetRows } = state.index;
  const row = ROWS_PER_MEMBER * member;
  return (
    countMatches(state, assignedRows, row + ACTIVE, isRunner) +
    countTasks(state.interimTasks.get(member) ?? NO_TASKS) -
    countMatches(state, targetRows, row + ACTIVE, isStaged)
  );
}

/** Counts the moving tasks in a row that satisfy `predicate` for the row's member. */
function countMatches(
  state: RefinerState,
  { starts, tasks }: TaskRows,
  row: number,
  predicate: MovementPredicate,
): number {
  const { movementByTask } = state.index;
  const member = Math.floor(row / ROWS_PER_MEMBER);
  const to = starts[row + 1] as number;
  let matches = 0;
  for (let i = starts[row] as number; i < to; i++) {
    const movement = movementByTask[tasks[i] as number] as number;
    if (movement !== NONE && predicate(state, movement, member)) matches++;
  }
  return matches;
}

type MovementPredicate = (state: RefinerState, movement: number, member: number) => boolean;

const isRunner: MovementPredicate = ({ runners }, movement, member) => runners[movement] === member;
const isNotStaged: MovementPredicate = ({ runners }, movement) => runners[movement] === NONE;
const isStaged: MovementPredicate = ({ runners }, movement) => runners[movement] !== NONE;

/** Returns only the moving tasks that satisfy `predicate`. */
function pickMoving(
  state: RefinerState,
  tasks: TaskList,
  predicate: MovementPredicate,
  member: number,
): TaskList {
  let picked: TaskIds[] | undefined;
  for (const entry of tasks) {
    const partitions = selectPartitions(state, entry, member, predicate, false);
    if (partitions.length === 0) continue;
    const selected = { subtopologyId: entry.subtopologyId, partitions };
    if (picked === undefined) picked = [selected];
    else picked.push(selected);
  }
  return picked ?? NO_TASKS;
}

/** Removes the moving tasks that fail `predicate`. Returns `tasks` itself if none is removed. */
function filterMoving(
  state: RefinerState,
  tasks: TaskList,
  predicate: MovementPredicate,
  member: number,
): TaskList {
  let result: TaskIds[] | undefined;
  for (const [i, entry] of tasks.entries()) {
    const partitions = selectPartitions(state, entry, member, predicate, true);
    if (partitions === entry.partitions) {
      result?.push(entry);
      continue;
    }
    result ??= tasks.slice(0, i);
    if (partitions.length > 0) result.push({ subtopologyId: entry.subtopologyId, partitions });
  }
  return result ?? tasks;
}

/**
 * Returns the partitions of the moving tasks that satisfy `predicate`, and optionally those of
 * non-moving tasks. Returns the input array itself if every partition is selected.
 */
function selectPartitions(
  state: RefinerState,
  { subtopologyId, partitions }: TaskIds,
  member: number,
  predicate: MovementPredicate,
  includeNonMoving: boolean,
): TaskIds['partitions'] {
  const { index } = state;
  // Count first to avoid allocating: usually all partitions match or none does.
  let matches = 0;
  for (const partition of partitions) {
    const movement = movementOf(index, subtopologyId, partition);
    if (movement === NONE ? includeNonMoving : predicate(state, movement, member)) matches++;
  }
  if (matches === partitions.length) return partitions;
  if (matches === 0) return NO_PARTITIONS;
  const selected: number[] = [];
  for (const partition of partitions) {
    const movement = movementOf(index, subtopologyId, partition);
    if (movement === NONE ? includeNonMoving : predicate(state, movement, member))
      selected.push(partition);
  }
  return selected;
}

const NO_PARTITIONS: TaskIds['partitions'] = [];

/** Returns the union, or `tasks` itself if `extra` is empty. */
function add(tasks: TaskList, extra: TaskList = NO_TASKS): TaskList {
  return extra.length === 0 ? tasks : unionTasks(tasks, extra);
}

/** Returns the active tasks in a member's target that have a warm-up slot. */
function warmupsOf({ index, allocated }: RefinerState, member: number): TaskList {
  const warmups: MutableTaskList = [];
  for (const { subtopologyId, partitions } of index.members[member]?.target.active ?? NO_TASKS) {
    for (const partition of partitions) {
      if (!allocated.has(movementOf(index, subtopologyId, partition))) continue;
      appendTask(warmups, subtopologyId, partition);
    }
  }
  return warmups;
}

/**
 * Whether a member can have a standby from its target now. While the task is staged:
 *
 * - A standby on the process that runs the task is withheld.
 * - An old standby that serves as the warm-up would be an extra replica. Unless standbys move
 *   make-before-break, the first standby on a new process is withheld to compensate, if the previous
 *   rule does not already withhold one.
 */
const isStandbyAllowed: MovementPredicate = (
  { index, runners, postponesStandby },
  movement,
  member,
) => {
  const runner = runners[movement] ?? NONE;
  if (runner === NONE) return true;
  const runningProcess = processOf(index, runner);
  if (processOf(index, member) === runningProcess) return false;
  if (postponesStandby[movement] === 0) return true;
  const targetMembers = membersOf(index.standbyTargets, movement);
  if (targetMembers.some((candidate) => processOf(index, candidate) === runningProcess))
    return true;
  const isRelocated = (candidate: number): boolean =>
    replicasOn(index, movement, processOf(index, candidate)).length === 0;
  return targetMembers.find(isRelocated) !== member;
};

const isStandbyWithheld: MovementPredicate = (state, movement, member) =>
  !isStandbyAllowed(state, movement, member);
