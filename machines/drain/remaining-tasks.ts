/**
 * Finds out whether a draining process still has state that must be copied before it stops.
 *
 * A stream thread that hangs never releases its tasks, so its drain never becomes safe. The Java
 * library sees that the thread is stuck, but a long punctuation looks the same. It therefore gives
 * up only once the remaining tasks are protected: each is stateless, small or has a caught-up replica.
 *
 * The warm-up plan cannot tell, because it is not kept up to date while a revocation is unconfirmed.
 */

import { isLive } from '../handover/receivers.ts';
import type { Member } from '../model/member.ts';
import { selectTasks } from '../model/task-list.ts';
import type { DecisionBuilder } from '../state/decision-builder.ts';
import { markedProcesses } from '../state/draining.ts';
import { membersOfProcess } from '../state/process-members.ts';
import { findHeirs, statefulTasksOf } from '../takeover/remove-process.ts';
import { measureTasks, tasksWithoutStandby } from '../takeover/standby-lag.ts';
import { isRemeasurementDue, taskEndLookup, taskSizeLookup } from '../warmup/task-sizes.ts';

/**
 * Whether all active tasks of the processes are protected, including those that they have yet to
 * revoke. A replica counts only on a live process that is not draining. This function also requests
 * a measurement when one is due, for a later call to use.
 */
export function areRemainingTasksProtected(
  builder: DecisionBuilder,
  processIds: readonly string[],
): boolean {
  const { group, context } = builder;
  const { configured } = builder.transient;
  if (configured === undefined || configured.problem !== undefined) return false;
  const membersOf = (processId: string): readonly Member[] => membersOfProcess(group, processId);
  const members = processIds.flatMap(membersOf);
  const tasks = statefulTasksOf(members, configured);
  if (tasks.length === 0) return true;
  const marked = markedProcesses(group);
  const endOf = taskEndLookup(configured, context);
  const unmeasured = selectTasks(tasks, (id, partition) => endOf?.(id, partition) === 'unmeasured');
  if (unmeasured.length > 0 || isRemeasurementDue(context))
    measureTasks(builder, configured, tasks);
  if (unmeasured.length > 0) return false;
  const sizeOf = taskSizeLookup(configured, context);
  const large = selectTasks(tasks, (id, partition) => sizeOf?.(id, partition) !== 'small');
  const heirs = new Set(
    [...findHeirs(group, members)].filter(
      (id) => !marked.has(id) && membersOf(id).some((member) => isLive(builder, member)),
    ),
  );
  return tasksWithoutStandby(builder, configured, large, (id) => heirs.has(id)).length === 0;
}
