/** Builds assignment problems and runs assignors in tests. */

import type { AssignorPort } from '../../../actors/ports.ts';
import {
  type AssignmentMember,
  type AssignmentProblem,
  type AssignmentResult,
  toGroupProblem,
} from '../../../machines/model/assignment.ts';
import { subtractTasks } from '../../../machines/model/task-list.ts';
import type { TaskList } from '../../../machines/model/tasks.ts';
import { BufferPool } from '../../../workers/buffer/buffer-pool.ts';
import { encodeProblem, listResult, readResult } from '../../../workers/encoding/encode.ts';
import runAssignment from '../../../workers/thread.ts';

/** Builds a task list from partitions by subtopology, such as `{ '0': [0, 1], '1': [3] }`. */
export function tasks(bySubtopology: Readonly<Record<string, readonly number[]>>): TaskList {
  return Object.entries(bySubtopology).map(([subtopologyId, partitions]) => ({
    subtopologyId,
    partitions,
  }));
}

/** Creates a member that by default is in process P1 and has no tasks or offsets. */
export function assignmentMember(
  memberId: string,
  overrides: Partial<AssignmentMember> = {},
): AssignmentMember {
  return {
    memberId,
    instanceId: null,
    rackId: null,
    processId: 'P1',
    clientTags: [],
    topologyEpoch: 1,
    active: [],
    standby: [],
    warmup: [],
    taskOffsets: [],
    taskEndOffsets: [],
    ...overrides,
  };
}

/** Creates a problem that by default is empty and has topology epoch 1. */
export function assignmentProblem(overrides: Partial<AssignmentProblem> = {}): AssignmentProblem {
  return {
    groupId: 'g',
    assignor: 'sticky',
    topologyEpoch: 1,
    subtopologies: [],
    members: [],
    numStandbyReplicas: 0,
    acceptableRecoveryLag: 10_000n,
    rackAwareAssignmentTags: [],
    ...overrides,
  };
}

const buffers = new BufferPool();

/**
 * Encodes, assigns, validates and decodes on the calling thread, reusing buffers as the pool does.
 * Throws if the assignment fails.
 */
export function assignDirectly(problem: AssignmentProblem): AssignmentResult {
  const encoded = encodeProblem(problem, buffers);
  const { buffer } = encoded.workspace;
  try {
    const outcome = runAssignment({ buffer });
    if (outcome.status !== 'assigned') throw new Error(JSON.stringify(outcome));
    return listResult(problem, readResult(encoded));
  } finally {
    buffers.release(buffer);
  }
}

/** Runs a problem through an assignor port and returns the result as a list of members. */
export async function assign(
  port: Pick<AssignorPort, 'assign'>,
  problem: AssignmentProblem,
  options: { readonly deadlineMs: number },
): Promise<AssignmentResult> {
  return listResult(problem, await port.assign(toGroupProblem(problem), options));
}

/** Returns the problem as it is after all members have reconciled to the result. */
export function applyResult(
  problem: AssignmentProblem,
  result: AssignmentResult,
): AssignmentProblem {
  return {
    ...problem,
    members: problem.members.map((member, i) => ({
      ...member,
      active: result.members[i]?.active ?? [],
      standby: result.members[i]?.standby ?? [],
      warmup: [],
    })),
  };
}

/** Removes second claims to an active task, and a member's replicas of its own active tasks. */
export function withoutDuplicateClaims(problem: AssignmentProblem): AssignmentProblem {
  return {
    ...problem,
    members: problem.members.map((member, i) => ({
      ...member,
      active: problem.members
        .slice(0, i)
        .reduce((left: TaskList, { active }) => subtractTasks(left, active), member.active),
      standby: subtractTasks(member.standby, member.active),
      warmup: subtractTasks(member.warmup, member.active),
    })),
  };
}
