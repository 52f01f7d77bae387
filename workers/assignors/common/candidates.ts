/**
 * Places tasks on their candidates: the members that already have state for them.
 * workers/buffer/layout.ts defines the workspace arrays and the terms used here.
 */

import { at, type Workspace, type WorkspaceInput } from '../../buffer/layout.ts';
import { countTasks, orderTasks, sortSelected, type TaskKind } from '../../buffer/task-order.ts';
import { lowestLimit, placeActive, quotaFor, type RunContext, updateQuotas } from './context.ts';
import type { Quota } from './quota.ts';

/** A `replica` candidate is currently assigned the task. A `disk` candidate only has its state. */
export type CandidateKind = 'replica' | 'disk';

/** The candidate kinds in order of preference. */
export const CANDIDATE_KINDS: readonly CandidateKind[] = ['replica', 'disk'];

export function hasCandidates({ size, stats }: WorkspaceInput, kind: CandidateKind): boolean {
  return kind === 'replica'
    ? stats.replicaCandidates > 0
    : size.candidates > stats.replicaCandidates;
}

/** Returns the index in `candidateMember` of the task's first candidate of the given kind. */
export function candidatesStart(
  workspace: WorkspaceInput,
  task: number,
  kind: CandidateKind,
): number {
  return (
    kind === 'replica' ? workspace.candidateStart[task] : workspace.candidateDiskStart[task]
  ) as number;
}

export function candidatesEnd(
  workspace: WorkspaceInput,
  task: number,
  kind: CandidateKind,
): number {
  return (
    kind === 'replica' ? workspace.candidateDiskStart[task] : workspace.candidateStart[task + 1]
  ) as number;
}

/** Returns {@link candidatesStart} and {@link candidatesEnd} as arrays indexed by task. */
export function candidateBounds(
  { stats, candidateStart, candidateDiskStart }: WorkspaceInput,
  kind: CandidateKind,
): { readonly start: Int32Array; readonly stop: Int32Array } {
  if (kind === 'replica') return { start: candidateStart, stop: candidateDiskStart };
  // Without replica candidates the two arrays are equal, and reading only one saves CPU cache.
  return {
    start: stats.replicaCandidates === 0 ? candidateStart : candidateDiskStart,
    stop: candidateStart.subarray(1),
  };
}

/** Whether process `a` has fewer tasks per member than process `b`. */
export function isLessLoaded(
  { processTaskCount, processCapacity }: Workspace,
  a: number,
  b: number,
): boolean {
  return (
    at(processTaskCount, a) * at(processCapacity, b) <
    at(processTaskCount, b) * at(processCapacity, a)
  );
}

/**
 * Returns the best member for a task among its candidates of one kind, or -1.
 *
 * The highest-ranked candidate below the quota wins, unless a later one is at least as caught up,
 * has fewer tasks and is in a less loaded process. If a candidate has reached the quota, the least
 * loaded member of its process is considered instead, because they share a state directory.
 * Processes marked with the task are skipped.
 */
export function findBestCandidate(
  run: RunContext,
  task: number,
  kind: CandidateKind,
  quota: Quota,
): number {
  const { workspace, members } = run;
  const { candidateMember, candidateCaughtUp, marks, processOf, count } = workspace;
  let best = -1;
  let bestProcess = -1;
  let bestCaughtUp = 0;
  const end = candidatesEnd(workspace, task, kind);
  for (let c = candidatesStart(workspace, task, kind); c < end; c++) {
    let member = candidateMember[c] as number;
    const process = processOf[member] as number;
    if (marks[process] === task) continue;
    if ((count[member] as number) >= quota.limit) {
      member = members.leastLoaded(process);
      if (at(count, member) >= quota.limit) continue;
    }
    const caughtUp = candidateCaughtUp[c] as number;
    if (
      best === -1 ||
      (at(count, member) < at(count, best) &&
        caughtUp >= bestCaughtUp &&
        isLessLoaded(workspace, process, bestProcess))
    ) {
      best = member;
      bestProcess = process;
      bestCaughtUp = caughtUp;
    }
  }
  return best;
}

