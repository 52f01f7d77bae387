/** Finds the members that keep their state and tasks, but may no longer run. */

import type { GroupView } from '../../../../actors/group-coordinator.ts';
import { sessionKey } from '../../../../actors/shard/shard-timers.ts';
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
  { group, transient }: GroupView,
  dependencies: Dependencies,
): Work<MembersResponse> {
  const { groupId } = group;
  const response = yield* membersView(group, transient);
  const timers = silenceTimers(groupId, dependencies);
  if (timers === undefined) return response;
  const thresholdMs = silenceThresholdMs({
    settings: dependencies.settings.group(groupId),
    transient,
  });
  const members = yield* mapInSteps(response.members, (row): MemberRow => {
    if (row.state === 'away') return row;
    if (isClosedByClient(transient.members.get(row.memberId)))
      return { ...row, absence: 'disconnected' };
    const silentMs = timers.elapsedMs(sessionKey(groupId, row.memberId)) ?? 0;
    return silentMs > thresholdMs ? { ...row, absence: 'silent' } : row;
  });
  return { ...response, members };
}

/** Returns the time since the last heartbeat of each absent member, by member id. */
export function* absentMembers(
  view: GroupView,
  dependencies: Dependencies,
): Work<Map<string, number>> {
  const { groupId } = view.group;
  const { timers } = shardFor(groupId, dependencies.shards);
  const { members } = yield* membersWithAbsence(view, dependencies);
  return new Map(
    members
      .filter(({ absence }) => absence !== undefined)
      .map(({ memberId }) => [memberId, timers.elapsedMs(sessionKey(groupId, memberId)) ?? 0]),
  );
}
