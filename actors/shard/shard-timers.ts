/** The keys of a shard's timers, and how the timers are rebuilt after a load or a rollback. */

import { decideLoaded } from '../../machines/heartbeat/loaded.ts';
import type { GroupEntry } from '../../machines/model/group.ts';
import type { Reachability } from '../../machines/model/reachability.ts';
import type { DecisionContext } from '../../machines/state/decision.ts';
import type { ShardOptions } from '../environment.ts';
import type { Stalls } from '../runtime/stalls.ts';
import type { FiredTimer, Timers } from '../runtime/timers.ts';
import type { GroupEntries } from './messages.ts';
import type { TimerPurpose } from './timer-purpose.ts';

/** A Java client whose request has timed out backs off, finds its coordinator and reconnects in this time. */
const RECONNECT_MS = 3_000;
/** Without this limit, a coordinator that stalls constantly would never remove a dead member. */
const STALL_DEFERRALS_MAX = 3;
/** How often an expired timer checks whether the cluster is reachable. */
const OUTAGE_CHECK_MS = 1_000;

/** The key of a session timer also serves as its payload. */
export function sessionKey(
  groupId: string,
  memberId: string,
): Extract<TimerPurpose, { type: 'session' }> {
  return { type: 'session', groupId, memberId };
}

// The first letter of the other keys identifies the kind of timer. This key includes the length of
// the group id, so that the ids ("ab", "c") and ("a", "bc") produce different keys.
export function rebalanceKey(groupId: string, memberId: string): string {
  return `r${groupId.length}:${groupId}${memberId}`;
}

export function predecessorKey(groupId: string, memberId: string): string {
  return `p${groupId.length}:${groupId}${memberId}`;
}

export function suspectCheckKey(groupId: string): string {
  return `c${groupId}`;
}

export function silenceCheckKey(groupId: string): string {
  return `t${groupId}`;
}

export function initialDelayKey(groupId: string): string {
  return `d${groupId}`;
}

export function deferralKey(groupId: string): string {
  return `w${groupId}`;
}

/** Starts the session and rebalance timers of all members of a newly loaded shard. */
export function armLoadedTimers(
  entries: GroupEntries,
  timers: Timers<TimerPurpose>,
  context: (groupId: string) => DecisionContext,
): void {
  for (const entry of entries.values()) armGroup(entry, timers, context(entry.groupId));
}

/**
 * Updates a group's timers after a rollback. Members whose join was undone lose their timers, and
 * members whose removal was undone get a full timeout, as after a load.
 */
export function restoreTimers(
  groupId: string,
  entry: GroupEntry | undefined,
  discarded: GroupEntry | undefined,
  timers: Timers<TimerPurpose>,
  context: DecisionContext,
): void {
  for (const memberId of discarded?.group?.members.keys() ?? []) {
    if (entry?.group?.members.has(memberId)) continue;
    timers.cancel(sessionKey(groupId, memberId));
    timers.cancel(rebalanceKey(groupId, memberId));
  }
  if (entry === undefined || !entry.transient.inInitialDelay)
    timers.cancel(initialDelayKey(groupId));
  else if (!timers.has(initialDelayKey(groupId))) {
    timers.arm(initialDelayKey(groupId), context.settings.initialRebalanceDelayMs, {
      type: 'initialDelay',
      groupId,
    });
  }
  if (entry !== undefined) armGroup(entry, timers, context);
}

/**
 * Starts missing session timers and restarts the rebalance timers that the group needs. A leftover
 * rebalance timer is harmless, because its member epoch is checked when it fires.
 */
function armGroup(entry: GroupEntry, timers: Timers<TimerPurpose>, context: DecisionContext): void {
  const { groupId } = entry;
  for (const effect of decideLoaded(entry, context)) {
    if (effect.type === 'armSession') {
      const key = sessionKey(groupId, effect.memberId);
      if (timers.has(key)) continue;
      timers.arm(key, effect.delayMs, key);
    } else if (effect.type === 'armRebalance') {
      const { memberId, memberEpoch } = effect;
      const purpose = { type: 'rebalance', groupId, memberId, memberEpoch } as const;
      timers.arm(rebalanceKey(groupId, memberId), effect.delayMs, purpose);
    }
  }
}

/** Reads the members' silences from their session timers. */
export function reachabilityOf(
  groupId: string,
  timers: Timers<TimerPurpose>,
  { reachability }: Pick<ShardOptions, 'reachability'>,
): Reachability {
  return {
    silenceMs: (memberId) => timers.elapsedMs(sessionKey(groupId, memberId)) ?? 0,
    msSinceAnyBrokerDown: reachability?.msSinceAnyBrokerDown() ?? Number.POSITIVE_INFINITY,
    msSinceAllBrokersDown: reachability?.msSinceAllBrokersDown() ?? Number.POSITIVE_INFINITY,
    clusterReachedForMs: reachability?.clusterReachedForMs() ?? Number.POSITIVE_INFINITY,
    findDisturbance: (periodMs) => reachability?.findDisturbance(groupId, periodMs),
  };
}

/**
 * Defers an expired timer that would remove a member, if a pause of the process or a slow write may
 * have kept the member from being heard. Returns whether it did.
 */
export function deferAfterStall(
  fired: FiredTimer<TimerPurpose>,
  timers: Timers<TimerPurpose>,
  writes: Pick<Stalls, 'remainingGraceMs'>,
  { pauses, settings }: Pick<ShardOptions, 'pauses' | 'settings'>,
): boolean {
  const { payload } = fired;
  if (!('memberId' in payload)) return false;
  const maxMs = Math.max(settings.group(payload.groupId).heartbeatIntervalMs, RECONNECT_MS);
  const graceMs = Math.max(writes.remainingGraceMs(maxMs), pauses?.remainingGraceMs(maxMs) ?? 0);
  return graceMs > 0 && timers.defer(fired, graceMs, { cause: 'stall', max: STALL_DEFERRALS_MAX });
}

/**
 * Defers a member's expired timer if the cluster was unreachable during the last session timeout.
 * Without a broker, a client cannot authenticate, and may not look up its coordinator. Returns
 * whether it did.
 *
 * Only the checks that find the cluster reachable count towards the limit. A dead member is therefore
 * removed after a session timeout of service, however often the cluster fails meanwhile.
 */
export function deferAfterOutage(
  fired: FiredTimer<TimerPurpose>,
  timers: Timers<TimerPurpose>,
  { reachability, settings }: Pick<ShardOptions, 'reachability' | 'settings'>,
): boolean {
  const { payload } = fired;
  if (reachability === undefined || (payload.type !== 'session' && payload.type !== 'rebalance'))
    return false;
  const reachableMs = reachability.msSinceAllBrokersDown();
  if (reachableMs === 0) return timers.defer(fired, OUTAGE_CHECK_MS);
  const { sessionTimeoutMs } = settings.group(payload.groupId);
  const delayMs = Math.min(sessionTimeoutMs - reachableMs, OUTAGE_CHECK_MS);
  const limit = { cause: 'outage', max: sessionTimeoutMs / OUTAGE_CHECK_MS };
  return delayMs > 0 && timers.defer(fired, delayMs, limit);
}
