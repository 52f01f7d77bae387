import { toTaskList } from '../model/task-list.ts';
import type { TasksByRole } from '../model/tasks.ts';
import type { HeartbeatRequest } from '../state/commands.ts';

/** Returns the tasks that a heartbeat reports as owned, or undefined if any list is null. */
export function ownedTasks(request: HeartbeatRequest): TasksByRole | undefined {
  const { activeTasks, standbyTasks, warmupTasks } = request;
  if (activeTasks === null || standbyTasks === null || warmupTasks === null) return undefined;
  return {
    active: toTaskList(activeTasks),
    standby: toTaskList(standbyTasks),
    warmup: toTaskList(warmupTasks),
  };
}
