/** Incrementally tracks the members whose assigned tasks differ from their target. */

import type { Group } from '../model/group.ts';
import { countTasksIn, sameTasksByRole } from '../model/task-list.ts';
import type { HeldTasks, TasksByRole } from '../model/tasks.ts';
import { NO_TASKS_BY_ROLE } from '../model/tasks.ts';

export type OffTarget = Pick<Group, 'offTarget' | 'targetTaskCount'>;

/** The target of each member, with the values derived from the targets. */
export type TargetState = Pick<Group, 'targets'> & OffTarget;

/**
 * Updates `offTarget` and `targetTaskCount` after a member's assigned tasks change. `before` is
 * undefined if the member is being added, and `after` if it is being removed. The cost is linear in
 * the member's tasks.
 */
export function trackAssignmentChange(
  group: TargetState,
  memberId: string,
  before: HeldTasks | undefined,
  after: HeldTasks | undefined,
): OffTarget {
  if (before === after) return group;
  const { offTarget } = group;
  const target = group.targets.get(memberId);
  const isOff = after !== undefined && isOffTarget(after, target);
  return {
    offTarget: isOff ? offTarget.set(memberId, true) : offTarget.delete(memberId),
    targetTaskCount:
      group.targetTaskCount +
      (Number(after !== undefined) - Number(before !== undefined)) * countActiveTasks(target),
  };
}

/**
 * Updates `offTarget` and `targetTaskCount` after targets change. `changes` must have at most one
 * entry per member, and a null value deletes the target. Targets of absent members are not counted.
 */
export function trackTargetChanges(
  group: TargetState & Pick<Group, 'members'>,
  changes: readonly { readonly memberId: string; readonly value: TasksByRole | null }[],
): OffTarget {
  const offTargetIds: string[] = [];
  let { offTarget, targetTaskCount } = group;
  for (const { memberId, value } of changes) {
    const assigned = group.members.get(memberId)?.assigned;
    if (assigned === undefined) continue;
    targetTaskCount += countActiveTasks(value) - countActiveTasks(group.targets.get(memberId));
    if (isOffTarget(assigned, value)) offTargetIds.push(memberId);
    else offTarget = offTarget.delete(memberId);
  }
  return {
    offTarget: offTarget.setAll(offTargetIds, new Array<true>(offTargetIds.length).fill(true)),
    targetTaskCount,
  };
}

function isOffTarget(assigned: HeldTasks, target: TasksByRole | null | undefined): boolean {
  return !sameTasksByRole(target ?? NO_TASKS_BY_ROLE, assigned);
}

function countActiveTasks(target: TasksByRole | null | undefined): number {
  return target ? countTasksIn(target, 'active') : 0;
}
