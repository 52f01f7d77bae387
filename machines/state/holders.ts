import type { PersistentMap } from '../lib/persistent-map.ts';
import type { Holders } from '../model/group.ts';
import type { Member } from '../model/member.ts';
import { forEachTask, taskKey } from '../model/task-list.ts';
import type { HeldTasks, TaskList } from '../model/tasks.ts';

/** A member holds both its assigned tasks and those pending revocation. */
type Holding = Pick<Member, 'processId' | 'assigned' | 'pendingRevocation'>;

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
    for (const tasks of heldTaskSets(before)) {
      active = release(active, tasks.active, before.processId);
      standby = adjustCounts(standby, tasks.standby, before.processId, -1);
      warmup = adjustCounts(warmup, tasks.warmup, before.processId, -1);
    }
  }
  if (after !== undefined) {
    for (const tasks of heldTaskSets(after)) {
      active = claim(active, tasks.active, after.processId);
      standby = adjustCounts(standby, tasks.standby, after.processId, 1);
      warmup = adjustCounts(warmup, tasks.warmup, after.processId, 1);
    }
  }
  return { active, standby, warmup };
}

function heldTaskSets(holding: Holding): readonly HeldTasks[] {
  return [holding.assigned, holding.pendingRevocation];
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
