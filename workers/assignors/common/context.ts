/**
 * Sets up an assignor run and maintains its task counts and quotas. workers/buffer/layout.ts
 * defines the workspace arrays and the terms used here.
 */

import { at, type InputAndResult, isSet, type Workspace } from '../../buffer/layout.ts';
import { countTasks, orderTasks, type TaskKind } from '../../buffer/task-order.ts';
import { LeastLoaded, type LeastLoadedItems, type LeastLoadedScratch } from './least-loaded.ts';
import { UNMARKED } from './load-queue.ts';
import { ProcessMembers } from './process-members.ts';
import { Quota } from './quota.ts';

/** The state shared by the passes of one assignor run. */
export type RunContext = {
  readonly workspace: Workspace;
  readonly members: ProcessMembers;
  readonly statefulCount: number;
  /** Limits the stateful active tasks per member. */
  readonly statefulQuota: Quota;
  /** Limits all active tasks per member. */
  readonly activeQuota: Quota;
  /** Limits the active and standby tasks per member. */
  readonly totalQuota: Quota;
  /** The number of standbys that have yet to be placed. */
  missingStandbys: number;
  /** Whether a restarted process has state on disk. */
  hasRestartedProcess: boolean;
  /** Whether `highly_available` has had to exceed a process's share of a subtopology. */
  isUneven: boolean;
  /** Whether `revisePlacement` has changed the placement of the stateful tasks. */
  isRevised: boolean;
};

/**
 * This offset is added to `workspace.count` for each stale member. The member then appears to
 * exceed every quota, so it receives no new tasks and needs no separate check.
 */
export const STALE_OFFSET = 2 ** 29;

/** Removes {@link STALE_OFFSET} from a value of `count`. */
export const COUNT_MASK = STALE_OFFSET - 1;

/**
 * Resets the result and the counters, and computes the quotas.
 *
 * Stale members first keep their active tasks up to an even share, or all of them if no member is
 * eligible. The quotas divide the remaining tasks among the eligible members.
 *
 * @param options.keepCurrent Starts with the tasks of eligible members tentatively on their current
 *   owners, because usually few of them move. Otherwise those tasks start unassigned.
 */
export function startRun(workspace: Workspace, { keepCurrent = false } = {}): RunContext {
  const { size, stats } = workspace;
  const copyCurrent = keepCurrent && stats.heldTasks > 0;
  if (copyCurrent && stats.staleMembers === 0) workspace.active.set(workspace.prevActive);
  else workspace.active.fill(-1);
  workspace.standby.fill(-1);
  workspace.marks.fill(UNMARKED);
  for (const counter of [workspace.count, workspace.processTaskCount, workspace.processStateless]) {
    counter.fill(0);
  }
  for (const counter of size.standbysPerTask > 0
    ? [workspace.standbyCount, workspace.finalStandbyCount]
    : []) {
    counter.fill(0);
  }
  const statefulCount = countTasks(workspace, 'stateful');
  const eligibleCount = size.members - stats.staleMembers;
  let staleStateful = 0;
  let staleStateless = 0;
  if (stats.staleMembers > 0) {
    const participants = eligibleCount + countStaleHolders(workspace);
    const share = (tasks: number): number =>
      eligibleCount === 0 ? tasks : Math.ceil(tasks / participants);
    staleStateful = keepStaleActives(workspace, 'stateful', share(statefulCount));
    staleStateless = keepStaleActives(workspace, 'stateless', share(size.tasks));
    for (let m = 0; m < size.members; m++) {
      if (isSet(workspace.isStale, m)) workspace.count[m] = STALE_OFFSET + at(workspace.count, m);
    }
    if (copyCurrent) keepEligibleActives(workspace);
  }
  const remainingTasks = size.tasks - staleStateful - staleStateless;
  return {
    workspace,
    members: new ProcessMembers(workspace),
    statefulCount,
    statefulQuota: new Quota(statefulCount - staleStateful, eligibleCount),
    activeQuota: new Quota(remainingTasks, eligibleCount),
    totalQuota: new Quota(remainingTasks + size.numStandbyReplicas * statefulCount, eligibleCount),
    missingStandbys: statefulCount * size.standbysPerTask,
    hasRestartedProcess: false,
    isUneven: false,
    isRevised: false,
  };
}

/** Returns the quota that applies while active tasks of the given kind are placed. */
export function quotaFor(run: RunContext, kind: TaskKind): Quota {
  return kind === 'stateful' ? run.statefulQuota : run.activeQuota;
}

/** Assigns an active task and updates the member's count, its process's count and the quotas. */
export function placeActive(run: RunContext, task: number, member: number, kind: TaskKind): void {
  const { active, count, processOf, processTaskCount, processStateless } = run.workspace;
  active[task] = member;
  const load = at(count, member) + 1;
  count[member] = load;
  const process = at(processOf, member);
  processTaskCount[process] = at(processTaskCount, process) + 1;
  if (kind === 'stateless') processStateless[process] = at(processStateless, process) + 1;
  updateQuotas(run, load, kind);
}

