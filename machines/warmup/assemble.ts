import {
  ACTIVE,
  type MovementIndex,
  NONE,
  ROWS_PER_MEMBER,
  STANDBY,
  type TaskRows,
  WARMUP,
} from '../model/movement-index.ts';
import type { MovementPlan, RefinerState } from '../model/refinement.ts';
import { appendTask, type MutableTaskList, unionTasks } from '../model/task-list.ts';
import { NO_TASKS, type TaskIds, type TaskList, type TasksByRole } from '../model/tasks.ts';
import { membersOf, movementOf, processOf, replicasOn } from './find-movements.ts';
import type { Reports } from './reports.ts';

/** Puts down who runs the staged tasks, and whose standby warms them. */
export function buildState(
  index: MovementIndex,
  { restoringLags }: Reports,
  plans: readonly MovementPlan[],
  allocated: ReadonlySet<number>,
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
    allocated,
    runners,
    standbyHosts,
    hasInterimReplicas,
    hasWarmingStandbys,
    restoringLags,
  };
}

/**
 * A member's slice of the intermediate assignment: its target, with the staged tasks that it runs and without those that
 * wait for it, with the warm-ups that have a place of the budget, with a standby that warms a task where it is, and
 * without the standbys that must wait for a task (WU-13, WU-14).
 *
 * @returns undefined: it is the target. No member has a task twice.
 */
export function buildSlice(state: RefinerState, member: number): TasksByRole | undefined {
  const refinerMember = state.index.members[member];
  if (refinerMember === undefined || !hasSlice(state, member)) return undefined;
  const { assigned, target } = refinerMember;
  const { hasInterimReplicas, hasWarmingStandbys } = state;
  const retained = pickMoving(state, assigned.active, runs, member);
  const replicas = hasInterimReplicas ? unionTasks(assigned.standby, assigned.warmup) : NO_TASKS;
  const stagedHere = add(retained, pickMoving(state, replicas, runs, member));
  const warmingStandbys = hasWarmingStandbys
    ? pickMoving(state, assigned.standby, hostsWarmingStandby, member)
    : NO_TASKS;
  return {
    active: add(filterMoving(state, target.active, isNotStaged, member), stagedHere),
    standby: add(filterMoving(state, target.standby, isStandbyAllowed, member), warmingStandbys),
    warmup: add(target.warmup, warmupsOf(state, member)),
  };
}

/** Whether a member's slice is not its target; found without making it. */
export function hasSlice(state: RefinerState, member: number): boolean {
  const { index, hasInterimReplicas, hasWarmingStandbys } = state;
  const { assignedRows, targetRows } = index;
  const row = ROWS_PER_MEMBER * member;
  return (
    countMatches(state, targetRows, row + ACTIVE, isStaged) > 0 ||
    countMatches(state, assignedRows, row + ACTIVE, runs) > 0 ||
    countMatches(state, targetRows, row + ACTIVE, hasSlot) > 0 ||
    countMatches(state, targetRows, row + STANDBY, isStandbyWithheld) > 0 ||
    (hasInterimReplicas && countInterimReplicas(state, row) > 0) ||
    (hasWarmingStandbys &&
      countMatches(state, assignedRows, row + STANDBY, hostsWarmingStandby) > 0)
  );
}

/** How many active tasks a member's slice has beyond those of its target; may be fewer than 0. */
export function surplusOf(state: RefinerState, member: number): number {
  const { assignedRows, targetRows } = state.index;
  const row = ROWS_PER_MEMBER * member;
  return (
    countMatches(state, assignedRows, row + ACTIVE, runs) +
    (state.hasInterimReplicas ? countInterimReplicas(state, row) : 0) -
    countMatches(state, targetRows, row + ACTIVE, isStaged)
  );
}

function countInterimReplicas(state: RefinerState, row: number): number {
  const { assignedRows } = state.index;
  return (
    countMatches(state, assignedRows, row + STANDBY, runs) +
    countMatches(state, assignedRows, row + WARMUP, runs)
  );
}

/** Of how many tasks that move and are in a row the answer is yes, for the member whose row it is. */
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

/** What is asked of a mover and a member. */
type MovementPredicate = (state: RefinerState, movement: number, member: number) => boolean;

const runs: MovementPredicate = ({ runners }, movement, member) => runners[movement] === member;
const hostsWarmingStandby: MovementPredicate = ({ standbyHosts }, movement, member) =>
  standbyHosts[movement] === member;
const isNotStaged: MovementPredicate = ({ runners }, movement) => runners[movement] === NONE;
const isStaged: MovementPredicate = ({ runners }, movement) => runners[movement] !== NONE;
const hasSlot: MovementPredicate = ({ index, allocated }, movement, member) =>
  index.targetOwners[movement] === member && allocated.has(movement);

/** The tasks of a list that move, and for which the answer is yes. */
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

/** The list without those tasks that move, and for which the answer is no; that very list if there is none. */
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
 * The partitions of those tasks that move and for which the answer is yes, and the rest if `areOthers`; the very array if
 * it is all.
 */
function selectPartitions(
  state: RefinerState,
  { subtopologyId, partitions }: TaskIds,
  member: number,
  predicate: MovementPredicate,
  includeNonMoving: boolean,
): TaskIds['partitions'] {
  const { index } = state;
  // Counted first: of most lists it is all or nothing.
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

/** That very list if there is nothing to add. */
function add(tasks: TaskList, extra: TaskList): TaskList {
  return extra.length === 0 ? tasks : unionTasks(tasks, extra);
}

/** The tasks of a member's target for which it has places of the budget. */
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
 * Whether a member that the target wants to have a standby of a task gets it now. It does not if its process runs the
 * task, or if a borrowed standby stands for it, so that there is not one copy too many meanwhile (WU-13).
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
