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
  WARMUP,
} from '../model/movement-index.ts';
import type { RefinerState } from '../model/refinement.ts';
import { appendTask, type MutableTaskList, unionTasks } from '../model/task-list.ts';
import { NO_TASKS, type TaskIds, type TaskList, type TasksByRole } from '../model/tasks.ts';
import { membersOf, movementOf, processOf, replicasOn } from './find-movements.ts';
import type { Reports } from './reports.ts';

/** Resolves the runner of each staged task and the standby, if any, that serves as its warm-up. */
export function buildState(
  index: MovementIndex,
  { restoringLags }: Reports,
  { plans, sizes, allocated }: Pick<RefinerState, 'plans' | 'sizes' | 'allocated'>,
): RefinerState {
  const { holders, replicas } = index;
  const runners = new Int32Array(holders.length).fill(NONE);
  const standbyHosts = new Int32Array(holders.length).fill(NONE);
  let hasInterimReplicas = false;
  let hasWarmingStandbys = false;
  plans.forEach(({ outcome, interimReplica, standby }, movement) => {
    if (outcome !== 'staged') return;
    const runner = interimReplica === NONE ? holders[movement] : replicas.members[interimReplica];
    runners[movement] = runner ?? NONE;
    hasInterimReplicas ||= interimReplica !== NONE;
    if (standby === NONE || allocated.has(movement)) return;
    standbyHosts[movement] = replicas.members[standby] ?? NONE;
    hasWarmingStandbys = true;
  });
  return {
    index,
    plans,
    sizes,
    allocated,
    runners,
    standbyHosts,
    hasInterimReplicas,
    hasWarmingStandbys,
    restoringLags,
  };
}

/**
 * Builds a member's slice by adjusting its target. No task appears in two roles.
 *
 * - Active: remove staged tasks, then add those for which the member is the runner.
 * - Standby: remove withheld standbys, then add those that serve as warm-ups.
 * - Warm-up: add the member's incoming tasks that have a slot.
 *
 * @returns Undefined if the slice equals the target.
 */
export function buildSlice(state: RefinerState, member: number): TasksByRole | undefined {
  const refinerMember = state.index.members[member];
  if (refinerMember === undefined || !hasSlice(state, member)) return undefined;
  const { assigned, target } = refinerMember;
  const { hasInterimReplicas, hasWarmingStandbys } = state;
  const retained = pickMoving(state, assigned.active, isRunner, member);
  const replicas = hasInterimReplicas ? unionTasks(assigned.standby, assigned.warmup) : NO_TASKS;
  const stagedHere = add(retained, pickMoving(state, replicas, isRunner, member));
  const warmingStandbys = hasWarmingStandbys
    ? pickMoving(state, assigned.standby, hostsWarmingStandby, member)
    : NO_TASKS;
  return {
    active: add(filterMoving(state, target.active, isNotStaged, member), stagedHere),
    standby: add(filterMoving(state, target.standby, isStandbyAllowed, member), warmingStandbys),
    warmup: add(target.warmup, warmupsOf(state, member)),
  };
}

/** Whether a member's slice differs from its target. Does not build the slice. */
export function hasSlice(state: RefinerState, member: number): boolean {
  const { index, hasInterimReplicas, hasWarmingStandbys } = state;
  const { assignedRows, targetRows } = index;
  const row = ROWS_PER_MEMBER * member;
  return (
    countMatches(state, targetRows, row + ACTIVE, isStaged) > 0 ||
    countMatches(state, assignedRows, row + ACTIVE, isRunner) > 0 ||
    countMatches(state, targetRows, row + ACTIVE, hasSlot) > 0 ||
    countMatches(state, targetRows, row + STANDBY, isStandbyWithheld) > 0 ||
    (hasInterimReplicas && countInterimReplicas(state, row) > 0) ||
    (hasWarmingStandbys &&
      countMatches(state, assignedRows, row + STANDBY, hostsWarmingStandby) > 0)
  );
}

/** Returns the number of active tasks in a member's slice minus the number in its target. */
export function surplusOf(state: RefinerState, member: number): number {
  const { assignedRows, targetRows } = state.index;
  const row = ROWS_PER_MEMBER * member;
  return (
    countMatches(state, assignedRows, row + ACTIVE, isRunner) +
    (state.hasInterimReplicas ? countInterimReplicas(state, row) : 0) -
    countMatches(state, targetRows, row + ACTIVE, isStaged)
  );
}

function countInterimReplicas(state: RefinerState, row: number): number {
  const { assignedRows } = state.index;
  return (
    countMatches(state, assignedRows, row + STANDBY, isRunner) +
    countMatches(state, assignedRows, row + WARMUP, isRunner)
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
const hostsWarmingStandby: MovementPredicate = ({ standbyHosts }, movement, member) =>
  standbyHosts[movement] === member;
const isNotStaged: MovementPredicate = ({ runners }, movement) => runners[movement] === NONE;
const isStaged: MovementPredicate = ({ runners }, movement) => runners[movement] !== NONE;
const hasSlot: MovementPredicate = ({ index, allocated }, movement, member) =>
  index.targetOwners[movement] === member && allocated.has(movement);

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
function add(tasks: TaskList, extra: TaskList): TaskList {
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
 * - An old standby that is kept as the warm-up would be an extra replica. To compensate, the first
 *   standby on a new process is withheld, unless the previous rule already withholds one.
 */
const isStandbyAllowed: MovementPredicate = (
  { index, runners, standbyHosts },
  movement,
  member,
) => {
  const runner = runners[movement] ?? NONE;
  if (runner === NONE) return true;
  const runningProcess = processOf(index, runner);
  if (processOf(index, member) === runningProcess) return false;
  if (standbyHosts[movement] === NONE) return true;
  const targetMembers = membersOf(index.standbyTargets, movement);
  if (targetMembers.some((candidate) => processOf(index, candidate) === runningProcess))
    return true;
  const isRelocated = (candidate: number): boolean =>
    replicasOn(index, movement, processOf(index, candidate)).length === 0;
  return targetMembers.find(isRelocated) !== member;
};

const isStandbyWithheld: MovementPredicate = (state, movement, member) =>
  !isStandbyAllowed(state, movement, member);
