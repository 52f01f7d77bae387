import { analyzeAssignment } from './analysis/analyze.ts';
import { runAlgorithm } from './assignors/index.ts';
import { openWorkspace, type Workspace } from './buffer/layout.ts';
import { lowerThreadPriority } from './threads/thread-priority.ts';
import { applyPlacement, type Placement } from './validation/placement.ts';
import { findViolation } from './validation/validate.ts';

/** What a thread is given: the problem, which is also the place for the result. */
export type AssignmentJob = {
  readonly buffer: SharedArrayBuffer;
  /** Somebody else's assignment, only to be checked. */
  readonly placement?: Placement;
  /** The result is there and sound: only looks back on how it came about. */
  readonly analyzeOnly?: true;
};

/** What came of it. `broken` names the hard invariant that the result would break. */
export type AssignmentOutcome =
  | {
      readonly status: 'assigned';
      /** What it took; left out where the thread only checked. */
      readonly threadMs?: number;
    }
  | { readonly status: 'noProcess' }
  | { readonly status: 'broken'; readonly violation: string };

lowerThreadPriority();

/** Runs one assignment and checks it, or looks back on one; the entry of a pool's thread. */
export default function runAssignment(job: AssignmentJob): AssignmentOutcome {
  const { buffer, placement, analyzeOnly } = job;
  const startedMs = performance.now();
  const dense = openWorkspace(buffer);
  if (analyzeOnly) {
    analyzeAssignment(dense);
    return { status: 'assigned' };
  }
  if (dense.size.tasks > 0 && dense.size.members === 0) return { status: 'noProcess' };
  const violation =
    placement === undefined ? assignAndValidate(dense) : validatePlacement(dense, placement);
  if (violation !== undefined) return { status: 'broken', violation };
  if (placement !== undefined) return { status: 'assigned' };
  return { status: 'assigned', threadMs: performance.now() - startedMs };
}

function assignAndValidate(dense: Workspace): string | undefined {
  runAlgorithm(dense);
  return findViolation(dense);
}

function validatePlacement(dense: Workspace, placement: Placement): string | undefined {
  return applyPlacement(dense, placement) ?? findViolation(dense, { promisesQuotas: false });
}