/**
 * Assigns unplaced tasks to their best candidates, in (partition, subtopology) order. The first
 * pass considers only the candidates themselves. The second pass offers the remaining tasks to the
 * other members of the candidates' processes.
 */
export function placeActivesOnCandidates(
  run: RunContext,
  kind: TaskKind,
  candidateKind: CandidateKind,
  unplacedCount: number,
): void {
  const { workspace } = run;
  const { size } = workspace;
  // When most tasks have candidates, scanning all tasks is faster than filtering them first.
  const scanAll = size.candidates >= unplacedCount && unplacedCount === countTasks(workspace, kind);
  if (scanAll) orderTasks(workspace, kind, workspace.selected);
  const taskCount = scanAll
    ? unplacedCount
    : selectWithCandidates(workspace, candidateKind, unplacedCount);
  const tasks = scanAll ? workspace.selected : sortSelected(workspace, taskCount, kind);
  const remaining = placeOnMembers(run, kind, candidateKind, { tasks, taskCount });
  if (size.members === size.processes) return;
  const quota = quotaFor(run, kind);
  for (let i = 0; i < remaining; i++) {
    const task = tasks[i] as number;
    const member = findBestCandidate(run, task, candidateKind, quota);
    if (member !== -1) placeActive(run, task, member, kind);
  }
}

/**
 * Assigns each task to its best candidate below the quota, without considering siblings.
 *
 * @returns The number of tasks whose candidates are all full. These tasks are compacted, in order,
 *   to the front of `tasks`.
 */
function placeOnMembers(
  run: RunContext,
  kind: TaskKind,
  candidateKind: CandidateKind,
  { tasks, taskCount }: { readonly tasks: Int32Array; readonly taskCount: number },
): number {
  const { workspace } = run;
  const {
    active,
    count,
    processOf,
    processTaskCount,
    processStateless,
    candidateMember,
    candidateCaughtUp,
  } = workspace;
  const { start, stop } = candidateBounds(workspace, candidateKind);
  const quota = quotaFor(run, kind);
  let threshold = lowestLimit(run, kind);
  let remaining = 0;
  for (let i = 0; i < taskCount; i++) {
    const task = tasks[i] as number;
    const end = stop[task] as number;
    let c = start[task] as number;
    while (c < end && (count[candidateMember[c] as number] as number) >= quota.limit) c++;
    if (c === end) {
      if ((start[task] as number) < end) tasks[remaining++] = task;
      continue;
    }
    let member = candidateMember[c] as number;
    let load = count[member] as number;
    let best = c;
    for (c++; c < end; c++) {
      const other = candidateMember[c] as number;
      const otherLoad = count[other] as number;
      if (
        otherLoad >= load ||
        (candidateCaughtUp[c] as number) < (candidateCaughtUp[best] as number)
      ) {
        continue;
      }
      if (!isLessLoaded(workspace, processOf[other] as number, processOf[member] as number))
        continue;
      member = other;
      load = otherLoad;
      best = c;
    }
    load += 1;
    active[task] = member;
    count[member] = load;
    const process = processOf[member] as number;
    processTaskCount[process] = (processTaskCount[process] as number) + 1;
    if (kind === 'stateless') processStateless[process] = (processStateless[process] as number) + 1;
    if (load < threshold) continue;
    updateQuotas(run, load, kind);
    threshold = lowestLimit(run, kind);
  }
  return remaining;
}

/** Writes the unplaced tasks that have candidates to `selected` and returns their number. */
function selectWithCandidates(
  workspace: Workspace,
  candidateKind: CandidateKind,
  unplacedCount: number,
): number {
  const { unplaced, selected } = workspace;
  const { start, stop } = candidateBounds(workspace, candidateKind);
  let length = 0;
  for (let i = 0; i < unplacedCount; i++) {
    const task = unplaced[i] as number;
    if ((start[task] as number) < (stop[task] as number)) selected[length++] = task;
  }
  return length;
}
