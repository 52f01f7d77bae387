/**
 * Reproduces the sticky assignor of Apache Kafka 4.4.0, including its tie-breaking, so that the
 * `kafka` profile returns identical assignments.
 *
 * 1. Keep each active task on its current owner while that member is below the quota.
 * 2. Give each unassigned task to its best candidate, if that member is below the quota.
 * 3. Give the rest to the least loaded member of the least loaded process, using binary heaps.
 * 4. Place standbys with the same preferences, skipping processes that already have the task.
 *
 * Unlike `sticky`, it ignores rack tags and stale topologies, and does not balance stateful tasks
 * separately.
 *
 * Complexity: O(T log T + (T + M) log M + C) for T tasks, M members and C candidates, if standbys
 * per task are bounded.
 */

import { at, isSet, type Workspace } from '../../buffer/layout.ts';
import { includes } from '../common/includes.ts';
import { listAll } from '../common/member-lists.ts';
import { Quota } from '../common/quota.ts';
import { listHolders } from '../common/replicas.ts';
import { PriorityHeap } from './java-collections.ts';

/** The state shared by the passes of one run. */
type KafkaRun = {
  readonly workspace: Workspace;
  /** All tasks in (partition, subtopology) order. */
  readonly order: readonly number[];
  readonly activeQuota: Quota;
  readonly totalQuota: Quota;
  /**
   * Per process: its members in a heap ordered by task count. The heap is built on first use, and
   * discarded when a member receives a task without having been taken from the heap.
   */
  readonly members: (PriorityHeap | undefined)[];
};

/**
 * Runs the assignor and fills the result arrays. The encoder must have numbered members and
 * processes in the iteration order of Kafka's collections (see java-collections.ts).
 * workers/buffer/layout.ts defines the workspace arrays and the terms used here.
 */
export function assignAsKafka(workspace: Workspace): void {
  const { size } = workspace;
  for (const result of [workspace.active, workspace.standby]) result.fill(-1);
  for (const counter of [workspace.standbyCount, workspace.count, workspace.processTaskCount]) {
    counter.fill(0);
  }
  const partitionOf = (task: number) =>
    task - at(workspace.subtopologyStart, at(workspace.subtopologyOf, task));
  const order = Array.from({ length: size.tasks }, (_, task) => task);
  order.sort((a, b) => partitionOf(a) - partitionOf(b) || a - b);
  const stateful = order.filter((task) =>
    isSet(workspace.stateful, at(workspace.subtopologyOf, task)),
  );
  const run: KafkaRun = {
    workspace,
    order,
    activeQuota: new Quota(size.tasks, size.members),
    totalQuota: new Quota(size.tasks + size.numStandbyReplicas * stateful.length, size.members),
    members: [],
  };
  placeActives(run);
  if (size.numStandbyReplicas > 0) placeStandbys(run, stateful.reverse());
  listAll(workspace);
}

function placeActives(run: KafkaRun): void {
  const { workspace, order, activeQuota } = run;
  const { active, prevActive, count } = workspace;
  const placeIfBelowQuota = (task: number, member: number): void => {
    if (member === -1 || at(count, member) >= activeQuota.limit) return;
    placeActive(run, task, member);
    run.members[at(workspace.processOf, member)] = undefined;
  };
  for (const task of order) placeIfBelowQuota(task, at(prevActive, task));
  for (const task of order) {
    if (at(active, task) === -1) placeIfBelowQuota(task, findBestCandidate(workspace, task, 0));
  }
  const processes = processesByLoad(workspace);
  for (let task = 0; task < workspace.size.tasks; task++) {
    if (at(active, task) !== -1) continue;
    const process = processes.poll();
    if (process === undefined) return;
    const members = membersByCount(run, process);
    const member = members.poll() as number;
    placeActive(run, task, member);
    members.add(member);
    processes.add(process);
  }
}

function placeActive(run: KafkaRun, task: number, member: number): void {
  run.workspace.active[task] = member;
  const count = countTask(run.workspace, member);
  run.activeQuota.recordCount(count);
  run.totalQuota.recordCount(count);
}

