import { taskKey } from '../../../../machines/model/task-list.ts';
import type { TaskList } from '../../../../machines/model/tasks.ts';
import type { Work } from '../../../lib/time-slicer.ts';
import { sortNaturally } from './members.ts';

type TaskId = { readonly task: string; readonly subtopologyId: string; readonly partition: number };

/** Collects one row per task. */
export class TaskTable<Row> {
  readonly #createRow: (id: TaskId) => Row;
  /** A sparse array for each subtopology id, indexed by partition. */
  readonly #rows = new Map<string, Row[]>();

  constructor(createRow: (id: TaskId) => Row) {
    this.#createRow = createRow;
  }

  /** Creates the row on first use. */
  row(subtopologyId: string, partition: number): Row {
    const rows = this.#rows.getOrInsert(subtopologyId, []);
    rows[partition] ??= this.#createRow({
      task: taskKey(subtopologyId, partition),
      subtopologyId,
      partition,
    });
    return rows[partition];
  }

  *update(tasks: TaskList, change: (row: Row) => void): Work<void> {
    for (const { subtopologyId, partitions } of tasks) {
      for (const partition of partitions) {
        change(this.row(subtopologyId, partition));
        yield;
      }
    }
  }

  *sorted(): Work<Row[]> {
    const sorted: Row[] = [];
    for (const [, rows] of yield* sortNaturally(this.#rows, ([id]) => id)) {
      for (const row of rows) if (row !== undefined) sorted.push(row);
      yield;
    }
    return sorted;
  }
}
