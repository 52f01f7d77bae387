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
 * Gives every stateful task its standbys, after the actives are placed: first what stale members keep, then for the
 * diversity of racks, then on the disks of who has come back, then those of tasks whose active has moved, then where a copy
 * is, then where state is on disk, and the rest to the least loaded process that does not hold the task. Copies have the
 * first say in all tasks, so that no state on disk takes the place of one.
 *
 * Source: assignors 2.1, 5, 6.1 (standby pass); H3, H5.
 */
export function placeStandbys(run: RunContext): void {
  const { workspace } = run;
  const { size, stats, standbyCount } = workspace;
  if (stats.stale > 0) run.missingStandbys -= keepStaleStandbys(run);
  if (size.tagKeys > 0) run.missingStandbys -= placeForRacks(run);
  for (const kind of CANDIDATE_KINDS) {
    if (run.missingStandbys === 0) return;
    const anyCandidates = hasCandidates(workspace, kind);
    let contestedCount = anyCandidates ? planUncontested(workspace, kind) : 0;
    if (kind === 'replica' && (anyCandidates || stats.held > 0))
      run.missingStandbys -= placeForMovedActives(run);
    if (!anyCandidates) continue;
    contestedCount = confirmTentative(run, kind, contestedCount);
    run.missingStandbys -= placeContested(run, kind, contestedCount);
    if (run.missingStandbys > 0 && kind === 'replica')
      workspace.finalStandbyCount.set(standbyCount);
  }
  if (run.missingStandbys > 0) placeRemaining(run);
}

/**
 * What racks ask for. Whoever held a task before has the first say in all tasks, so that a standby which is well placed
 * does not lose its room to one that comes anew.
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
  for (const holderPolicy of ['only', 'first'] as const) {
    if (holderPolicy === 'only' && workspace.stats.held + size.candidates === 0) continue;
    for (let i = run.statefulCount - 1; i >= 0; i--) {
      const task = at(worklist, i);
      markHolders(workspace, task);
      const before = at(standbyCount, task);
      for (let key = 0; key < size.tagKeys; ) {
        if (at(standbyCount, task) === size.slots) break;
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
 * Standbys of tasks whose active has moved, with regard to who ran them: first those that help somebody who has come back,
 * then where the active was, then where copies are. Their choice is smaller than that of others, whose standbys may yet go
 * to whoever took the active; so they come first, whatever was planned for them.
 *
 * @returns how many standbys were placed.
 */
function placeForMovedActives(run: RunContext): number {
  const { workspace, totalQuota } = run;
  const { size, selected, standbyCount, prevActive, count, procOf, marks } = workspace;
  const movedCount = selectMovedTasks(workspace);
  for (let i = 0; i < movedCount; i++) revertTentative(workspace, at(selected, i));
  const canReuseState = workspace.stats.copies > 0 && run.hasRestartedProcess;
  let placed = canReuseState ? reuseLocalState(run, movedCount) : 0;
  let taskCount = 0;
  for (let i = 0; i < movedCount; i++) {
    const task = at(selected, i);
    if (at(standbyCount, task) < size.slots) selected[taskCount++] = task;
  }
  const tasks = sortSelected(workspace, taskCount, 'stateful');
  for (let i = taskCount - 1; i >= 0; i--) {
    const task = at(tasks, i);
    const before = at(standbyCount, task);
    markHolders(workspace, task);
    const previous = at(prevActive, task);
    if (at(count, previous) < totalQuota.limit && at(marks, at(procOf, previous)) !== task) {
      placeStandby(run, task, previous);
    }
    placeOnCandidates(run, task, 'replica');
    placed += at(standbyCount, task) - before;
  }
  return placed;
}

/** Gathers in `few`, ascending, the tasks whose active has moved and that may yet get standbys; returns how many. */
function selectMovedTasks(workspace: Workspace): number {
  const { size, subtopologyStart, stateful, finalStandbyCount, selected } = workspace;
  const { slots: standbysPerTask } = size;
  let length = 0;
  for (let s = 0; s < size.subtopologies; s++) {
    if (!isSet(stateful, s)) continue;
    const to = at(subtopologyStart, s + 1);
    for (let task = at(subtopologyStart, s); task < to; task++) {
      if (hasMoved(workspace, task) && (finalStandbyCount[task] as number) < standbysPerTask)
        selected[length++] = task;
    }
  }
  return length;
}

function placeOnCandidates(run: RunContext, task: number, kind: CandidateKind): void {
  const { standbyCount, size } = run.workspace;
  while (at(standbyCount, task) < size.slots) {
    const member = findBestCandidate(run, task, kind, run.totalQuota);
    if (member === -1) return;
    placeStandby(run, task, member);
  }
}

/**
 * Where state of a kind is, in descending (partition, subtopology) order: as {@link placeOnCandidates} does, for many.
 *
 * @param taskCount how many tasks of `order` are meant.
 * @returns how many standbys were placed.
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
