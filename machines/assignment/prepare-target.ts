import type { GroupResult, RunProblem } from '../model/assignment.ts';
import type { TargetChange } from '../model/assignment-analysis.ts';
import { EncodedTargets, EncodedTasks } from '../model/encoded-tasks.ts';
import type { Group } from '../model/group.ts';
import { byCodeUnits } from '../model/ids.ts';
import { sameTasksByRole } from '../model/task-list.ts';
import { NO_TASKS_BY_ROLE, type TasksByRole } from '../model/tasks.ts';
import { foldTargets } from '../state/apply.ts';
import type { NewTarget, PreparedTarget } from '../state/new-target.ts';
import type { TargetState } from '../state/off-target.ts';
import type { TargetValueRecord } from '../state/records.ts';
import { keepOnProcesses } from './keep-on-processes.ts';
import { keepOnThreads } from './keep-on-threads.ts';

const MEMBERS_PER_CHUNK = 200;

/**
 * Converts an assignor result into target records ahead of the decision that installs it. Yields
 * periodically, so that a large group does not block the event loop. Members that the assignor's
 * input omitted are draining, and get an empty target.
 *
 * @param problem The assignor's input. Without it, the result is not corrected.
 */
export function* prepareTarget(
  group: Group,
  result: GroupResult,
  problem?: RunProblem,
): Generator<void, PreparedTarget> {
  const { memberIds, installed, targets } = result;
  const correct = problem?.keepsProcesses ? keepOnProcesses : keepOnThreads;
  const corrected = problem && (yield* correct(problem, result));
  const changes: TargetChange[] = [];
  for (let index = 0; index < memberIds.length; index++) {
    const before = installed[index];
    const isSame = before && targets instanceof EncodedTargets && targets.isSame(index, before);
    const memberId = memberIds[index] as string;
    const target =
      corrected?.get(memberId) ?? (isSame ? undefined : (targets.at(index) ?? NO_TASKS_BY_ROLE));
    if (target !== undefined) addChange(changes, memberId, before, target);
    if (index % MEMBERS_PER_CHUNK === MEMBERS_PER_CHUNK - 1) yield;
  }
  detachFromRun(changes, memberIds.length);
  if (memberIds.length < group.members.size) {
    const assignedIds = new Set(memberIds);
    for (const memberId of group.members.keys()) {
      if (assignedIds.has(memberId)) continue;
      addChange(changes, memberId, group.targets.get(memberId), NO_TASKS_BY_ROLE);
    }
  }
  changes.sort(byMember);
  const records: TargetValueRecord[] = [];
  let targetState: TargetState = group;
  for (let from = 0; from < changes.length; from += MEMBERS_PER_CHUNK) {
    if (from > 0) yield;
    const chunk = toTargetRecords(group.groupId, changes.slice(from, from + MEMBERS_PER_CHUNK));
    targetState = foldTargets({ ...targetState, members: group.members }, chunk);
    records.push(...chunk);
  }
  return { group, changes, records, targetState };
}

/** Builds the records and the resulting target state for a list of changes. */
export function newTarget(group: Group, changes: readonly TargetChange[]): NewTarget {
  const records = toTargetRecords(group.groupId, changes);
  return { changes, records, targetState: foldTargets(group, records) };
}

/** Appends a change unless the member already has that target. */
export function addChange(
  changes: TargetChange[],
  memberId: string,
  before: TasksByRole | undefined,
  after: TasksByRole,
): void {
  if (before !== undefined && sameTasksByRole(before, after)) return;
  changes.push({ memberId, before: before ?? NO_TASKS_BY_ROLE, after });
}

export function byMember(a: TargetChange, b: TargetChange): number {
  return byCodeUnits(a.memberId, b.memberId);
}

export function toTargetRecords(
  groupId: string,
  changes: readonly TargetChange[],
): TargetValueRecord[] {
  return changes.map(({ memberId, after }) => ({
    type: 'targetMember',
    groupId,
    memberId,
    value: after,
  }));
}

/**
 * The encoded targets of one assignor run are views of the same typed arrays. If only some targets
 * are installed, each gets its own copy, so that the full arrays can be garbage collected.
 */
function detachFromRun(changes: readonly TargetChange[], memberCount: number): void {
  if (changes.length >= memberCount) return;
  for (const { after } of changes) if (after instanceof EncodedTasks) after.detach();
}
