/**
 * Finds the tasks that move between two target assignments, and groups them for the journal. The
 * input is a list of changes, each of which holds the old and the new target of one member.
 */

import type { MoveReason, TargetChange } from '../model/assignment-analysis.ts';
import {
  appendTask,
  countTasksIn,
  forEachTaskIn,
  hasTask,
  type MutableTaskList,
} from '../model/task-list.ts';
import type { TaskList, TasksByRole } from '../model/tasks.ts';

/**
 * `held` means that the new owner already has the tasks, and `promoted` that a member's standbys
 * become its active tasks. Undefined means no reason is known.
 */
export type GroupReason = MoveReason | 'held' | 'promoted' | undefined;

/** Tasks with the same role, source, destination and reason. */
export type MoveGroup = {
  readonly role: 'active' | 'standby';
  /** The owner in the previous target, or the member whose standby is replaced. */
  readonly from: string | undefined;
  /** The new owner, or undefined if the tasks are only removed. */
  readonly to: string | undefined;
  readonly reason: GroupReason;
  readonly tasks: TaskList;
};

/** Returns a function that gives the reason for assigning each partition to the member. */
export type ReasonLookup = (
  memberId: string,
  role: MoveGroup['role'],
  subtopologyId: string,
) => (partition: number) => GroupReason;

/**
 * Limits the moves that are listed. Once both counts have been reached, the current member's moves
 * are still listed, and those of later members are only counted.
 */
export type MoveLimits = { readonly groups: number; readonly tasks: number };

const CHANGES_PER_YIELD = 100;

/**
 * Diffs two target assignments. Moves are listed in this order, and then in the order of `changes`:
 *
 * 1. Active tasks with a new owner.
 * 2. Active tasks left without an owner.
 * 3. New standbys, each paired with a revoked standby of the same task if there is one.
 * 4. Revoked standbys that were not replaced.
 *
 * Yields periodically, so that diffing a large group does not block the event loop.
 *
 * @returns The move groups up to `limits`, and the total number of moved tasks.
 */
export function* findMoves(
  changes: readonly TargetChange[],
  reasonLookup: ReasonLookup,
  limits: MoveLimits,
): Generator<void, { readonly groups: readonly MoveGroup[]; readonly taskCount: number }> {
  const collector = new MoveCollector(limits);
  const owners = yield* indexPreviousOwners(changes);
  yield* findNewOwners(collector, changes, owners, reasonLookup);
  yield* findRemovedActives(collector, changes, owners);
  const revoked = new RevokedStandbys();
  yield* revoked.collect(changes);
  yield* findNewStandbys(collector, changes, revoked, reasonLookup);
  yield* findRemovedStandbys(collector, changes, revoked);
  return { groups: collector.groups, taskCount: collector.taskCount };
}

/** Selects the tasks that {@link traverseTasks} visits. */
type Traversal = {
  readonly side: 'before' | 'after';
  readonly role: MoveGroup['role'];
  /** Visit the changes in reverse order. */
  readonly isBackward?: boolean;
  /** Called before the tasks of each change are visited. */
  readonly start?: (change: TargetChange, changeIndex: number) => void;
  readonly visit: (subtopologyId: string, partition: number, changeIndex: number) => void;
};

/** Visits the selected tasks of every change, yielding periodically. */
function* traverseTasks(
  changes: readonly TargetChange[],
  traversal: Traversal,
): Generator<void, void> {
  const { side, role, isBackward = false, start, visit } = traversal;
  let changeIndex = 0;
  const visitTask = (subtopologyId: string, partition: number) =>
    visit(subtopologyId, partition, changeIndex);
  for (let i = 0; i < changes.length; i++) {
    changeIndex = isBackward ? changes.length - 1 - i : i;
    const change = changes[changeIndex] as TargetChange;
    start?.(change, changeIndex);
    forEachTaskIn(change[side], role, visitTask);
    if (i % CHANGES_PER_YIELD === CHANGES_PER_YIELD - 1) yield;
  }
}

/**
 * Maps each task to an index in the list of changes. The most recently used subtopology is cached,
 * because consecutive lookups usually refer to the same one.
 */
class ChangeIndexByTask {
  readonly #bySubtopology = new Map<string, (number | undefined)[]>();
  #lastSubtopologyId: string | undefined;
  #last: (number | undefined)[] = [];
  #changeIndexToMark = 0;

