/** Passes the membership changes of a streams group to its {@link InstanceFailures}. */

import type { GroupChange, SettingsPort, UnwordedEntry } from '../../actors/ports.ts';
import { hasTemporarilyLeft } from '../../machines/membership/static-member.ts';
import type { Group } from '../../machines/model/group.ts';
import { membersOfProcess } from '../../machines/state/process-members.ts';
import { sessionTimeoutOf } from '../../machines/state/session-timer.ts';
import type { InstanceFailures, Roster } from './instance-failures.ts';
import type { MemberNames } from './member-names.ts';

export function recordFailures(
  failures: InstanceFailures,
  { groupId, atMs, events = [] }: UnwordedEntry,
  { before, after, silencesMs }: GroupChange,
  settings: SettingsPort,
): void {
  if (after === undefined) return;
  for (const event of events) {
    if (event.type === 'memberJoined') failures.joined(event.member, atMs, rosterOf(after));
    if (event.type !== 'memberRemoved') continue;
    const { memberId } = event.member;
    const member = before?.members.get(memberId);
    if (member === undefined || hasTemporarilyLeft(member) || before?.drainMarks.has(memberId)) {
      failures.forget(memberId);
      continue;
    }
    const silentMs = silencesMs?.get(memberId) ?? sessionTimeoutOf(member, settings.group(groupId));
    failures.removed(
      event.member,
      event.reason,
      { atMs, seenAtMs: atMs - silentMs },
      rosterOf(after),
    );
  }
}

/** A static member is not removed when it leaves, so neither its leave nor its own return has an event. */
export function recordStaticLeave(
  failures: InstanceFailures,
  { memberId, atMs }: UnwordedEntry,
  { before, after }: GroupChange,
  names: MemberNames,
): void {
  if (memberId === null || after === undefined || after.staticMembers.size === 0) return;
  const [previous, member] = [before?.members.get(memberId), after.members.get(memberId)];
  if (!previous || !member || hasTemporarilyLeft(previous) === hasTemporarilyLeft(member)) return;
  const identity = names.identityOf(member);
  if (hasTemporarilyLeft(previous)) failures.joined(identity, atMs, rosterOf(after));
  else failures.removed(identity, 'left', { atMs, seenAtMs: atMs }, rosterOf(after));
}

function rosterOf(group: Group): Roster {
  return {
    members: () => [...group.members.values()].filter((member) => !hasTemporarilyLeft(member)),
    hasProcess: (processId) =>
      membersOfProcess(group, processId).some((member) => !hasTemporarilyLeft(member)),
  };
}
