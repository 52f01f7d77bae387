import { intersectTasks, unionTasks } from '../../machines/model/task-list.ts';
import { NO_TASKS_BY_ROLE, type TasksByRole } from '../../machines/model/tasks.ts';
import type { HeartbeatRequest, HeartbeatResponse } from '../../machines/state/commands.ts';

/**
 * Updates the granted tasks for an accepted request. Unlisted tasks, or all on a leave, are
 * released.
 */
export function releaseUnreported(granted: TasksByRole, request: HeartbeatRequest): TasksByRole {
  const { memberEpoch, activeTasks, standbyTasks, warmupTasks } = request;
  if (memberEpoch < 0) return NO_TASKS_BY_ROLE;
  if (activeTasks === null || standbyTasks === null || warmupTasks === null) return granted;
  return {
    active: intersectTasks(granted.active, activeTasks),
    standby: intersectTasks(granted.standby, standbyTasks),
    warmup: intersectTasks(granted.warmup, warmupTasks),
  };
}

/** Updates the granted tasks for a response that was sent, even if it is then lost. */
export function grantAssigned(granted: TasksByRole, response: HeartbeatResponse): TasksByRole {
  const { activeTasks, standbyTasks, warmupTasks } = response;
  if (activeTasks === null || standbyTasks === null || warmupTasks === null) return granted;
  return {
    active: unionTasks(granted.active, activeTasks),
    standby: unionTasks(granted.standby, standbyTasks),
    warmup: unionTasks(granted.warmup, warmupTasks),
  };
}
