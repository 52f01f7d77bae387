/** Converts between the client library's task lists and the wire format. */

import type { Task } from './client-api.js';
import { groupBy } from './partitions.ts';

/** Tasks in wire format. */
export type TaskIds = readonly {
  readonly subtopologyId: string;
  readonly partitions: readonly number[];
}[];

export function fromTaskIds(taskIds: TaskIds): readonly Task[] {
  return taskIds.flatMap(({ subtopologyId, partitions }) =>
    partitions
      .toSorted((a, b) => a - b)
      .map((partition) =>
        Object.freeze({ id: `${subtopologyId}_${partition}`, subtopologyId, partition }),
      ),
  );
}

export function toTaskIds(tasks: readonly Task[]): TaskIds {
  return [...groupBy(tasks, (task) => task.subtopologyId)].map(([subtopologyId, group]) => ({
    subtopologyId,
    partitions: group.map(({ partition }) => partition),
  }));
}

export function subtractTasks(tasks: readonly Task[], removed: readonly Task[]): readonly Task[] {
  const removedIds = new Set(removed.map(({ id }) => id));
  return tasks.filter(({ id }) => !removedIds.has(id));
}
