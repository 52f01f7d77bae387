/**
 * What it costs to run a stateful task on a process. workers/buffer/layout.ts defines the workspace
 * arrays and the terms used here.
 */

import { at, CANDIDATE, type WorkspaceInput } from '../../buffer/layout.ts';

// Each cost outweighs any plausible number of the previous one.
/** The process has a copy, but the best candidate's is ahead of it by more than the acceptable lag. */
const OLDER_COPY = 1;
/** A process has a task too many or too few, overall or in a subtopology. */
export const IMBALANCE = 1_000;
/** The process has no copy, so it restores the task from the start of its changelogs. */
export const RESTORATION = 1_000_000;
/** The task is running on another process. */
export const MOVE = 1_000_000_000;

/** Returns the process that is running the task, or -1. */
export function holderOf({ prevActive, processOf }: WorkspaceInput, task: number): number {
  const member = at(prevActive, task);
  return member === -1 ? -1 : at(processOf, member);
}

/**
 * Returns the cost of the copy of candidate `c`, without that of a move. A warm-up costs nothing, however
 * far behind it is. Otherwise each run could abandon it for another copy that is just as old.
 */
export function copyCost(workspace: WorkspaceInput, task: number, c: number): number {
  if (workspace.candidateRole[c] === CANDIDATE.warmup) return 0;
  const behind = offsetOf(workspace, at(workspace.candidateStart, task)) - offsetOf(workspace, c);
  return behind > workspace.stats.acceptableRecoveryLag ? OLDER_COPY : 0;
}

function offsetOf({ candidateOffset }: WorkspaceInput, c: number): number {
  const offset = candidateOffset[c] as number;
  return offset === Number.POSITIVE_INFINITY ? 0 : offset;
}

/** Returns the cost of the task's state on a process, without that of a move. */
export function stateCost(workspace: WorkspaceInput, task: number, process: number): number {
  if (process === holderOf(workspace, task)) return 0;
  const { candidateStart, candidateMember, processOf } = workspace;
  for (let c = at(candidateStart, task); c < at(candidateStart, task + 1); c++) {
    if (at(processOf, at(candidateMember, c)) === process) return copyCost(workspace, task, c);
  }
  return RESTORATION;
}
