import { ALGORITHMS, at, type InputAndResult, isSet, type Workspace } from '../buffer/layout.ts';
import { countTasks } from '../buffer/task-order.ts';
import { describeViolation } from './describe-violation.ts';

/**
 * Validates a result against the invariants H1 to H7 of docs/reference/assignors.md. It checks the task lists
 * that members will receive and relies on none of the assignor's counters. A fast pass decides
 * validity, and {@link describeViolation} produces the message.
 *
 * @param options.promisesQuotas Whether to check the quotas (H7), which only `sticky` guarantees.
 * @returns A description of the first violation, or undefined if the result is valid.
 */
export function findViolation(
  workspace: Workspace,
  { promisesQuotas = ALGORITHMS[workspace.stats.algorithm] === 'sticky' } = {},
): string | undefined {
  if (workspace.stats.staleMembers > 0) return describeViolation(workspace, promisesQuotas);
  if (isValid(workspace) && (!promisesQuotas || isWithinQuotas(workspace))) return undefined;
  return (
    describeViolation(workspace, promisesQuotas) ??
    'H2: the per-member task lists do not match the per-task assignment'
  );
}

/** Checks everything except the quotas, assuming that no member is stale. */
function isValid(workspace: Workspace): boolean {
  const { size, subtopologyStart, stateful, standbyStart, standbyCursor } = workspace;
  const standbys = countTasks(workspace, 'stateful') * size.standbysPerTask;
  if (
    !areOffsetsValid(workspace.activeStart, size.tasks) ||
    !areOffsetsValid(standbyStart, standbys)
  )
    return false;
  if (!areActivesValid(workspace)) return false;
  if (standbys === 0) return true;
  standbyCursor.set(standbyStart.subarray(0, size.members));
  for (let s = 0; s < size.subtopologies; s++) {
    if (
      isSet(stateful, s) &&
      !areStandbysValid(workspace, at(subtopologyStart, s), at(subtopologyStart, s + 1))
    )
      return false;
  }
  // Every member's list must have been consumed exactly.
  for (let m = 0; m < size.members; m++) if (standbyCursor[m] !== standbyStart[m + 1]) return false;
  return true;
}

function areOffsetsValid(start: Int32Array, total: number): boolean {
  if (start[0] !== 0 || start[start.length - 1] !== total) return false;
  for (let m = 1; m < start.length; m++) {
    if ((start[m] as number) < (start[m - 1] as number)) return false;
  }
  return true;
}

/**
 * Checks that every task is active exactly once. The lists have one entry per task in total.
 * Strictly ascending order rules out duplicates within a list, and agreement with `active` rules
 * out duplicates across lists.
 */
function areActivesValid({ size, active, activeStart, activeTask }: InputAndResult): boolean {
  let from = 0;
  for (let m = 0; m < size.members; m++) {
    const to = activeStart[m + 1] as number;
    let last = -1;
    for (let i = from; i < to; i++) {
      const task = activeTask[i] as number;
      if (task <= last || task >= size.tasks || active[task] !== m) return false;
      last = task;
    }
    from = to;
  }
  return true;
}

/**
 * Checks the standbys of the tasks in [from, to). Each slot must name a member whose list has that
 * task at its cursor, and all replicas of a task must be on different processes.
 */
function areStandbysValid(
  { size, active, standby, standbyTask, processOf, standbyCursor }: Workspace,
  from: number,
  to: number,
): boolean {
  const { standbysPerTask } = size;
  for (let task = from; task < to; task++) {
    const owner = processOf[active[task] as number] as number;
    const first = task * standbysPerTask;
    for (let slot = first; slot < first + standbysPerTask; slot++) {
      const member = standby[slot] as number;
      const index = standbyCursor[member] as number;
      if (standbyTask[index] !== task) return false;
      standbyCursor[member] = index + 1;
      const process = processOf[member] as number;
      if (process === owner) return false;
      for (let other = first; other < slot; other++) {
        if (processOf[standby[other] as number] === process) return false;
      }
    }
  }
  return true;
}

/** Checks that no member exceeds its share of active tasks or of stateful active tasks. */
function isWithinQuotas(workspace: Workspace): boolean {
  const { size, subtopologyStart, stateful, active, activeStart, statefulActiveCount } = workspace;
  const { members } = size;
  const maxActives = Math.ceil(size.tasks / members);
  const maxStateful = Math.ceil(countTasks(workspace, 'stateful') / members);
  statefulActiveCount.fill(0);
  for (let s = 0; s < size.subtopologies; s++) {
    if (!isSet(stateful, s)) continue;
    const to = at(subtopologyStart, s + 1);
    for (let task = at(subtopologyStart, s); task < to; task++) {
      const owner = active[task] as number;
      statefulActiveCount[owner] = (statefulActiveCount[owner] as number) + 1;
    }
  }
  for (let m = 0; m < members; m++) {
    if (at(activeStart, m + 1) - at(activeStart, m) > maxActives) return false;
    if (at(statefulActiveCount, m) > maxStateful) return false;
  }
  return true;
}
