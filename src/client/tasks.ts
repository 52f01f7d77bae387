/** Converts between the client library's task lists and the wire format. */

import type { Task } from './client-api.js';

/** Tasks in wire format. */
export type TaskIds = readonly {
  readonly subtopologyId: string;
  readonly partitions: readonly number[];
}[];

export function taskId(subtopologyId: string, partition: number): string {
  return `${subtopologyId}_${partition}`;
}

export function fromTaskIds(taskIds: TaskIds): readonly Task[] {
  return taskIds.flatMap(({ subtopologyId, partitions }) =>
    partitions
      .toSorted((a, b) => a - b)
      .map((partition) =>
        Object.freeze({ id: taskId(subtopologyId, partition), subtopologyId, partition }),
      ),
  );
}

export function toTaskIds(tasks: readonly Task[]): TaskIds {
  return [...Map.groupBy(tasks, (task) => task.subtopologyId)].map(([subtopologyId, group]) => ({
    subtopologyId,
    partitions: group.map(({ partition }) => partition),
  }));
}
