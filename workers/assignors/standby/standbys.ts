/**
 * Standby placement. workers/buffer/layout.ts defines the workspace arrays and the terms used here.
 */

import { at, isSet, type Workspace } from '../../buffer/layout.ts';
import { hasMoved, orderTasks, sortSelected } from '../../buffer/task-order.ts';
import {
  CANDIDATE_KINDS,
  type CandidateKind,
  findBestCandidate,
  hasCandidates,
} from '../common/candidates.ts';
import { leastLoadedProcesses, type RunContext } from '../common/context.ts';
import { keepStaleStandbys, listHolders, markHolders, placeStandby } from '../common/replicas.ts';
import { placeRemaining } from './place-remaining.ts';
import { confirmTentative, planUncontested, revertTentative } from './place-uncontested.ts';
import { computeRackLimits } from './rack-capacity.ts';
import { NO_HOLDER, NO_NEW_VALUE, pickForDiversity } from './racks.ts';
import { reuseLocalState } from './reuse-local-state.ts';
import { TagIndex } from './tag-index.ts';

/**
 * Places the standbys for `sticky` and `highly_available`, after the active tasks. Each pass visits
 * all tasks before the next begins, so a weaker preference cannot use up capacity that a stronger
 * one needs. Standbys go, in order, to:
 *
 * 1. Stale members that already hold them.
 * 2. Processes that add rack diversity.
 * 3. Restarted processes that have the state on disk.
 * 4. The previous holders of tasks whose active owner changed.
 * 5. Members that hold a replica, then members that have the state on disk.
 * 6. The least loaded process without a replica of the task.
 */
export function placeStandbys(run: RunContext): void {
  const { workspace } = run;
  const { size, stats, standbyCount } = workspace;
  if (stats.staleMembers > 0) run.missingStandbys -= keepStaleStandbys(run);
  if (size.tagKeys > 0) run.missingStandbys -= placeForRacks(run);
  for (const kind of CANDIDATE_KINDS) {
    if (run.missingStandbys === 0) return;
    const anyCandidates = hasCandidates(workspace, kind);
    let contestedCount = anyCandidates ? planUncontested(workspace, kind) : 0;
    if (kind === 'replica' && (anyCandidates || stats.heldTasks > 0)) {
      run.missingStandbys -= placeForMovedActives(run);
    }
    if (!anyCandidates) continue;
    contestedCount = confirmTentative(run, kind, contestedCount);
    run.missingStandbys -= placeContested(run, kind, contestedCount);
    if (run.missingStandbys > 0 && kind === 'replica') {
      workspace.finalStandbyCount.set(standbyCount);
    }
  }
  if (run.missingStandbys > 0) placeRemaining(run);
}

/**
 * Places the standbys that add rack diversity and returns their number. The first pass accepts only
 * previous holders, so that a new standby cannot displace a well-placed existing one.
 */
function placeForRacks(run: RunContext): number {
  const { workspace, members, totalQuota } = run;
  const { worklist, size, standbyCount } = workspace;
  computeRackLimits(workspace);
  orderTasks(workspace, 'stateful', worklist);
  const processes = leastLoadedProcesses(run, 'stateful', workspace.tagGroup);
  const tagIndex = TagIndex.createIfNeeded(run, (group, scratch) =>
    leastLoadedProcesses(run, 'stateful', group, scratch),
  );
  let placed = 0;
  for (const holderPolicy of ['required', 'preferred'] as const) {
    if (holderPolicy === 'required' && workspace.stats.heldTasks + size.candidates === 0) continue;
    for (let i = run.statefulCount - 1; i >= 0; i--) {
      const task = at(worklist, i);
      markHolders(workspace, task);
      const before = at(standbyCount, task);
      for (let key = 0; key < size.tagKeys;) {
        if (at(standbyCount, task) === size.standbysPerTask) break;
        const holderCount = listHolders(workspace, task);
        const { limit } = totalQuota;
        const rackPass = { workspace, task, holderCount, limit, members, processes, tagIndex };
        const member = pickForDiversity(rackPass, key, holderPolicy);
        if (member === NO_HOLDER) break;
        if (member === NO_NEW_VALUE) key++;
        else placeStandby(run, task, member);
      }
      placed += at(standbyCount, task) - before;
    }
  }
  return placed;
}

/**
 * Places standbys for the tasks whose active owner changed, and returns the number placed. It
 * serves restarted processes first, then the previous active owner, then replica candidates. These
 * tasks have the fewest options, so they take precedence over tentative standbys.
 */
function placeForMovedActives(run: RunContext): number {
  const { workspace, totalQuota } = run;
  const { size, selected, standbyCount, prevActive, count, processOf, marks } = workspace;
  const movedCount = selectMovedTasks(workspace);
  for (let i = 0; i < movedCount; i++) revertTentative(workspace, at(selected, i));
  const canReuseState = workspace.stats.replicaCandidates > 0 && run.hasRestartedProcess;
  let placed = canReuseState ? reuseLocalState(run, movedCount) : 0;
  let taskCount = 0;
  for (let i = 0; i < movedCount; i++) {
    const task = at(selected, i);
    if (at(standbyCount, task) < size.standbysPerTask) selected[taskCount++] = task;
  }
  const tasks = sortSelected(workspace, taskCount, 'stateful');
  for (let i = taskCount - 1; i >= 0; i--) {
    const task = at(tasks, i);
    const before = at(standbyCount, task);
    markHolders(workspace, task);
    const previous = at(prevActive, task);
    if (at(count, previous) < totalQuota.limit && at(marks, at(processOf, previous)) !== task) {
      placeStandby(run, task, previous);
    }
    placeOnCandidates(run, task, 'replica');
    placed += at(standbyCount, task) - before;
  }
  return placed;
}

/** Writes the moved tasks that need standbys to `selected`, ascending. Returns their number. */
function selectMovedTasks(workspace: Workspace): number {
  const { size, subtopologyStart, stateful, finalStandbyCount, selected } = workspace;
  const { standbysPerTask } = size;
  let length = 0;
  for (let s = 0; s < size.subtopologies; s++) {
    if (!isSet(stateful, s)) continue;
    const to = at(subtopologyStart, s + 1);
    for (let task = at(subtopologyStart, s); task < to; task++) {
      if (hasMoved(workspace, task) && (finalStandbyCount[task] as number) < standbysPerTask) {
        selected[length++] = task;
      }
    }
  }
  return length;
}

function placeOnCandidates(run: RunContext, task: number, kind: CandidateKind): void {
  const { standbyCount, size } = run.workspace;
  while (at(standbyCount, task) < size.standbysPerTask) {
    const member = findBestCandidate(run, task, kind, run.totalQuota);
    if (member === -1) return;
    placeStandby(run, task, member);
  }
}

/**
 * Places standbys on the best candidates for the first `taskCount` tasks of `worklist`, in
 * descending (partition, subtopology) order. Returns the number placed.
 */
function placeContested(run: RunContext, kind: CandidateKind, taskCount: number): number {
  const { workspace } = run;
  const { selected, worklist, standbyCount } = workspace;
  selected.set(worklist.subarray(0, taskCount));
  const tasks = sortSelected(workspace, taskCount, 'stateful');
  let placed = 0;
  for (let i = taskCount - 1; i >= 0; i--) {
    const task = at(tasks, i);
    const before = at(standbyCount, task);
    markHolders(workspace, task);
    placeOnCandidates(run, task, kind);
    placed += at(standbyCount, task) - before;
  }
  return placed;
}
