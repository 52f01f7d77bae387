import {
  type Role,
  type TaskIds,
  type TaskList,
  type TasksByRole,
  NO_TASKS,
  ROLES,
} from './tasks.ts';

/** The numbers of a topology's tasks: by (subtopology, partition), from 0. */
export type TaskNumbering = {
  /** Sorted. */
  readonly subtopologyIds: readonly string[];
  /** First task of each subtopology, and the number of all tasks. */
  readonly base: Int32Array;
  readonly subtopologyOf: Int32Array;
};

/** Ascending task numbers by member: those of member i are `tasks[start[i]]` up to `tasks[start[i + 1]]`. */
export type EncodedLists = { readonly start: Int32Array; readonly tasks: Int32Array };

/** The targets of members by their places. An array is one, too. */
export type TargetList = Iterable<TasksByRole> & {
  readonly length: number;
  at(row: number): TasksByRole | undefined;
};

/**
 * The targets of all members in task numbers. Whether one is as it was is found without making it: of a thousand members
 * that an assignment leaves alone, none is made.
 */
export class EncodedTargets implements TargetList {
  readonly numbering: TaskNumbering;
  readonly actives: EncodedLists;
  readonly standbys: EncodedLists;
  #maxIdLength: number | undefined;

  /** @param actives, standbys by the same members; they must not change any more. */
  constructor(numbering: TaskNumbering, actives: EncodedLists, standbys: EncodedLists) {
    this.numbering = numbering;
    this.actives = actives;
    this.standbys = standbys;
  }

  get length(): number {
    return this.actives.start.length - 1;
  }

  /** Of the longest id of a subtopology. */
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

  /** Undefined: no assignment has tasks in this role, which comes with a refinement only. */
  listsOf(role: Role): EncodedLists | undefined {
    if (role === 'warmup') return undefined;
    return role === 'active' ? this.actives : this.standbys;
  }

  /** Whether the member at a place has the very tasks of another target. */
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

  /** The target of one member alone. */
  copyRow(row: number): EncodedTargets {
    return new EncodedTargets(
      this.numbering,
      sliceRow(this.actives, row),
      sliceRow(this.standbys, row),
    );
  }
}

/**
 * A target in task numbers, whose lists are made when somebody reads them.
 *
 * To the outside it is like any other {@link TasksByRole}.
 */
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

  /** Whether it holds the same tasks as another value, found without making lists; undefined = not to be found so. */
  static same(a: TasksByRole, b: TasksByRole): boolean | undefined {
    if (a instanceof EncodedTasks) return a.targets.isSame(a.row, b);
    return b instanceof EncodedTasks ? b.targets.isSame(b.row, a) : undefined;
  }

  /** How many tasks it has in a role, found without making lists. */
  countIn(role: Role): number {
    const lists = this.#targets.listsOf(role);
    return lists === undefined ? 0 : rowLength(lists, this.#row);
  }

  /** Calls back for each task of a role in order, without making lists. */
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

  /** The targets that it is one of, and which. */
  get targets(): EncodedTargets {
    return this.#targets;
  }

  get row(): number {
    return this.#row;
  }

  /** Lets go of the lists of all the others: to be called when most of them are not kept. */
  detach(): void {
    this.#targets = this.#targets.copyRow(this.#row);
    this.#row = 0;
  }

  toJSON(): TasksByRole {
    return { active: this.active, standby: this.standby, warmup: this.warmup };
  }

  /** The list of a role, made at the first need. */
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
 * How many tasks there are in all roles, in how many entries of their lists, and how long an id of their subtopologies can
 * be, in UTF-16 code units; found without making lists.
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

/** Tasks of a subtopology follow one another. */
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

// Visible to whoever looks through the fields of a value, as fields of a class are not.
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

/** Whether a row holds the tasks of a list. */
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

/** Ascending task numbers as a list by subtopology. */
export function listTasks(
  { subtopologyIds, base, subtopologyOf }: TaskNumbering,
  tasks: Int32Array,
  from: number,
  to: number,
): TaskList {
  if (from === to) return NO_TASKS;
  const list: TaskIds[] = [];
  for (let i = from; i < to; ) {
    const subtopology = subtopologyOf[tasks[i] as number] as number;
    const first = base[subtopology] as number;
    const end = base[subtopology + 1] as number;
    let count = 1;
    while (i + count < to && (tasks[i + count] as number) < end) count++;
    // Kept for long, and often one task alone: no longer than it has to be.
    const partitions = new Array<number>(count);
    for (let j = 0; j < count; j++) partitions[j] = (tasks[i++] as number) - first;
    list.push({ subtopologyId: subtopologyIds[subtopology] as string, partitions });
  }
  return list;
}
