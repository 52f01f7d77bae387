import { QUALITY_METRICS, type QualityMetrics } from '../../machines/model/assignment-analysis.ts';
import { at, type InputAndResult, isSet, type WorkspaceInput } from '../buffer/layout.ts';
import type { Tally } from './tally.ts';

type MetricName = (typeof QUALITY_METRICS)[number];

/** The index of each metric in `workspace.quality`. */
const INDEX = Object.fromEntries(QUALITY_METRICS.map((name, index) => [name, index])) as Readonly<
  Record<MetricName, number>
>;

/**
 * Computes the quality metrics of an assignment and writes them to `workspace.quality`.
 * docs/reference/assignors.md defines the metrics, whose names are public JSON keys. workers/buffer/layout.ts
 * defines the workspace arrays and the terms used here.
 */
export function computeQualityMetrics(workspace: InputAndResult, tally: Tally): void {
  const { quality, size, activeStart } = workspace;
  quality.fill(0);
  quality[INDEX.tasks] = size.tasks;
  quality[INDEX.statefulTasks] = tally.statefulTasks;
  quality[INDEX.sharers] = tally.participants;
  quality[INDEX.unassigned] = size.tasks - at(activeStart, size.members);
  quality[INDEX.statefulSpread] = spreadOf(tally.assignedStateful);
  quality[INDEX.activeSpread] = spreadOf(tally.assignedActive);
  quality[INDEX.loadSpread] = loadSpread(workspace);
  quality[INDEX.held] = tally.held;
  quality[INDEX.moved] = tally.moved;
  quality[INDEX.statefulHeld] = tally.statefulHeld;
  quality[INDEX.statefulMoved] = tally.statefulMoved;
  quality[INDEX.leastMoved] = minimumMoves(tally.heldActive, size.tasks);
  quality[INDEX.leastStatefulMoved] = minimumMoves(tally.heldStateful, tally.statefulTasks);
  countReplicas(workspace);
  computeTagDiversity(workspace, tally.statefulTasks);
}

/** Decodes `workspace.quality`. `tags` lists the problem's tag keys in their configured order. */
export function readQualityMetrics(
  { quality }: InputAndResult,
  tags: readonly string[],
): QualityMetrics {
  const numbers = QUALITY_METRICS.map((name, index) => [name, quality[index]] as const);
  return {
    ...(Object.fromEntries(numbers) as Record<MetricName, number>),
    tagDiversity: tags.map((tag, tagKey) => {
      const diversity = quality[QUALITY_METRICS.length + tagKey] as number;
      return { tag, diversity: Number.isNaN(diversity) ? null : diversity };
    }),
  };
}

/** Returns the largest count minus the smallest. */
function spreadOf(counts: ArrayLike<number>): number {
  let min = Infinity;
  let max = -Infinity;
  for (let i = 0; i < counts.length; i++) {
    const count = counts[i] as number;
    if (count < min) min = count;
    if (count > max) max = count;
  }
  return counts.length === 0 ? 0 : max - min;
}

function loadSpread({
  size,
  processStart,
  processMember,
  activeStart,
  standbyStart,
}: InputAndResult): number {
  const loads = new Float64Array(size.processes);
  for (let p = 0; p < size.processes; p++) {
    let tasks = 0;
    for (let i = at(processStart, p); i < at(processStart, p + 1); i++) {
      const m = at(processMember, i);
      tasks += at(activeStart, m + 1) - at(activeStart, m);
      tasks += at(standbyStart, m + 1) - at(standbyStart, m);
    }
    loads[p] = tasks / (at(processStart, p + 1) - at(processStart, p));
  }
  return spreadOf(loads);
}

/** Returns the fewest moves that bring all members' task counts within one of each other. */
function minimumMoves(held: Int32Array, taskCount: number): number {
  if (held.length === 0) return 0;
  const floor = Math.floor(taskCount / held.length);
  let above = 0;
  let surplus = 0;
  for (let m = 0; m < held.length; m++) {
    const extra = at(held, m) - floor;
    if (extra <= 0) continue;
    above++;
    surplus += extra;
  }
  return surplus - Math.min(above, taskCount - floor * held.length);
}

/**
 * Computes the state reuse metrics: how many replicas must be built, how many existing replicas are
 * kept, and how many task states on disk are reused.
 *
 * The scratch arrays are indexed by process. An entry counts as set if it equals the current task's
 * number, so the arrays need no clearing between tasks.
 */
