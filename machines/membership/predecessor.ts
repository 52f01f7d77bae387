/**
 * A classic client does not leave when it closes. If its process restarts with the streams protocol,
 * its old members are removed, so that their tasks do not stand still until their sessions expire.
 */

import type { Group } from '../model/group.ts';
import type { Member } from '../model/member.ts';
import type { DecisionBuilder } from '../state/decision-builder.ts';
import { deleteMember } from './remove-member.ts';

/** Returns the disconnected classic members that have the process id of a streams member. */
export function findPredecessors(
  { members }: Group,
  successor: Member,
  disconnectedMemberIds: readonly string[],
): Member[] {
  if (successor.classic !== undefined) return [];
  return disconnectedMemberIds.flatMap((memberId) => {
    const member = members.get(memberId);
    if (member?.classic === undefined || member.processId !== successor.processId) return [];
    // A static member is replaced by its own successor, which keeps its tasks.
    return member.instanceId !== null && successor.instanceId !== null ? [] : [member];
  });
}

/**
 * Removes a predecessor in the decision that has just added its successor. A rejected join therefore
 * removes no member, and the group is never empty.
 *
 * Only one is removed. Otherwise the first thread of a process would start an assignment that gives
 * the tasks of its other threads, which are about to join, to other processes.
 *
 * @returns The reasons to bump the group epoch.
 */
export function removePredecessor(
  builder: DecisionBuilder,
  successor: Member,
  disconnectedMemberIds: readonly string[] = [],
): string[] {
  const [predecessor] = findPredecessors(builder.group, successor, disconnectedMemberIds);
  if (predecessor === undefined) return [];
  deleteMember(builder, predecessor.memberId);
  return [`it replaces classic member ${predecessor.memberId} of the same process`];
}
