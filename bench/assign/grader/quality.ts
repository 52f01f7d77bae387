// Computes the quality metrics of an assignment. docs/reference/assignors.md defines their public keys.

import {
  countBy,
  findTasks,
  type Group,
  type Member,
  type Process,
  type Replica,
  ROLES,
  type Task,
} from './group.ts';

/** A metric is null where it does not apply. */
export type Metrics = Readonly<Record<string, number | null>>;

/** How many of `total` replicas stayed on their member, and how many on their process. */
type Retention = { total: number; onMember: number; onProcess: number };

const DEFAULT_ACCEPTABLE_RECOVERY_LAG = 10_000;
/** The int64 maximum as a double. A member reports it until restoration has started. */
const UNKNOWN_OFFSET = 2 ** 63;

/** @param diversity The result of {@link measureDiversity}. */
export function measureQuality(group: Group, diversity: Metrics): Metrics {
  const { members, tasks, statefulTasks } = group;
  const replicas = tasks.flatMap((task) => task.replicas);
  const standbyReplicas = replicas.filter(({ role }) => role === 'standby');
  const actives = activeRetention(tasks);
  const stateful = activeRetention(statefulTasks);
  const stateless = activeRetention(tasks.filter((task) => !task.stateful));
  const standbys = standbyRetention(group);
  const replicaChanges = countReplicaChanges(group);
  return {
    Q1: activeSpread(group, statefulTasks),
    Q2: activeSpread(group, tasks),
    Q3: worstSubtopologySpread(group),
    Q4a: spread([...countBy(members, replicas, ({ member }) => member).values()]),
    Q4b: processLoadSpread(group, replicas),
    Q4c: processLoadSpread(group, standbyReplicas),
    Q5: fraction(actives.onMember, actives.total),
    Q6: fraction(actives.onProcess, actives.total),
    Q7: replicaChanges.moved,
    Q7x: countExcessMoves(group, statefulTasks),
    moved: actives.total - actives.onMember,
    movedx: countExcessMoves(group, tasks),
    built: replicaChanges.built,
    Q8sp: fraction(stateful.onProcess, stateful.total),
    Q8sm: fraction(stateful.onMember, stateful.total),
    Q8lm: fraction(stateless.onMember, stateless.total),
    Q8bp: fraction(standbys.onProcess, standbys.total),
    Q8bm: fraction(standbys.onMember, standbys.total),
    Q9: diskStateReuse(group),
    Q9b: countAvoidableColdStarts(group),
    Q10: mean(Object.values(diversity).filter((value) => value !== null)),
    Q11: countLostTasks(group),
  };
}

/** For each tag, returns the mean fraction of the attainable tag values that a task covers. */
export function measureDiversity(group: Group): Metrics {
  const diversity: Record<string, number | null> = {};
  for (const tag of group.problem.configs?.rackAwareAssignmentTags ?? []) {
    const countValues = (processes: Iterable<Process>) =>
      new Set([...processes].flatMap(({ tags }) => tags[tag] ?? [])).size;
    const available = countValues(group.processes);
    if (available <= 1) continue;
    const attainable = Math.min(1 + group.standbysPerTask, available);
    diversity[tag] = mean(
      group.statefulTasks.map((task) => countValues(assignedProcesses(task)) / attainable),
    );
  }
  return diversity;
}

/** The smallest possible spread: 0 if the tasks divide evenly among the members, otherwise 1. */
export function minimumSpread({ members }: Group, tasks: readonly Task[]): number {
  return tasks.length % members.length === 0 ? 0 : 1;
}

function activeSpread({ members }: Group, tasks: readonly Task[]): number | null {
  return spread([...countBy(members, tasks, (task) => task.owner).values()]);
}

function worstSubtopologySpread(group: Group): number | null {
  if (group.members.length === 0) return null;
  let worst = 0;
  for (const tasks of group.subtopologies.values()) {
    worst = Math.max(worst, (activeSpread(group, tasks) ?? 0) - minimumSpread(group, tasks));
  }
  return worst;
}

function processLoadSpread({ processes }: Group, replicas: readonly Replica[]): number | null {
  const counts = countBy(processes, replicas, ({ member }) => member.process);
  return spread([...counts].map(([process, count]) => count / process.memberCount));
}

function activeRetention(tasks: readonly Task[]): Retention {
  const retention = { total: 0, onMember: 0, onProcess: 0 };
  for (const { previousOwner, owner } of tasks) {
    if (previousOwner === undefined) continue;
    retention.total++;
    if (owner === previousOwner) retention.onMember++;
    if (owner?.process === previousOwner.process) retention.onProcess++;
  }
  return retention;
}

/**
 * Counts the standbys that stay in place, including those promoted to active. Standbys that had to
 * be dropped because the task has too many replicas are left out of the total.
 */
function standbyRetention(group: Group): Retention {
  const maxReplicas = Math.min(group.standbysPerTask + 1, group.processes.length);
  const retention = { total: 0, onMember: 0, onProcess: 0 };
  for (const task of group.statefulTasks) {
    const { previousOwner, previousStandbys, replicas } = task;
    const before = processesOf(previousStandbys);
    const after = assignedProcesses(task);
    const ownerKeepsReplica = previousOwner !== undefined && after.has(previousOwner.process);
    const retainable = Math.min(before.size, maxReplicas - (ownerKeepsReplica ? 1 : 0));
    const sameMembers = previousStandbys.filter((previous) =>
      replicas.some(({ member }) => member === previous),
    );
    retention.total += retainable;
    retention.onMember += Math.min(retainable, sameMembers.length);
    retention.onProcess += Math.min(retainable, intersectionSize(before, after));
  }
  return retention;
}

