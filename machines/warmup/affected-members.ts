/** Narrows warm-up planning to the members that it can affect. `refine.ts` defines the terms. */

import type { Group } from '../model/group.ts';
import type { Member } from '../model/member.ts';
import { forEachTask, hasTask, subtractTasks, taskKey, unionTasks } from '../model/task-list.ts';
import { NO_TASKS_BY_ROLE, type TaskList } from '../model/tasks.ts';
import type { ConfiguredTopology } from '../model/topology.ts';
import type { GroupTransientState } from '../model/transient-state.ts';

type Reported = Pick<GroupTransientState, 'members' | 'restoringMembers'>;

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
 * cheap. A member is selected if its process has a warm-up, a moving task in any role, state on disk
 * of such a task, or an off-target member (one whose assigned tasks differ from its
 * target).
 *
 * Selects all members if most are off target, or if some task does not have exactly one target
 * owner, since only a full scan can locate such a task.
 */
export function findAffectedMembers(
  group: Group,
  { subtopologies }: ConfiguredTopology,
  reported: Reported,
  usesPlacementRules: boolean,
): AffectedMembers {
  const { offTarget, targetTaskCount, holders } = group;
  // If no member holds a task, as in a new group, every task goes directly to its target owner.
  if (holders.active.size + holders.standby.size + holders.warmup.size === 0) return NO_MEMBERS;
  const taskCount = subtopologies.reduce((sum, subtopology) => sum + subtopology.taskCount, 0);
  const allMembers = () => ({ members: filterMembers(group, () => true), isSubset: false });
  if (targetTaskCount !== taskCount || 2 * offTarget.size > group.members.size) return allMembers();
  if (offTarget.size === 0 && reported.restoringMembers.size === 0) return NO_MEMBERS;
  const processes = findAffectedProcesses(group, reported, usesPlacementRules);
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
 * Returns the ids of the affected processes, which is an empty set if there is no movement. Returns
 * undefined if a task has a holder but no target owner, or may need a detour through any process.
 */
function findAffectedProcesses(
  group: Group,
  reported: Reported,
  usesPlacementRules: boolean,
): ReadonlySet<string> | undefined {
  const { members, targets, holders, offTarget } = group;
  const processes = new Set<string>();
  const [arriving, leaving, moving] = [new Set<string>(), new Set<string>(), new Set<string>()];
  for (const memberId of offTarget.keys()) {
    const member = members.get(memberId);
    if (member === undefined) continue;
    const target = targets.get(memberId) ?? NO_TASKS_BY_ROLE;
    processes.add(member.processId);
    const { active, standby, warmup } = member.assigned;
    const incoming = subtractTasks(target.active, active);
    if (usesPlacementRules && comesFromSibling(group, member, incoming)) return undefined;
    addKeys(arriving, incoming);
    addKeys(leaving, subtractTasks(active, target.active));
    if (usesPlacementRules)
      addKeys(moving, subtractTasks(unionTasks(standby, warmup), target.standby));
  }
  for (const task of leaving) if (!arriving.has(task)) return undefined;
  const stalled = findRestoringTasks(group, reported);
  for (const task of arriving) {
    moving.add(task);
    if (usesPlacementRules && !leaving.has(task)) stalled.add(task);
  }
  for (const task of stalled) moving.add(task);
  if (moving.size === 0) return new Set();
  for (const task of moving) {
    const holder = holders.active.get(task);
    if (holder !== undefined) processes.add(holder);
    for (const replicas of [holders.standby, holders.warmup]) {
      for (const processId of replicas.get(task)?.keys() ?? []) processes.add(processId);
    }
  }
  holders.warmup.forEach((_, replicas) => {
    for (const processId of replicas.keys()) processes.add(processId);
  });
  const sought = usesPlacementRules ? moving : stalled;
  if (sought.size > 0) addReporters(processes, sought, group, reported);
  return processes;
}

function comesFromSibling({ holders }: Group, { processId }: Member, tasks: TaskList): boolean {
  return tasks.some(({ subtopologyId, partitions }) =>
    partitions.some((number) => holders.active.get(taskKey(subtopologyId, number)) === processId),
  );
}

function addKeys(keys: Set<string>, tasks: TaskList): void {
  forEachTask(tasks, (subtopologyId, partition) => keys.add(taskKey(subtopologyId, partition)));
}

function findRestoringTasks({ members }: Group, reported: Reported): Set<string> {
  const tasks = new Set<string>();
  for (const memberId of reported.restoringMembers.keys()) {
    const active = members.get(memberId)?.assigned.active ?? [];
    for (const { subtopologyId, partition } of reported.members.get(memberId)?.taskEndOffsets ??
      []) {
      if (hasTask(active, subtopologyId, partition)) tasks.add(taskKey(subtopologyId, partition));
    }
  }
  return tasks;
}

/** Adds the processes that have reported an offset for one of the tasks. */
function addReporters(
  processes: Set<string>,
  tasks: ReadonlySet<string>,
  { members }: Group,
  reported: Reported,
): void {
  // Testing the partition first avoids building a key for most of the reported offsets.
  const partitions = new Set(
    Array.from(tasks, (task) => Number(task.slice(task.lastIndexOf('_') + 1))),
  );
  reported.members.forEach((memberId, { taskOffsets }) => {
    const hasCopy = taskOffsets.some(
      ({ subtopologyId, partition }) =>
        partitions.has(partition) && tasks.has(taskKey(subtopologyId, partition)),
    );
    const processId = hasCopy ? members.get(memberId)?.processId : undefined;
    if (processId !== undefined) processes.add(processId);
  });
}
