import { sessionKey } from '../../../../actors/shard/shard-timers.ts';
import { isMigrating } from '../../../../machines/membership/migration-phase.ts';
import type { Context } from './finding.ts';

export type TakeoverOutlook = {
  readonly remainingMs: number;
  /** Why the process stays beyond the timeout, as a clause that follows "because". */
  readonly obstacle: string | undefined;
};

/** Returns what the takeover timeout means for a process that seems dead, or undefined if the group has none. */
export function takeoverOutlook(
  processId: string,
  { group, transient, timers, settings }: Context,
): TakeoverOutlook | undefined {
  const { takeoverTimeoutMs, heartbeatIntervalMs } = settings;
  if (takeoverTimeoutMs === 0) return undefined;
  const silencesMs = (group.processMembers.get(processId) ?? []).map(
    (memberId) => timers.elapsedMs(sessionKey(group.groupId, memberId)) ?? 0,
  );
  const silenceMs = Math.min(...silencesMs);
  const remainingMs = Math.max(0, takeoverTimeoutMs - silenceMs);
  if (isMigrating(group)) return { remainingMs, obstacle: 'the group is migrating' };
  const watch = transient.silenceWatch;
  if (watch === undefined) {
    const isUpdating = group.membersByTopologyEpoch.size > 1;
    const obstacle = isUpdating
      ? 'the topology is being updated'
      : 'no heartbeat has been accepted since the group was loaded or its topics became ready';
    return { remainingMs, obstacle };
  }
  // The threads of a dead process fall silent within one interval of each other.
  const isPartial = Math.max(...silencesMs) - silenceMs > 1.5 * heartbeatIntervalMs;
  const obstacle =
    watch.obstacles.get(processId)?.text ??
    (isPartial ? 'another thread of its process has been heard' : undefined);
  return { remainingMs, obstacle };
}