function countReplicas(workspace: InputAndResult): void {
  const { quality, size, subtopologyStart, stateful, active, standby, processOf, prevActive } =
    workspace;
  const { candidateStart, candidateDiskStart, candidateMember } = workspace;
  const held = new Int32Array(size.processes).fill(-1);
  const seenReplica = new Int32Array(size.processes).fill(-1);
  const onDisk = new Int32Array(size.processes).fill(-1);
  const assigned = new Int32Array(size.processes).fill(-1);
  let copiesBuilt = 0;
  let copiesHeld = 0;
  let copiesKept = 0;
  let statesOnDisk = 0;
  let statesReused = 0;
  for (let s = 0; s < size.subtopologies; s++) {
    if (!isSet(stateful, s)) continue;
    for (let task = at(subtopologyStart, s); task < at(subtopologyStart, s + 1); task++) {
      const holder = at(prevActive, task);
      const holderProcess = holder === -1 ? -1 : at(processOf, holder);
      if (holderProcess !== -1) held[holderProcess] = task;
      const diskStart = at(candidateDiskStart, task);
      for (let c = at(candidateStart, task); c < diskStart; c++)
        held[at(processOf, at(candidateMember, c))] = task;

      const owner = at(active, task);
      if (owner !== -1) {
        const process = at(processOf, owner);
        assigned[process] = task;
        if (at(held, process) !== task) copiesBuilt++;
      }
      for (
        let slot = task * size.standbysPerTask;
        slot < (task + 1) * size.standbysPerTask;
        slot++
      ) {
        const member = at(standby, slot);
        if (member === -1) continue;
        const process = at(processOf, member);
        assigned[process] = task;
        if (at(held, process) !== task) copiesBuilt++;
      }

      let replicas = 0;
      let retained = 0;
      for (let c = at(candidateStart, task); c < diskStart; c++) {
        const process = at(processOf, at(candidateMember, c));
        if (at(seenReplica, process) === task) continue;
        seenReplica[process] = task;
        replicas++;
        if (at(assigned, process) === task) retained++;
      }
      if (replicas > 0) {
        const holderStays = holderProcess !== -1 && at(assigned, holderProcess) === task;
        const retainable = Math.min(replicas, size.standbysPerTask + (holderStays ? 0 : 1));
        copiesHeld += retainable;
        copiesKept += Math.min(retainable, retained);
      }
      for (let c = diskStart; c < at(candidateStart, task + 1); c++) {
        const process = at(processOf, at(candidateMember, c));
        if (at(held, process) === task || at(onDisk, process) === task) continue;
        onDisk[process] = task;
        statesOnDisk++;
        if (at(assigned, process) === task) statesReused++;
      }
    }
  }
  quality[INDEX.copiesBuilt] = copiesBuilt;
  quality[INDEX.copiesHeld] = copiesHeld;
  quality[INDEX.copiesKept] = copiesKept;
  quality[INDEX.statesOnDisk] = statesOnDisk;
  quality[INDEX.statesReused] = statesReused;
}

/**
 * Computes the diversity of each tag key. A task's diversity is the number of distinct tag values
 * among its replicas, divided by the highest possible number. The metric is the average over all
 * stateful tasks, or NaN if no task is stateful or the key has fewer than two values.
 */
function computeTagDiversity(workspace: InputAndResult, statefulTasks: number): void {
  const { quality, size, subtopologyStart, stateful } = workspace;
  for (let tagKey = 0; tagKey < size.tagKeys; tagKey++) {
    const valueCount = countValues(workspace, tagKey);
    if (valueCount < 2 || statefulTasks === 0) {
      quality[QUALITY_METRICS.length + tagKey] = Number.NaN;
      continue;
    }
    const lastTaskByValue = new Int32Array(valueCount).fill(-1);
    let distinct = 0;
    for (let s = 0; s < size.subtopologies; s++) {
      if (!isSet(stateful, s)) continue;
      for (let task = at(subtopologyStart, s); task < at(subtopologyStart, s + 1); task++) {
        distinct += countIfNewValue(
          workspace,
          tagKey,
          at(workspace.active, task),
          task,
          lastTaskByValue,
        );
        for (
          let slot = task * size.standbysPerTask;
          slot < (task + 1) * size.standbysPerTask;
          slot++
        ) {
          distinct += countIfNewValue(
            workspace,
            tagKey,
            at(workspace.standby, slot),
            task,
            lastTaskByValue,
          );
        }
      }
    }
    const best = Math.min(1 + size.numStandbyReplicas, valueCount);
    quality[QUALITY_METRICS.length + tagKey] = distinct / best / statefulTasks;
  }
}

function countValues({ size, tagValue }: WorkspaceInput, tagKey: number): number {
  let highest = -1;
  for (let p = 0; p < size.processes; p++) {
    highest = Math.max(highest, at(tagValue, p * size.tagKeys + tagKey));
  }
  return highest + 1;
}

/** Records the member's tag value for the task. Returns 1 if the value is new, otherwise 0. */
function countIfNewValue(
  { size, processOf, tagValue }: WorkspaceInput,
  tagKey: number,
  member: number,
  task: number,
  lastTaskByValue: Int32Array,
): number {
  if (member === -1) return 0;
  const value = at(tagValue, at(processOf, member) * size.tagKeys + tagKey);
  if (value === -1 || at(lastTaskByValue, value) === task) return 0;
  lastTaskByValue[value] = task;
  return 1;
}