/** Returns the task count below which a hot loop can skip {@link updateQuotas}. */
export function lowestLimit(run: RunContext, kind: TaskKind): number {
  const limit = Math.min(run.activeQuota.limit, run.totalQuota.limit);
  return kind === 'stateful' ? Math.min(run.statefulQuota.limit, limit) : limit;
}

/** Records that a member has reached `count` tasks by receiving active tasks of the given kind. */
export function updateQuotas(run: RunContext, count: number, kind: TaskKind): void {
  if (kind === 'stateful') run.statefulQuota.recordCount(count);
  run.activeQuota.recordCount(count);
  run.totalQuota.recordCount(count);
}

/**
 * Orders the eligible processes by load. Ties go to the process with fewer stateless tasks per
 * member. The result is valid until its scratch arrays are reused.
 *
 * @param kind The kind of task that the caller will place. Stateless tasks affect tie-breaking.
 * @param group The group of each process. By default there is a single group.
 * @param scratch Separate storage, needed to use two instances at the same time.
 */
export function leastLoadedProcesses(
  { workspace, members }: Pick<RunContext, 'workspace' | 'members'>,
  kind: TaskKind,
  group?: Int32Array,
  scratch: LeastLoadedScratch = queueScratch(workspace),
): LeastLoaded {
  return new LeastLoaded(processesByLoad({ workspace, members }, kind, group), scratch);
}

/**
 * Like {@link leastLoadedProcesses}, but uses the given task count per process and breaks ties by
 * process number.
 */
export function leastLoadedBy(
  run: RunContext,
  load: Int32Array,
  group?: Int32Array,
  scratch: LeastLoadedScratch = queueScratch(run.workspace),
): LeastLoaded {
  const zeros = new Int32Array(run.workspace.size.processes);
  const items = processesByLoad(run, 'stateful', group);
  return new LeastLoaded({ ...items, count: load, tie: zeros, order: zeros }, scratch);
}

function queueScratch(workspace: Workspace): LeastLoadedScratch {
  return {
    item: workspace.queueItem,
    window: workspace.queueWindow,
    skipped: workspace.queueSkipped,
    isSkipped: workspace.queueIsSkipped,
    spare: workspace.queueSpare,
    marks: workspace.marks,
    dropped: workspace.queueDropped,
    buckets: workspace.buckets,
  };
}

function processesByLoad(
  { workspace, members }: Pick<RunContext, 'workspace' | 'members'>,
  kind: TaskKind,
  group?: Int32Array,
): LeastLoadedItems {
  const {
    size,
    stats,
    count,
    processTaskCount,
    processStateless,
    processCapacity,
    processGroup,
    processOrder,
  } = workspace;
  if (stats.staleMembers > 0) {
    for (let p = 0; p < size.processes; p++) {
      const isEligible = at(count, members.leastLoaded(p)) < STALE_OFFSET;
      processGroup[p] = !isEligible ? -1 : group === undefined ? 0 : at(group, p);
    }
  }
  // Ties go to the process with fewer stateless tasks, but the queue needs a key that stays
  // constant while stateless tasks are placed. Preferring the process with more stateful tasks
  // gives the same order, and the number of stateful tasks does not change.
  for (let p = 0; kind === 'stateless' && p < size.processes; p++) {
    processOrder[p] = size.tasks - (at(processTaskCount, p) - at(processStateless, p));
  }
  return {
    count: processTaskCount,
    group: stats.staleMembers > 0 ? processGroup : group,
    groupCount: group === undefined ? 1 : size.tagGroups,
    // Capacities are irrelevant when every process has one member.
    capacity: size.members === size.processes ? undefined : processCapacity,
    tie: processStateless,
    order: kind === 'stateless' ? processOrder : processStateless,
  };
}

function keepEligibleActives({ active, prevActive, isStale }: InputAndResult): void {
  for (let task = 0; task < active.length; task++) {
    const holder = at(prevActive, task);
    if (holder !== -1 && !isSet(isStale, holder)) active[task] = holder;
  }
}

/** Counts the stale members that run an active task, using `count` as temporary storage. */
function countStaleHolders({ prevActive, isStale, count, size }: Workspace): number {
  let holders = 0;
  for (let task = 0; task < size.tasks; task++) {
    const member = at(prevActive, task);
    if (member === -1 || !isSet(isStale, member) || at(count, member) !== 0) continue;
    count[member] = 1;
    holders++;
  }
  count.fill(0);
  return holders;
}

/** Lets each stale member keep active tasks until it has `limit`. Returns the number kept. */
function keepStaleActives(workspace: Workspace, kind: TaskKind, limit: number): number {
  const {
    worklist,
    prevActive,
    isStale,
    active,
    count,
    processOf,
    processTaskCount,
    processStateless,
  } = workspace;
  const taskCount = orderTasks(workspace, kind, worklist);
  let retained = 0;
  for (let i = 0; i < taskCount; i++) {
    const task = at(worklist, i);
    const member = at(prevActive, task);
    if (member === -1 || !isSet(isStale, member) || at(count, member) >= limit) continue;
    active[task] = member;
    count[member] = at(count, member) + 1;
    const process = at(processOf, member);
    processTaskCount[process] = at(processTaskCount, process) + 1;
    if (kind === 'stateless') processStateless[process] = at(processStateless, process) + 1;
    retained++;
  }
  return retained;
}
