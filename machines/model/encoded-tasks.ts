/**
 * Target assignments in the typed-array form that assignors produce. They are decoded into task
 * lists only on demand, because most targets in a large group do not change between runs.
 */

import {
  NO_TASKS,
  ROLES,
  type Role,
  type TaskIds,
  type TaskList,
  type TasksByRole,
} from './tasks.ts';

/** Numbers the tasks of a topology from 0, in (subtopology, partition) order. */
export type TaskNumbering = {
  /** Sorted. */
  readonly subtopologyIds: readonly string[];
  /** The first task number of each subtopology, followed by the total task count. */
  readonly base: Int32Array;
  /** For each task number, the index of its subtopology in `subtopologyIds`. */
  readonly subtopologyOf: Int32Array;
};

/**
 * Ascending task numbers in compressed sparse row form, with one row per member. Row `i` runs from
 * `tasks[start[i]]` up to, but not including, `tasks[start[i + 1]]`.
 */
export type EncodedLists = { readonly start: Int32Array; readonly tasks: Int32Array };

/** Targets by member index. A plain array satisfies this type. */
export type TargetList = Iterable<TasksByRole> & {
  readonly length: number;
  at(row: number): TasksByRole | undefined;
};

/** The encoded targets of all members. A target can be compared without decoding it. */
export class EncodedTargets implements TargetList {
  readonly numbering: TaskNumbering;
  readonly actives: EncodedLists;
  readonly standbys: EncodedLists;
  #maxIdLength: number | undefined;

  /** `actives` and `standbys` must use the same member order and must not be modified later. */
  constructor(numbering: TaskNumbering, actives: EncodedLists, standbys: EncodedLists) {
    this.numbering = numbering;
    this.actives = actives;
    this.standbys = standbys;
  }

  get length(): number {
    return this.actives.start.length - 1;
  }

  /** The length of the longest subtopology id. */
  get maxIdLength(): number {
    this.#maxIdLength ??= maxLength(this.numbering.subtopologyIds);
    return this.#maxIdLength;
  }

  at(row: number): EncodedTasks | undefined {
    return row < this.length ? new EncodedTasks(this, row) : undefined;
  }

  *[Symbol.iterator](): Generator<EncodedTasks> {
    for (let row = 0; row < this.length; row++) yield new EncodedTasks(this, row);
  }

  /** Returns undefined for warm-ups, which come from the refiner and never from an assignor. */
  listsOf(role: Role): EncodedLists | undefined {
    if (role === 'warmup') return undefined;
    return role === 'active' ? this.actives : this.standbys;
  }

  /** Whether the member in `row` has exactly the tasks in `other`. */
  isSame(row: number, other: TasksByRole): boolean {
    if (other instanceof EncodedTasks && other.targets.numbering === this.numbering) {
      return (
        sameRow(this.actives, row, other.targets.actives, other.row) &&
        sameRow(this.standbys, row, other.targets.standbys, other.row)
      );
    }
    return (
      rowEquals(this.numbering, this.actives, row, other.active) &&
      rowEquals(this.numbering, this.standbys, row, other.standby) &&
      other.warmup.length === 0
    );
  }

  /** Copies one member's target into arrays of its own. */
  copyRow(row: number): EncodedTargets {
    return new EncodedTargets(
      this.numbering,
      sliceRow(this.actives, row),
      sliceRow(this.standbys, row),
    );
  }
}

/** A {@link TasksByRole} view of one row of {@link EncodedTargets}, decoded lazily. */
export class EncodedTasks implements TasksByRole {
  declare readonly active: TaskList;
  declare readonly standby: TaskList;
  declare readonly warmup: TaskList;
  #targets: EncodedTargets;
  #row: number;
  #active: TaskList | undefined;
  #standby: TaskList | undefined;

  constructor(targets: EncodedTargets, row: number) {
    this.#targets = targets;
    this.#row = row;
  }

  /** Compares two task sets. Returns undefined if neither is encoded. */
  static same(a: TasksByRole, b: TasksByRole): boolean | undefined {
    if (a instanceof EncodedTasks) return a.targets.isSame(a.row, b);
    return b instanceof EncodedTasks ? b.targets.isSame(b.row, a) : undefined;
  }

