/** Narrows warm-up planning to the members that it can affect. `refine.ts` defines the terms. */

import type { Group } from '../model/group.ts';
import type { Member } from '../model/member.ts';
import { forEachTask, subtractTasks, taskKey } from '../model/task-list.ts';
import { NO_TASKS_BY_ROLE } from '../model/tasks.ts';
import type { ConfiguredTopology } from '../model/topology.ts';

/** The members that a refinement must consider. */
export type AffectedMembers = {
  /** The order is unspecified. */
  readonly members: readonly Member[];
  /** Whether members were omitted. Omitted members have no part in any movement. */
  readonly isSubset: boolean;
};

const NO_MEMBERS: AffectedMembers = { members: [], isSubset: true };

/**
 * Selects the members that a refinement depends on, so that a few movements in a large group are
 * cheap. A member is selected if its process has a warm-up, a replica of a moving task, or an
 * off-target member (one whose assigned tasks differ from its target).
 *
 * Selects all members if most are off target, or if some task does not have exactly one target
 * owner, since only a full scan can locate such a task.
 */
export function findAffectedMembers(
  group: Group,
  { subtopologies }: ConfiguredTopology,
): AffectedMembers {
  const { offTarget, targetTaskCount, holders } = group;
  // If no member holds a task, as in a new group, every task goes directly to its target owner.
  if (holders.active.size + holders.standby.size + holders.warmup.size === 0) return NO_MEMBERS;
  const taskCount = subtopologies.reduce((sum, subtopology) => sum + subtopology.taskCount, 0);
  const allMembers = () => ({ members: filterMembers(group, () => true), isSubset: false });
  if (targetTaskCount !== taskCount || 2 * offTarget.size > group.members.size) return allMembers();
  if (offTarget.size === 0) return NO_MEMBERS;
  const processes = findAffectedProcesses(group);
  if (processes === undefined) return allMembers();
  if (processes.size === 0) return NO_MEMBERS;
  const members = filterMembers(group, ({ processId }) => processes.has(processId));
  return { members, isSubset: true };
}

function filterMembers(group: Group, predicate: (member: Member) => boolean): readonly Member[] {
  const members: Member[] = [];
  group.members.forEach((_, member) => {
    if (predicate(member)) members.push(member);
  });
  return members;
}

/**
 * Returns the ids of the affected processes, which is an empty set if no active task moves. Returns
 * undefined if a task has a holder but no target owner.
 */
function findAffectedProcesses({
  members,
  targets,
  holders,
  offTarget,
}: Group): ReadonlySet<string> | undefined {
  const processes = new Set<string>();
  const arriving = new Set<string>();
  const leaving = new Set<string>();
  for (const memberId of offTarget.keys()) {
    const member = members.get(memberId);
    if (member === undefined) continue;
    const target = targets.get(memberId) ?? NO_TASKS_BY_ROLE;
    processes.add(member.processId);
    const { active } = member.assigned;
    forEachTask(subtractTasks(target.active, active), (id, partition) =>
      arriving.add(taskKey(id, partition)),
    );
    forEachTask(subtractTasks(active, target.active), (id, partition) =>
      leaving.add(taskKey(id, partition)),
    );
  }
  for (const task of leaving) if (!arriving.has(task)) return undefined;
  if (arriving.size === 0) return new Set();
  for (const task of arriving) {
    for (const replicas of [holders.standby, holders.warmup]) {
      for (const processId of replicas.get(task)?.keys() ?? []) processes.add(processId);
    }
  }
  holders.warmup.forEach((_, replicas) => {
    for (const processId of replicas.keys()) processes.add(processId);
  });
  return processes;
}
