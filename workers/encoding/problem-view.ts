import type { AssignableMember, TaskReports } from '../../machines/model/assignment.ts';
import { byCodeUnits } from '../../machines/model/ids.ts';
import { computeIfAbsentOrder, hashMapOrder } from '../assignors/kafka-sticky/java-collections.ts';
import type { MemberReader, MemberTasks } from './member-tasks.ts';

export type Identified = { readonly id: string };

/** Applies additions and removals to an ordered list, and returns a new ordered list. */
export type Order = <T extends Identified>(
  before: readonly T[],
  added: readonly T[],
  removed: ReadonlySet<T>,
) => readonly T[];

/**
 * The encoding rules that differ between assignors. They determine how members and processes are
 * numbered, which matters because assignors break ties by number. They also determine which members
 * are candidates for a task, meaning that they are considered to have its state.
 */
export type ProblemView = {
  /** The order in which members are numbered. */
  readonly order: Order;
  /** Orders the members of one process. The default is by member number. */
  readonly orderWithinProcess?: <T extends Identified>(items: readonly T[]) => readonly T[];
  /**
   * The order in which processes are numbered, given each member's process in member order. The
   * default is {@link order}.
   */
  readonly orderProcesses?: <T extends Identified>(memberProcesses: readonly T[]) => readonly T[];
  read(
    reader: MemberReader,
    member: AssignableMember,
    reports: TaskReports,
    acceptableRecoveryLag: bigint,
  ): MemberTasks;
  /**
   * Resolves an active task that several members claim. If true, the first member owns it and the
   * others become candidates. If false, the last member owns it.
   */
  readonly firstClaimWins: boolean;
  /**
   * The offset sum by which to rank a candidate that has not started restoring. Higher is better.
   */
  readonly notStartedScore: number;
};

/**
 * The rules of Headgate's assignors. Members and processes are numbered by id, so ties go to the
 * smallest id.
 */
export const defaultView: ProblemView = {
  order: mergeById,
  read: (reader, member, reports, lag) => reader.read(member, reports, lag),
  firstClaimWins: true,
  notStartedScore: 0,
};

/**
 * The rules of the sticky assignor in Apache Kafka 4.4.0, which visits members and processes in
 * `HashMap` iteration order. For member ids in the same hash bucket, Kafka's order depends on the
 * group's history; here they are sorted by id.
 */
export const kafkaView: ProblemView = {
  order: (before, added, removed) =>
    orderById([...before.filter((item) => !removed.has(item)), ...added], (ids) =>
      hashMapOrder(ids.toSorted(byCodeUnits)),
    ),
  orderWithinProcess: (items) => orderById(items, (ids) => hashMapOrder(ids.toSorted(byCodeUnits))),
  orderProcesses: (memberProcesses) => orderById(memberProcesses, computeIfAbsentOrder),
  read: (reader, member, reports) => reader.readAsKafka(member, reports),
  firstClaimWins: false,
  notStartedScore: Infinity,
};

function mergeById<T extends Identified>(
  before: readonly T[],
  added: readonly T[],
  removed: ReadonlySet<T>,
): readonly T[] {
  const changes = [...added, ...removed].sort((a, b) => byCodeUnits(a.id, b.id));
  const merged: T[] = [];
  let from = 0;
  for (const item of changes) {
    const to = lowerBound(before, item.id, from);
    for (; from < to; from++) merged.push(before[from] as T);
    if (removed.has(item)) from++;
    else merged.push(item);
  }
  for (; from < before.length; from++) merged.push(before[from] as T);
  return merged;
}

/** Returns the first index at or after `from` whose id is not less than `id`. */
function lowerBound(items: readonly Identified[], id: string, from: number): number {
  let low = from;
  let high = items.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((items[middle] as Identified).id < id) low = middle + 1;
    else high = middle;
  }
  return low;
}

/** Reorders items with a function that orders and deduplicates their ids. */
function orderById<T extends Identified>(
  items: readonly T[],
  order: (ids: readonly string[]) => readonly string[],
): readonly T[] {
  const byId = new Map(items.map((item) => [item.id, item]));
  return order(items.map(({ id }) => id)).map((id) => byId.get(id) as T);
}
