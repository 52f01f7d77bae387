import type { GroupResult } from '../model/assignment.ts';
import type { TargetChange } from '../model/assignment-analysis.ts';
import { EncodedTargets, EncodedTasks } from '../model/encoded-tasks.ts';
import type { Group } from '../model/group.ts';
import { byCodeUnits } from '../model/ids.ts';
import { sameTasksByRole } from '../model/task-list.ts';
import { NO_TASKS_BY_ROLE, type TasksByRole } from '../model/tasks.ts';
import { foldTargets } from '../state/apply.ts';
import type { NewTarget, PreparedTarget } from '../state/new-target.ts';
import type { TargetsOfGroup } from '../state/off-target.ts';
import type { MadeTarget } from '../state/records.ts';

const MEMBERS_AT_ONCE = 200;

/**
 * Converts an assignor result into target records ahead of the decision that installs it. Yields
 * periodically, so that a large group does not block the event loop.
 */
export function* prepareTarget(
  group: Group,
  { memberIds, installed, targets: found }: GroupResult,
): Generator<void, PreparedTarget> {
  const changes: TargetChange[] = [];
  for (let at = 0; at < memberIds.length; at++) {
    const before = installed[at];
    const isSame = before && found instanceof EncodedTargets && found.isSame(at, before);
    if (!isSame) {
      noteChange(changes, memberIds[at] as string, before, found.at(at) ?? NO_TASKS_BY_ROLE);
    }
    if (at % MEMBERS_AT_ONCE === MEMBERS_AT_ONCE - 1) yield;
  }
  letGo(changes, memberIds.length);
  changes.sort(byMember);
  const records: MadeTarget[] = [];
  let made: TargetsOfGroup = group;
  for (let from = 0; from < changes.length; from += MEMBERS_AT_ONCE) {
    if (from > 0) yield;
    const part = recordsOf(group.groupId, changes.slice(from, from + MEMBERS_AT_ONCE));
    made = foldTargets({ ...made, members: group.members }, part);
    records.push(...part);
  }
  return { group, changes, records, made };
}

/** Builds the records and the resulting target state for a list of changes. */
export function newTarget(group: Group, changes: readonly TargetChange[]): NewTarget {
  const records = recordsOf(group.groupId, changes);
  return { changes, records, made: foldTargets(group, records) };
}

/** Appends a change unless the member already has that target. */
export function noteChange(
  changes: TargetChange[],
  memberId: string,
  before: TasksByRole | undefined,
  after: TasksByRole,
): void {
  if (before !== undefined && sameTasksByRole(before, after)) return;
  changes.push({ memberId, before: before ?? NO_TASKS_BY_ROLE, after });
}

export function byMember(one: TargetChange, other: TargetChange): number {
  return byCodeUnits(one.memberId, other.memberId);
}

export function recordsOf(groupId: string, changes: readonly TargetChange[]): MadeTarget[] {
  return changes.map(({ memberId, after }) => ({
    type: 'targetMember',
    groupId,
    memberId,
    value: after,
  }));
}

/**
 * Encoded targets share the arrays of their run. If only some of them are installed, each takes its
 * own copy, so that it does not keep the whole result in memory.
 */
function letGo(changes: readonly TargetChange[], memberCount: number): void {
  if (changes.length >= memberCount) return;
  for (const { after } of changes) if (after instanceof EncodedTasks) after.letGo();
}