  /** Counts the tasks in a role without decoding them. */
  countIn(role: Role): number {
    const lists = this.#targets.listsOf(role);
    return lists === undefined ? 0 : rowLength(lists, this.#row);
  }

  /** Visits the tasks in a role, in order, without building a list. */
  forEachIn(role: Role, visit: (subtopologyId: string, partition: number) => void): void {
    const lists = this.#targets.listsOf(role);
    if (lists === undefined) return;
    const { start, tasks } = lists;
    const { subtopologyIds, base, subtopologyOf } = this.#targets.numbering;
    const to = start[this.#row + 1] as number;
    for (let i = start[this.#row] as number; i < to; i++) {
      const task = tasks[i] as number;
      const subtopology = subtopologyOf[task] as number;
      visit(subtopologyIds[subtopology] as string, task - (base[subtopology] as number));
    }
  }

  /** The encoded targets that back this view. */
  get targets(): EncodedTargets {
    return this.#targets;
  }

  get row(): number {
    return this.#row;
  }

  /** Copies this row so that the shared arrays can be freed. Use it when few rows are retained. */
  detach(): void {
    this.#targets = this.#targets.copyRow(this.#row);
    this.#row = 0;
  }

  toJSON(): TasksByRole {
    return { active: this.active, standby: this.standby, warmup: this.warmup };
  }

  /** Decodes the task list for a role and caches it. */
  listOf(role: Role): TaskList {
    if (role === 'active') {
      this.#active ??= listRow(this.#targets.numbering, this.#targets.actives, this.#row);
      return this.#active;
    }
    if (role === 'warmup') return NO_TASKS;
    this.#standby ??= listRow(this.#targets.numbering, this.#targets.standbys, this.#row);
    return this.#standby;
  }
}

/**
 * Returns the number of tasks and of list entries over all roles, and an upper bound on the length
 * of a subtopology id in UTF-16 code units. Encoded tasks are not decoded.
 */
export function measureTasks(tasks: TasksByRole): {
  readonly tasks: number;
  readonly entries: number;
  readonly maxIdLength: number;
} {
  if (tasks instanceof EncodedTasks) {
    const { targets, row } = tasks;
    return {
      tasks: rowLength(targets.actives, row) + rowLength(targets.standbys, row),
      entries:
        countSubtopologies(targets, targets.actives, row) +
        countSubtopologies(targets, targets.standbys, row),
      maxIdLength: targets.maxIdLength,
    };
  }
  const lists = ROLES.flatMap((role) => tasks[role]);
  return {
    tasks: lists.reduce((sum, { partitions }) => sum + partitions.length, 0),
    entries: lists.length,
    maxIdLength: maxLength(lists.map(({ subtopologyId }) => subtopologyId)),
  };
}

function rowLength({ start }: EncodedLists, row: number): number {
  return (start[row + 1] as number) - (start[row] as number);
}

/** Relies on the tasks of a subtopology being contiguous in a row. */
function countSubtopologies(
  { numbering: { subtopologyOf } }: EncodedTargets,
  { start, tasks }: EncodedLists,
  row: number,
): number {
  let entries = 0;
  let previous = -1;
  for (let i = start[row] as number; i < (start[row + 1] as number); i++) {
    const subtopology = subtopologyOf[tasks[i] as number] as number;
    if (subtopology !== previous) entries++;
    previous = subtopology;
  }
  return entries;
}

function maxLength(ids: readonly string[]): number {
  return ids.reduce((max, { length }) => Math.max(max, length), 0);
}

// Define the `active`, `standby` and `warmup` getters here, because getters declared in a class are
// not enumerable and `for...in` must see these like plain fields.
for (const role of ROLES) {
  Object.defineProperty(EncodedTasks.prototype, role, {
    enumerable: true,
    get(this: EncodedTasks) {
      return this.listOf(role);
    },
  });
}

function sameRow(a: EncodedLists, i: number, b: EncodedLists, j: number): boolean {
  let from = a.start[i] as number;
  let other = b.start[j] as number;
  const to = a.start[i + 1] as number;
  if (to - from !== (b.start[j + 1] as number) - other) return false;
  while (from < to) if (a.tasks[from++] !== b.tasks[other++]) return false;
  return true;
}

/** Whether a row contains exactly the tasks in `list`. */
function rowEquals(
  { subtopologyIds, base, subtopologyOf }: TaskNumbering,
  { start, tasks }: EncodedLists,
  row: number,
  list: TaskList,
): boolean {
  let i = start[row] as number;
  const to = start[row + 1] as number;
  for (const { subtopologyId, partitions } of list) {
    if (i + partitions.length > to) return false;
    const subtopology = subtopologyOf[tasks[i] as number] as number;
    if (subtopologyIds[subtopology] !== subtopologyId) return false;
    const first = base[subtopology] as number;
    for (const partition of partitions) {
      if (first + partition !== tasks[i] || first + partition >= (base[subtopology + 1] as number))
        return false;
      i++;
    }
  }
  return i === to;
}

function sliceRow({ start, tasks }: EncodedLists, row: number): EncodedLists {
  const rowTasks = tasks.slice(start[row], start[row + 1]);
  return { start: Int32Array.of(0, rowTasks.length), tasks: rowTasks };
}

function listRow(numbering: TaskNumbering, { start, tasks }: EncodedLists, row: number): TaskList {
  return listTasks(numbering, tasks, start[row] as number, start[row + 1] as number);
}

/** Decodes the ascending task numbers at indexes `[from, to)` into a task list. */
export function listTasks(
  { subtopologyIds, base, subtopologyOf }: TaskNumbering,
  tasks: Int32Array,
  from: number,
  to: number,
): TaskList {
  if (from === to) return NO_TASKS;
  const list: TaskIds[] = [];
  for (let i = from; i < to;) {
    const subtopology = subtopologyOf[tasks[i] as number] as number;
    const first = base[subtopology] as number;
    const end = base[subtopology + 1] as number;
    let count = 1;
    while (i + count < to && (tasks[i + count] as number) < end) count++;
    // Allocate the exact size: these arrays are long-lived and often hold a single task.
    const partitions = new Array<number>(count);
    for (let j = 0; j < count; j++) partitions[j] = (tasks[i++] as number) - first;
    list.push({ subtopologyId: subtopologyIds[subtopology] as string, partitions });
  }
  // The copy drops the spare capacity that `push` has reserved.
  return list.slice();
}
