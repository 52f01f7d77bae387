/**
 * Selects and orders the tasks of an assignor's workspace (see layout.ts). Ascending task numbers
 * are in (subtopology, partition) order: 0_0, 0_1, 1_0, 1_1. Many passes need (partition,
 * subtopology) order instead, which interleaves the subtopologies: 0_0, 1_0, 0_1, 1_1.
 */

import { at, type InputAndResult, isSet, type Workspace, type WorkspaceInput } from './layout.ts';

export type TaskKind = 'stateful' | 'stateless';

export function isOfKind(
  { stateful }: WorkspaceInput,
  subtopology: number,
  kind: TaskKind,
): boolean {
  return isSet(stateful, subtopology) === (kind === 'stateful');
}

export function isTaskOfKind(
  { stateful, subtopologyOf }: WorkspaceInput,
  task: number,
  kind: TaskKind,
): boolean {
  return (stateful[subtopologyOf[task] as number] === 1) === (kind === 'stateful');
}

/** Whether the task had an active owner and is no longer assigned to it. */
export function hasMoved({ active, prevActive }: InputAndResult, task: number): boolean {
  return prevActive[task] !== -1 && prevActive[task] !== active[task];
}

export function countTasks(workspace: WorkspaceInput, kind: TaskKind): number {
  const { size, subtopologyStart } = workspace;
  let tasks = 0;
  for (let s = 0; s < size.subtopologies; s++) {
    if (isOfKind(workspace, s, kind)) {
      tasks += at(subtopologyStart, s + 1) - at(subtopologyStart, s);
    }
  }
  return tasks;
}

/**
 * Counts the tasks of a subtopology that no stale member has kept. Call this before any other task
 * of the subtopology is assigned to a member.
 */
export function countUnassigned(workspace: InputAndResult, subtopology: number): number {
  const { stats, subtopologyStart, active } = workspace;
  const from = at(subtopologyStart, subtopology);
  const to = at(subtopologyStart, subtopology + 1);
  if (stats.staleMembers === 0) return to - from;
  let taskCount = 0;
  for (let task = from; task < to; task++) if (active[task] === -1) taskCount++;
  return taskCount;
}

/** Visits the tasks of one kind in ascending order. Hot loops iterate inline instead. */
export function forEachTask(
  workspace: WorkspaceInput,
  kind: TaskKind,
  visit: (task: number) => void,
): void {
  const { size, subtopologyStart } = workspace;
  for (let s = 0; s < size.subtopologies; s++) {
    if (!isOfKind(workspace, s, kind)) continue;
    for (let task = at(subtopologyStart, s); task < at(subtopologyStart, s + 1); task++) {
      visit(task);
    }
  }
}

/** Writes the unassigned tasks of one kind to `unplaced`, ascending. Returns their number. */
export function listUnplaced(workspace: Workspace, kind: TaskKind): number {
  const { size, subtopologyStart, active, unplaced } = workspace;
  let length = 0;
  for (let s = 0; s < size.subtopologies; s++) {
    if (!isOfKind(workspace, s, kind)) continue;
    const to = at(subtopologyStart, s + 1);
    for (let task = at(subtopologyStart, s); task < to; task++) {
      if (active[task] === -1) unplaced[length++] = task;
    }
  }
  return length;
}

/** Removes the tasks that now have an owner from `unplaced` and returns its new length. */
export function dropPlaced({ unplaced, active }: Workspace, unplacedCount: number): number {
  let length = 0;
  for (let i = 0; i < unplacedCount; i++) {
    const task = unplaced[i] as number;
    if (active[task] === -1) unplaced[length++] = task;
  }
  return length;
}

/** Writes all tasks of one kind in (partition, subtopology) order and returns their number. */
export function orderTasks(workspace: WorkspaceInput, kind: TaskKind, into: Int32Array): number {
  const { size, subtopologyStart } = workspace;
  // The first task and the task count of each subtopology that still has partitions left.
  const first = new Int32Array(size.subtopologies);
  const length = new Int32Array(size.subtopologies);
  let remaining = 0;
  let minLength = INT32_MAX;
  for (let s = 0; s < size.subtopologies; s++) {
    if (!isOfKind(workspace, s, kind)) continue;
    first[remaining] = at(subtopologyStart, s);
    length[remaining] = at(subtopologyStart, s + 1) - at(subtopologyStart, s);
    minLength = Math.min(minLength, at(length, remaining++));
  }
  let filled = 0;
  for (let partition = 0; remaining > 0; partition++) {
    if (partition === minLength) {
      // Remove the subtopologies that end here.
      let nextRemaining = 0;
      minLength = INT32_MAX;
      for (let i = 0; i < remaining; i++) {
        if (at(length, i) <= partition) continue;
        first[nextRemaining] = at(first, i);
        length[nextRemaining] = at(length, i);
        minLength = Math.min(minLength, at(length, nextRemaining++));
      }
      remaining = nextRemaining;
    }
    for (let i = 0; i < remaining; i++) into[filled++] = (first[i] as number) + partition;
  }
  return filled;
}

