/**
 * Finds two active tasks of one subtopology whose exchange evens out the load. A swap changes no
 * member's task counts, so a sticky assignor has no reason to undo it.
 *
 * A member's pressure is the mean of its own load and of its process's load per member, because a
 * thread and the machine that it shares can both be the bottleneck. Every swap lowers the sum of
 * load times pressure over all members, so under constant load no placement repeats.
 */

import { countChangelogs, reportsTask } from '../assignment/keep-on-threads.ts';
import type { RunProblem } from '../model/assignment.ts';
import type { Group } from '../model/group.ts';
import { byCodeUnits } from '../model/ids.ts';
import type { Member } from '../model/member.ts';
import { taskKey } from '../model/task-list.ts';

/** What a swap must achieve in every sample. */
export type Thresholds = {
  /** The least pressure of the busy member, relative to the mean. */
  readonly skew: number;
  /** The least fall of the pair's highest pressure, as a fraction. */
  readonly gain: number;
  /** The least load of the busy member, in records per second. */
  readonly rate: number;
};

export type SwapProblem = {
  /** Its members must have reached their targets. */
  readonly group: Group;
  /** A task's input in records per second, for each sample. Every task has the same samples. */
  readonly ratesOf: (task: string) => readonly number[];
  readonly thresholds: Thresholds;
  readonly tags: readonly string[];
  /** The higher gain that a swap of these tasks must give. A task with a gain of 1 cannot move. */
  readonly gains?: ReadonlyMap<string, number>;
  /** The members' offsets. Without them, all state is taken to be on disk. */
  readonly reports?: RunProblem['reports'];
};

/** One side of a swap. Rates are in records per second, averaged over the samples. */
export type SwapSide = {
  readonly memberId: string;
  readonly partition: number;
  readonly taskRate: number;
  readonly memberRate: number;
  /** The load of the member's process, divided by its members. */
  readonly processRate: number;
};

export type Swap = {
  readonly subtopologyId: string;
  readonly busy: SwapSide;
  readonly idle: SwapSide;
  readonly meanRate: number;
};

type Process = { readonly member: Member; readonly rates: number[]; size: number };
type Owner = { readonly member: Member; readonly process: Process; readonly rates: number[] };
type Task = {
  readonly key: string;
  readonly subtopologyId: string;
  readonly partition: number;
  readonly owner: Owner;
  readonly rates: readonly number[];
  readonly gain: number;
};
type Loads = {
  readonly tasksByOwner: ReadonlyMap<Owner, readonly Task[]>;
  readonly tasksBySubtopology: ReadonlyMap<string, readonly Task[]>;
  readonly processes: ReadonlyMap<string, Process>;
  readonly meanRates: readonly number[];
};

/** No further member is examined after this many pairs of tasks. */
const PAIRS_MAX = 500_000;
const PAIRS_PER_YIELD = 2_000;

/**
 * Returns the best swap of the busiest member that has one. Only a task with a noticeable share of
 * its member's load can give the required gain, so a member costs O(tasks / gain).
 */
export function* findSwap(problem: SwapProblem): Generator<void, Swap | undefined> {
  const { thresholds } = problem;
  const loads = yield* sumLoads(problem);
  const changelogCounts = countChangelogs(problem.group);
  /** A swap must not discard in-memory state, nor wait for a detour that no process can provide. */
  const canMove = (
    { owner, subtopologyId, partition }: Task,
    { process, member }: Owner,
  ): boolean => {
    const count = changelogCounts.get(subtopologyId);
    if (owner.process !== process || count === undefined || problem.reports === undefined)
      return true;
    const isOnDisk = reportsTask(problem.reports.get(member.memberId), subtopologyId, partition);
    return isOnDisk && (count === 1 || loads.processes.size > 1);
  };
  let pairs = 0;
  for (const owner of overloaded(loads, thresholds)) {
    let best: { readonly hot: Task; readonly cold: Task; readonly peak: number } | undefined;
    for (const hot of loads.tasksByOwner.get(owner) ?? []) {
      if (mean(hot.rates) < hot.gain * meanPressure(owner)) continue;
      for (const cold of loads.tasksBySubtopology.get(hot.subtopologyId) ?? []) {
        if (++pairs % PAIRS_PER_YIELD === 0) yield;
        const peak = peakAfter(hot, cold, thresholds.gain);
        if (peak >= (best?.peak ?? Number.POSITIVE_INFINITY)) continue;
        if (!canMove(hot, cold.owner) || !canMove(cold, owner)) continue;
        const keepsTags =
          keepsDiversity(hot, cold.owner, problem, loads) &&
          keepsDiversity(cold, owner, problem, loads);
        if (keepsTags) best = { hot, cold, peak };
      }
    }
    if (best !== undefined) {
      const { hot, cold } = best;
      const meanRate = mean(loads.meanRates);
      return { subtopologyId: hot.subtopologyId, busy: sideOf(hot), idle: sideOf(cold), meanRate };
    }
    if (pairs >= PAIRS_MAX) break;
  }
  return undefined;
}

