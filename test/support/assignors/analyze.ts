import type { AssignmentProblem, AssignmentResult } from '../../../machines/model/assignment.ts';
import type { MoveReason, QualityMetrics } from '../../../machines/model/assignment-analysis.ts';
import { taskKey } from '../../../machines/model/task-list.ts';
import type { TaskList } from '../../../machines/model/tasks.ts';
import { BufferPool } from '../../../workers/buffer/buffer-pool.ts';
import {
  encodeProblem,
  listResult,
  readAnalysis,
  readResult,
} from '../../../workers/encoding/encode.ts';
import runAssignment from '../../../workers/thread.ts';

/** A task that is new to a member. */
export type ExplainedMove = {
  readonly task: string;
  readonly role: 'active' | 'standby';
  readonly to: string;
  readonly why: MoveReason;
};

export type AnalyzedAssignment = {
  readonly result: AssignmentResult;
  readonly quality: QualityMetrics;
  readonly moves: readonly ExplainedMove[];
};

const buffers = new BufferPool();

/** Runs the assignor and the analysis on the calling thread. Throws if the assignment fails. */
export function assignAndAnalyze(problem: AssignmentProblem): AnalyzedAssignment {
  const encoded = encodeProblem(problem, buffers);
  const outcome = runAssignment({ buffer: encoded.workspace.buffer });
  if (outcome.status !== 'assigned') throw new Error(JSON.stringify(outcome));
  runAssignment({ buffer: encoded.workspace.buffer, analyzeOnly: true });
  const read = readResult(encoded);
  const analysis = readAnalysis(encoded, false);
  buffers.release(encoded.workspace.buffer);
  const { memberIds, targets } = read;
  const moves = memberIds.flatMap((to, index) => {
    const { active = [], standby = [] } = targets.at(index) ?? {};
    const explain = (
      role: ExplainedMove['role'],
      list: TaskList,
      reasonsIn: (subtopologyId: string) => (partition: number) => MoveReason | undefined,
    ) =>
      list.flatMap(({ subtopologyId, partitions }) => {
        const reasonOf = reasonsIn(subtopologyId);
        return partitions.flatMap((partition): ExplainedMove[] => {
          const why = reasonOf(partition);
          return why === undefined
            ? []
            : [{ task: taskKey(subtopologyId, partition), role, to, why }];
        });
      });
    const { reasons } = analysis;
    return [
      ...explain('active', active, (subtopologyId) => reasons.forActives(subtopologyId)),
      ...explain('standby', standby, (subtopologyId) => reasons.forStandbys(to, subtopologyId)),
    ];
  });
  const key = ({ task, role, to }: ExplainedMove): string => `${task} ${role} ${to}`;
  return {
    result: listResult(problem, read),
    quality: analysis.quality,
    moves: moves.sort((a, b) => (key(a) < key(b) ? -1 : 1)),
  };
}
