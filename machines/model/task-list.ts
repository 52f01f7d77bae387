/**
 * Set operations on {@link TaskList}s. Inputs and results are in canonical order. Where it is cheap
 * to detect, an unchanged result is the first argument itself. Operations on active tasks keep the
 * assignment epochs of the first argument.
 */

import { EncodedTasks } from './encoded-tasks.ts';
import { byCodeUnits } from './ids.ts';
import type {
  ActiveTaskIds,
  ActiveTaskList,
  Role,
  TaskIds,
  TaskList,
  TasksByRole,
} from './tasks.ts';
import { NO_TASKS } from './tasks.ts';

/** Returns a task id as Kafka prints it, such as `0_3`. It also serves as a map key. */
export function taskKey(subtopologyId: string, partition: number): string {
  return `${subtopologyId}_${partition}`;
}

/** Normalizes a client's task list: sorted, without duplicates or empty entries. */
export function toTaskList(entries: readonly TaskIds[]): TaskList {
  if (isOrdered(entries)) return entries;
  const bySubtopology = new Map<string, Set<number>>();
  for (const { subtopologyId, partitions } of entries) {
    const seen = bySubtopology.getOrInsertComputed(subtopologyId, () => new Set());
    for (const partition of partitions) seen.add(partition);
  }
  return [...bySubtopology]
    .filter(([, partitions]) => partitions.size > 0)
    .sort(([a], [b]) => byCodeUnits(a, b))
    .map(([subtopologyId, partitions]) => ({
      subtopologyId,
      partitions: [...partitions].sort((a, b) => a - b),
    }));
}

function isOrdered(tasks: readonly TaskIds[]): boolean {
  let previousId: string | undefined;
  for (const { subtopologyId, partitions } of tasks) {
    if (partitions.length === 0 || (previousId !== undefined && previousId >= subtopologyId))
      return false;
    previousId = subtopologyId;
    for (let i = 1; i < partitions.length; i++) {
      if ((partitions[i - 1] ?? 0) >= (partitions[i] ?? 0)) return false;
    }
  }
  return true;
}

/** Whether both lists have the same tasks, ignoring epochs. */
export function sameTasks(a: TaskList, b: TaskList): boolean {
  if (a === b) return true;
  if (a.length !== b.length) return false;
  for (let i = 0; i < a.length; i++) {
    const left = a[i];
    const right = b[i];
    if (left === undefined || right === undefined) return false;
    if (left.subtopologyId !== right.subtopologyId) return false;
    if (!sameNumbers(left.partitions, right.partitions)) return false;
  }
  return true;
}

/** Whether both have the same tasks in every role, ignoring epochs. */
export function sameTasksByRole(a: TasksByRole, b: TasksByRole): boolean {
  if (a === b) return true;
  return (
    EncodedTasks.same(a, b) ??
    (sameTasks(a.active, b.active) &&
      sameTasks(a.standby, b.standby) &&
      sameTasks(a.warmup, b.warmup))
  );
}

/** Whether both lists have the same tasks with the same assignment epochs. */
export function sameActiveTasks(a: ActiveTaskList, b: ActiveTaskList): boolean {
  if (a === b) return true;
  if (!sameTasks(a, b)) return false;
  return a.every((tasks, i) =>
    sameNumbers(tasks.assignmentEpochs, b[i]?.assignmentEpochs ?? NO_NUMBERS),
  );
}

const NO_NUMBERS: readonly number[] = [];

function sameNumbers(a: readonly number[], b: readonly number[]): boolean {
  if (a === b) return true;
  if (a.length !== b.length) return false;
  for (let i = 0; i < a.length; i++) if (a[i] !== b[i]) return false;
  return true;
}

/** Tests membership in O(log n). */
export function hasTask(tasks: TaskList, subtopologyId: string, partition: number): boolean {
  return hasNumber(partitionsOf(tasks, subtopologyId), partition);
}

function partitionsOf(tasks: TaskList, subtopologyId: string): readonly number[] {
  return findEntry(tasks, subtopologyId)?.partitions ?? NO_NUMBERS;
}

/** Uses binary search, because an unvalidated request can list any number of subtopologies. */
function findEntry<T extends TaskIds>(tasks: readonly T[], subtopologyId: string): T | undefined {
  let low = 0;
  let high = tasks.length - 1;
  while (low <= high) {
    const middle = (low + high) >>> 1;
    const entry = tasks[middle];
    if (entry === undefined || entry.subtopologyId === subtopologyId) return entry;
    if (entry.subtopologyId < subtopologyId) low = middle + 1;
    else high = middle - 1;
  }
  return undefined;
}

