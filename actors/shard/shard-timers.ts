import { decideLoaded } from '../../machines/heartbeat/loaded.ts';
import type { GroupEntry } from '../../machines/model/group.ts';
import type { DecisionContext } from '../../machines/state/decision.ts';
import type { Timers } from '../runtime/timers.ts';
import type { TimerPurpose } from './timer-purpose.ts';
import type { GroupEntries } from './messages.ts';

// The length in front keeps a group's id and a member's from running into those of others.
export function sessionKey(groupId: string, memberId: string): string {
  return `s${groupId.length}:${groupId}${memberId}`;
}

export function rebalanceKey(groupId: string, memberId: string): string {
  return `r${groupId.length}:${groupId}${memberId}`;
}

export function initialDelayKey(groupId: string): string {
  return `d${groupId}`;
}

export function deferralKey(groupId: string): string {
  return `w${groupId}`;
}

/** Starts the timers of a shard that was just loaded (LOAD-1). */
export function armLoadedTimers(
  entries: GroupEntries,
  timers: Timers<TimerPurpose>,
  context: (groupId: string) => DecisionContext,
): void {
  for (const entry of entries.values()) armGroup(entry, timers, context(entry.groupId));
}

/**
 * Brings a group's timers in step after its last changes were taken back: members that are no more lose theirs, members
 * that are there again get a whole period, as after a load.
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

/** Arms what has to run and does not. A rebalance timer that runs for another epoch is harmless (section 10). */
function armGroup(entry: GroupEntry, timers: Timers<TimerPurpose>, context: DecisionContext): void {
  const { groupId } = entry;
  for (const effect of decideLoaded(entry, context)) {
    if (effect.type === 'armSession') {
      const key = sessionKey(groupId, effect.memberId);
      if (timers.has(key)) continue;
      timers.arm(key, effect.delayMs, { type: 'session', groupId, memberId: effect.memberId });
    } else if (effect.type === 'armRebalance') {
      const { memberId, memberEpoch } = effect;
      const purpose = { type: 'rebalance', groupId, memberId, memberEpoch } as const;
      timers.arm(rebalanceKey(groupId, memberId), effect.delayMs, purpose);
    }
  }
}
