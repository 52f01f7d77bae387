/** Finds the members that keep their state and tasks, but may no longer run. */

import type { GroupView } from '../../../../actors/group-coordinator.ts';
import { sessionKey } from '../../../../actors/shard/shard-timers.ts';
import { hasTemporarilyLeft } from '../../../../machines/membership/static-member.ts';
import { isClosedByClient } from '../../../../machines/model/presence.ts';
import { mapInSteps, type Work } from '../../../lib/time-slicer.ts';
import { type AdminDependencies, type InspectedShard, shardFor } from '../../dependencies.ts';
import { silenceThresholdMs } from '../diagnosis/member-findings.ts';
import type { MemberRow, MembersResponse } from '../types.ts';
import { membersView } from './members.ts';

type Dependencies = Pick<AdminDependencies, 'shards' | 'settings' | 'outage'>;

/**
 * Returns the timers that show how long a group's members have been silent. There are none during
 * an outage of the brokers and for one session timeout after it, when silence is no member's fault.
 */
export function silenceTimers(
  groupId: string,
  { shards, settings, outage }: Dependencies,
): InspectedShard['timers'] | undefined {
  const isExcused = (outage?.().endedMsAgo ?? Infinity) < settings.group(groupId).sessionTimeoutMs;
  return isExcused ? undefined : shardFor(groupId, shards).timers;
}

export function* membersWithAbsence(
  view: GroupView,
  dependencies: Dependencies,
): Work<MembersResponse> {
  const response = yield* membersView(view.group, view.transient);
  const absent = yield* absentMembers(view, dependencies);
  const members = yield* mapInSteps(response.members, (row): MemberRow => {
    if (!absent.has(row.memberId)) return row;
    const isClosed = isClosedByClient(view.transient.members.get(row.memberId));
    return { ...row, absence: isClosed ? 'disconnected' : 'silent' };
  });
  return { ...response, members };
}

/** Returns the time since the last heartbeat of each disconnected or silent member, by member id. */
export function* absentMembers(
  { group, transient }: GroupView,
  dependencies: Dependencies,
): Work<Map<string, number>> {
  const { groupId } = group;
  const absent = new Map<string, number>();
  const timers = silenceTimers(groupId, dependencies);
  if (timers === undefined) return absent;
  const thresholdMs = silenceThresholdMs({
    settings: dependencies.settings.group(groupId),
    transient,
  });
  for (const member of group.members.values()) {
    const { memberId } = member;
    const silentMs = timers.elapsedMs(sessionKey(groupId, memberId)) ?? 0;
    const isAbsent = silentMs > thresholdMs || isClosedByClient(transient.members.get(memberId));
    if (isAbsent && !hasTemporarilyLeft(member)) absent.set(memberId, silentMs);
    yield;
  }
  return absent;
}
