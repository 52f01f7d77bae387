/**
 * The `balanced` assignor distributes tasks evenly over processes, regardless of which process runs
 * them now. Previous ownership matters only when it chooses a member within a process.
 *
 * 1. Give each stateful active task to the process with the fewest active tasks per member.
 * 2. Give each standby to the least loaded process that has no replica of the task, preferring new
 *    rack tag values. Then move standbys to correct any remaining imbalance.
 * 3. Place the stateless tasks like the stateful ones.
 *
 * After each step, every process distributes its new tasks among its members.
 *
 * Complexity: typically O(T + C + M) for T tasks, C candidates and M members, if standbys per task
 * and members per process are bounded. Rack awareness adds up to O(G) per standby for G tag groups.
 * A correction pass, which is rarely needed, compares O(P²) pairs of processes.
 */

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
 * Runs the assignor and fills the result arrays. workers/buffer/layout.ts defines the workspace
 * arrays and the terms used here.
 */
export function assignBalanced(workspace: Workspace): void {
  const run = startRun(workspace);
  workspace.taskProcess.fill(-1);
  workspace.processActive.set(workspace.processTaskCount);
  distributeActives(run, 'stateful');
  fanOutActives(run, 'stateful', { sticky: true, balanceSubtopologies: false });
  if (workspace.size.standbysPerTask > 0) {
    placeStandbys(run);
    levelStandbys(run);
    fanOutStandbys(run);
  }
  distributeActives(run, 'stateless');
  fanOutActives(run, 'stateless', { sticky: false, balanceSubtopologies: false });
  listAll(workspace);
}

/** Gives each unassigned task to the process with the fewest active tasks per member. */
function distributeActives(run: RunContext, kind: TaskKind): void {
  const { workspace } = run;
  const { active, taskProcess, processActive, processTaskCount } = workspace;
  const processes = leastLoadedBy(run, processActive);
  forEachTask(workspace, kind, (task) => {
    const process = at(active, task) === -1 ? processes.first() : -1;
    // The task stays with a stale member, or no member is eligible.
    if (process === -1) return;
    taskProcess[task] = process;
    processActive[process] = at(processActive, process) + 1;
    processTaskCount[process] = at(processTaskCount, process) + 1;
  });
}

/**
 * Chooses a process for each standby. Stale members first keep their standbys. The others go to
 * processes that add rack diversity and, failing that, to the least loaded processes.
 */
function placeStandbys(run: RunContext): void {
  const { workspace, members } = run;
  const { size, stats, processTaskCount, groupLimit, standbyCount } = workspace;
  if (stats.staleMembers > 0) keepStaleStandbys(run);
  if (size.tagKeys > 0) {
    groupLimit.fill(NO_LIMIT);
    const processes = leastLoadedBy(run, processTaskCount, workspace.tagGroup);
    const tagIndex = TagIndex.createIfNeeded(run, (group, scratch) =>
      leastLoadedBy(run, processTaskCount, group, scratch),
    );
    forEachTask(workspace, 'stateful', (task) => {
      markHolders(workspace, task);
      for (let key = 0; key < size.tagKeys && at(standbyCount, task) < size.standbysPerTask;) {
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
        else placeStandbyOnProcess(workspace, task, at(workspace.processOf, member));
      }
    });
  }
  const processes = leastLoadedBy(run, processTaskCount);
  forEachTask(workspace, 'stateful', (task) => {
    markHolders(workspace, task);
    while (at(standbyCount, task) < size.standbysPerTask) {
      const process = processes.firstUnmarked(task);
      if (process === -1) return;
      placeStandbyOnProcess(workspace, task, process);
    }
  });
}

/** A limit that exceeds every task count, even one that includes `STALE_OFFSET`. */
const NO_LIMIT = 2 ** 30;

function placeStandbyOnProcess(workspace: Workspace, task: number, process: number): void {
  const { size, standby, standbyCount, marks, processTaskCount } = workspace;
  const placed = at(standbyCount, task);
  standby[task * size.standbysPerTask + placed] = encodeProcess(process);
  standbyCount[task] = placed + 1;
  marks[process] = task;
  processTaskCount[process] = at(processTaskCount, process) + 1;
}
