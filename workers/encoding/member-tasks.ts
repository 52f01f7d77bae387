import type { AssignableMember, TaskReports } from '../../machines/model/assignment.ts';
import { isLagAcceptable, lagBetween, NOT_STARTED } from '../../machines/model/lag.ts';
import type { TaskOffset } from '../../machines/model/tasks.ts';
import { at, CANDIDATE } from '../buffer/layout.ts';
import type { TaskNumbers } from './task-numbers.ts';

/**
 * One member's tasks as task numbers, excluding tasks that are not in the topology.
 *
 * A member is a *candidate* for a task if it may have the task's state: either it runs a replica,
 * or it reports an offset for state on its disk.
 */
export type MemberTasks = {
  readonly active: readonly number[];
  /**
   * The distinct tasks for which the member is a candidate, replicas first. `roles`, `sums` and
   * `caughtUp` are parallel to this array.
   */
  readonly tasks: readonly number[];
  readonly roles: readonly number[];
  /**
   * The sum of the member's changelog offsets for each task: -1 if unreported, and Infinity if
   * restoration has not started. Sums above 2^53 lose precision.
   */
  readonly sums: readonly number[];
  /** 1 if the exact lag is within `acceptable.recovery.lag`, otherwise 0. */
  readonly caughtUp: readonly number[];
  /** The exact value, by task, of each sum that lost precision in `sums`. */
  readonly exactSums: ReadonlyMap<number, bigint>;
  /** The number of leading `tasks` that are replicas. The rest are only on disk. */
  readonly replicaCount: number;
};

/**
 * A member's tasks and number before and after a change. They are undefined and -1 on the side
 * where the member is absent.
 */
export type MemberChange = {
  readonly before: MemberTasks | undefined;
  readonly beforeNumber: number;
  readonly after: MemberTasks | undefined;
  readonly afterNumber: number;
};

const NO_EXACT_SUMS: ReadonlyMap<number, bigint> = new Map();

export const NO_MEMBER_TASKS: MemberTasks = {
  active: [],
  tasks: [],
  roles: [],
  sums: [],
  caughtUp: [],
  exactSums: NO_EXACT_SUMS,
  replicaCount: 0,
};

/** Converts members to {@link MemberTasks}, reusing its scratch arrays from call to call. */
export class MemberReader {
  readonly #numbers: TaskNumbers;
  readonly #seenStamps: Int32Array;
  readonly #offsets: StampedSums;
  readonly #endOffsets: StampedSums;
  /**
   * Identifies the member being read. A scratch entry is valid only if it carries the current
   * stamp, so the arrays need no clearing between members.
   */
  #stamp = 0;

  constructor(numbers: TaskNumbers) {
    this.#numbers = numbers;
    this.#seenStamps = new Int32Array(numbers.count);
    // A negative position is invalid, but the end offset of an empty store can be negative.
    this.#offsets = new StampedSums(numbers, 0n);
    this.#endOffsets = new StampedSums(numbers, INT64_MIN);
  }

  /**
   * Reads a member for Headgate's assignors. The member is a candidate for its standby and warm-up
   * tasks and for tasks with a reported offset, but never for its own active tasks.
   */
  read(
    { assigned }: AssignableMember,
    { taskOffsets, taskEndOffsets }: TaskReports,
    acceptableRecoveryLag: bigint,
  ): MemberTasks {
    const { active, standby, warmup } = assigned;
    if (isEmpty(active) && isEmpty(standby) && isEmpty(warmup) && isEmpty(taskOffsets)) {
      return NO_MEMBER_TASKS;
    }
    const stamp = ++this.#stamp;
    const list = newCandidates();
    const actives: number[] = [];
    this.#offsets.load(taskOffsets, stamp);
    this.#endOffsets.load(taskEndOffsets, stamp);
    const add = (task: number, role: number): void => {
      if (at(this.#seenStamps, task) === stamp) return;
      this.#seenStamps[task] = stamp;
      const offset = this.#offsets.get(task, stamp);
      pushCandidate(
        list,
        task,
        role,
        offset,
        this.#endOffsets.get(task, stamp),
        acceptableRecoveryLag,
      );
    };
    this.#numbers.forEachIn(active, false, (task) => {
      if (at(this.#seenStamps, task) === stamp) return;
      this.#seenStamps[task] = stamp;
      actives.push(task);
    });
    this.#numbers.forEachIn(standby, true, (task) => add(task, CANDIDATE.standby));
    this.#numbers.forEachIn(warmup, true, (task) => add(task, CANDIDATE.warmup));
    for (const task of this.#offsets.reportedTasks) add(task, CANDIDATE.disk);
    return { active: actives, ...list, exactSums: list.exactSums ?? NO_EXACT_SUMS };
  }

  /**
   * Reads a member as Kafka's sticky assignor does. The member is a candidate for its standby tasks
   * and for every task with a reported offset, including its own active tasks. A warm-up task
   * counts only if it has an offset.
   */
  readAsKafka({ assigned }: AssignableMember, { taskOffsets }: TaskReports): MemberTasks {
    const list = newCandidates();
    const actives: number[] = [];
    const offsets = new Map<number, bigint>();
    for (const { subtopologyId, partition, offset } of taskOffsets) {
      this.#numbers.forEachIn([{ subtopologyId, partitions: [partition] }], false, (task) =>
        offsets.set(task, offset),
      );
    }
    this.#numbers.forEachIn(assigned.active, false, (task) => actives.push(task));
    this.#numbers.forEachIn(assigned.standby, false, (task) => {
      pushCandidate(list, task, CANDIDATE.standby, offsets.get(task), undefined, 0n);
      offsets.delete(task);
    });
    for (const [task, offset] of offsets)
      pushCandidate(list, task, CANDIDATE.disk, offset, undefined, 0n);
    return { active: actives, ...list, exactSums: list.exactSums ?? NO_EXACT_SUMS };
  }

