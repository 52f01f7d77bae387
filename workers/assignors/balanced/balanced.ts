import { at, type Workspace } from '../../buffer/layout.ts';
import { forEachTask, type TaskKind } from '../../buffer/task-order.ts';
import { leastLoadedBy, type RunContext, startRun } from '../common/context.ts';
import { fanOutActives, fanOutStandbys } from '../common/fan-out.ts';
import { listAll } from '../common/member-lists.ts';
import { encodeProcess, keepStaleStandbys, listHolders, markHolders } from '../common/replicas.ts';
import { NO_NEW_VALUE, pickForDiversity } from '../standby/racks.ts';
import { TagIndex } from '../standby/tag-index.ts';
import { levelStandbys } from './level-standbys.ts';

/**
 * The balanced assignor: tasks are dealt over the processes in their order, whoever holds them; only inside a process do
 * they stay with their member. Every task goes to the process with the least to do at that moment, which deals evenly
 * over equal processes and by their members over unequal ones. Of standbys something may be left to level: the last ones
 * may find that the process with the least to do has the task.
 *
 * Fills the result arrays of `dense`, whatever stood in them and in the scratch.
 *
 * Source: assignors 6.2, 2.1.
 */
export function assignBalanced(workspace: Workspace): void {
  const run = startRun(workspace);
  workspace.taskProc.fill(-1);
  workspace.procActive.set(workspace.procCount);
  distributeActives(run, 'stateful');
  fanOutActives(run, 'stateful', { sticky: true, balanceSubtopologies: false });
  if (workspace.size.slots > 0) {
    placeStandbys(run);
    levelStandbys(run);
    fanOutStandbys(run);
  }
  distributeActives(run, 'stateless');
  fanOutActives(run, 'stateless', { sticky: false, balanceSubtopologies: false });
  listAll(workspace);
}

/** By the least load of actives. */
function distributeActives(run: RunContext, kind: TaskKind): void {
  const { workspace } = run;
  const { active, taskProc, procActive, procCount } = workspace;
  const processes = leastLoadedBy(run, procActive);
  forEachTask(workspace, kind, (task) => {
    const process = at(active, task) === -1 ? processes.first() : -1;
    // -1 where nobody is fresh.
    if (process === -1) return;
    taskProc[task] = process;
    procActive[process] = at(procActive, process) + 1;
    procCount[process] = at(procCount, process) + 1;
  });
}

/** What stale members keep, then what racks ask for, then the least load of all tasks. */
function placeStandbys(run: RunContext): void {
  const { workspace, members } = run;
  const { size, stats, procCount, groupLimit, standbyCount } = workspace;
  if (stats.stale > 0) keepStaleStandbys(run);
  if (size.tagKeys > 0) {
    groupLimit.fill(NO_LIMIT);
    const processes = leastLoadedBy(run, procCount, workspace.tagGroup);
    const tagIndex = TagIndex.createIfNeeded(run, (group, scratch) =>
      leastLoadedBy(run, procCount, group, scratch),
    );
    forEachTask(workspace, 'stateful', (task) => {
      markHolders(workspace, task);
      for (let key = 0; key < size.tagKeys && at(standbyCount, task) < size.slots; ) {
        const holderCount = listHolders(workspace, task);
        const pass = {
          workspace,
          task,
          holderCount,
          limit: NO_LIMIT,
          members,
          processes,
          tagIndex,
        };
        const member = pickForDiversity(pass, key, 'ignored');
        if (member === NO_NEW_VALUE) key++;
        else placeStandbyOnProcess(workspace, task, at(workspace.procOf, member));
      }
    });
  }
  const processes = leastLoadedBy(run, procCount);
  forEachTask(workspace, 'stateful', (task) => {
    markHolders(workspace, task);
    while (at(standbyCount, task) < size.slots) {
      const process = processes.firstUnmarked(task);
      if (process === -1) return;
      placeStandbyOnProcess(workspace, task, process);
    }
  });
}

/** Above every count, also that of a stale member. */
const NO_LIMIT = 2 ** 30;

function placeStandbyOnProcess(workspace: Workspace, task: number, process: number): void {
  const { size, standby, standbyCount, marks, procCount } = workspace;
  const placed = at(standbyCount, task);
  standby[task * size.slots + placed] = encodeProcess(process);
  standbyCount[task] = placed + 1;
  marks[process] = task;
  procCount[process] = at(procCount, process) + 1;
}