/** @param tasks The stateful tasks in descending (partition, subtopology) order. */
function placeStandbys(run: KafkaRun, tasks: readonly number[]): void {
  const { workspace, totalQuota } = run;
  const { prevActive, processOf, count, holders, size } = workspace;
  const remaining: { readonly task: number; readonly replicas: number }[] = [];
  for (const task of tasks) {
    for (let placed = 0; placed < size.numStandbyReplicas; placed++) {
      const holderCount = listHolders(workspace, task);
      let member = at(prevActive, task);
      const isBelowQuota = () => member !== -1 && at(count, member) < totalQuota.limit;
      if (!isBelowQuota() || includes(holders, holderCount, at(processOf, member))) {
        member = findBestCandidate(workspace, task, holderCount);
      }
      if (!isBelowQuota()) {
        remaining.push({ task, replicas: size.numStandbyReplicas - placed });
        break;
      }
      placeStandby(run, task, member);
      run.members[at(processOf, member)] = undefined;
    }
  }
  const processes = processesByLoad(workspace);
  remaining.sort((a, b) => b.task - a.task);
  for (const { task, replicas } of remaining) {
    for (let i = 0; i < replicas; i++) if (!placeOnLeastLoaded(run, processes, task)) break;
  }
}

/**
 * Places a standby on the least loaded process without the task, and returns whether one exists.
 * The order in which processes return to the heap affects later ties and must match Kafka's.
 */
function placeOnLeastLoaded(run: KafkaRun, processes: PriorityHeap, task: number): boolean {
  const { workspace } = run;
  const holderCount = listHolders(workspace, task);
  const skipped: number[] = [];
  let process = processes.poll();
  while (process !== undefined && includes(workspace.holders, holderCount, process)) {
    skipped.push(process);
    process = processes.poll();
  }
  if (process !== undefined) {
    const members = membersByCount(run, process);
    const member = members.poll() as number;
    placeStandby(run, task, member);
    members.add(member);
    processes.add(process);
  }
  for (const skippedProcess of skipped.reverse()) processes.add(skippedProcess);
  return process !== undefined;
}

function placeStandby({ workspace, totalQuota }: KafkaRun, task: number, member: number): void {
  const { size, standby, standbyCount } = workspace;
  const placed = at(standbyCount, task);
  standby[task * size.standbysPerTask + placed] = member;
  standbyCount[task] = placed + 1;
  totalQuota.recordCount(countTask(workspace, member));
}

/**
 * Returns the highest-ranked candidate, unless a later one has both fewer tasks and a less loaded
 * process. Returns -1 if there is none. The caller checks the quota.
 *
 * @param holderCount The number of processes in `holders`. Their members are skipped.
 */
function findBestCandidate(workspace: Workspace, task: number, holderCount: number): number {
  const {
    candidateStart,
    candidateMember,
    holders,
    processOf,
    processTaskCount,
    processCapacity,
    count,
  } = workspace;
  let best = -1;
  for (let c = at(candidateStart, task); c < at(candidateStart, task + 1); c++) {
    const member = at(candidateMember, c);
    const process = at(processOf, member);
    if (includes(holders, holderCount, process)) continue;
    const bestProcess = best === -1 ? process : at(processOf, best);
    if (
      best === -1 ||
      (at(count, member) < at(count, best) &&
        at(processTaskCount, process) * at(processCapacity, bestProcess) <
          at(processTaskCount, bestProcess) * at(processCapacity, process))
    ) {
      best = member;
    }
  }
  return best;
}

/** Increments the task counts of the member and its process. Returns the member's new count. */
function countTask({ processOf, count, processTaskCount }: Workspace, member: number): number {
  const process = at(processOf, member);
  const load = at(count, member) + 1;
  count[member] = load;
  processTaskCount[process] = at(processTaskCount, process) + 1;
  return load;
}

function processesByLoad({ size, processTaskCount, processCapacity }: Workspace): PriorityHeap {
  const heap = new PriorityHeap(
    (process) => at(processTaskCount, process) / at(processCapacity, process),
  );
  for (let process = 0; process < size.processes; process++) heap.add(process);
  return heap;
}

function membersByCount({ workspace, members }: KafkaRun, process: number): PriorityHeap {
  const cached = members[process];
  if (cached !== undefined) return cached;
  const heap = new PriorityHeap((member) => at(workspace.count, member));
  for (
    let i = at(workspace.processStart, process);
    i < at(workspace.processStart, process + 1);
    i++
  ) {
    heap.add(at(workspace.processMember, i));
  }
  members[process] = heap;
  return heap;
}
