import { isLagAcceptable, lagBetween } from '../model/lag.ts';
import { hasTask } from '../model/task-list.ts';
import type { TaskOffset } from '../model/tasks.ts';
import type { DecisionBuilder } from '../state/decision-builder.ts';

/** Whether another process has reported an acceptable lag for its replica of a task. */
export function hasCaughtUpReplica(
  builder: DecisionBuilder,
  subtopologyId: string,
  partition: number,
  exceptProcessId: string,
): boolean {
  const find = (offsets: readonly TaskOffset[]) =>
    offsets.find((task) => task.subtopologyId === subtopologyId && task.partition === partition)
      ?.offset;
  for (const { memberId, processId, assigned } of builder.group.members.values()) {
    if (processId === exceptProcessId) continue;
    const roles = [assigned.standby, assigned.warmup];
    if (!roles.some((tasks) => hasTask(tasks, subtopologyId, partition))) continue;
    const { taskOffsets, taskEndOffsets } = builder.transientOf(memberId);
    const lag = lagBetween(find(taskOffsets), find(taskEndOffsets));
    if (isLagAcceptable(lag, builder.context.settings.acceptableRecoveryLag)) return true;
  }
  return false;
}
