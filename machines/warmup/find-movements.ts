/**
 * Builds and queries the index of moving tasks that warm-up planning uses. `refine.ts` defines the
 * terms, and `machines/model/movement-index.ts` describes the data layout.
 */

import {
  ACTIVE,
  type MembersByMovement,
  type MovementIndex,
  NONE,
  type Processes,
  type RefinerMember,
  ROWS_PER_MEMBER,
  STANDBY,
  type TaskRows,
  WARMUP,
} from '../model/movement-index.ts';
import { type Subtopologies, TaskIndex } from '../model/task-index.ts';
import { forEachTaskIn } from '../model/task-list.ts';
import { NO_TASKS, type TasksByRole } from '../model/tasks.ts';

/**
 * Indexes the movements along with their holders and replicas. `RefinerInput` in `refine.ts`
 * describes the input.
 */
export function findMovements(input: {
  readonly subtopologies: Subtopologies;
  readonly members: readonly RefinerMember[];
  readonly isSubset: boolean;
  readonly usesPlacementRules: boolean;
  readonly previousIndex?: MovementIndex | undefined;
}): MovementIndex {
  const { members, isSubset, subtopologies, usesPlacementRules } = input;
  const previous =
    input.previousIndex?.taskIndex.subtopologies === subtopologies
      ? input.previousIndex
      : undefined;
  const taskIndex = previous?.taskIndex ?? new TaskIndex(subtopologies);
  const previousIndexes = mapToPreviousIndexes(members, previous);
  const assignedRows = buildRows(
    taskIndex,
    members,
    ({ assigned }) => assigned,
    previous && { rows: previous.assignedRows, previousIndexes, members: previous.members },
  );
  const targetRows = buildRows(
    taskIndex,
    members,
    ({ target }) => target,
    previous && { rows: previous.targetRows, previousIndexes, members: previous.members },
  );
  const { movementByTask, tasks, holders, targetOwners } = selectMovements(taskIndex, members, {
    assignedRows,
    targetRows,
    isSubset,
    usesPlacementRules,
  });
  const replicas = new MemberListsBuilder(members, movementByTask, targetOwners.length);
  const standbyCount = replicas.add(assignedRows, STANDBY);
  replicas.add(assignedRows, WARMUP);
  const standbyTargets = new MemberListsBuilder(members, movementByTask, targetOwners.length);
  standbyTargets.add(targetRows, STANDBY);
  const { heads, next, members: replicaMembers } = replicas.lists;
  let warmupCount = 0;
  for (let member = 0; member < members.length; member++) {
    const revoked = members[member]?.revokedWarmups ?? NO_TASKS;
    warmupCount += rowLength(assignedRows, member, WARMUP) + taskIndex.countIn(revoked);
  }
  return {
    taskIndex,
    members,
    memberIndexById: indexMembersById(members),
    processes: indexProcesses(members, assignedRows),
    assignedRows,
    targetRows,
    movementByTask,
    tasks,
    holders,
    targetOwners,
    // An object spread would create a new V8 hidden class each time and slow the inner loops.
    replicas: { heads, next, members: replicaMembers, standbyCount },
    standbyTargets: standbyTargets.lists,
    warmupCount,
  };
}

/** Fills the map in a loop to avoid allocating a temporary pair for each member. */
function indexMembersById(members: readonly RefinerMember[]): ReadonlyMap<string, number> {
  const indexes = new Map<string, number>();
  for (const { memberId } of members) indexes.set(memberId, indexes.size);
  return indexes;
}

/** Returns each member's position in the previous index, or `NONE`. */
function mapToPreviousIndexes(
  members: readonly RefinerMember[],
  previous: MovementIndex | undefined,
): Int32Array {
  const indexes = new Int32Array(members.length).fill(NONE);
  if (previous === undefined) return indexes;
  for (let member = 0; member < members.length; member++) {
    const memberId = idOf(members, member);
    // Membership rarely changes, so try the same position first.
    const isSame = previous.members[member]?.memberId === memberId;
    indexes[member] = isSame ? member : (previous.memberIndexById.get(memberId) ?? NONE);
  }
  return indexes;
}

/** The rows of a previous index for the same topology. */
type PreviousRows = {
  readonly rows: TaskRows;
  readonly members: readonly RefinerMember[];
  /** See {@link mapToPreviousIndexes}. */
  readonly previousIndexes: Int32Array;
};

