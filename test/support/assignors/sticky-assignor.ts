import type { AssignmentProblem, AssignmentResult } from '../../../machines/model/assignment.ts';
import { BufferPool } from '../../../workers/buffer/buffer-pool.ts';
import { encodeProblem, listResult, readResult } from '../../../workers/encoding/encode.ts';
import runAssignment from '../../../workers/thread.ts';

/** Runs the production sticky assignor and validator synchronously. */
export function stickyAssignor(problem: AssignmentProblem): AssignmentResult {
  const encoded = encodeProblem({ ...problem, assignor: 'sticky' }, new BufferPool());
  const outcome = runAssignment({ buffer: encoded.workspace.buffer });
  if (outcome.status !== 'assigned') throw new Error(`No assignment: ${JSON.stringify(outcome)}`);
  return listResult(problem, readResult(encoded));
}
