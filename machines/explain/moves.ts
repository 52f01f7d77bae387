import type { MoveReason, TargetChange } from '../model/assignment-analysis.ts';
import {
  appendTask,
  countTasksIn,
  forEachTaskIn,
  type MutableTaskList,
} from '../model/task-list.ts';
import type { TaskList, TasksByRole } from '../model/tasks.ts';

/** Why a task goes its way: `held` it is with that member already; undefined: nothing is known. */
export type GroupReason = MoveReason | 'held' | undefined;

/** Tasks that go the same way from one target to the next, for the same reason. */
export type MoveGroup = {
  readonly role: 'active' | 'standby';
  /** Who was to have it, or the standby in whose place this one comes. */
  readonly from: string | undefined;
  /** Undefined: nobody is to have it any more. */
  readonly to: string | undefined;
  readonly reason: GroupReason;
  readonly tasks: TaskList;
};

/** Why a member is to have a task of a subtopology in a role. */
export type ReasonLookup = (
  memberId: string,
  role: MoveGroup['role'],
  subtopologyId: string,
) => (partition: number) => GroupReason;

/** How many ways and tasks are enough to tell; the last member's are told to the end. */
export type MoveLimits = { readonly groups: number; readonly tasks: number };

/** Changes looked at in one go. */
const CHANGES_PER_YIELD = 100;

/**
 * Finds what moves from one target to the next: active tasks that get another owner, then those that lose theirs, then new
 * standbys, each in the place of one that a member is to have no more if there is one, then those that go without; by
 * members in the order of the changes.
 *
 * All tasks of a large group may move, so it stops after every so many: whoever has others to serve goes on later.
 *
 * @returns the ways until there are enough, and how many tasks go them or others.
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

/** A walk through the tasks that the changes have on one side in one role; see {@link traverseTasks}. */
type Traversal = {
  readonly side: 'before' | 'after';
  readonly role: MoveGroup['role'];
  /** From the last change to the first; left out: the other way. */
  readonly isBackward?: boolean;
  /** Comes before the tasks of each change. */
  readonly start?: (change: TargetChange, changeIndex: number) => void;
  readonly visit: (subtopologyId: string, partition: number, changeIndex: number) => void;
};

/** Looks at each task, change by change; `place` is that of the change. */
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

/** The place of a change for each task, if there is one; looked up mostly for tasks of one subtopology in a row. */
class ChangeIndexByTask {
  readonly #bySubtopology = new Map<string, (number | undefined)[]>();
  #lastId: string | undefined;
  #last: (number | undefined)[] = [];
  #marked = 0;

  /** By partition. */
  partitionsOf(subtopologyId: string): (number | undefined)[] {
    if (subtopologyId === this.#lastId) return this.#last;
    let changeIndexes = this.#bySubtopology.get(subtopologyId);
    if (changeIndexes === undefined) {
      changeIndexes = [];
      this.#bySubtopology.set(subtopologyId, changeIndexes);
    }
    this.#lastId = subtopologyId;
    this.#last = changeIndexes;
    return changeIndexes;
  }

  /** Gives all tasks of a role a place. */
  mark(tasks: TasksByRole, role: MoveGroup['role'], changeIndex: number): void {
    this.#marked = changeIndex;
    forEachTaskIn(tasks, role, this.#mark);
  }

  readonly #mark = (subtopologyId: string, partition: number): void => {
    this.partitionsOf(subtopologyId)[partition] = this.#marked;
  };
}

/** By task the place of the change whose member was to have it. */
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

/** In place of an owner: the task has one in the new target. */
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
      const owner = owners.partitionsOf(subtopologyId);
      const previous = owner[partition];
      if (previous !== undefined) owner[partition] = OWNED;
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

/** Standbys that members are to have no more, by task: a list of places of changes, in their order. */
class RevokedStandbys {
  readonly #heads = new ChangeIndexByTask();
  readonly #changeIndexes: number[] = [];
  readonly #next: (number | undefined)[] = [];

  *collect(changes: readonly TargetChange[]): Generator<void, void> {
    const retained = new ChangeIndexByTask();
    yield* traverseTasks(changes, {
      side: 'before',
      role: 'standby',
      // So that the first change of a task comes to stand at the head.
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

  /** The first one left of a task, which is taken off. */
  take(subtopologyId: string, partition: number): number | undefined {
    const heads = this.#heads.partitionsOf(subtopologyId);
    const head = heads[partition];
    if (head === undefined) return undefined;
    heads[partition] = this.#next[head];
    return this.#changeIndexes[head];
  }

  /** Whether that of this change comes next. */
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

/** What is left when every new standby has taken the place of one: there are fewer than before. */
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
      collector.addRemoval(subtopologyId, partition);
    },
  });
}

function hasStandbys(tasks: TasksByRole): boolean {
  return countTasksIn(tasks, 'standby') > 0;
}

type MutableMoveGroup = MoveGroup & { readonly tasks: MutableTaskList };

/** The ways found so far; those of a member in a role are found together. */
class MoveCollector {
  readonly groups: MutableMoveGroup[] = [];
  taskCount = 0;
  readonly #limits: MoveLimits;
  #memberId = '';
  #role: MoveGroup['role'] = 'active';
  #isCollecting = false;
  /** Where the ways of the member at hand begin. */
  #first = 0;
  /** The way that a task was put on last. */
  #last: MutableMoveGroup | undefined;
  #reasonLookup: ReasonLookup | undefined;
  /** Why the member is to have tasks of the subtopology of the task told last. */
  #cachedLookup:
    | { readonly subtopologyId: string; readonly find: (partition: number) => GroupReason }
    | undefined;

  constructor(limits: MoveLimits) {
    this.#limits = limits;
  }

  /** Begins with the next member, or with its other role. @param reasonLookup left out where tasks go to nobody. */
  startMember(memberId: string, role: MoveGroup['role'], reasonLookup?: ReasonLookup): void {
    this.#memberId = memberId;
    this.#role = role;
    this.#reasonLookup = reasonLookup;
    this.#cachedLookup = undefined;
    this.#first = this.groups.length;
    this.#last = undefined;
    this.#isCollecting =
      this.groups.length < this.#limits.groups || this.taskCount < this.#limits.tasks;
  }

  /** A task comes to the member. */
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

  /** A task of the member goes to nobody. */
  addRemoval(subtopologyId: string, partition: number): void {
    this.taskCount++;
    if (!this.#isCollecting) return;
    const group = { role: this.#role, from: this.#memberId, to: undefined, reason: undefined };
    appendTask(this.#tasksOf(group), subtopologyId, partition);
  }

  /** The tasks that go this way so far. */
  #tasksOf(group: Omit<MoveGroup, 'tasks'>): MutableTaskList {
    if (this.#last !== undefined && isSameGroup(this.#last, group)) return this.#last.tasks;
    let match = this.groups.slice(this.#first).find((candidate) => isSameGroup(candidate, group));
    if (match === undefined) {
      match = { tasks: [], ...group };
      this.groups.push(match);
    }
    this.#last = match;
    return match.tasks;
  }
}

const noReason = (): GroupReason => undefined;

/** Of one member and one role; equal reasons are one object. */
function isSameGroup(a: Omit<MoveGroup, 'tasks'>, b: Omit<MoveGroup, 'tasks'>): boolean {
  return a.from === b.from && a.reason === b.reason;
}
