/**
 * The `sticky` assignor gives every member an even share of the active tasks and otherwise avoids
 * moving them. It runs these steps for the stateful tasks and then for the stateless tasks:
 *
 * 1. Keep tasks on their current owner, up to the quota.
 * 2. Give unassigned tasks to members below the quota that have a replica or the state on disk.
 * 3. Give the rest to the least loaded process that has a member below the quota.
 * 4. If that leaves a stopped task's copy unused, revise the stateful tasks (see ../revision/).
 *
 * Standbys are placed last (see ../standby/standbys.ts). Subtopologies are not balanced
 * individually.
 *
 * Complexity: typically O(T + C + M) for T tasks, C candidates and M members, if standbys per task
 * and members per process are bounded. Counting sorts and bucket queues avoid a logarithmic factor.
 * Rack awareness adds up to O(G) per standby for G tag groups.
 */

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
import { assignWithRevision } from '../revision/revise-placement.ts';
import { placeStandbys } from '../standby/standbys.ts';
import { keepActives } from './keep-actives.ts';
import { hasUnusedCopy, reviseActives } from './revise-actives.ts';

/**
 * Runs the assignor and fills the result arrays. workers/buffer/layout.ts defines the workspace
 * arrays and the terms used here.
 */
export function assignSticky(workspace: Workspace): void {
  const run = assignWithRevision((mayRevise) => assignActives(workspace, mayRevise));
  listActives(workspace, workspace.count, COUNT_MASK);
  if (workspace.size.standbysPerTask > 0) placeStandbys(run);
  listStandbys(workspace, workspace.count, COUNT_MASK);
}

function assignActives(workspace: Workspace, mayRevise: boolean): RunContext {
  const run = startRun(workspace, { keepCurrent: true });
  for (const kind of ['stateful', 'stateless'] as const) {
    let unplacedCount = keepActives(run, kind);
    unplacedCount = placeOnLocalState(run, kind, unplacedCount);
    placeOnLeastLoaded(run, kind, unplacedCount);
    if (mayRevise && kind === 'stateful' && hasUnusedCopy(workspace, unplacedCount))
      reviseActives(run);
  }
  return run;
}

/** Assigns unplaced tasks to their candidates and returns the number still unplaced. */
function placeOnLocalState(run: RunContext, kind: TaskKind, unplacedCount: number): number {
  const { workspace } = run;
  let length = unplacedCount;
  for (const candidateKind of CANDIDATE_KINDS) {
    // Stateless tasks have no state on disk.
    if (length === 0 || (candidateKind === 'disk' && kind === 'stateless')) continue;
    if (!hasCandidates(workspace, candidateKind)) continue;
    placeActivesOnCandidates(run, kind, candidateKind, length);
    length = dropPlaced(workspace, length);
  }
  return length;
}

/**
 * Assigns the remaining tasks in (subtopology, partition) order, so that consecutive partitions go
 * to different processes.
 */
function placeOnLeastLoaded(run: RunContext, kind: TaskKind, unplacedCount: number): void {
  if (unplacedCount === 0) return;
  const processes = leastLoadedProcesses(run, kind);
  // Each round lists the currently least loaded processes. If all members are stale, there are no
  // such processes and the tasks stay unassigned.
  for (let next = 0; next < unplacedCount && processes.nextRound(0);) {
    next = placeRound(run, kind, processes, { next, unplacedCount });
  }
}

/** Gives one task to each process of the current round. Returns the next index into `unplaced`. */
function placeRound(
  run: RunContext,
  kind: TaskKind,
  processes: LeastLoaded,
  { next, unplacedCount }: { readonly next: number; readonly unplacedCount: number },
): number {
  const { workspace, members } = run;
  const { unplaced, active, count, processTaskCount, processStateless } = workspace;
  const { round, roundTo } = processes;
  const quota = quotaFor(run, kind);
  let threshold = lowestLimit(run, kind);
  let index = next;
  for (let i = processes.roundFrom; i < roundTo && index < unplacedCount; i++) {
    const process = round[i] as number;
    const member = members.leastLoaded(process);
    const load = (count[member] as number) + 1;
    if (load > quota.limit) {
      // Counts only rise and limits only fall, so a full process stays full.
      processes.drop(process);
      continue;
    }
    active[unplaced[index++] as number] = member;
    count[member] = load;
    processTaskCount[process] = (processTaskCount[process] as number) + 1;
    if (kind === 'stateless') processStateless[process] = (processStateless[process] as number) + 1;
    if (load < threshold) continue;
    updateQuotas(run, load, kind);
    threshold = lowestLimit(run, kind);
  }
  return index;
}
