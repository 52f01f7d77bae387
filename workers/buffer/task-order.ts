import { at, type InputAndResult, isSet, type Workspace, type WorkspaceInput } from './layout.ts';

/** Which tasks a pass is about. */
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

/** Whether a task that somebody had as active is somebody else's now, or nobody's. */
export function hasMoved({ active, prevActive }: InputAndResult, task: number): boolean {
  return prevActive[task] !== -1 && prevActive[task] !== active[task];
}

export function countTasks(workspace: WorkspaceInput, kind: TaskKind): number {
  const { size, subtopologyStart } = workspace;
  let tasks = 0;
  for (let s = 0; s < size.subtopologies; s++) {
    if (isOfKind(workspace, s, kind))
      tasks += at(subtopologyStart, s + 1) - at(subtopologyStart, s);
  }
  return tasks;
}

/** Visits the tasks of a kind by (subtopology, partition); for passes that no time depends on. */
export function forEachTask(
  workspace: WorkspaceInput,
  kind: TaskKind,
  visit: (task: number) => void,
): void {
  const { size, subtopologyStart } = workspace;
  for (let s = 0; s < size.subtopologies; s++) {
    if (!isOfKind(workspace, s, kind)) continue;
    for (let task = at(subtopologyStart, s); task < at(subtopologyStart, s + 1); task++)
      visit(task);
  }
}

/** Lists in `rest` the tasks of a kind that have no owner yet, ascending; returns how many there are. */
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

/** Takes those out of `rest` that have an owner by now; returns how many are left. */
export function dropPlaced({ unplaced, active }: Workspace, unplacedCount: number): number {
  let length = 0;
  for (let i = 0; i < unplacedCount; i++) {
    const task = unplaced[i] as number;
    if (active[task] === -1) unplaced[length++] = task;
  }
  return length;
}

/**
 * Writes the tasks of a kind in (partition, subtopology) order into a list: goes over the partitions, and for each over
 * the subtopologies that have it.
 *
 * @returns how many tasks there are.
 *
 * Source: assignors 9.1.
 */
export function orderTasks(workspace: WorkspaceInput, kind: TaskKind, into: Int32Array): number {
  const { size, subtopologyStart } = workspace;
  // The first tasks of the subtopologies that have the partition, and how many tasks those have.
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
      // Some end here; they are looked for only then.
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
 * Puts a task behind the first `length` entries of `few`, if it is not among them. Uses `rest`, in which each task that was
 * put finds its place.
 *
 * @returns how many there are then.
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
 * Lists the first `length` entries of `few`, different tasks of a kind, in (partition, subtopology) order. Counting sort.
 *
 * @returns the list, in scratch that the next call uses.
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

/** Brings the tasks of each subtopology in `few` together, subtopologies ascending. */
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

/** How many tasks the largest subtopology of a kind has. */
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
