import { intersectTasks, unionTasks } from '../../machines/model/task-list.ts';
import { NO_TASKS_BY_ROLE, type TasksByRole } from '../../machines/model/tasks.ts';
import type { HeartbeatRequest, HeartbeatResponse } from '../../machines/state/commands.ts';

/**
 * Updates the granted tasks for an accepted request. Unlisted tasks, or all on a leave, are
 * released.
 */
export function afterReport(keeps: TasksByRole, request: HeartbeatRequest): TasksByRole {
  const { memberEpoch, activeTasks, standbyTasks, warmupTasks } = request;
  if (memberEpoch < 0) return NO_TASKS_BY_ROLE;
  if (activeTasks === null || standbyTasks === null || warmupTasks === null) return keeps;
  return {
    active: intersectTasks(keeps.active, activeTasks),
    standby: intersectTasks(keeps.standby, standbyTasks),
    warmup: intersectTasks(keeps.warmup, warmupTasks),
  };
}

/** Updates the granted tasks for a response that was sent, even if it is then lost. */
export function afterTold(keeps: TasksByRole, answer: HeartbeatResponse): TasksByRole {
  const { activeTasks, standbyTasks, warmupTasks } = answer;
  if (activeTasks === null || standbyTasks === null || warmupTasks === null) return keeps;
  return {
    active: unionTasks(keeps.active, activeTasks),
    standby: unionTasks(keeps.standby, standbyTasks),
    warmup: unionTasks(keeps.warmup, warmupTasks),
  };
}