const INT32_MAX = 2 ** 31 - 1;

/**
 * Appends a task to `selected` unless it is already present, and returns the new length.
 *
 * To detect duplicates in constant time, the function stores each task's position in `unplaced`.
 * The previous contents of `unplaced` are lost.
 */
export function selectTask(
  { selected, unplaced }: Workspace,
  task: number,
  length: number,
): number {
  const index = unplaced[task] as number;
  if (index >= 0 && index < length && selected[index] === task) return length;
  unplaced[task] = length;
  selected[length] = task;
  return length + 1;
}

/**
 * Sorts the first `length` tasks of `selected` into (partition, subtopology) order with a counting
 * sort. The tasks must be distinct and of the given kind.
 *
 * @returns A scratch array that is valid until the next selection or sort.
 */
export function sortSelected(workspace: Workspace, length: number, kind: TaskKind): Int32Array {
  const { subtopologyStart, selected, sorted, buckets } = workspace;
  if (length < 2) return selected;
  if (length === countTasks(workspace, kind)) {
    orderTasks(workspace, kind, sorted);
    return sorted;
  }
  if (!isAscending(selected, length)) groupBySubtopology(workspace, length);
  const partitionCount = maxPartitionCount(workspace, kind);
  buckets.fill(0, 0, partitionCount);
  for (let i = 0, s = 0, from = 0, end = 0; i < length; i++) {
    const task = selected[i] as number;
    for (; task >= end; s++) {
      from = at(subtopologyStart, s);
      end = at(subtopologyStart, s + 1);
    }
    buckets[task - from] = (buckets[task - from] as number) + 1;
  }
  let start = 0;
  for (let partition = 0; partition < partitionCount; partition++) {
    const tasks = buckets[partition] as number;
    buckets[partition] = start;
    start += tasks;
  }
  for (let i = 0, s = 0, from = 0, end = 0; i < length; i++) {
    const task = selected[i] as number;
    for (; task >= end; s++) {
      from = at(subtopologyStart, s);
      end = at(subtopologyStart, s + 1);
    }
    const to = buckets[task - from] as number;
    sorted[to] = task;
    buckets[task - from] = to + 1;
  }
  return sorted;
}

function isAscending(list: Int32Array, length: number): boolean {
  for (let i = 1; i < length; i++) if ((list[i] as number) < (list[i - 1] as number)) return false;
  return true;
}

/** Sorts `selected` by subtopology with a counting sort. */
function groupBySubtopology(
  { size, subtopologyOf, selected, sorted, buckets }: Workspace,
  length: number,
): void {
  buckets.fill(0, 0, size.subtopologies + 1);
  for (let i = 0; i < length; i++) {
    const next = (subtopologyOf[selected[i] as number] as number) + 1;
    buckets[next] = (buckets[next] as number) + 1;
  }
  for (let s = 1; s < size.subtopologies; s++) buckets[s] = at(buckets, s) + at(buckets, s - 1);
  for (let i = 0; i < length; i++) {
    const task = selected[i] as number;
    const s = subtopologyOf[task] as number;
    const to = buckets[s] as number;
    sorted[to] = task;
    buckets[s] = to + 1;
  }
  for (let i = 0; i < length; i++) selected[i] = sorted[i] as number;
}

function maxPartitionCount(workspace: WorkspaceInput, kind: TaskKind): number {
  const { size, subtopologyStart } = workspace;
  let partitionCount = 0;
  for (let s = 0; s < size.subtopologies; s++) {
    if (isOfKind(workspace, s, kind))
      partitionCount = Math.max(
        partitionCount,
        at(subtopologyStart, s + 1) - at(subtopologyStart, s),
      );
  }
  return partitionCount;
}
