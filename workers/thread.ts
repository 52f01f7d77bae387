import { analyzeAssignment } from './analysis/analyze.ts';
import { runAlgorithm } from './assignors/index.ts';
import { openWorkspace, type Workspace } from './buffer/layout.ts';
import { lowerThreadPriority } from './threads/thread-priority.ts';
import { applyPlacement, type Placement } from './validation/placement.ts';
import { findViolation } from './validation/validate.ts';

/** A job for a worker thread. `buffer` contains the encoded problem and receives the result. */
export type AssignmentJob = {
  readonly buffer: SharedArrayBuffer;
  /** A custom assignor's result. If present, it is validated instead of running an assignor. */
  readonly placement?: Placement;
  /**
   * The buffer already contains a valid result; compute only its quality metrics and move reasons.
   */
  readonly analyzeOnly?: true;
};

/** The outcome of a job. `broken` means that the result violates a hard invariant. */
export type AssignmentOutcome =
  | {
      readonly status: 'assigned';
      /** The time spent on the thread. Absent if the job did not run an assignor. */
      readonly threadMs?: number;
    }
  | { readonly status: 'noProcess' }
  | { readonly status: 'broken'; readonly violation: string };

lowerThreadPriority();

/** The entry point of the `AssignorPool` threads: computes, validates or analyzes an assignment. */
export default function runAssignment(job: AssignmentJob): AssignmentOutcome {
  const { buffer, placement, analyzeOnly } = job;
  const startedMs = performance.now();
  const workspace = openWorkspace(buffer);
  if (analyzeOnly) {
    analyzeAssignment(workspace);
    return { status: 'assigned' };
  }
  if (workspace.size.tasks > 0 && workspace.size.members === 0) return { status: 'noProcess' };
  const violation =
    placement === undefined
      ? assignAndValidate(workspace)
      : validatePlacement(workspace, placement);
  if (violation !== undefined) return { status: 'broken', violation };
  if (placement !== undefined) return { status: 'assigned' };
  return { status: 'assigned', threadMs: performance.now() - startedMs };
}

function assignAndValidate(workspace: Workspace): string | undefined {
  runAlgorithm(workspace);
  return findViolation(workspace);
}

function validatePlacement(workspace: Workspace, placement: Placement): string | undefined {
  return (
    applyPlacement(workspace, placement) ?? findViolation(workspace, { promisesQuotas: false })
  );
}