  /** Returns the mutable entries of a subtopology, indexed by partition. */
  partitionsOf(subtopologyId: string): (number | undefined)[] {
    if (subtopologyId === this.#lastSubtopologyId) return this.#last;
    const changeIndexes = this.#bySubtopology.getOrInsert(subtopologyId, []);
    this.#lastSubtopologyId = subtopologyId;
    this.#last = changeIndexes;
    return changeIndexes;
  }

  /** Maps every task in a role to `changeIndex`. */
  mark(tasks: TasksByRole, role: MoveGroup['role'], changeIndex: number): void {
    this.#changeIndexToMark = changeIndex;
    forEachTaskIn(tasks, role, this.#markTask);
  }

  readonly #markTask = (subtopologyId: string, partition: number): void => {
    this.partitionsOf(subtopologyId)[partition] = this.#changeIndexToMark;
  };
}

/** Maps each active task to its previous owner, given as an index in `changes`. */
function* indexPreviousOwners(
  changes: readonly TargetChange[],
): Generator<void, ChangeIndexByTask> {
  const owners = new ChangeIndexByTask();
  yield* traverseTasks(changes, {
    side: 'before',
    role: 'active',
    visit: (subtopologyId, partition, changeIndex) => {
      owners.partitionsOf(subtopologyId)[partition] = changeIndex;
    },
  });
  return owners;
}

/** Marks a task in the index of previous owners as also having an owner in the new target. */
const OWNED = -1;

function* findNewOwners(
  collector: MoveCollector,
  changes: readonly TargetChange[],
  owners: ChangeIndexByTask,
  reasonLookup: ReasonLookup,
): Generator<void, void> {
  yield* traverseTasks(changes, {
    side: 'after',
    role: 'active',
    start: ({ memberId }) => collector.startMember(memberId, 'active', reasonLookup),
    visit: (subtopologyId, partition, changeIndex) => {
      const ownerByPartition = owners.partitionsOf(subtopologyId);
      const previous = ownerByPartition[partition];
      if (previous !== undefined) ownerByPartition[partition] = OWNED;
      if (previous === changeIndex) return;
      collector.addArrival(
        subtopologyId,
        partition,
        previous === undefined ? undefined : changes[previous]?.memberId,
      );
    },
  });
}

function* findRemovedActives(
  collector: MoveCollector,
  changes: readonly TargetChange[],
  owners: ChangeIndexByTask,
): Generator<void, void> {
  yield* traverseTasks(changes, {
    side: 'before',
    role: 'active',
    start: ({ memberId }) => collector.startMember(memberId, 'active'),
    visit: (subtopologyId, partition, changeIndex) => {
      if (owners.partitionsOf(subtopologyId)[partition] === changeIndex)
        collector.addRemoval(subtopologyId, partition);
    },
  });
}

/** For each task, a linked list of the changes that revoke a standby of it, in change order. */
class RevokedStandbys {
  readonly #heads = new ChangeIndexByTask();
  readonly #changeIndexes: number[] = [];
  readonly #next: (number | undefined)[] = [];

  *collect(changes: readonly TargetChange[]): Generator<void, void> {
    const retained = new ChangeIndexByTask();
    yield* traverseTasks(changes, {
      side: 'before',
      role: 'standby',
      // Entries are prepended, so iterating backward leaves the first change at the head.
      isBackward: true,
      start: ({ before, after }, changeIndex) => {
        if (hasStandbys(before)) retained.mark(after, 'standby', changeIndex);
      },
      visit: (subtopologyId, partition, changeIndex) => {
        if (retained.partitionsOf(subtopologyId)[partition] === changeIndex) return;
        const heads = this.#heads.partitionsOf(subtopologyId);
        this.#next.push(heads[partition]);
        heads[partition] = this.#changeIndexes.push(changeIndex) - 1;
      },
    });
  }

  /** Removes and returns the first change index in a task's list. */
  take(subtopologyId: string, partition: number): number | undefined {
    const heads = this.#heads.partitionsOf(subtopologyId);
    const head = heads[partition];
    if (head === undefined) return undefined;
    heads[partition] = this.#next[head];
    return this.#changeIndexes[head];
  }

