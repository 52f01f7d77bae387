/**
 * Corrects a target that moves running tasks between processes in the middle of a topology update, in a
 * group with an unmovable store without a changelog. An assignor balances only the members that have the
 * new topology, so each restart of a rolling update could trade tasks between the updated processes. The
 * assignment that follows the last restart is not corrected, and balances the group.
 */

import type { GroupResult, RunProblem } from '../model/assignment.ts';
import { forEachTask, hasTask, subtractTasks, taskKey, unionTasks } from '../model/task-list.ts';
import { NO_TASKS, NO_TASKS_BY_ROLE, type TaskList, type TasksByRole } from '../model/tasks.ts';
import { membersOfProcess } from '../state/process-members.ts';

const MEMBERS_PER_CHUNK = 50;

/** Returns the corrected targets by member id. Each active task stays with the member that has it. */
export function* keepOnProcesses(
  { group }: RunProblem,
  { memberIds, targets }: GroupResult,
): Generator<void, ReadonlyMap<string, TasksByRole>> {
  const computed = new Map<string, TasksByRole>();
  for (const [row, memberId] of memberIds.entries()) {
    computed.set(memberId, targets.at(row) ?? NO_TASKS_BY_ROLE);
    if (row % MEMBERS_PER_CHUNK === MEMBERS_PER_CHUNK - 1) yield;
  }
  const corrected = new Map<string, TasksByRole>();
  const targetOf = (memberId: string): TasksByRole =>
    corrected.get(memberId) ?? computed.get(memberId) ?? NO_TASKS_BY_ROLE;
  const move = (role: 'active' | 'standby', task: TaskList, from: string, to: string): void => {
    for (const memberId of [from, to]) {
      const { active, standby } = targetOf(memberId);
      const target = { active, standby, warmup: NO_TASKS };
      target[role] = (memberId === from ? subtractTasks : unionTasks)(target[role], task);
      corrected.set(memberId, target);
    }
  };
  for (const [row, memberId] of memberIds.entries()) {
    forEachTask(computed.get(memberId)?.active ?? NO_TASKS, (subtopologyId, partition) => {
      const processId = group.holders.active.get(taskKey(subtopologyId, partition));
      const threads = processId === undefined ? [] : membersOfProcess(group, processId);
      const holder = threads.find(({ assigned }) =>
        hasTask(assigned.active, subtopologyId, partition),
      );
      if (holder === undefined || holder.memberId === memberId || !computed.has(holder.memberId))
        return;
      const task = [{ subtopologyId, partitions: [partition] }];
      move('active', task, memberId, holder.memberId);
      // A process has at most one copy of a task, so its standby changes places with the task.
      for (const thread of threads) {
        if (hasTask(targetOf(thread.memberId).standby, subtopologyId, partition))
          move('standby', task, thread.memberId, memberId);
      }
    });
    if (row % MEMBERS_PER_CHUNK === MEMBERS_PER_CHUNK - 1) yield;
  }
  return corrected;
}