/** Encodes each member's stateful tasks, copying its previous rows if its tasks are unchanged. */
function buildRows(
  taskIndex: TaskIndex,
  members: readonly RefinerMember[],
  tasksOf: (member: RefinerMember) => TasksByRole,
  previous: PreviousRows | undefined,
): TaskRows {
  const starts = new Int32Array(ROWS_PER_MEMBER * members.length + 1);
  let buffer: Int32Array = new Int32Array(
    Math.max(taskIndex.count, previous?.rows.tasks.length ?? 0),
  );
  let count = 0;
  const add = (subtopologyId: string, partition: number): void => {
    const task = taskIndex.indexOf(subtopologyId, partition);
    if (task === undefined) return;
    if (count === buffer.length) buffer = doubleCapacity(buffer);
    buffer[count++] = task;
  };
  for (let member = 0; member < members.length; member++) {
    const current = members[member] as RefinerMember;
    const tasks = tasksOf(current);
    const before = previous?.previousIndexes[member] ?? NONE;
    const row = ROWS_PER_MEMBER * member;
    const previousMember = before === NONE ? undefined : previous?.members[before];
    if (
      previous !== undefined &&
      previousMember !== undefined &&
      tasksOf(previousMember) === tasks
    ) {
      const from = previous.rows.starts[ROWS_PER_MEMBER * before] as number;
      const to = previous.rows.starts[ROWS_PER_MEMBER * (before + 1)] as number;
      while (count + to - from > buffer.length) buffer = doubleCapacity(buffer);
      for (let role = 0; role < ROWS_PER_MEMBER; role++) {
        starts[row + role] =
          count + (previous.rows.starts[ROWS_PER_MEMBER * before + role] as number) - from;
      }
      for (let i = from; i < to; i++) buffer[count++] = previous.rows.tasks[i] as number;
      continue;
    }
    starts[row] = count;
    forEachTaskIn(tasks, 'active', add);
    starts[row + STANDBY] = count;
    forEachTaskIn(tasks, 'standby', add);
    starts[row + WARMUP] = count;
    forEachTaskIn(tasks, 'warmup', add);
  }
  starts[ROWS_PER_MEMBER * members.length] = count;
  return { starts, tasks: buffer.subarray(0, count) };
}

/** Counts a member's stateful tasks in a role. */
function rowLength({ starts }: TaskRows, member: number, role: number): number {
  const row = ROWS_PER_MEMBER * member + role;
  return (starts[row + 1] as number) - (starts[row] as number);
}

type Rows = Pick<MovementIndex, 'assignedRows' | 'targetRows'>;

/** Numbers the tasks that need a plan. */
function selectMovements(
  taskIndex: TaskIndex,
  members: readonly RefinerMember[],
  input: Rows & { readonly isSubset: boolean; readonly usesPlacementRules: boolean },
): Pick<MovementIndex, 'movementByTask' | 'tasks' | 'holders' | 'targetOwners'> {
  const { isSubset, usesPlacementRules } = input;
  const holders = findHolders(taskIndex, members, input.assignedRows);
  const targetOwners = findHolders(taskIndex, members, input.targetRows);
  const isMarked = new Uint8Array(taskIndex.count);
  if (usesPlacementRules) {
    markDroppedReplicas(isMarked, members.length, input);
    markRestoring(isMarked, taskIndex, members, holders);
  }
  const movementByTask = new Int32Array(taskIndex.count).fill(NONE);
  const tasks = new Int32Array(taskIndex.count);
  let count = 0;
  for (let task = 0; task < taskIndex.count; task++) {
    const targetOwner = targetOwners[task];
    const isMoving = targetOwner === NONE ? !isSubset : isMarked[task] === 1;
    if (holders[task] === targetOwner && !isMoving) continue;
    // Compact both arrays in place, so that they end up indexed by movement instead of by task.
    holders[count] = holders[task] ?? NONE;
    targetOwners[count] = targetOwner ?? NONE;
    tasks[count] = task;
    movementByTask[task] = count++;
  }
  return {
    movementByTask,
    tasks: tasks.slice(0, count),
    holders: holders.slice(0, count),
    targetOwners: targetOwners.slice(0, count),
  };
}