  /** Whether `changeIndex` is at the head of the task's list. */
  isNext(subtopologyId: string, partition: number, changeIndex: number): boolean {
    const head = this.#heads.partitionsOf(subtopologyId)[partition];
    return head !== undefined && this.#changeIndexes[head] === changeIndex;
  }
}

function* findNewStandbys(
  collector: MoveCollector,
  changes: readonly TargetChange[],
  revoked: RevokedStandbys,
  reasonLookup: ReasonLookup,
): Generator<void, void> {
  const holders = new ChangeIndexByTask();
  yield* traverseTasks(changes, {
    side: 'after',
    role: 'standby',
    start: ({ memberId, before, after }, changeIndex) => {
      if (hasStandbys(after)) holders.mark(before, 'standby', changeIndex);
      collector.startMember(memberId, 'standby', reasonLookup);
    },
    visit: (subtopologyId, partition, changeIndex) => {
      if (holders.partitionsOf(subtopologyId)[partition] === changeIndex) return;
      const previous = revoked.take(subtopologyId, partition);
      collector.addArrival(
        subtopologyId,
        partition,
        previous === undefined ? undefined : changes[previous]?.memberId,
      );
    },
  });
}

/** Collects the revoked standbys that no new standby replaced. */
function* findRemovedStandbys(
  collector: MoveCollector,
  changes: readonly TargetChange[],
  revoked: RevokedStandbys,
): Generator<void, void> {
  yield* traverseTasks(changes, {
    side: 'before',
    role: 'standby',
    start: ({ memberId }) => collector.startMember(memberId, 'standby'),
    visit: (subtopologyId, partition, changeIndex) => {
      if (!revoked.isNext(subtopologyId, partition, changeIndex)) return;
      revoked.take(subtopologyId, partition);
      const { after } = changes[changeIndex] as TargetChange;
      const isPromoted = hasTask(after.active, subtopologyId, partition);
      collector.addRemoval(subtopologyId, partition, isPromoted ? 'promoted' : undefined);
    },
  });
}

function hasStandbys(tasks: TasksByRole): boolean {
  return countTasksIn(tasks, 'standby') > 0;
}

type MutableMoveGroup = MoveGroup & { readonly tasks: MutableTaskList };

/** Groups moves as they are found, one member and role at a time. */
class MoveCollector {
  readonly groups: MutableMoveGroup[] = [];
  taskCount = 0;
  readonly #limits: MoveLimits;
  #memberId = '';
  #role: MoveGroup['role'] = 'active';
  #isCollecting = false;
  /** The index of the current member's first group. */
  #firstGroupIndex = 0;
  /** The group that received the previous task. */
  #last: MutableMoveGroup | undefined;
  #reasonLookup: ReasonLookup | undefined;
  /** The reason lookup for the previous task's subtopology. */
  #cachedLookup:
    | { readonly subtopologyId: string; readonly find: (partition: number) => GroupReason }
    | undefined;

  constructor(limits: MoveLimits) {
    this.#limits = limits;
  }

  /** Starts the next member or role. Removals need no `reasonLookup`. */
  startMember(memberId: string, role: MoveGroup['role'], reasonLookup?: ReasonLookup): void {
    this.#memberId = memberId;
    this.#role = role;
    this.#reasonLookup = reasonLookup;
    this.#cachedLookup = undefined;
    this.#firstGroupIndex = this.groups.length;
    this.#last = undefined;
    this.#isCollecting =
      this.groups.length < this.#limits.groups || this.taskCount < this.#limits.tasks;
  }

  /** Records that a task is assigned to the current member. */
  addArrival(subtopologyId: string, partition: number, from: string | undefined): void {
    this.taskCount++;
    if (!this.#isCollecting) return;
    if (this.#cachedLookup?.subtopologyId !== subtopologyId) {
      const find = this.#reasonLookup?.(this.#memberId, this.#role, subtopologyId) ?? noReason;
      this.#cachedLookup = { subtopologyId, find };
    }
    const reason = this.#cachedLookup.find(partition);
    const tasks = this.#tasksOf({ role: this.#role, from, to: this.#memberId, reason });
    appendTask(tasks, subtopologyId, partition);
  }

  /** Records that the current member loses a task and no other member receives it. */
  addRemoval(subtopologyId: string, partition: number, reason?: 'promoted'): void {
    this.taskCount++;
    if (!this.#isCollecting) return;
    const group = { role: this.#role, from: this.#memberId, to: undefined, reason };
    appendTask(this.#tasksOf(group), subtopologyId, partition);
  }

  /** Returns the task list of the matching group, creating the group if necessary. */
  #tasksOf(group: Omit<MoveGroup, 'tasks'>): MutableTaskList {
    if (this.#last !== undefined && isSameGroup(this.#last, group)) return this.#last.tasks;
    let match = this.groups
      .slice(this.#firstGroupIndex)
      .find((candidate) => isSameGroup(candidate, group));
    if (match === undefined) {
      match = { tasks: [], ...group };
      this.groups.push(match);
    }
    this.#last = match;
    return match.tasks;
  }
}

const noReason = (): GroupReason => undefined;

/**
 * Compares two move groups of the same member and role. Equal reasons are always the same object,
 * so they can be compared by identity.
 */
function isSameGroup(a: Omit<MoveGroup, 'tasks'>, b: Omit<MoveGroup, 'tasks'>): boolean {
  return a.from === b.from && a.reason === b.reason;
}