/**
 * Counts a replica as built if it is new to its process, and also as moved if another process loses
 * a replica of the same task.
 */
function countReplicaChanges({ statefulTasks }: Group): { moved: number; built: number } {
  const changes = { moved: 0, built: 0 };
  for (const task of statefulTasks) {
    const before = processesOf(task.previousStandbys.concat(task.previousOwner ?? []));
    const after = assignedProcesses(task);
    const unchanged = intersectionSize(before, after);
    changes.moved += Math.min(before.size, after.size) - unchanged;
    changes.built += after.size - unchanged;
  }
  return changes;
}

/**
 * Counts the active task moves beyond those that balance requires. The result can be negative for
 * an unbalanced assignment.
 */
function countExcessMoves({ members }: Group, tasks: readonly Task[]): number | null {
  if (members.length === 0) return null;
  const quota = Math.floor(tasks.length / members.length);
  const remainder = tasks.length % members.length;
  // The fewest tasks move when the members that had the most tasks receive the remainder.
  const retainable = [...countBy(members, tasks, (task) => task.previousOwner).values()]
    .sort((a, b) => b - a)
    .map((count, rank) => Math.min(count, rank < remainder ? quota + 1 : quota));
  return sum(retainable) - activeRetention(tasks).onMember;
}

/** Of the states that processes have only on disk, returns the fraction that is used again. */
function diskStateReuse(group: Group): number | null {
  const onDisk = new Map(group.statefulTasks.map((task) => [task, new Set<Process>()]));
  for (const member of group.members) {
    for (const task of reportedLags(group, member).keys()) {
      if (!task.previousProcesses.has(member.process)) onDisk.get(task)?.add(member.process);
    }
  }
  let total = 0;
  let reused = 0;
  for (const [task, processes] of onDisk) {
    total += processes.size;
    reused += intersectionSize(processes, assignedProcesses(task));
  }
  return fraction(reused, total);
}

/** Counts active tasks that must restore state although an eligible process is caught up. */
function countAvoidableColdStarts(group: Group): number {
  const maxLag = Number(
    group.problem.configs?.acceptableRecoveryLag ?? DEFAULT_ACCEPTABLE_RECOVERY_LAG,
  );
  const caughtUp = new Map<Task, Process[]>(group.statefulTasks.map((task) => [task, []]));
  for (const member of group.members) {
    const lags = reportedLags(group, member);
    // A member reports offsets for an active task only while restoring it, so an active task
    // without a report is caught up.
    for (const task of findTasks(group, member.active)) {
      if (!lags.has(task)) lags.set(task, 0);
    }
    for (const [task, lag] of lags) {
      if (lag <= maxLag) caughtUp.get(task)?.push(member.process);
    }
  }
  return [...caughtUp].filter(
    ([{ owner }, processes]) =>
      owner !== undefined &&
      !processes.includes(owner.process) &&
      processes.some(({ isEligible }) => isEligible),
  ).length;
}

/** Returns the lag of each task that a member reports an offset for, or Infinity if unknown. */
function reportedLags(group: Group, member: Member): Map<Task, number> {
  const lags = new Map<Task, number>();
  for (const [id, offsets] of Object.entries(member.offsets ?? {})) {
    for (const [partition, value] of Object.entries(offsets)) {
      const task = group.subtopologies.get(id)?.[Number(partition)];
      if (task === undefined) continue;
      const offset = Number(value);
      const endOffset = Number(member.endOffsets?.[id]?.[partition] ?? UNKNOWN_OFFSET);
      lags.set(task, Math.max(offset, endOffset) < UNKNOWN_OFFSET ? endOffset - offset : Infinity);
    }
  }
  return lags;
}

/** Counts the stateful tasks that lost every replica when two or more processes left. */
function countLostTasks(group: Group): number | null {
  const { departed = [] } = group.problem;
  if (new Set(departed.map(({ process }) => process)).size < 2) return null;
  const affected = new Set(
    departed.flatMap((member) => ROLES.flatMap((role) => findTasks(group, member[role]))),
  );
  return [...affected].filter((task) => task.stateful && task.previousProcesses.size === 0).length;
}

function assignedProcesses({ replicas }: Task): Set<Process> {
  return processesOf(replicas.filter(({ role }) => role !== 'warmup').map(({ member }) => member));
}

function processesOf(members: readonly Member[]): Set<Process> {
  return new Set(members.map(({ process }) => process));
}

function intersectionSize<T>(a: ReadonlySet<T>, b: ReadonlySet<T>): number {
  return a.intersection(b).size;
}

/** The largest value minus the smallest. */
function spread(values: readonly number[]): number | null {
  if (values.length === 0) return null;
  return values.reduce((a, b) => Math.max(a, b)) - values.reduce((a, b) => Math.min(a, b));
}

function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0);
}

function mean(values: readonly number[]): number | null {
  return fraction(sum(values), values.length);
}

function fraction(part: number, total: number): number | null {
  return total > 0 ? part / total : null;
}
