import { at, isSet, type Workspace } from '../../buffer/layout.ts';
import { includes } from '../common/includes.ts';
import { listAll } from '../common/member-lists.ts';
import { Quota } from '../common/quota.ts';
import { listHolders } from '../common/replicas.ts';
import { PriorityHeap } from './java-collections.ts';

/** What the passes of one run share. */
type KafkaRun = {
  readonly workspace: Workspace;
  /** All tasks by (partition, subtopology). */
  readonly order: readonly number[];
  readonly activeQuota: Quota;
  readonly totalQuota: Quota;
  /** Heap of the members of each process; made when first needed, void when a member got a task past it. */
  readonly members: (PriorityHeap | undefined)[];
};

/**
 * Places tasks as the sticky assignor of Apache Kafka 4.4.0 does, down to which of equals it takes, so that the kafka
 * profile answers with the same tasks. Fills the result arrays of `dense`, whose members and processes must be numbered
 * in the order of Kafka's collections (`kafka-view.ts`). It takes no notice of rack tags, of state before statelessness,
 * or of stale members: for what is better there is `sticky`.
 *
 * Source: assignors 6.1; recorded and differential histories.
 */
export function assignAsKafka(workspace: Workspace): void {
  const { size } = workspace;
  for (const result of [workspace.active, workspace.standby]) result.fill(-1);
  for (const counter of [workspace.standbyCount, workspace.count, workspace.procCount])
    counter.fill(0);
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
    totalQuota: new Quota(size.tasks + size.replicas * stateful.length, size.members),
    members: [],
  };
  placeActives(run);
  if (size.replicas > 0) placeStandbys(run, stateful.reverse());
  listAll(workspace);
}

function placeActives(run: KafkaRun): void {
  const { workspace, order, activeQuota } = run;
  const { active, prevActive, count } = workspace;
  const placeIfBelowQuota = (task: number, member: number): void => {
    if (member === -1 || at(count, member) >= activeQuota.limit) return;
    placeActive(run, task, member);
    run.members[at(workspace.procOf, member)] = undefined;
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

/** @param tasks the stateful ones, by (partition, subtopology) from the last to the first. */
function placeStandbys(run: KafkaRun, tasks: readonly number[]): void {
  const { workspace, totalQuota } = run;
  const { prevActive, procOf, count, holders, size } = workspace;
  const remaining: { readonly task: number; readonly replicas: number }[] = [];
  for (const task of tasks) {
    for (let placed = 0; placed < size.replicas; placed++) {
      const holderCount = listHolders(workspace, task);
      let member = at(prevActive, task);
      const isBelowQuota = () => member !== -1 && at(count, member) < totalQuota.limit;
      if (!isBelowQuota() || includes(holders, holderCount, at(procOf, member))) {
        member = findBestCandidate(workspace, task, holderCount);
      }
      if (!isBelowQuota()) {
        remaining.push({ task, replicas: size.replicas - placed });
        break;
      }
      placeStandby(run, task, member);
      run.members[at(procOf, member)] = undefined;
    }
  }
  const processes = processesByLoad(workspace);
  remaining.sort((a, b) => b.task - a.task);
  for (const { task, replicas } of remaining) {
    for (let i = 0; i < replicas; i++) if (!placeOnLeastLoaded(run, processes, task)) break;
  }
}

/** On the least loaded process that does not hold the task. Those passed over go back after it, the last one first. */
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
  standby[task * size.slots + placed] = member;
  standbyCount[task] = placed + 1;
  totalQuota.recordCount(countTask(workspace, member));
}

/**
 * Walks a task's candidates: the first one, replaced by a later one only if that one's process load and member count are
 * both smaller. Whether it has room is the caller's to ask.
 *
 * @param holderCount the first so many of `holders` are processes that hold the task already; their members do not count.
 */
function findBestCandidate(workspace: Workspace, task: number, holderCount: number): number {
  const { candStart, candMember, holders, procOf, procCount, procCapacity, count } = workspace;
  let best = -1;
  for (let c = at(candStart, task); c < at(candStart, task + 1); c++) {
    const member = at(candMember, c);
    const process = at(procOf, member);
    if (includes(holders, holderCount, process)) continue;
    const bestProcess = best === -1 ? process : at(procOf, best);
    if (
      best === -1 ||
      (at(count, member) < at(count, best) &&
        at(procCount, process) * at(procCapacity, bestProcess) <
          at(procCount, bestProcess) * at(procCapacity, process))
    ) {
      best = member;
    }
  }
  return best;
}

/** Puts one more task on a member's account, whatever the role; returns how many it has. */
function countTask({ procOf, count, procCount }: Workspace, member: number): number {
  const process = at(procOf, member);
  const load = at(count, member) + 1;
  count[member] = load;
  procCount[process] = at(procCount, process) + 1;
  return load;
}

function processesByLoad({ size, procCount, procCapacity }: Workspace): PriorityHeap {
  const heap = new PriorityHeap((process) => at(procCount, process) / at(procCapacity, process));
  for (let process = 0; process < size.processes; process++) heap.add(process);
  return heap;
}

function membersByCount({ workspace, members }: KafkaRun, process: number): PriorityHeap {
  const cached = members[process];
  if (cached !== undefined) return cached;
  const heap = new PriorityHeap((member) => at(workspace.count, member));
  for (let i = at(workspace.procStart, process); i < at(workspace.procStart, process + 1); i++) {
    heap.add(at(workspace.procMember, i));
  }
  members[process] = heap;
  return heap;
}