function hasNumber(sorted: readonly number[], value: number): boolean {
  return binarySearch(sorted, value) >= 0;
}

/** Returns the index of `value`, or -1. */
function binarySearch(sorted: readonly number[], value: number): number {
  let low = 0;
  let high = sorted.length - 1;
  while (low <= high) {
    const middle = (low + high) >>> 1;
    const candidate = sorted[middle] ?? 0;
    if (candidate === value) return middle;
    if (candidate < value) low = middle + 1;
    else high = middle - 1;
  }
  return -1;
}

/** Whether every task of `a` is in `b`. */
export function isSubset(a: TaskList, b: TaskList): boolean {
  return a === b || subtractTasks(a, b).length === 0;
}

/** Whether no task is in both. */
export function areDisjoint(a: TaskList, b: TaskList): boolean {
  if (a.length === 0 || b.length === 0) return true;
  return intersectTasks(a, b).length === 0;
}

/** The tasks of `a` that are in `b`, with the epochs of `a`. */
export function intersectTasks<T extends TaskIds>(a: readonly T[], b: TaskList): readonly T[] {
  return filterTasks(a, b, true);
}

/** The tasks of `a` that are not in `b`, with the epochs of `a`. */
export function subtractTasks<T extends TaskIds>(a: readonly T[], b: TaskList): readonly T[] {
  return b.length === 0 ? a : filterTasks(a, b, false);
}

function filterTasks<T extends TaskIds>(
  a: readonly T[],
  b: TaskList,
  keepCommon: boolean,
): readonly T[] {
  // Most calls keep or drop whole entries, so nothing is allocated until an entry changes.
  let result: T[] | undefined;
  for (let i = 0; i < a.length; i++) {
    const entry = a[i] as T;
    const other = partitionsOf(b, entry.subtopologyId);
    let keptCount = 0;
    for (const partition of entry.partitions) {
      if (hasNumber(other, partition) === keepCommon) keptCount++;
    }
    if (keptCount === entry.partitions.length) {
      result?.push(entry);
      continue;
    }
    result ??= a.slice(0, i);
    if (keptCount > 0) result.push(pick(entry, other, keepCommon) as T);
  }
  return result ?? a;
}

/** Restricts an entry and its epochs to the partitions that are in `other`, or to those that are not. */
function pick(
  entry: TaskIds & Partial<ActiveTaskIds>,
  other: readonly number[],
  keepCommon: boolean,
): TaskIds | ActiveTaskIds {
  const { subtopologyId, partitions: all, assignmentEpochs: epochs } = entry;
  const isKept = (_: number, i: number) => hasNumber(other, all[i] ?? -1) === keepCommon;
  const partitions = all.filter(isKept);
  return epochs === undefined
    ? { subtopologyId, partitions }
    : { subtopologyId, partitions, assignmentEpochs: epochs.filter(isKept) };
}

/** Returns the union. Epochs are dropped for subtopologies that occur in both lists. */
export function unionTasks(a: TaskList, b: TaskList): TaskList {
  if (a.length === 0) return b;
  if (b.length === 0) return a;
  const union: TaskIds[] = [];
  let i = 0;
  for (const entry of a) {
    const { subtopologyId } = entry;
    let other = b[i];
    while (other !== undefined && other.subtopologyId < subtopologyId) {
      union.push(other);
      other = b[++i];
    }
    if (other?.subtopologyId === subtopologyId) {
      union.push({ subtopologyId, partitions: mergeNumbers(entry.partitions, other.partitions) });
      i++;
    } else union.push(entry);
  }
  return i < b.length ? [...union, ...b.slice(i)] : union;
}

/** Merges two ascending lists, removing duplicates. */
function mergeNumbers(a: readonly number[], b: readonly number[]): readonly number[] {
  const merged: number[] = [];
  let i = 0;
  for (const number of a) {
    let other = b[i];
    while (other !== undefined && other < number) {
      merged.push(other);
      other = b[++i];
    }
    if (other === number) i++;
    merged.push(number);
  }
  for (; i < b.length; i++) merged.push(b[i] ?? 0);
  return merged;
}

/** A task list under construction. */
export type MutableTaskList = { readonly subtopologyId: string; readonly partitions: number[] }[];

/** Appends a task, which must sort after every task already in the list. */
export function appendTask(tasks: MutableTaskList, subtopologyId: string, partition: number): void {
  const last = tasks.at(-1);
  if (last?.subtopologyId === subtopologyId) last.partitions.push(partition);
  else tasks.push({ subtopologyId, partitions: [partition] });
}

