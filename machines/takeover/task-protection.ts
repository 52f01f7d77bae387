/**
 * Finds out whether other processes could continue the tasks of a process that seems to have died.
 *
 * A task is protected by a caught-up replica. If the group does not require standbys, any process that
 * can take the task is enough. `takeover-obstacles.ts` decides from the result whether the process stays.
 */

import type { Member } from '../model/member.ts';
import { NO_TASKS } from '../model/tasks.ts';
import type { TaskProtection } from '../model/transient-state.ts';
import type { DecisionBuilder } from '../state/decision-builder.ts';
import { hasReceiver, NO_PROCESSES } from '../state/draining.ts';
import { isStandbyOptional } from '../state/takeover-timeout.ts';
import { statefulTasksOf } from './remove-process.ts';
import { tasksWithoutStandby } from './standby-lag.ts';

/** The result before any task has been examined. It prevents no removal. */
export const UNEXAMINED: TaskProtection = { hasReceiver: true, withoutStandby: NO_TASKS };

/**
 * Examines the members' active tasks. In gateway mode, this function also requests a measurement of
 * their changelogs when one is due and they have replicas. A later call uses the result.
 *
 * @param mayInherit Whether a process is evidently alive, so that it could take over.
 */
export function examineTasks(
  builder: DecisionBuilder,
  members: readonly Member[],
  mayInherit: (processId: string) => boolean,
): TaskProtection {
  const { group, context } = builder;
  const { configured } = builder.transient;
  if (configured === undefined || configured.problem !== undefined) return UNEXAMINED;
  const stateful = statefulTasksOf(members, configured);
  const withoutStandby =
    stateful.length === 0
      ? NO_TASKS
      : tasksWithoutStandby(builder, configured, stateful, mayInherit);
  if (!isStandbyOptional(group, context.settings)) return { ...UNEXAMINED, withoutStandby };
  const isGone = (memberId: string): boolean => !mayInherit(builder.member(memberId).processId);
  return {
    hasReceiver: hasReceiver(group, NO_PROCESSES, context.behaviour, isGone),
    withoutStandby,
  };
}
