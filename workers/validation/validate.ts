import { ALGORITHMS, at, type InputAndResult, isSet, type Workspace } from '../buffer/layout.ts';
import { countTasks } from '../buffer/task-order.ts';
import { describeViolation } from './describe-violation.ts';

/**
 * Checks a result against the hard invariants, from the lists that will be handed out, before anyone uses it. Trusts
 * nothing that the assignor computed; uses the scratch of the buffer.
 *
 * @param options.promisesQuotas whether H7 is asked for; sticky alone promises it.
 * @returns the first breach found, in words, beginning with the rule's id; undefined if the result is sound.
 *
 * Source: assignors 2 (H1 to H7), 2.1; coordination ASG-11. H8 is a matter of two runs.
 */
export function findViolation(
  workspace: Workspace,
  { promisesQuotas = ALGORITHMS[workspace.stats.algorithm] === 'sticky' } = {},
): string | undefined {
  if (workspace.stats.stale > 0) return describeViolation(workspace, promisesQuotas);
  if (isValid(workspace) && (!promisesQuotas || isWithinQuotas(workspace))) return undefined;
  return (
    describeViolation(workspace, promisesQuotas) ?? 'H2: lists of the result differ from its places'
  );
}

/** H1 to H5. */
function isValid(workspace: Workspace): boolean {
  const { size, subtopologyStart, stateful, standbyStart, standbyCursor } = workspace;
  const standbys = countTasks(workspace, 'stateful') * size.slots;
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
  // Each list ends where the next one begins.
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
 * H1, H2. Lists have room for all tasks and no more. Each is ascending, so no task is twice in one; and each of its tasks
 * names its member as owner, so none is in two.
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
 * H2 to H5. Task by task everyone who has a standby finds it next in its list, which `standbyCursor` says: so every place is a
 * member, and no list has anything else. And the processes of a task are different.
 */
function areStandbysValid(
  { size, active, standby, standbyTask, procOf, standbyCursor }: Workspace,
  from: number,
  to: number,
): boolean {
  const { slots: standbysPerTask } = size;
  for (let task = from; task < to; task++) {
    const owner = procOf[active[task] as number] as number;
    const first = task * standbysPerTask;
    for (let slot = first; slot < first + standbysPerTask; slot++) {
      const member = standby[slot] as number;
      const index = standbyCursor[member] as number;
      if (standbyTask[index] !== task) return false;
      standbyCursor[member] = index + 1;
      const process = procOf[member] as number;
      if (process === owner) return false;
      for (let other = first; other < slot; other++) {
        if (procOf[standby[other] as number] === process) return false;
      }
    }
  }
  return true;
}

/** H7. */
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
