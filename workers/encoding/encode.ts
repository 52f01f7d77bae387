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
import { kafkaView, type ProblemView, defaultView } from './problem-view.ts';
import type { BufferLease } from './kept-buffer.ts';

/** A problem in numbers, and what it takes to read the result in words again. */
export type EncodedProblem = BufferLease & {
  readonly numbering: TaskNumbering;
  /** In the order of their numbers. */
  readonly memberIds: readonly string[];
  readonly installed: GroupResult['installed'];
  /** In the order of their keys. */
  readonly tags: readonly string[];
  /** See {@link EncodedGroup.offsets}; left out where nobody asks for them. */
  readonly candOffset?: Float64Array;
};

/** How the assignor asked for looks at problems. */
export function viewOf(request: AssignmentRequest): ProblemView {
  return ALGORITHMS[algorithmOf(request)] === 'kafka_sticky' ? kafkaView : defaultView;
}

/**
 * Writes a problem as dense arrays into one shared buffer, which the caller releases when no thread can touch it any
 * more. Everything that does not fit the topology is left out: tasks unknown or out of range, copies
 * and offsets of stateless tasks. Order of lists in the problem does not matter (section 8).
 *
 * Candidates are sorted, and judged caught up or not, by their exact sums before those become doubles.
 *
 * @param group that follows the problem and has read all of it.
 * @param withOffsets whether the sums themselves are wanted, for an assignor that is not ours.
 *
 * Source: assignors 4, 9.1, 9.2.
 */
export function writeProblem(
  group: EncodedGroup,
  problem: GroupProblem,
  buffers: BufferPool,
  withOffsets = false,
): EncodedProblem {
  const written = group.write(problem, algorithmOf(problem), buffers);
  const { rackAwareAssignmentTags: tags } = problem;
  return {
    ...written,
    numbering: group.numbers,
    memberIds: group.memberIds,
    installed: group.installed,
    tags,
    ...(withOffsets && { candOffset: group.offsets() }),
  };
}

/** A problem that nothing is kept of. Refuses two members of one id. */
export function encodeProblem(problem: AssignmentProblem, buffers: BufferPool): EncodedProblem {
  const groupProblem = toGroupProblem(problem);
  const group = new EncodedGroup(viewOf(problem));
  group.update(groupProblem);
  group.readMembers();
  return writeProblem(group, groupProblem, buffers, true);
}

/** Copies the result out of the buffer; afterwards nothing refers to it. Lists are made when they are read. */
export function readResult(encoded: EncodedProblem): GroupResult {
  const { dense, numbering, memberIds, installed } = encoded;
  const actives = { start: dense.activeStart.slice(), tasks: dense.activeTask.slice() };
  const standbys = { start: dense.standbyStart.slice(), tasks: dense.standbyTask.slice() };
  const unassigned = new Int32Array(dense.size.tasks - at(actives.start, dense.size.members));
  let unassignedCount = 0;
  for (let t = 0; unassignedCount < unassigned.length && t < dense.size.tasks; t++) {
    if (at(dense.active, t) === -1) unassigned[unassignedCount++] = t;
  }
  return {
    memberIds,
    installed,
    targets: new EncodedTargets(numbering, actives, standbys),
    unassigned: listTasks(numbering, unassigned, 0, unassignedCount),
  };
}

/**
 * As {@link readResult}, after the thread has looked back.
 *
 * @param isByModule a user's own assignor placed the tasks.
 */
export function readAnalysis(
  { dense, numbering, memberIds, tags }: EncodedProblem,
  isByModule: boolean,
): AssignmentAnalysis {
  return {
    quality: readQualityMetrics(dense, tags),
    reasons: new EncodedReasons({
      numbering,
      memberIds,
      standbys: { start: dense.standbyStart.slice(), tasks: dense.standbyTask.slice() },
      activeCodes: dense.activeReason.slice(),
      standbyCodes: dense.standbyReason.slice(),
      isByModule,
    }),
  };
}

/** The result for a problem that was given member by member, in that order. */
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

/** Kafka's own placement is that of its sticky; the other assignors are ours in both profiles. */
function algorithmOf({ assignor, placeAsKafka }: AssignmentRequest): number {
  const name = placeAsKafka === true && assignor === 'sticky' ? 'kafka_sticky' : assignor;
  return Math.max(0, (ALGORITHMS as readonly string[]).indexOf(name));
}
