import type { GroupView } from '../../../../actors/group-coordinator.ts';
import { lagBetween, offsetsByTask } from '../../../../machines/model/lag.ts';
import { hasTask } from '../../../../machines/model/task-list.ts';
import type { Work } from '../../../lib/time-slicer.ts';

/**
 * Returns the active tasks that are being restored, each with the number of changelog records that
 * remain, if known. A client stops reporting a task's end offset once the task runs. An end offset
 * that has been reached may be left over from the task's time as a standby.
 */
export function* restoringTasks({
  group,
  transient,
}: GroupView): Work<ReadonlyMap<string, number | undefined>> {
  const restoring = new Map<string, number | undefined>();
  for (const { memberId, assigned } of group.members.values()) {
    const { taskOffsets = [], taskEndOffsets = [] } = transient.members.get(memberId) ?? {};
    const isActive = (subtopologyId: string, partition: number) =>
      hasTask(assigned.active, subtopologyId, partition);
    const offsets = offsetsByTask(taskOffsets, isActive);
    for (const [task, end] of offsetsByTask(taskEndOffsets, isActive)) {
      const lag = lagBetween(offsets.get(task), end);
      if (lag === undefined) restoring.set(task, undefined);
      else if (lag > 0n) restoring.set(task, Number(lag));
    }
    yield;
  }
  return restoring;
}
