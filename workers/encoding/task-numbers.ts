import type { AssignmentSubtopology } from '../../machines/model/assignment.ts';
import type { TaskNumbering } from '../../machines/model/encoded-tasks.ts';
import { byCodeUnits } from '../../machines/model/ids.ts';
import type { TaskList } from '../../machines/model/tasks.ts';

/** The task numbers of one subtopology, from `base` to `end` (exclusive). */
export type TaskRange = { readonly base: number; readonly end: number; readonly stateful: boolean };

/** Numbers tasks consecutively by subtopology id, in UTF-16 code unit order, then by partition. */
export class TaskNumbers implements TaskNumbering {
  readonly subtopologyIds: readonly string[];
  readonly base: Int32Array;
  readonly subtopologyOf: Int32Array;
  /** 1 for each subtopology that has a changelog, otherwise 0. */
  readonly stateful: Uint8Array;
  readonly #ranges = new Map<string, TaskRange>();

  constructor(subtopologies: readonly AssignmentSubtopology[]) {
    const sorted = subtopologies.toSorted((a, b) => byCodeUnits(a.subtopologyId, b.subtopologyId));
    this.subtopologyIds = sorted.map(({ subtopologyId }) => subtopologyId);
    this.base = new Int32Array(sorted.length + 1);
    this.stateful = new Uint8Array(sorted.length);
    let end = 0;
    sorted.forEach(({ subtopologyId, taskCount, stateful }, s) => {
      const base = end;
      end += taskCount;
      this.#ranges.set(subtopologyId, { base, end, stateful });
      this.base[s + 1] = end;
      this.stateful[s] = stateful ? 1 : 0;
    });
    this.subtopologyOf = new Int32Array(end);
    for (const [s, base] of this.base.subarray(0, -1).entries()) {
      this.subtopologyOf.fill(s, base, this.base[s + 1]);
    }
  }

  get count(): number {
    return this.subtopologyOf.length;
  }

  /** Returns undefined for an unknown subtopology. */
  rangeOf(subtopologyId: string): TaskRange | undefined {
    return this.#ranges.get(subtopologyId);
  }

  /** Whether this numbering is still valid for `subtopologies`. */
  matches(subtopologies: readonly AssignmentSubtopology[]): boolean {
    if (subtopologies.length !== this.subtopologyIds.length) return false;
    return subtopologies.every(({ subtopologyId, taskCount, stateful }) => {
      const range = this.rangeOf(subtopologyId);
      return (
        range !== undefined && range.end - range.base === taskCount && range.stateful === stateful
      );
    });
  }

  /** Visits the number of each task in `list`, skipping tasks that are not in the topology. */
  forEachIn(list: TaskList, statefulOnly: boolean, visit: (task: number) => void): void {
    for (const { subtopologyId, partitions } of list) {
      const range = this.rangeOf(subtopologyId);
      if (range === undefined || (statefulOnly && !range.stateful)) continue;
      for (const partition of partitions) {
        const task = range.base + partition;
        if (partition >= 0 && task < range.end) visit(task);
      }
    }
  }
}