/** Marks the tasks of which a member has a replica, but no standby in its target. */
function markDroppedReplicas(
  isMarked: Uint8Array,
  memberCount: number,
  { assignedRows, targetRows }: Rows,
): void {
  const lastStandbyTarget = new Int32Array(isMarked.length).fill(NONE);
  for (let member = 0; member < memberCount; member++) {
    const row = ROWS_PER_MEMBER * member;
    const targetEnd = targetRows.starts[row + WARMUP] as number;
    for (let i = targetRows.starts[row + STANDBY] as number; i < targetEnd; i++)
      lastStandbyTarget[targetRows.tasks[i] as number] = member;
    const assignedEnd = assignedRows.starts[row + ROWS_PER_MEMBER] as number;
    for (let i = assignedRows.starts[row + STANDBY] as number; i < assignedEnd; i++) {
      const task = assignedRows.tasks[i] as number;
      if (lastStandbyTarget[task] !== member) isMarked[task] = 1;
    }
  }
}

/** Marks the active tasks with an end offset, which clients report only during a restoration. */
function markRestoring(
  isMarked: Uint8Array,
  taskIndex: TaskIndex,
  members: readonly RefinerMember[],
  holders: Int32Array,
): void {
  members.forEach(({ taskEndOffsets }, member) => {
    for (const { subtopologyId, partition } of taskEndOffsets) {
      const task = taskIndex.indexOf(subtopologyId, partition);
      if (task !== undefined && holders[task] === member) isMarked[task] = 1;
    }
  });
}

/** Returns the member that has each task as active in `rows`, or `NONE`. The lowest id wins. */
function findHolders(
  taskIndex: TaskIndex,
  members: readonly RefinerMember[],
  rows: TaskRows,
): Int32Array {
  const holders = new Int32Array(taskIndex.count).fill(NONE);
  for (let member = 0; member < members.length; member++) {
    const row = ROWS_PER_MEMBER * member + ACTIVE;
    const to = rows.starts[row + 1] as number;
    for (let i = rows.starts[row] as number; i < to; i++) {
      const task = rows.tasks[i] as number;
      const holder = holders[task] as number;
      if (holder === NONE || idOf(members, member) < idOf(members, holder)) holders[task] = member;
    }
  }
  return holders;
}

function idOf(members: readonly RefinerMember[], member: number): string {
  return members[member]?.memberId ?? '';
}

function indexProcesses(members: readonly RefinerMember[], assignedRows: TaskRows): Processes {
  const indexes = new Map<string, number>();
  const byMember = new Int32Array(members.length);
  const nextMember = new Int32Array(members.length).fill(NONE);
  const firstMember: number[] = [];
  const memberCounts: number[] = [];
  const taskCounts: number[] = [];
  for (let member = 0; member < members.length; member++) {
    const { processId } = members[member] as RefinerMember;
    let process = indexes.get(processId);
    if (process === undefined) {
      process = memberCounts.length;
      indexes.set(processId, process);
      firstMember.push(NONE);
      memberCounts.push(0);
      taskCounts.push(0);
    }
    byMember[member] = process;
    nextMember[member] = firstMember[process] ?? NONE;
    firstMember[process] = member;
    memberCounts[process] = (memberCounts[process] ?? 0) + 1;
    const row = ROWS_PER_MEMBER * member;
    const count =
      (assignedRows.starts[row + ROWS_PER_MEMBER] as number) - (assignedRows.starts[row] as number);
    taskCounts[process] = (taskCounts[process] ?? 0) + count;
  }
  return { byMember, nextMember, firstMember, memberCounts, taskCounts };
}

/** Builds a {@link MembersByMovement}. */
class MemberListsBuilder {
  readonly #members: readonly RefinerMember[];
  readonly #movementByTask: Int32Array;
  readonly #heads: Int32Array;
  #next: Int32Array;
  #entries: Int32Array;
  #count = 0;

  constructor(
    members: readonly RefinerMember[],
    movementByTask: Int32Array,
    movementCount: number,
  ) {
    this.#members = members;
    this.#movementByTask = movementByTask;
    this.#heads = new Int32Array(movementCount).fill(NONE);
    // Start with capacity for one entry per movement.
    this.#next = new Int32Array(movementCount);
    this.#entries = new Int32Array(movementCount);
  }