/** Returns the union of two disjoint lists, keeping each task's epoch. */
export function unionActiveTasks(a: ActiveTaskList, b: ActiveTaskList): ActiveTaskList {
  if (a.length === 0) return b;
  if (b.length === 0) return a;
  return unionTasks(a, b).map(({ subtopologyId, partitions }) => {
    const [left, right] = [findEntry(a, subtopologyId), findEntry(b, subtopologyId)];
    const assignmentEpochs = partitions.map(
      (partition) => epochOf(right, partition) ?? epochOf(left, partition) ?? 0,
    );
    return { subtopologyId, partitions, assignmentEpochs };
  });
}

function epochOf(entry: ActiveTaskIds | undefined, partition: number): number | undefined {
  const index = binarySearch(entry?.partitions ?? NO_NUMBERS, partition);
  return index < 0 ? undefined : entry?.assignmentEpochs[index];
}

/** Gives every task the same assignment epoch. */
export function withEpoch(tasks: TaskList, epoch: number): ActiveTaskList {
  return tasks.map(({ subtopologyId, partitions }) => ({
    subtopologyId,
    partitions,
    assignmentEpochs: partitions.map(() => epoch),
  }));
}

/** Strips the assignment epochs. */
export function withoutEpochs(tasks: ActiveTaskList): TaskList {
  if (tasks.length === 0) return NO_TASKS;
  return tasks.map(({ subtopologyId, partitions }) => ({ subtopologyId, partitions }));
}

/** Visits each task in order. `epoch` is 0 if the list has no epochs. */
export function forEachTask(
  tasks: readonly (TaskIds & Partial<Pick<ActiveTaskIds, 'assignmentEpochs'>>)[],
  visit: (subtopologyId: string, partition: number, epoch: number) => void,
): void {
  for (const { subtopologyId, partitions, assignmentEpochs } of tasks) {
    for (let i = 0; i < partitions.length; i++) {
      visit(subtopologyId, partitions[i] ?? 0, assignmentEpochs?.[i] ?? 0);
    }
  }
}

/** Returns the tasks for which `keep` returns true. */
export function selectTasks(
  tasks: TaskList,
  keep: (subtopologyId: string, partition: number) => boolean,
): TaskList {
  if (tasks.length === 0) return tasks;
  return tasks
    .map((entry) => {
      const { subtopologyId } = entry;
      const partitions = entry.partitions.filter((partition) => keep(subtopologyId, partition));
      // Reusing a whole entry lets a member's assignment share its arrays with its target.
      return {
        subtopologyId,
        partitions: partitions.length === entry.partitions.length ? entry.partitions : partitions,
      };
    })
    .filter((entry) => entry.partitions.length > 0);
}

/** Counts the tasks over all subtopologies. */
export function countTasks(tasks: TaskList): number {
  let count = 0;
  for (const entry of tasks) count += entry.partitions.length;
  return count;
}

/** Counts the tasks in a role, without decoding encoded tasks. */
export function countTasksIn(tasks: TasksByRole, role: Role): number {
  return tasks instanceof EncodedTasks ? tasks.countIn(role) : countTasks(tasks[role]);
}

/** Visits the tasks in a role in order, without decoding encoded tasks. */
export function forEachTaskIn(
  tasks: TasksByRole,
  role: Role,
  visit: (subtopologyId: string, partition: number) => void,
): void {
  if (tasks instanceof EncodedTasks) tasks.forEachIn(role, visit);
  else forEachTask(tasks[role], visit);
}

/** Returns the ids of the first `limit` tasks. */
export function taskKeys(tasks: TaskList, limit: number): string[] {
  const names: string[] = [];
  for (const { subtopologyId, partitions } of tasks) {
    for (const partition of partitions) {
      if (names.length === limit) return names;
      names.push(taskKey(subtopologyId, partition));
    }
  }
  return names;
}

/** How many tasks a message names by default. */
export const TASKS_NAMED = 10;

/** Formats up to `limit` tasks and counts the rest: `0_2, 0_3 and 7 more`. */
export function formatTasks(tasks: TaskList, limit = TASKS_NAMED): string {
  return formatTaskKeys(taskKeys(tasks, limit), countTasks(tasks));
}

/** Formats the ids of the first tasks, out of `count`. */
export function formatTaskKeys(keys: readonly string[], count: number): string {
  const omitted = count - keys.length;
  return omitted === 0 ? keys.join(', ') : `${keys.join(', ')} and ${omitted} more`;
}
