// The grader's model of a group: each task with its owners before and after the assignment.

import { byCodeUnits } from '../../../machines/model/ids.ts';
import type { Partitions, ProblemFile, ProblemMember } from '../../../src/problem/problem-file.ts';

export const ROLES = ['active', 'standby', 'warmup'] as const;

export type Process = {
  readonly id: string;
  readonly tags: Readonly<Record<string, string>>;
  memberCount: number;
  /** Whether any member has the current topology and can therefore receive new tasks. */
  isEligible: boolean;
};

export type Member = Omit<ProblemMember, 'process'> & { readonly process: Process };

export type Replica = { readonly member: Member; readonly role: (typeof ROLES)[number] };

export type Task = {
  readonly name: string;
  readonly stateful: boolean;
  /** If several members had the active task, this is the first in id order. */
  previousOwner?: Member;
  /** The members that had a standby or warm-up task. */
  readonly previousStandbys: Member[];
  /** The processes that had the task in any role. */
  readonly previousProcesses: Set<Process>;
  /** The member that has the active task in the new assignment. */
  owner?: Member;
  /** Every occurrence of the task in the new assignment. */
  readonly replicas: Replica[];
};

export type Group = {
  readonly problem: ProblemFile;
  readonly standbysPerTask: number;
  readonly members: readonly Member[];
  readonly processes: readonly Process[];
  /** Tasks by subtopology id and partition. */
  readonly subtopologies: ReadonlyMap<string, readonly Task[]>;
  readonly tasks: readonly Task[];
  readonly statefulTasks: readonly Task[];
};

/** Builds the model of a problem. The tasks have no new owners or replicas yet. */
export function buildGroup(problem: ProblemFile): Group {
  const subtopologies = new Map<string, Task[]>();
  for (const { id, tasks, stateful = false } of sortById(problem.topology)) {
    subtopologies.set(
      id,
      Array.from({ length: tasks }, (_, partition) => ({
        name: `${id}_${partition}`,
        stateful,
        previousStandbys: [],
        previousProcesses: new Set(),
        replicas: [],
      })),
    );
  }
  const processes = new Map<string, Process>();
  const members = sortById(problem.members).map((member) => {
    const { process: id, tags = {} } = member;
    const process = processes.get(id) ?? { id, tags, memberCount: 0, isEligible: false };
    process.memberCount++;
    process.isEligible ||= !member.stale;
    processes.set(id, process);
    return { ...member, process };
  });
  const tasks = [...subtopologies.values()].flat();
  const group = {
    problem,
    standbysPerTask: problem.configs?.numStandbyReplicas ?? 0,
    members,
    processes: [...processes.values()],
    subtopologies,
    tasks,
    statefulTasks: tasks.filter(({ stateful }) => stateful),
  };
  for (const member of members) recordPreviousTasks(group, member);
  return group;
}

/** Looks up tasks and skips those that are not in the topology. */
export function findTasks({ subtopologies }: Group, tasks: Partitions = {}): Task[] {
  return Object.entries(tasks).flatMap(([id, partitions]) =>
    partitions.flatMap((partition) => subtopologies.get(id)?.[partition] ?? []),
  );
}

/** Counts the items per key. Keys without items have the count 0. */
export function countBy<Key, Item>(
  keys: readonly Key[],
  items: readonly Item[],
  getKey: (item: Item) => Key | undefined,
): Map<Key, number> {
  const counts = new Map(keys.map((key) => [key, 0]));
  for (const item of items) {
    const key = getKey(item);
    if (key !== undefined) counts.set(key, (counts.get(key) ?? 0) + 1);
  }
  return counts;
}

function recordPreviousTasks(group: Group, member: Member): void {
  for (const role of ROLES) {
    for (const task of findTasks(group, member[role])) {
      task.previousProcesses.add(member.process);
      if (role === 'active') task.previousOwner ??= member;
      else task.previousStandbys.push(member);
    }
  }
}

function sortById<T extends { readonly id: string }>(items: readonly T[]): T[] {
  return items.toSorted((a, b) => byCodeUnits(a.id, b.id));
}
