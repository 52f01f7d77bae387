/**
 * Detects processes that have probably restarted, so that an assignor can give them back the tasks
 * whose state is still on their disks. workers/buffer/layout.ts defines the workspace arrays and
 * the terms used here.
 */

import { at, isSet, type Workspace } from '../../buffer/layout.ts';
import { selectTask } from '../../buffer/task-order.ts';
import { hasCandidates } from './candidates.ts';
import type { RunContext } from './context.ts';

/**
 * Sets `processRestarted` for each process that may have restarted: one with no stateful active
 * task and no stale member. If such a process has state on disk, `run.hasRestartedProcess` becomes
 * true. Otherwise the contents of `processRestarted` must not be used.
 *
 * @param held The stateful active tasks that each process currently runs.
 */
export function findRestartedProcesses(run: RunContext, held: Int32Array): void {
  const { workspace } = run;
  const { size, stats, processOf, processRestarted, isStale } = workspace;
  run.hasRestartedProcess = false;
  if (!hasCandidates(workspace, 'disk')) return;
  let restartedCount = 0;
  for (let p = 0; p < size.processes; p++) {
    processRestarted[p] = held[p] === 0 ? 1 : 0;
    restartedCount += processRestarted[p] as number;
  }
  if (restartedCount === 0) return;
  for (let m = 0; stats.staleMembers > 0 && m < size.members; m++) {
    if (isSet(isStale, m)) processRestarted[at(processOf, m)] = 0;
  }
  run.hasRestartedProcess = hasStateOnRestartedDisk(workspace);
}

function hasStateOnRestartedDisk({ processOf, processRestarted, diskStart }: Workspace): boolean {
  for (let m = 0; m < processOf.length; m++) {
    if (processRestarted[processOf[m] as number] !== 1) continue;
    if ((diskStart[m + 1] as number) > (diskStart[m] as number)) return true;
  }
  return false;
}

/**
 * Lists in `selected`, in no particular order, the tasks whose state is on the disk of a restarted
 * process. Returns their number.
 */
export function selectTasksOnRestartedDisks(workspace: Workspace): number {
  const { processOf, processRestarted, diskStart, candidateTask } = workspace;
  let length = 0;
  for (let m = 0; m < processOf.length; m++) {
    if (processRestarted[processOf[m] as number] !== 1) continue;
    const end = diskStart[m + 1] as number;
    for (let i = diskStart[m] as number; i < end; i++) {
      length = selectTask(workspace, candidateTask[i] as number, length);
    }
  }
  return length;
}
