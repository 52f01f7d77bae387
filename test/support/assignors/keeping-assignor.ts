import type { AssignmentProblem, AssignmentResult } from '../../../machines/model/assignment.ts';
import { hasTask, toTaskList } from '../../../machines/model/task-list.ts';
import type { TaskIds } from '../../../machines/model/tasks.ts';

type Task = { readonly subtopologyId: string; readonly partition: number };

/**
 * A simple, predictable assignor for tests. Each member keeps its lowest active tasks up to an even
 * share, and the rest go to the least loaded members. A standby goes to the next process without a
 * replica. Stale members get no new active tasks and no standbys.
 */
export function keepingAssignor(problem: AssignmentProblem): AssignmentResult {
  const { members } = problem;
  const tasks = problem.subtopologies.flatMap(({ subtopologyId, taskCount, stateful }) =>
    Array.from({ length: taskCount }, (_, partition) => ({ subtopologyId, partition, stateful })),
  );
  const share = Math.ceil(tasks.length / Math.max(1, members.length));
  const active: Task[][] = members.map(() => []);
  const standby: Task[][] = members.map(() => []);
  const unplaced: Task[] = [];
  const isEligible = members.map((member) => member.topologyEpoch === problem.topologyEpoch);
  for (const task of tasks) {
    const index = members.findIndex((member) =>
      hasTask(member.active, task.subtopologyId, task.partition),
    );
    const owned = active[index];
    if (owned !== undefined && owned.length < share) owned.push(task);
    else unplaced.push(task);
  }
  for (const task of unplaced) {
    const receivers = active.filter((_, index) => isEligible[index]);
    const least = Math.min(...receivers.map((owned) => owned.length));
    receivers.find((owned) => owned.length === least)?.push(task);
  }
  for (const task of tasks.filter(({ stateful }) => stateful)) {
    const owner = active.findIndex((owned) => owned.some((other) => sameTask(other, task)));
    const taken = new Set([members[owner]?.processId]);
    for (let replica = 0; replica < problem.numStandbyReplicas; replica++) {
      for (let step = 1; step < members.length; step++) {
        const index = (owner + step) % members.length;
        const processId = members[index]?.processId;
        if (taken.has(processId) || !isEligible[index]) continue;
        taken.add(processId);
        standby[index]?.push(task);
        break;
      }
    }
  }
  return {
    members: members.map((_, index) => ({
      active: listOf(active[index] ?? []),
      standby: listOf(standby[index] ?? []),
    })),
    unassigned: [],
  };
}

function sameTask(a: Task, b: Task): boolean {
  return a.subtopologyId === b.subtopologyId && a.partition === b.partition;
}

/** Groups individual tasks into a task list. */
export function listOf(tasks: readonly Task[]): readonly TaskIds[] {
  return toTaskList(
    tasks.map(({ subtopologyId, partition }) => ({ subtopologyId, partitions: [partition] })),
  );
}
