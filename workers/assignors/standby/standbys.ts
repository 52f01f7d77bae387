import { at, type Dense, isSet } from '../../buffer/layout.ts';
import { hasMoved, orderTasks, sortFew } from '../../buffer/task-order.ts';
import {
  bestCandidate,
  CANDIDATE_KINDS,
  type CandidateKind,
  hasCandidates,
} from '../common/candidates.ts';
import { leastLoadedProcesses, type Run } from '../common/context.ts';
import { keepStaleStandbys, listHolders, markHolders, placeStandby } from '../common/replicas.ts';
import { placeRest } from './place-rest.ts';
import { planUncontested, settlePlanned, takeBack } from './place-uncontested.ts';
import { findRackRoom } from './rack-capacity.ts';
import { NO_HOLDER, NO_NEW_VALUE, pickForDiversity } from './racks.ts';
import { handOverCopies } from './reuse-local-state.ts';
import { TagIndex } from './tag-index.ts';

/**
 * Gives every stateful task its standbys, after the actives are placed: first what stale members keep, then for the
 * diversity of racks, then on the disks of who has come back, then those of tasks whose active has moved, then where a copy
 * is, then where state is on disk, and the rest to the least loaded process that does not hold the task. Copies have the
 * first say in all tasks, so that no state on disk takes the place of one.
 *
 * Source: assignors 2.1, 5, 6.1 (standby pass); H3, H5.
 */
export function placeStandbys(run: Run): void {
  const { dense } = run;
  const { size, facts, standbyCount } = dense;
  if (facts.stale > 0) run.lacking -= keepStaleStandbys(run);
  if (size.tagKeys > 0) run.lacking -= placeForRacks(run);
  for (const kind of CANDIDATE_KINDS) {
    if (run.lacking === 0) return;
    const isAny = hasCandidates(dense, kind);
    let open = isAny ? planUncontested(dense, kind) : 0;
    if (kind === 'copies' && (isAny || facts.held > 0)) run.lacking -= placeOfMoved(run);
    if (!isAny) continue;
    open = settlePlanned(run, kind, open);
    run.lacking -= placeContested(run, kind, open);
    if (run.lacking > 0 && kind === 'copies') dense.fixed.set(standbyCount);
  }
  if (run.lacking > 0) placeRest(run);
}

/**
 * What racks ask for. Whoever held a task before has the first say in all tasks, so that a standby which is well placed
 * does not lose its room to one that comes anew.
 */
function placeForRacks(run: Run): number {
  const { dense, members, totalQuota } = run;
  const { order, size, standbyCount } = dense;
  findRackRoom(dense);
  orderTasks(dense, 'stateful', order);
  const processes = leastLoadedProcesses(run, 'stateful', dense.tagGroup);
  const many = TagIndex.where(run, (group, scratch) =>
    leastLoadedProcesses(run, 'stateful', group, scratch),
  );
  let placed = 0;
  for (const holders of ['only', 'first'] as const) {
    if (holders === 'only' && dense.facts.held + size.candidates === 0) continue;
    for (let i = run.statefulCount - 1; i >= 0; i--) {
      const task = at(order, i);
      markHolders(dense, task);
      const before = at(standbyCount, task);
      for (let key = 0; key < size.tagKeys; ) {
        if (at(standbyCount, task) === size.slots) break;
        const held = listHolders(dense, task);
        const { limit } = totalQuota;
        const rackPass = { dense, task, held, limit, members, processes, many };
        const member = pickForDiversity(rackPass, key, holders);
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
function placeOfMoved(run: Run): number {
  const { dense, totalQuota } = run;
  const { size, few, standbyCount, prevActive, count, procOf, marks } = dense;
  const movedCount = gatherMoved(dense);
  for (let i = 0; i < movedCount; i++) takeBack(dense, at(few, i));
  const helpsReturned = dense.facts.copies > 0 && run.hasRestartedProcess;
  let placed = helpsReturned ? handOverCopies(run, movedCount) : 0;
  let taskCount = 0;
  for (let i = 0; i < movedCount; i++) {
    const task = at(few, i);
    if (at(standbyCount, task) < size.slots) few[taskCount++] = task;
  }
  const tasks = sortFew(dense, taskCount, 'stateful');
  for (let i = taskCount - 1; i >= 0; i--) {
    const task = at(tasks, i);
    const before = at(standbyCount, task);
    markHolders(dense, task);
    const previous = at(prevActive, task);
    if (at(count, previous) < totalQuota.limit && at(marks, at(procOf, previous)) !== task) {
      placeStandby(run, task, previous);
    }
    placeOnCandidates(run, task, 'copies');
    placed += at(standbyCount, task) - before;
  }
  return placed;
}

/** Gathers in `few`, ascending, the tasks whose active has moved and that may yet get standbys; returns how many. */
function gatherMoved(dense: Dense): number {
  const { size, base, stateful, fixed, few } = dense;
  const { slots } = size;
  let filled = 0;
  for (let s = 0; s < size.subtopologies; s++) {
    if (!isSet(stateful, s)) continue;
    const to = at(base, s + 1);
    for (let task = at(base, s); task < to; task++) {
      if (hasMoved(dense, task) && (fixed[task] as number) < slots) few[filled++] = task;
    }
  }
  return filled;
}

function placeOnCandidates(run: Run, task: number, kind: CandidateKind): void {
  const { standbyCount, size } = run.dense;
  while (at(standbyCount, task) < size.slots) {
    const member = bestCandidate(run, task, kind, run.totalQuota);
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
function placeContested(run: Run, kind: CandidateKind, taskCount: number): number {
  const { dense } = run;
  const { few, order, standbyCount } = dense;
  few.set(order.subarray(0, taskCount));
  const tasks = sortFew(dense, taskCount, 'stateful');
  let placed = 0;
  for (let i = taskCount - 1; i >= 0; i--) {
    const task = at(tasks, i);
    const before = at(standbyCount, task);
    markHolders(dense, task);
    placeOnCandidates(run, task, kind);
    placed += at(standbyCount, task) - before;
  }
  return placed;
}
