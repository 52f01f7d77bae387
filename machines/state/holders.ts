import type { PersistentMap } from '../lib/persistent-map.ts';
import type { Holders } from '../model/group.ts';
import type { Member } from '../model/member.ts';
import { forEachTask, subtractTasks, taskKey } from '../model/task-list.ts';
import { NO_HELD_TASKS, type TaskList } from '../model/tasks.ts';

/** A member holds both its assigned tasks and those pending revocation. */
type Holding = Pick<Member, 'processId' | 'assigned' | 'pendingRevocation'>;

const HELD_FIELDS = ['assigned', 'pendingRevocation'] as const;

/**
 * Updates the index of task holders after a member changes. Undefined means an absent member.
 *
 * Records may be replayed in any order, so conflicts are not errors. The later claim on an active
 * task wins, and a release is ignored unless the index still names the releasing process.
 */
export function updateHolders(
  holders: Holders,
  before: Holding | undefined,
  after: Holding | undefined,
): Holders {
  if (
    before?.processId === after?.processId &&
    before?.assigned === after?.assigned &&
    before?.pendingRevocation === after?.pendingRevocation
  ) {
    return holders;
  }
  let { active, standby, warmup } = holders;
  if (before !== undefined) {
    const { processId } = before;
    for (const field of HELD_FIELDS) {
      const tasks = before[field];
      const kept = after?.processId === processId ? after[field] : NO_HELD_TASKS;
      active = release(active, subtractTasks(tasks.active, kept.active), processId);
      standby = adjustCounts(standby, subtractTasks(tasks.standby, kept.standby), processId, -1);
      warmup = adjustCounts(warmup, subtractTasks(tasks.warmup, kept.warmup), processId, -1);
    }
  }
  if (after !== undefined) {
    const { processId } = after;
    for (const field of HELD_FIELDS) {
      const tasks = after[field];
      const kept = before?.processId === processId ? before[field] : NO_HELD_TASKS;
      // Claim the kept active tasks too, because a replayed record may have overwritten them.
      active = claim(active, tasks.active, processId);
      standby = adjustCounts(standby, subtractTasks(tasks.standby, kept.standby), processId, 1);
      warmup = adjustCounts(warmup, subtractTasks(tasks.warmup, kept.warmup), processId, 1);
    }
  }
  return { active, standby, warmup };
}

function claim(
  map: PersistentMap<string>,
  tasks: TaskList,
  processId: string,
): PersistentMap<string> {
  let next = map;
  forEachTask(tasks, (subtopologyId, partition) => {
    next = next.set(taskKey(subtopologyId, partition), processId);
  });
  return next;
}

function release(
  map: PersistentMap<string>,
  tasks: TaskList,
  processId: string,
): PersistentMap<string> {
  let next = map;
  forEachTask(tasks, (subtopologyId, partition) => {
    const key = taskKey(subtopologyId, partition);
    if (next.get(key) === processId) next = next.delete(key);
  });
  return next;
}

function adjustCounts(
  map: PersistentMap<ReadonlyMap<string, number>>,
  tasks: TaskList,
  processId: string,
  delta: 1 | -1,
): PersistentMap<ReadonlyMap<string, number>> {
  let next = map;
  forEachTask(tasks, (subtopologyId, partition) => {
    const key = taskKey(subtopologyId, partition);
    const processes = new Map(next.get(key));
    const members = (processes.get(processId) ?? 0) + delta;
    if (members > 0) processes.set(processId, members);
    else processes.delete(processId);
    next = processes.size > 0 ? next.set(key, processes) : next.delete(key);
  });
  return next;
}