function* sumLoads({ group, ratesOf, thresholds, gains }: SwapProblem): Generator<void, Loads> {
  const tasksByOwner = new Map<Owner, Task[]>();
  const tasksBySubtopology = new Map<string, Task[]>();
  const processes = new Map<string, Process>();
  const totals: number[] = [];
  const members = [...group.members.values()].sort((a, b) => byCodeUnits(a.memberId, b.memberId));
  for (const member of members) {
    const process = processes.get(member.processId) ?? { member, rates: [], size: 0 };
    processes.set(member.processId, process);
    process.size++;
    const owner: Owner = { member, process, rates: [] };
    const tasks: Task[] = [];
    tasksByOwner.set(owner, tasks);
    for (const { subtopologyId, partitions } of member.assigned.active) {
      const peers = tasksBySubtopology.getOrInsert(subtopologyId, []);
      for (const partition of partitions) {
        const key = taskKey(subtopologyId, partition);
        const gain = gains?.get(key) ?? thresholds.gain;
        const task = { key, subtopologyId, partition, owner, rates: ratesOf(key), gain };
        tasks.push(task);
        peers.push(task);
        addTo(owner.rates, task.rates);
      }
    }
    addTo(process.rates, owner.rates);
    addTo(totals, owner.rates);
    yield;
  }
  const meanRates = totals.map((total) => total / members.length);
  return { tasksByOwner, tasksBySubtopology, processes, meanRates };
}

/** Returns the members that exceed the thresholds in every sample, starting with the busiest. */
function overloaded({ tasksByOwner, meanRates }: Loads, { skew, rate }: Thresholds): Owner[] {
  const exceeds = (owner: Owner) =>
    meanRates.every(
      (meanRate, sample) =>
        (owner.rates[sample] ?? 0) >= rate && pressure(owner, sample) > skew * meanRate,
    );
  return [...tasksByOwner.keys()].filter(exceeds).sort((a, b) => meanPressure(b) - meanPressure(a));
}

/** Sums the pair's highest pressure over the samples. Infinite unless the swap helps in each. */
function peakAfter(hot: Task, cold: Task, margin: number): number {
  const gain = Math.max(hot.gain, cold.gain);
  const [busy, idle] = [hot.owner, cold.owner];
  if (busy === idle) return Number.POSITIVE_INFINITY;
  const processShare = ({ process }: Owner) =>
    busy.process === idle.process ? 0 : 1 / process.size;
  let total = 0;
  for (let sample = 0; sample < hot.rates.length; sample++) {
    const moved = (hot.rates[sample] ?? 0) - (cold.rates[sample] ?? 0);
    const [busyBefore, idleBefore] = [pressure(busy, sample), pressure(idle, sample)];
    const busyAfter = busyBefore - (moved * (1 + processShare(busy))) / 2;
    const idleAfter = idleBefore + (moved * (1 + processShare(idle))) / 2;
    const peak = Math.max(busyAfter, idleAfter);
    // Between processes of different sizes, a lower peak alone does not imply a lower sum.
    const lowersSum = busyBefore + busyAfter > idleBefore + idleAfter;
    if (peak > (1 - gain) * busyBefore || !lowersSum) return Number.POSITIVE_INFINITY;
    total += peak;
  }
  // Relief for a process must not create a busier thread. The margin absorbs noise.
  const idleRateAfter = mean(idle.rates) + mean(hot.rates) - mean(cold.rates);
  return idleRateAfter > (1 + margin) * mean(busy.rates) ? Number.POSITIVE_INFINITY : total;
}

/** Whether the task's replicas have as many values of each tag after it has moved to `receiver`. */
function keepsDiversity(
  { key, owner }: Task,
  receiver: Owner,
  { group, tags }: SwapProblem,
  { processes }: Loads,
): boolean {
  const standbyIds = [...(group.holders.standby.get(key)?.keys() ?? [])];
  // A standby on the receiving process changes places with the task.
  if (standbyIds.includes(receiver.member.processId)) return true;
  const standbys = standbyIds.map((processId) => processes.get(processId)?.member);
  const countValues = (tag: string, active: Member) => {
    const values = [active, ...standbys].map(
      (member) => member?.clientTags.find((clientTag) => clientTag.key === tag)?.value,
    );
    return new Set(values.filter((value) => value !== undefined)).size;
  };
  return (
    standbys.length === 0 ||
    tags.every((tag) => countValues(tag, receiver.member) >= countValues(tag, owner.member))
  );
}

function pressure({ rates, process }: Owner, sample: number): number {
  return ((rates[sample] ?? 0) + (process.rates[sample] ?? 0) / process.size) / 2;
}

function meanPressure({ rates, process }: Owner): number {
  return (mean(rates) + mean(process.rates) / process.size) / 2;
}

function sideOf({ owner: { member, process, rates }, partition, ...task }: Task): SwapSide {
  return {
    memberId: member.memberId,
    partition,
    taskRate: mean(task.rates),
    memberRate: mean(rates),
    processRate: mean(process.rates) / process.size,
  };
}

function addTo(totals: number[], values: readonly number[]): void {
  for (let i = 0; i < values.length; i++) totals[i] = (totals[i] ?? 0) + (values[i] ?? 0);
}

function mean(values: readonly number[]): number {
  return values.length === 0 ? 0 : values.reduce((sum, value) => sum + value) / values.length;
}
