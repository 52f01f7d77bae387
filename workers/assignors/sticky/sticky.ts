import type { Workspace } from '../../buffer/layout.ts';
import { dropPlaced, type TaskKind } from '../../buffer/task-order.ts';
import { CANDIDATE_KINDS, hasCandidates, placeActivesOnCandidates } from '../common/candidates.ts';
import {
  COUNT_MASK,
  leastLoadedProcesses,
  lowestLimit,
  quotaFor,
  type RunContext,
  startRun,
  updateQuotas,
} from '../common/context.ts';
import type { LeastLoaded } from '../common/least-loaded.ts';
import { listActives, listStandbys } from '../common/member-lists.ts';
import { placeStandbys } from '../standby/standbys.ts';
import { keepActives } from './keep-actives.ts';

/**
 * The sticky assignor: tasks stay where they are as long as everybody gets an even share, go where their state is
 * next, and only then to whoever has least to do. Fills the result arrays of `dense`; what stood in them, and in the
 * scratch, does not matter. The same problem gives the same bytes.
 *
 * In step 3 only processes with a member below the quota are asked. Together with the shrinking quotas that makes the
 * counts per member as even as they can be, stateful and all, and costs no move: those tasks have no holder to stay with.
 *
 * Source: assignors 6.1, 2.1, section 3 (second weakness).
 */
export function assignSticky(workspace: Workspace): void {
  const run = startRun(workspace, { keepCurrent: true });
  for (const kind of ['stateful', 'stateless'] as const) {
    let unplacedCount = keepActives(run, kind);
    unplacedCount = placeOnLocalState(run, kind, unplacedCount);
    placeOnLeastLoaded(run, kind, unplacedCount);
  }
  listActives(workspace, workspace.count, COUNT_MASK);
  if (workspace.size.slots > 0) placeStandbys(run);
  listStandbys(workspace, workspace.count, COUNT_MASK);
}

/** 2. Where its state is, in (partition, subtopology) order. Returns how many tasks are left in `rest`. */
function placeOnLocalState(run: RunContext, kind: TaskKind, unplacedCount: number): number {
  const { workspace } = run;
  let length = unplacedCount;
  for (const candidateKind of CANDIDATE_KINDS) {
    // State on disk is that of stateful tasks.
    if (length === 0 || (candidateKind === 'disk' && kind === 'stateless')) continue;
    if (!hasCandidates(workspace, candidateKind)) continue;
    placeActivesOnCandidates(run, kind, candidateKind, length);
    length = dropPlaced(workspace, length);
  }
  return length;
}

/** 3. The rest, in (subtopology, partition) order, so that neighbours land on different processes. */
function placeOnLeastLoaded(run: RunContext, kind: TaskKind, unplacedCount: number): void {
  if (unplacedCount === 0) return;
  const processes = leastLoadedProcesses(run, kind);
  // Without a round nobody is fresh.
  for (let next = 0; next < unplacedCount && processes.nextRound(0); ) {
    next = placeRound(run, kind, processes, { next, restLength: unplacedCount });
  }
}

/** Deals one round, with an eye on the quotas. Returns which task of `rest` is next. */
function placeRound(
  run: RunContext,
  kind: TaskKind,
  processes: LeastLoaded,
  { next, restLength: unplacedCount }: { readonly next: number; readonly restLength: number },
): number {
  const { workspace, members } = run;
  const { unplaced, active, count, procCount, procStateless } = workspace;
  const { round, roundTo } = processes;
  const quota = quotaFor(run, kind);
  let threshold = lowestLimit(run, kind);
  let index = next;
  for (let i = processes.roundFrom; i < roundTo && index < unplacedCount; i++) {
    const process = round[i] as number;
    const member = members.leastLoaded(process);
    const load = (count[member] as number) + 1;
    if (load > quota.limit) {
      // Room never comes back: counts rise, limits fall.
      processes.drop(process);
      continue;
    }
    active[unplaced[index++] as number] = member;
    count[member] = load;
    procCount[process] = (procCount[process] as number) + 1;
    if (kind === 'stateless') procStateless[process] = (procStateless[process] as number) + 1;
    if (load < threshold) continue;
    updateQuotas(run, load, kind);
    threshold = lowestLimit(run, kind);
  }
  return index;
}
