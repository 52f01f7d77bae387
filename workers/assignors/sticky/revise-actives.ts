/**
 * Applies the revision of ../revision/revise-placement.ts to the `sticky` assignor, which has chosen
 * members by then. workers/buffer/layout.ts defines the workspace arrays and the terms used here.
 */

import { at, isSet, type Workspace } from '../../buffer/layout.ts';
import { forEachTask } from '../../buffer/task-order.ts';
import type { RunContext } from '../common/context.ts';
import { fanOutActives } from '../common/fan-out.ts';
import { computeShares } from '../common/shares.ts';
import { revisePlacement } from '../revision/revise-placement.ts';

/**
 * Whether one of the unplaced tasks is not running, but has a copy. `sticky` searches for a revision
 * only then, because it already sheds running tasks to the processes that have their state.
 */
export function hasUnusedCopy(workspace: Workspace, unplacedCount: number): boolean {
  const { size, unplaced, prevActive, candidateStart } = workspace;
  for (let i = 0; size.candidates > 0 && i < unplacedCount; i++) {
    const task = at(unplaced, i);
    if (at(prevActive, task) === -1 && at(candidateStart, task) < at(candidateStart, task + 1))
      return true;
  }
  return false;
}

/**
 * Revises the assigned stateful tasks. The quotas need no update, because the same number of members
 * have the larger share afterwards.
 */
export function reviseActives(run: RunContext): void {
  const { workspace } = run;
  const { active, isStale, processOf, taskProcess, count, processTaskCount } = workspace;
  forEachTask(workspace, 'stateful', (task) => {
    const member = at(active, task);
    taskProcess[task] = member === -1 || isSet(isStale, member) ? -1 : at(processOf, member);
  });
  revisePlacement(run, computeShares(workspace), 'overall');
  if (!run.isRevised) return;
  forEachTask(workspace, 'stateful', (task) => {
    const to = at(taskProcess, task);
    if (to === -1) return;
    const member = at(active, task);
    const from = at(processOf, member);
    active[task] = -1;
    count[member] = at(count, member) - 1;
    processTaskCount[from] = at(processTaskCount, from) - 1;
    processTaskCount[to] = at(processTaskCount, to) + 1;
  });
  fanOutActives(run, 'stateful', { sticky: true, balanceSubtopologies: false });
  // Some members now have fewer tasks, which the queues of least loaded members cannot follow.
  run.members.reset();
}
