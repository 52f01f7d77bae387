/**
 * Detects a *false removal*, which is the removal of a live process for its silence, and doubles the
 * takeover timeout of that process. A process that keeps pausing is thus removed only a few times. It is
 * still taken over if it then fails for good, as a process with a full heap or on a failing host often does.
 *
 * A Java thread keeps its member id for as long as it runs. A join with an id that was removed for
 * silence therefore shows that the removal was false. The doubled timeout expires ten minutes after the
 * process rejoined or was last overdue, or when the group's timeout is raised above the one that the
 * process exceeded. A restarted process has new member ids, so it has the group's timeout.
 *
 * For example, a process with `retry.backoff.ms=5000` sends a heartbeat only every 5 s. With a timeout
 * of 4 s, it is removed and rejoins. It is overdue every 5 s from then on, so its timeout stays at 8 s.
 */

import type { Member } from '../model/member.ts';
import { isWithin } from '../model/timing.ts';
import type { DecisionBuilder } from '../state/decision-builder.ts';
import { groupTimeoutOf } from '../state/takeover-timeout.ts';
import type { ProcessSilence, SilenceView } from './process-silence.ts';

export const DOUBLING_EXPIRY_MS = 600_000;
/** A group remembers the ids of removed members up to a limit: its size plus this number. */
const SPARE_IDS = 16;
/**
 * A longer member id is not remembered, to bound the memory used. The member id of a Java client
 * has 22 characters.
 */
const ID_LENGTH_MAX = 128;

/**
 * Remembers the members of the processes that are about to be removed for silence. To stay within the
 * limit, it forgets the oldest ids that are no longer in the group.
 */
export function rememberRemovals(
  builder: DecisionBuilder,
  processes: readonly ProcessSilence[],
): void {
  const { group, transient } = builder;
  const added = processes.flatMap(({ members, timeoutMs }) =>
    members.map(({ memberId }) => ({ memberId, timeoutMs })),
  );
  const removals = new Map(transient.silentRemovals);
  const absentIds = [...removals.keys()].filter((memberId) => !group.members.has(memberId));
  const keptCount = group.members.size + SPARE_IDS - added.length;
  for (const memberId of absentIds.slice(0, -keptCount)) removals.delete(memberId);
  for (const { memberId, timeoutMs } of added) {
    removals.delete(memberId);
    if (memberId.length <= ID_LENGTH_MAX)
      removals.set(memberId, { timeoutMs, overdueAtMs: undefined });
  }
  builder.updateTransient({ silentRemovals: removals });
}

/** Doubles the process's timeout if this is the member's first join since a removal for silence. */
export function recognizeFalseRemoval(builder: DecisionBuilder, member: Member): void {
  const removal = builder.transient.silentRemovals?.get(member.memberId);
  if (removal === undefined || removal.overdueAtMs !== undefined) return;
  restartExpiry(builder, [member]);
  const timeoutMs = doubledTimeoutOf(builder, member.memberId);
  if (timeoutMs !== undefined)
    builder.explain(
      `${member.memberId} returned after its removal for silence, so its process has a takeover timeout of ${timeoutMs} ms`,
    );
}

/** Postpones the expiry of the doubled timeouts that the members of overdue processes have. */
export function keepDoubledTimeouts(builder: DecisionBuilder, overdue: readonly Member[]): void {
  const members = overdue.filter(
    ({ memberId }) => doubledTimeoutOf(builder, memberId) !== undefined,
  );
  if (members.length > 0) restartExpiry(builder, members);
}

/** Returns the takeover timeout of the process with these members. */
export function takeoverTimeoutOf(view: SilenceView, members: readonly Member[]): number {
  return members.reduce(
    (longestMs, { memberId }) => Math.max(longestMs, doubledTimeoutOf(view, memberId) ?? 0),
    groupTimeoutOf(view.group, view.context.settings),
  );
}

/** Returns the timeout that the member's false removal gives its process, while that timeout applies. */
export function doubledTimeoutOf(
  { group, transient, context: { settings, nowMs } }: SilenceView,
  memberId: string,
): number | undefined {
  const removal = transient.silentRemovals?.get(memberId);
  const groupTimeoutMs = groupTimeoutOf(group, settings);
  const applies =
    removal !== undefined &&
    groupTimeoutMs > 0 &&
    groupTimeoutMs <= removal.timeoutMs &&
    isWithin(DOUBLING_EXPIRY_MS, removal.overdueAtMs, nowMs);
  return applies ? Math.min(2 * removal.timeoutMs, settings.sessionTimeoutMs) : undefined;
}

function restartExpiry(builder: DecisionBuilder, members: readonly Member[]): void {
  const removals = new Map(builder.transient.silentRemovals);
  for (const { memberId } of members) {
    const removal = removals.get(memberId);
    if (removal !== undefined)
      removals.set(memberId, { ...removal, overdueAtMs: builder.context.nowMs });
  }
  builder.updateTransient({ silentRemovals: removals });
}
