/** Ends drains without a request: on a restart, on expiry, for an unmovable store, and when a loaded mark is outdated. */

import {
  admitThread,
  deleteMark,
  forgetDepartures,
  vouchForThreads,
} from '../membership/drain-succession.ts';
import { isFrozen } from '../membership/migration-phase.ts';
import { hasTemporarilyLeft } from '../membership/static-member.ts';
import { emptyGroupEntry } from '../model/empty.ts';
import type { Group, GroupEntry } from '../model/group.ts';
import { byCodeUnits } from '../model/ids.ts';
import type { Member } from '../model/member.ts';
import { sameTasksByRole } from '../model/task-list.ts';
import { NO_TASKS_BY_ROLE } from '../model/tasks.ts';
import type { DecisionContext, GroupDecision } from '../state/decision.ts';
import { DecisionBuilder } from '../state/decision-builder.ts';
import { drainingProcesses, markedProcesses } from '../state/draining.ts';
import { bumpGroupEpoch } from '../state/group-epoch.ts';
import { hasUnmovableStore } from '../state/reported-stores.ts';

/**
 * Updates the marks for a member's heartbeat, after its metadata has been written.
 *
 * @param stored The member as it was before this heartbeat.
 * @returns The reason to bump the group epoch, if there is one.
 */
export function updateDrainMarks(
  builder: DecisionBuilder,
  stored: Member,
  isNew: boolean,
): string | undefined {
  const { group, original, context } = builder;
  const markCount = original?.group?.drainMarks.size ?? 0;
  if (markCount + group.drainDepartures.size === 0) return undefined;
  if (markCount > 0 && hasUnmovableStore(group, context.settings)) {
    unmarkProcesses(builder, markedProcesses(group));
    return 'A drain ended because a store cannot be moved';
  }
  const { memberId } = stored;
  const member = builder.member(memberId);
  const { processId } = member;
  if (isNew) admitThread(builder, member);
  const mark = group.drainMarks.get(memberId);
  // A departure is over once its process has outlived it, or its member id is in use again.
  forgetDepartures(
    builder,
    (gone) => gone.memberId === memberId || (mark !== undefined && gone.processId === processId),
  );
  if (isNew) return undefined;
  if (mark !== undefined && (hasTemporarilyLeft(stored) || stored.processId !== processId))
    deleteMark(builder, memberId);
  // This also covers the mark of a member that the sender has replaced.
  if (builder.group.drainMarks.size < markCount) {
    return markedProcesses(builder.group).has(processId)
      ? `${memberId} has returned to a draining process`
      : `${memberId} is no longer draining after its restart`;
  }
  if (mark !== undefined && context.nowMs >= mark.expiresAtMs) {
    unmarkProcesses(builder, new Set([processId]));
    return `The drain of process ${processId} expired`;
  }
  if (mark !== undefined) vouchForThreads(builder, member);
  // The return of a static member can put marks back into effect, but does not bump the epoch.
  return drainingProcesses(group, context.behaviour).has(processId) && isTargeted(group, memberId)
    ? `The drain of process ${processId} resumed`
    : undefined;
}

/**
 * Removes the outdated marks of a loaded group. A release without drains skips the marks, so it
 * leaves them behind when it deletes a member, and it may assign tasks to a marked process again.
 *
 * @param orphanIds The ids of the absent members for which the log has a mark.
 */
export function decideLoadedMarks(
  entry: GroupEntry | undefined,
  { groupId, orphanIds }: { readonly groupId: string; readonly orphanIds: readonly string[] },
  context: DecisionContext,
): GroupDecision<undefined> {
  const builder = new DecisionBuilder(entry ?? emptyGroupEntry(groupId), context);
  for (const memberId of orphanIds)
    builder.write({ type: 'drainMark', groupId, memberId, value: null });
  const group = entry?.group;
  if (group !== undefined && group.members.size > 0 && !isFrozen(group)) {
    const ended = context.behaviour.drains
      ? overruledProcesses(group, context)
      : markedProcesses(group);
    unmarkProcesses(builder, ended);
    const reason = context.behaviour.drains
      ? 'A drain was interrupted by a coordinator without drains'
      : 'A drain ended because drain.enable is false';
    // An orphan's successor may have inherited its empty target.
    if (ended.size > 0 || orphanIds.length > 0) bumpGroupEpoch(builder, [reason]);
  }
  return builder.build({ kind: 'response', value: undefined });
}

/** Deletes all marks of the processes. The caller must bump the group epoch. */
export function unmarkProcesses(builder: DecisionBuilder, processIds: ReadonlySet<string>): void {
  for (const memberId of [...builder.group.drainMarks.keys()].sort(byCodeUnits)) {
    if (processIds.has(builder.member(memberId).processId)) deleteMark(builder, memberId);
  }
  forgetDepartures(builder, ({ processId }) => processIds.has(processId));
}

/** Returns the draining processes that have tasks in the target. */
function overruledProcesses(group: Group, { behaviour }: DecisionContext): ReadonlySet<string> {
  const draining = drainingProcesses(group, behaviour);
  const processIds = new Set<string>();
  for (const { memberId, processId } of group.members.values()) {
    if (draining.has(processId) && isTargeted(group, memberId)) processIds.add(processId);
  }
  return processIds;
}

/** Whether the target is up to date and gives the member a task. */
function isTargeted({ assignmentEpoch, groupEpoch, targets }: Group, memberId: string): boolean {
  const target = targets.get(memberId) ?? NO_TASKS_BY_ROLE;
  return assignmentEpoch >= groupEpoch && !sameTasksByRole(target, NO_TASKS_BY_ROLE);
}
