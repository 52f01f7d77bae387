import { at, type Workspace, type WorkspaceInput } from '../../buffer/layout.ts';
import { countTasks, orderTasks, sortSelected, type TaskKind } from '../../buffer/task-order.ts';
import { lowestLimit, placeActive, quotaFor, type RunContext, updateQuotas } from './context.ts';
import type { Quota } from './quota.ts';

/** Which candidates are meant: who holds a copy now, or who has state on disk and no role. */
export type CandidateKind = 'replica' | 'disk';

/** In the order of worth: whoever holds a copy goes before all who only have it on disk. */
export const CANDIDATE_KINDS: readonly CandidateKind[] = ['replica', 'disk'];

/** Whether a problem has candidates of a kind at all. */
export function hasCandidates({ size, stats }: WorkspaceInput, kind: CandidateKind): boolean {
  return kind === 'replica' ? stats.copies > 0 : size.candidates > stats.copies;
}

/** Where the candidates of a kind begin in a task's list, and where they end. */
export function candidatesStart(
  workspace: WorkspaceInput,
  task: number,
  kind: CandidateKind,
): number {
  return (kind === 'replica' ? workspace.candStart[task] : workspace.candDisk[task]) as number;
}

export function candidatesEnd(
  workspace: WorkspaceInput,
  task: number,
  kind: CandidateKind,
): number {
  return (kind === 'replica' ? workspace.candDisk[task] : workspace.candStart[task + 1]) as number;
}

/** As {@link candidatesStart} and {@link candidatesEnd} for many tasks: by task. */
export function candidateBounds(
  { stats, candStart, candDisk }: WorkspaceInput,
  kind: CandidateKind,
): { readonly start: Int32Array; readonly stop: Int32Array } {
  if (kind === 'replica') return { start: candStart, stop: candDisk };
  // Without copies both begin where the list does, and one array is in the processor's cache.
  return { start: stats.copies === 0 ? candStart : candDisk, stop: candStart.subarray(1) };
}

/** Whether a process has less to do than another, by their members. */
export function isLessLoaded(
  { procCount, procCapacity }: Workspace,
  a: number,
  b: number,
): boolean {
  return at(procCount, a) * at(procCapacity, b) < at(procCount, b) * at(procCapacity, a);
}

/**
 * Walks a task's candidates of a kind and takes the first one with room, replaced by a later one only if that one is as
 * much caught up, and its process load and member count are both smaller. A sibling may take the place of one that has
 * no room: state belongs to a process. Processes marked with the task hold it already and do not count.
 *
 * @returns a member, or -1.
 *
 * Source: assignors 4, 6.1 (step 2), section 3 (Q9).
 */
export function findBestCandidate(
  run: RunContext,
  task: number,
  kind: CandidateKind,
  quota: Quota,
): number {
  const { workspace, members } = run;
  const { candMember, candCaughtUp, marks, procOf, count } = workspace;
  let best = -1;
  let bestProcess = -1;
  let bestCaughtUp = 0;
  const end = candidatesEnd(workspace, task, kind);
  for (let c = candidatesStart(workspace, task, kind); c < end; c++) {
    let member = candMember[c] as number;
    const process = procOf[member] as number;
    if (marks[process] === task) continue;
    if ((count[member] as number) >= quota.limit) {
      member = members.leastLoaded(process);
      if (at(count, member) >= quota.limit) continue;
    }
    const caughtUp = candCaughtUp[c] as number;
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
 * Gives tasks of `rest` to their best candidates of a kind, in (partition, subtopology) order. Who has the state comes
 * first, in all tasks; only then siblings take what did not fit.
 *
 * @param unplacedCount how many tasks are in `rest`.
 *
 * Source: assignors 6.1 (step 2).
 */
export function placeActivesOnCandidates(
  run: RunContext,
  kind: TaskKind,
  candidateKind: CandidateKind,
  unplacedCount: number,
): void {
  const { workspace } = run;
  const { size } = workspace;
  // Where most tasks have candidates, who has none is passed over sooner than found.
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
 * Gives tasks to the best of those candidates that have room themselves.
 *
 * @param tasks are overwritten.
 * @returns how many have candidates, but none with room, which `tasks` lists in their order then.
 */
function placeOnMembers(
  run: RunContext,
  kind: TaskKind,
  candidateKind: CandidateKind,
  { tasks, taskCount }: { readonly tasks: Int32Array; readonly taskCount: number },
): number {
  const { workspace } = run;
  const { active, count, procOf, procCount, procStateless, candMember, candCaughtUp } = workspace;
  const { start, stop } = candidateBounds(workspace, candidateKind);
  const quota = quotaFor(run, kind);
  let threshold = lowestLimit(run, kind);
  let remaining = 0;
  for (let i = 0; i < taskCount; i++) {
    const task = tasks[i] as number;
    const end = stop[task] as number;
    let c = start[task] as number;
    while (c < end && (count[candMember[c] as number] as number) >= quota.limit) c++;
    if (c === end) {
      if ((start[task] as number) < end) tasks[remaining++] = task;
      continue;
    }
    let member = candMember[c] as number;
    let load = count[member] as number;
    let best = c;
    for (c++; c < end; c++) {
      const other = candMember[c] as number;
      const otherLoad = count[other] as number;
      if (otherLoad >= load || (candCaughtUp[c] as number) < (candCaughtUp[best] as number))
        continue;
      if (!isLessLoaded(workspace, procOf[other] as number, procOf[member] as number)) continue;
      member = other;
      load = otherLoad;
      best = c;
    }
    load += 1;
    active[task] = member;
    count[member] = load;
    const process = procOf[member] as number;
    procCount[process] = (procCount[process] as number) + 1;
    if (kind === 'stateless') procStateless[process] = (procStateless[process] as number) + 1;
    if (load < threshold) continue;
    updateQuotas(run, load, kind);
    threshold = lowestLimit(run, kind);
  }
  return remaining;
}

/** Gathers in `few` the tasks of `rest` that have candidates of a kind; returns how many. */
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
