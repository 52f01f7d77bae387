import { byCodeUnits } from '../../../machines/model/ids.ts';
import type { TaskList, TaskOffset } from '../../../machines/model/tasks.ts';

// Helpers for the reference assignors, which favour obvious correctness over speed.

export type Task = {
  readonly subtopologyId: string;
  readonly partition: number;
  readonly stateful: boolean;
};
export const NOT_STARTED = 2n ** 63n - 1n;

/** The remaining tasks and members, and the resulting limit per member. */
export type Quota = { tasks: number; members: number; limit: number };

export function quotaOf(tasks: number, members: number): Quota {
  return { tasks, members, limit: members === 0 ? 0 : Math.ceil(tasks / members) };
}

export function recordCount(quota: Quota, count: number): void {
  if (count !== quota.limit) return;
  Object.assign(quota, quotaOf(quota.tasks - count, quota.members - 1));
}

export function inPartitionOrder(tasks: readonly Task[]): Task[] {
  return tasks.toSorted(
    (a, b) => a.partition - b.partition || byCodeUnits(a.subtopologyId, b.subtopologyId),
  );
}

export function has(list: TaskList, task: Task): boolean {
  return list.some(
    (entry) =>
      entry.subtopologyId === task.subtopologyId && entry.partitions.includes(task.partition),
  );
}

export function offsetOf(reports: readonly TaskOffset[], task: Task): bigint | undefined {
  return reports.findLast(
    (entry) => entry.subtopologyId === task.subtopologyId && entry.partition === task.partition,
  )?.offset;
}

export function listOf(tasks: readonly Task[]): TaskList {
  const grouped = new Map<string, number[]>();
  for (const { subtopologyId, partition } of tasks) {
    grouped.set(subtopologyId, [...(grouped.get(subtopologyId) ?? []), partition]);
  }
  return [...grouped].map(([subtopologyId, partitions]) => ({ subtopologyId, partitions }));
}
