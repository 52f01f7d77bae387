import type { AssignableMember, TaskReports } from '../../machines/model/assignment.ts';
import { isLagAcceptable, lagBetween, NOT_STARTED } from '../../machines/model/lag.ts';
import type { TaskOffset } from '../../machines/model/tasks.ts';
import { at, CANDIDATE } from '../buffer/layout.ts';
import type { TaskNumbers } from './task-numbers.ts';

/** What one member has and may have state of, in task numbers; tasks that the topology does not have are left out. */
export type MemberTasks = {
  readonly active: readonly number[];
  /** Tasks it is a candidate of, each once, those that it holds first; the lists below go with this one. */
  readonly tasks: readonly number[];
  readonly roles: readonly number[];
  /** Offset sum, rounded above 2^53: -1 unknown, Infinity not started. */
  readonly sums: readonly number[];
  /** 1 = the lag is within the bound, judged by the exact sums. */
  readonly caughtUp: readonly number[];
  /** By task, the sums that doubles do not tell apart. */
  readonly exactSums: ReadonlyMap<number, bigint>;
  /** How many of the tasks it holds; the others it only has on disk. */
  readonly replicaCount: number;
};

/** What a member had and has, and its number before and after; undefined and -1: it was not there, or is no more. */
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

/** Reads members one after the other; what it remembers of one is forgotten at the next. */
export class MemberReader {
  readonly #numbers: TaskNumbers;
  readonly #seenStamps: Int32Array;
  readonly #offsets: StampedSums;
  readonly #endOffsets: StampedSums;
  /** Only what bears the present stamp counts, so that nothing has to be cleared between members. */
  #stamp = 0;

  constructor(numbers: TaskNumbers) {
    this.#numbers = numbers;
    this.#seenStamps = new Int32Array(numbers.count);
    // No state is behind its own beginning; but the end of an empty store may be one less than its position.
    this.#offsets = new StampedSums(numbers, 0n);
    this.#endOffsets = new StampedSums(numbers, INT64_MIN);
  }

  /**
   * A member is a candidate of the tasks it has as standby or warm-up, and of those it only reports an offset for; never
   * of one it has as active.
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
   * As Kafka's sticky reads it: candidate is who has a standby, and whoever reports an offset, also of a task it runs
   * itself; a warm-up counts only by its offset.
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

  /** What was read of a member, if some of its active tasks count as others': then it is a candidate of them. */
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

/** The offset sums one member reports, by task; what is less than the least there can be is no report. */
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
      // Reports come by subtopology, as a rule.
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