  /**
   * When two members claim the same active task, only one is treated as its owner. This method
   * returns `memberTasks` with the member added as a candidate for the `tasks` that it lost.
   */
  withLostClaims(
    memberTasks: MemberTasks,
    tasks: readonly number[],
    { taskOffsets, taskEndOffsets }: TaskReports,
    acceptableRecoveryLag: bigint,
  ): MemberTasks {
    const stamp = ++this.#stamp;
    this.#offsets.load(taskOffsets, stamp);
    this.#endOffsets.load(taskEndOffsets, stamp);
    const list = newCandidates();
    for (const task of tasks) {
      const offset = this.#offsets.get(task, stamp);
      const end = this.#endOffsets.get(task, stamp);
      pushCandidate(list, task, CANDIDATE.secondActive, offset, end, acceptableRecoveryLag);
    }
    return {
      active: memberTasks.active,
      tasks: [...list.tasks, ...memberTasks.tasks],
      roles: [...list.roles, ...memberTasks.roles],
      sums: [...list.sums, ...memberTasks.sums],
      caughtUp: [...list.caughtUp, ...memberTasks.caughtUp],
      exactSums: new Map([...(list.exactSums ?? []), ...memberTasks.exactSums]),
      replicaCount: list.replicaCount + memberTasks.replicaCount,
    };
  }
}

type Candidates = {
  readonly tasks: number[];
  readonly roles: number[];
  readonly sums: number[];
  readonly caughtUp: number[];
  exactSums: Map<number, bigint> | undefined;
  replicaCount: number;
};

function newCandidates(): Candidates {
  return { tasks: [], roles: [], sums: [], caughtUp: [], exactSums: undefined, replicaCount: 0 };
}

function isEmpty(list: readonly unknown[]): boolean {
  return list.length === 0;
}

function pushCandidate(
  list: Candidates,
  task: number,
  role: number,
  offset: bigint | undefined,
  end: bigint | undefined,
  acceptableRecoveryLag: bigint,
): void {
  list.tasks.push(task);
  list.roles.push(role);
  if (role !== CANDIDATE.disk) list.replicaCount++;
  const sum = offset === undefined ? -1 : offset === NOT_STARTED ? Infinity : Number(offset);
  list.sums.push(sum);
  if (offset !== undefined && sum > Number.MAX_SAFE_INTEGER && sum !== Infinity) {
    list.exactSums ??= new Map();
    list.exactSums.set(task, offset);
  }
  list.caughtUp.push(isLagAcceptable(lagBetween(offset, end), acceptableRecoveryLag) ? 1 : 0);
}

const INT64_MIN = -(2n ** 63n);

/**
 * One member's offset sums for stateful tasks, by task number. Sums below `minOffset` are treated
 * as unreported.
 */
class StampedSums {
  readonly #numbers: TaskNumbers;
  readonly #minOffset: bigint;
  readonly #stamps: Int32Array;
  readonly #sums: bigint[];
  reportedTasks: number[] = [];

  constructor(numbers: TaskNumbers, minOffset: bigint) {
    this.#numbers = numbers;
    this.#minOffset = minOffset;
    this.#stamps = new Int32Array(numbers.count);
    this.#sums = new Array(numbers.count);
  }

  load(reports: readonly TaskOffset[], stamp: number): void {
    this.reportedTasks = [];
    let range: ReturnType<TaskNumbers['rangeOf']>;
    let rangeId: string | undefined;
    for (const { subtopologyId, partition, offset } of reports) {
      // Reports are usually grouped by subtopology, so the previous lookup can be reused.
      if (subtopologyId !== rangeId) range = this.#numbers.rangeOf(subtopologyId);
      rangeId = subtopologyId;
      if (range === undefined || !range.stateful) continue;
      const task = range.base + partition;
      if (partition < 0 || task >= range.end || offset < this.#minOffset) continue;
      this.#stamps[task] = stamp;
      this.#sums[task] = offset;
      this.reportedTasks.push(task);
    }
  }

  get(task: number, stamp: number): bigint | undefined {
    return at(this.#stamps, task) === stamp ? this.#sums[task] : undefined;
  }
}
