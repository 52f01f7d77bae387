import { at, type InputAndResult, isSet, type Workspace } from '../../buffer/layout.ts';
import { countTasks, orderTasks, type TaskKind } from '../../buffer/task-order.ts';
import { LeastLoaded, type LeastLoadedItems, type LeastLoadedScratch } from './least-loaded.ts';
import { UNMARKED } from './load-queue.ts';
import { ProcessMembers } from './process-members.ts';
import { Quota } from './quota.ts';

/**
 * What the passes of one run share: the counters in the scratch of the problem, and the quotas.
 *
 * `dense.count` says how many tasks a member has so far. That of a stale member begins at {@link STALE_OFFSET}, above every
 * limit, so that nobody has to ask whether a member may take a task besides whether it has room.
 */
export type RunContext = {
  readonly workspace: Workspace;
  readonly members: ProcessMembers;
  readonly statefulCount: number;
  readonly statefulQuota: Quota;
  readonly activeQuota: Quota;
  readonly totalQuota: Quota;
  /** How many standbys are not placed yet; counted from where they begin to be. */
  missingStandbys: number;
  /** Whether a process has come back with state on its disk. */
  hasRestartedProcess: boolean;
};

/** Where the count of a stale member begins; above the number of tasks there can be. */
export const STALE_OFFSET = 2 ** 29;

/** The bits of `dense.count` that say how many tasks a member has, stale or not. */
export const COUNT_MASK = STALE_OFFSET - 1;

/**
 * Clears result and scratch, and lets stale members keep their actives before anything else: up to an even share, the
 * others then share the rest. Where nobody is fresh they keep all they have.
 *
 * @param options.keepCurrent puts all other tasks where they are held, on no account: what has to leave is little, as a rule.
 *   Else they have no owner.
 *
 * Source: assignors 2.1, 6.1.
 */
export function startRun(workspace: Workspace, { keepCurrent = false } = {}): RunContext {
  const { size, stats } = workspace;
  const copyCurrent = keepCurrent && stats.held > 0;
  if (copyCurrent && stats.stale === 0) workspace.active.set(workspace.prevActive);
  else workspace.active.fill(-1);
  workspace.standby.fill(-1);
  workspace.marks.fill(UNMARKED);
  for (const counter of [workspace.count, workspace.procCount, workspace.procStateless])
    counter.fill(0);
  for (const counter of size.slots > 0 ? [workspace.standbyCount, workspace.finalStandbyCount] : [])
    counter.fill(0);
  const statefulCount = countTasks(workspace, 'stateful');
  const eligibleCount = size.members - stats.stale;
  let staleStateful = 0;
  let staleStateless = 0;
  if (stats.stale > 0) {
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
    totalQuota: new Quota(remainingTasks + size.replicas * statefulCount, eligibleCount),
    missingStandbys: statefulCount * size.slots,
    hasRestartedProcess: false,
  };
}

/** The quota that bounds actives while tasks of a kind are placed. */
export function quotaFor(run: RunContext, kind: TaskKind): Quota {
  return kind === 'stateful' ? run.statefulQuota : run.activeQuota;
}

/** Puts an active on a member, on its account, that of its process and those of the quotas. */
export function placeActive(run: RunContext, task: number, member: number, kind: TaskKind): void {
  const { active, count, procOf, procCount, procStateless } = run.workspace;
  active[task] = member;
  const load = at(count, member) + 1;
  count[member] = load;
  const process = at(procOf, member);
  procCount[process] = at(procCount, process) + 1;
  if (kind === 'stateless') procStateless[process] = at(procStateless, process) + 1;
  updateQuotas(run, load, kind);
}

/** While counts stay below this, {@link updateQuotas} has nothing to do for actives of the kind. */
export function lowestLimit(run: RunContext, kind: TaskKind): number {
  const limit = Math.min(run.activeQuota.limit, run.totalQuota.limit);
  return kind === 'stateful' ? Math.min(run.statefulQuota.limit, limit) : limit;
}

/** Tells the quotas that a member has come to so many tasks, the last of them actives of the kind. */
export function updateQuotas(run: RunContext, count: number, kind: TaskKind): void {
  if (kind === 'stateful') run.statefulQuota.recordCount(count);
  run.activeQuota.recordCount(count);
  run.totalQuota.recordCount(count);
}

/**
 * The processes that have a fresh member, to be used until the next ones are asked for; of equally loaded ones those with
 * fewer stateless tasks per member first.
 *
 * @param kind what is placed as long as this is used: a stateless task changes the order of processes, all others
 *   leave it alone.
 * @param group of each process; all are in one when it is left out.
 * @param scratch other than that of the problem, where it is to be used beside another.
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
 * The processes that have a fresh member, to be used until the next ones are asked for; of equally loaded ones the first.
 *
 * @param load of each process: its tasks of whatever kind.
 * @param group of each process; all are in one when it is left out.
 * @param scratch other than that of the problem, where it is to be used beside another.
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
  const { size, stats, count, procCount, procStateless, procCapacity, procGroup, procOrder } =
    workspace;
  if (stats.stale > 0) {
    for (let p = 0; p < size.processes; p++) {
      const isEligible = at(count, members.leastLoaded(p)) < STALE_OFFSET;
      procGroup[p] = !isEligible ? -1 : group === undefined ? 0 : at(group, p);
    }
  }
  // Of equal counts the one with fewer stateless tasks has more stateful ones, and keeps them.
  for (let p = 0; kind === 'stateless' && p < size.processes; p++) {
    procOrder[p] = size.tasks - (at(procCount, p) - at(procStateless, p));
  }
  return {
    count: procCount,
    group: stats.stale > 0 ? procGroup : group,
    groupCount: group === undefined ? 1 : size.tagGroups,
    // Processes of one member each are alike.
    capacity: size.members === size.processes ? undefined : procCapacity,
    tie: procStateless,
    order: kind === 'stateless' ? procOrder : procStateless,
  };
}

function keepEligibleActives({ active, prevActive, isStale }: InputAndResult): void {
  for (let task = 0; task < active.length; task++) {
    const holder = at(prevActive, task);
    if (holder !== -1 && !isSet(isStale, holder)) active[task] = holder;
  }
}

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

function keepStaleActives(workspace: Workspace, kind: TaskKind, limit: number): number {
  const { worklist, prevActive, isStale, active, count, procOf, procCount, procStateless } =
    workspace;
  const taskCount = orderTasks(workspace, kind, worklist);
  let retained = 0;
  for (let i = 0; i < taskCount; i++) {
    const task = at(worklist, i);
    const member = at(prevActive, task);
    if (member === -1 || !isSet(isStale, member) || at(count, member) >= limit) continue;
    active[task] = member;
    count[member] = at(count, member) + 1;
    const process = at(procOf, member);
    procCount[process] = at(procCount, process) + 1;
    if (kind === 'stateless') procStateless[process] = at(procStateless, process) + 1;
    retained++;
  }
  return retained;
}
