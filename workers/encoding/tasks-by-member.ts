import { at } from '../buffer/layout.ts';
import { capacityFor } from './candidate-lists.ts';
import type { MemberChange, MemberTasks } from './member-tasks.ts';

/** Selects which of a member's tasks to index. The result need not be sorted. */
type TaskSelector = (memberTasks: MemberTasks) => readonly number[];

/** An array that is not backed by shared memory. */
type LocalInt32Array = Int32Array<ArrayBuffer>;

type Lists = Pick<TasksByMember, 'start' | 'tasks' | 'stateful'>;

const NO_LISTS: Lists = {
  start: new Int32Array(0),
  tasks: new Int32Array(0),
  stateful: new Int32Array(0),
};

/** A sorted list of task numbers for each member, in compressed sparse row (CSR) form. */
export class TasksByMember {
  readonly #selectTasks: TaskSelector;
  readonly #isStateful: (task: number) => boolean;
  /** The list of member `m` spans `start[m]` to `start[m + 1]` (exclusive) in `tasks`. */
  start: LocalInt32Array = new Int32Array(1);
  tasks: LocalInt32Array = new Int32Array(0);
  /** The number of stateful tasks in each member's list. */
  stateful: LocalInt32Array = new Int32Array(0);
  /** The lists from before the last patch. The next patch reuses their memory. */
  #spare = NO_LISTS;

  constructor(selectTasks: TaskSelector, isStateful: (task: number) => boolean) {
    this.#selectTasks = selectTasks;
    this.#isStateful = isStateful;
  }

  get bytes(): number {
    const { start, tasks, stateful } = this.#spare;
    const arrays = [this.start, this.tasks, this.stateful, start, tasks, stateful];
    return arrays.reduce((sum, { buffer }) => sum + buffer.byteLength, 0);
  }

  /**
   * Builds all lists from scratch.
   *
   * @param forEach Visits every (task, member) pair in ascending task order. It is called twice.
   */
  rebuild(
    memberCount: number,
    forEach: (visit: (task: number, member: number) => void) => void,
  ): void {
    const start = new Int32Array(memberCount + 1);
    forEach((_, member) => {
      start[member + 1] = at(start, member + 1) + 1;
    });
    for (let m = 0; m < memberCount; m++) start[m + 1] = at(start, m + 1) + at(start, m);
    const tasks = new Int32Array(at(start, memberCount));
    const stateful = new Int32Array(memberCount);
    const next = start.slice();
    forEach((task, member) => {
      const index = at(next, member);
      tasks[index] = task;
      next[member] = index + 1;
      if (this.#isStateful(task)) stateful[member] = at(stateful, member) + 1;
    });
    this.start = start;
    this.tasks = tasks;
    this.stateful = stateful;
    this.#spare = NO_LISTS;
  }

  /**
   * Replaces the lists of changed members, and copies consecutive unchanged lists in bulk.
   *
   * @param before The result of {@link previousNumbers}.
   */
  patch(memberCount: number, changes: readonly MemberChange[], before: Int32Array): void {
    const lists = this.#changedLists(changes);
    if (this.tasks.length === 0 && lists.size === 0) {
      this.start = new Int32Array(memberCount + 1);
      this.stateful = new Int32Array(memberCount);
      this.#spare = NO_LISTS;
      return;
    }
    const old = { start: this.start, tasks: this.tasks, stateful: this.stateful };
    const start = reuseOrAllocate(this.#spare.start, memberCount + 1);
    const stateful = reuseOrAllocate(this.#spare.stateful, memberCount);
    start[0] = 0;
    for (let m = 0; m < memberCount; m++) {
      const from = at(before, m);
      const length =
        from === -1 ? (lists.get(m)?.length ?? 0) : at(old.start, from + 1) - at(old.start, from);
      start[m + 1] = at(start, m) + length;
      stateful[m] = from === -1 ? this.#countStateful(lists.get(m)) : at(old.stateful, from);
    }
    const tasks = reuseOrAllocate(this.#spare.tasks, at(start, memberCount));
    for (let m = 0, to = 0; m < memberCount; m = to) {
      to = m + 1;
      const from = at(before, m);
      if (from === -1) {
        tasks.set(lists.get(m) ?? [], at(start, m));
        continue;
      }
      while (to < memberCount && at(before, to) === from + to - m) to++;
      tasks.set(
        old.tasks.subarray(at(old.start, from), at(old.start, from + to - m)),
        at(start, m),
      );
    }
    this.start = start;
    this.tasks = tasks;
    this.stateful = stateful;
    this.#spare = old;
  }

  #countStateful(tasks: Int32Array | undefined): number {
    return tasks?.reduce((sum, task) => sum + (this.#isStateful(task) ? 1 : 0), 0) ?? 0;
  }

  #changedLists(changes: readonly MemberChange[]): Map<number, Int32Array> {
    const lists = new Map<number, Int32Array>();
    for (const { after, afterNumber } of changes) {
      const tasks = after === undefined ? [] : this.#selectTasks(after);
      if (tasks.length > 0) lists.set(afterNumber, Int32Array.from(tasks).sort());
    }
    return lists;
  }
}

/**
 * Returns an array of `length` elements, which may contain stale data. Reuses the given array's
 * memory unless it is too small or much too large.
 */
function reuseOrAllocate({ buffer }: LocalInt32Array, length: number): LocalInt32Array {
  const capacity = capacityFor(length);
  const fits = buffer.byteLength >= 4 * length && buffer.byteLength <= 4 * 2 * capacity;
  return new Int32Array(fits ? buffer : new ArrayBuffer(4 * capacity), 0, length);
}

/** Maps each current member number to the previous one, or to -1 for a new or changed member. */
export function previousNumbers(
  memberCount: number,
  changes: readonly MemberChange[],
  renumbered: Int32Array | undefined,
): Int32Array {
  const before = new Int32Array(memberCount).fill(-1);
  if (renumbered === undefined) for (let m = 0; m < memberCount; m++) before[m] = m;
  else {
    for (let m = 0; m < renumbered.length; m++) {
      const number = at(renumbered, m);
      if (number !== -1) before[number] = m;
    }
  }
  for (const { afterNumber } of changes) if (afterNumber !== -1) before[afterNumber] = -1;
  return before;
}