  get lists(): MembersByMovement {
    return { heads: this.#heads, next: this.#next, members: this.#entries };
  }

  /** Adds the members that have a moving task in `role`, and returns the total entry count. */
  add({ starts, tasks }: TaskRows, role: number): number {
    if (this.#heads.length === 0) return 0;
    for (let member = 0; member < this.#members.length; member++) {
      const row = ROWS_PER_MEMBER * member + role;
      const to = starts[row + 1] as number;
      for (let i = starts[row] as number; i < to; i++) {
        const movement = this.#movementByTask[tasks[i] as number] as number;
        if (movement !== NONE) this.#insert(movement, member);
      }
    }
    return this.#count;
  }

  /** Inserts in member id order. A linear scan is enough, because a task has few replicas. */
  #insert(movement: number, member: number): void {
    const entry = this.#count++;
    if (entry === this.#entries.length) {
      this.#next = doubleCapacity(this.#next);
      this.#entries = doubleCapacity(this.#entries);
    }
    const before = this.#findPredecessor(movement, member);
    const next = (before === NONE ? this.#heads[movement] : this.#next[before]) ?? NONE;
    this.#entries[entry] = member;
    this.#next[entry] = next;
    if (before === NONE) this.#heads[movement] = entry;
    else this.#next[before] = entry;
  }

  /** Returns the last entry whose member id is at most that of `member`, or `NONE`. */
  #findPredecessor(movement: number, member: number): number {
    let last = NONE;
    let entry = this.#heads[movement] ?? NONE;
    // The list is usually empty.
    if (entry === NONE) return last;
    const memberId = idOf(this.#members, member);
    while (entry !== NONE && idOf(this.#members, this.#entries[entry] ?? NONE) <= memberId) {
      last = entry;
      entry = this.#next[entry] ?? NONE;
    }
    return last;
  }
}

function doubleCapacity(array: Int32Array): Int32Array {
  const grown = new Int32Array(2 * array.length);
  grown.set(array);
  return grown;
}

/** Returns the index of a member's process. */
export function processOf({ processes }: MovementIndex, member: number): number {
  return processes.byMember[member] ?? NONE;
}

/** Returns the load of a process: its stateful tasks in all roles, divided by its member count. */
export function loadOf({ processes }: MovementIndex, process: number): number {
  return (processes.taskCounts[process] ?? 0) / (processes.memberCounts[process] ?? 1);
}

/** Returns the movement of a task, or {@link NONE} if the task is not moving. */
export function movementOf(
  { taskIndex, movementByTask }: MovementIndex,
  subtopologyId: string,
  partition: number,
): number {
  const task = taskIndex.indexOf(subtopologyId, partition);
  return task === undefined ? NONE : (movementByTask[task] ?? NONE);
}

/** Returns the id of a movement's task. */
export function taskOf(
  { taskIndex, tasks }: MovementIndex,
  movement: number,
): ReturnType<TaskIndex['taskAt']> {
  return taskIndex.taskAt(tasks[movement] ?? NONE);
}

/** Returns the members of a process. */
export function membersIn({ processes }: MovementIndex, process: number): number[] {
  const members: number[] = [];
  let member = processes.firstMember[process] ?? NONE;
  for (; member !== NONE; member = processes.nextMember[member] ?? NONE) members.push(member);
  return members;
}

/** Returns all replicas of a moving task, sorted by member id. */
export function replicasOf(
  { replicas: { heads, next } }: MovementIndex,
  movement: number,
): number[] {
  const result: number[] = [];
  for (let replica = heads[movement] ?? NONE; replica !== NONE; replica = next[replica] ?? NONE)
    result.push(replica);
  return result;
}

/** Returns the members in a movement's list, sorted by member id. */
export function membersOf({ heads, next, members }: MembersByMovement, movement: number): number[] {
  const result: number[] = [];
  for (let entry = heads[movement] ?? NONE; entry !== NONE; entry = next[entry] ?? NONE) {
    result.push(members[entry] ?? NONE);
  }
  return result;
}

/** Returns the id of the member that has a replica, unless that is `member`. */
export function siblingWith(
  index: MovementIndex,
  replica: number,
  member: number,
): string | undefined {
  const host = index.replicas.members[replica] ?? NONE;
  return host === member ? undefined : index.members[host]?.memberId;
}

const NO_REPLICAS: readonly number[] = [];

/** Returns the replicas of a moving task on one process, sorted by member id. */
export function replicasOn(
  index: MovementIndex,
  movement: number,
  process: number,
): readonly number[] {
  const { heads, next, members } = index.replicas;
  let result: number[] | undefined;
  for (let replica = heads[movement] ?? NONE; replica !== NONE; replica = next[replica] ?? NONE) {
    if (processOf(index, members[replica] ?? NONE) !== process) continue;
    // Allocate lazily, because most tasks have no replica on the process.
    if (result === undefined) result = [replica];
    else result.push(replica);
  }
  return result ?? NO_REPLICAS;
}
