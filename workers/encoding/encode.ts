/**
 * Converts assignment problems into the typed arrays that the assignors use, and decodes the
 * results. Tasks, members and processes are identified there by consecutive numbers.
 */

import {
  type AssignmentProblem,
  type AssignmentRequest,
  type AssignmentResult,
  type GroupProblem,
  type GroupResult,
  toGroupProblem,
} from '../../machines/model/assignment.ts';
import type { AssignmentAnalysis } from '../../machines/model/assignment-analysis.ts';
import {
  EncodedTargets,
  listTasks,
  type TaskNumbering,
} from '../../machines/model/encoded-tasks.ts';
import { EncodedReasons } from '../analysis/encoded-reasons.ts';
import { readQualityMetrics } from '../analysis/quality.ts';
import type { BufferPool } from '../buffer/buffer-pool.ts';
import { ALGORITHMS, at } from '../buffer/layout.ts';
import { EncodedGroup } from './encoded-group.ts';
import type { BufferLease } from './group-buffer.ts';
import { defaultView, kafkaView, type ProblemView } from './problem-view.ts';

/** A problem in a shared buffer, with the ids needed to decode its result. */
export type EncodedProblem = BufferLease & {
  readonly numbering: TaskNumbering;
  /** Indexed by member number. */
  readonly memberIds: readonly string[];
  /** Each member's current target assignment, indexed by member number. */
  readonly installed: GroupResult['installed'];
  /** The rack-aware tag keys, in the order used in the buffer. */
  readonly tags: readonly string[];
};

/** Returns the ordering and candidate rules of the requested assignor. */
export function viewOf(request: AssignmentRequest): ProblemView {
  return ALGORITHMS[algorithmOf(request)] === 'kafka_sticky' ? kafkaView : defaultView;
}

/**
 * Writes a problem into a shared buffer. The caller must release the buffer once no thread can
 * access it.
 *
 * Tasks outside the topology are omitted, and {@link defaultView} also omits the standbys and
 * offsets of stateless tasks. The order of the input lists does not affect the output. Ranks and
 * lags are computed from the exact int64 offset sums.
 *
 * @param group Must have been updated to `problem` and have no unread members.
 */
export function writeProblem(
  group: EncodedGroup,
  problem: GroupProblem,
  buffers: BufferPool,
): EncodedProblem {
  const lease = group.write(problem, algorithmOf(problem), buffers);
  const { rackAwareAssignmentTags: tags } = problem;
  return {
    ...lease,
    numbering: group.numbers,
    memberIds: group.memberIds,
    installed: group.installed,
    tags,
  };
}

/** Encodes a problem from scratch, without caching. Throws if two members have the same id. */
export function encodeProblem(problem: AssignmentProblem, buffers: BufferPool): EncodedProblem {
  const groupProblem = toGroupProblem(problem);
  const group = new EncodedGroup(viewOf(problem));
  group.update(groupProblem);
  group.readMembers();
  return writeProblem(group, groupProblem, buffers);
}

/** Copies the assignment out of the buffer. Each member's task lists are decoded on access. */
export function readResult(encoded: EncodedProblem): GroupResult {
  const { workspace, numbering, memberIds, installed } = encoded;
  const actives = { start: workspace.activeStart.slice(), tasks: workspace.activeTask.slice() };
  const standbys = { start: workspace.standbyStart.slice(), tasks: workspace.standbyTask.slice() };
  const unassigned = new Int32Array(
    workspace.size.tasks - at(actives.start, workspace.size.members),
  );
  let unassignedCount = 0;
  for (let t = 0; unassignedCount < unassigned.length && t < workspace.size.tasks; t++) {
    if (at(workspace.active, t) === -1) unassigned[unassignedCount++] = t;
  }
  return {
    memberIds,
    installed,
    targets: new EncodedTargets(numbering, actives, standbys),
    unassigned: listTasks(numbering, unassigned, 0, unassignedCount),
  };
}

/**
 * Copies the quality metrics and move reasons out of the buffer, after a worker has analyzed the
 * assignment.
 *
 * @param isByModule Whether a custom assignor placed the tasks.
 */
export function readAnalysis(
  { workspace, numbering, memberIds, tags }: EncodedProblem,
  isByModule: boolean,
): AssignmentAnalysis {
  return {
    quality: readQualityMetrics(workspace, tags),
    reasons: new EncodedReasons({
      numbering,
      memberIds,
      standbys: { start: workspace.standbyStart.slice(), tasks: workspace.standbyTask.slice() },
      activeCodes: workspace.activeReason.slice(),
      standbyCodes: workspace.standbyReason.slice(),
      isByModule,
    }),
  };
}

/** Lists each member's tasks in the order of `problem.members`. */
export function listResult(problem: AssignmentProblem, result: GroupResult): AssignmentResult {
  const targets = new Map(
    result.memberIds.map((memberId, index) => [memberId, result.targets.at(index)]),
  );
  return {
    members: problem.members.map(({ memberId }) => {
      const { active = [], standby = [] } = targets.get(memberId) ?? {};
      return { active, standby };
    }),
    unassigned: result.unassigned,
  };
}

/**
 * Returns the index in {@link ALGORITHMS} of the requested assignor. An unknown name selects
 * `sticky`, which is also the only assignor with a variant that reproduces Kafka's placement.
 */
function algorithmOf({ assignor, placeAsKafka }: AssignmentRequest): number {
  const name = placeAsKafka === true && assignor === 'sticky' ? 'kafka_sticky' : assignor;
  return Math.max(0, (ALGORITHMS as readonly string[]).indexOf(name));
}
