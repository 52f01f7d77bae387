/**
 * Finds a place in the endpoint map for the active tasks that are assigned to no member.
 *
 * Kafka Streams counts a topic's partitions in that map, and hashes the key of an interactive query
 * with the result (KAFKA-20887). If one of six tasks were omitted during its move, most keys would be
 * looked up in the wrong one of five partitions, and seem not to exist. If the task is listed with a
 * member that does not run it, only its own queries fail.
 */

import type { Group } from '../model/group.ts';
import { byCodeUnits } from '../model/ids.ts';
import {
  appendTask,
  forEachTask,
  type MutableTaskList,
  selectTasks,
  taskKey,
  unionTasks,
} from '../model/task-list.ts';
import { NO_TASKS, type TaskList } from '../model/tasks.ts';
import type { ConfiguredTopology } from '../model/topology.ts';

/**
 * Returns those tasks by member id. Each is listed with the member that is revoking it, or else with
 * its target owner. If that owner has left, the task is listed with the lowest member id.
 *
 * The result is empty while no task has an owner, or if the map lacks some members' tasks anyway.
 */
export function tasksInTransit(
  { members, targets, holders, offTarget, endpointCount }: Group,
  { subtopologies }: ConfiguredTopology,
): ReadonlyMap<string, TaskList> {
  const byMember = new Map<string, TaskList>();
  if (endpointCount < members.size || holders.active.size === 0) return byMember;
  const add = (memberId: string, tasks: TaskList): void => {
    if (tasks.length > 0)
      byMember.set(memberId, unionTasks(byMember.get(memberId) ?? NO_TASKS, tasks));
  };
  for (const { memberId, pendingRevocation } of members.values())
    add(memberId, pendingRevocation.active);
  const total = subtopologies.reduce((sum, { taskCount }) => sum + taskCount, 0);
  if (holders.active.size === total) return byMember;

  const targeted = new Set<string>();
  for (const memberId of offTarget.keys()) {
    const unowned = selectTasks(
      targets.get(memberId)?.active ?? NO_TASKS,
      (id, partition) => !holders.active.has(taskKey(id, partition)),
    );
    forEachTask(unowned, (id, partition) => targeted.add(taskKey(id, partition)));
    add(memberId, unowned);
  }
  if (holders.active.size + targeted.size === total) return byMember;

  const orphans: MutableTaskList = [];
  for (const { subtopologyId, taskCount } of subtopologies) {
    for (let partition = 0; partition < taskCount; partition++) {
      const key = taskKey(subtopologyId, partition);
      if (!holders.active.has(key) && !targeted.has(key))
        appendTask(orphans, subtopologyId, partition);
    }
  }
  add([...members.keys()].sort(byCodeUnits)[0] ?? '', orphans);
  return byMember;
}
