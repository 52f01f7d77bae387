/**
 * Detects a *false removal*, which is the removal of a live process for its silence, so that a process
 * that keeps falling silent is removed only once.
 *
 * A Java thread keeps its member id for as long as it runs. A join with an id that was removed for
 * silence therefore shows that the removal was false. The process is then *exempt*: the takeover
 * timeout does not apply to it. The exemption ends ten minutes after the process rejoined or was last
 * overdue, or when the timeout is raised. A restarted process keeps its process id but has new member
 * ids, so it is not exempt.
 *
 * For example, a process with `retry.backoff.ms=5000` sends a heartbeat only every 5 s. With a timeout
 * of 4 s, it is removed and rejoins. It is overdue every 5 s from then on, so it stays exempt.
 */

import type { Member } from '../model/member.ts';
import { isWithin } from '../model/timing.ts';
import type { DecisionBuilder } from '../state/decision-builder.ts';
import type { SilenceView } from './process-silence.ts';

export const EXEMPTION_MS = 600_000;
/** A group remembers the ids of removed members up to a limit: its size plus this number. */
const SPARE_IDS = 16;
/**
 * A longer member id is not remembered, to bound the memory used. The member id of a Java client
 * has 22 characters.
 */
const ID_LENGTH_MAX = 128;

/**
 * Remembers the members that are about to be removed for silence. To stay within the limit, it
 * forgets the oldest ids that are no longer in the group.
 */
export function rememberRemovals(builder: DecisionBuilder, memberIds: readonly string[]): void {
  const { group, transient, context } = builder;
  const removals = new Map(transient.silentRemovals);
  const absentIds = [...removals.keys()].filter((memberId) => !group.members.has(memberId));
  const keptCount = group.members.size + SPARE_IDS - memberIds.length;
  for (const memberId of absentIds.slice(0, -keptCount)) removals.delete(memberId);
  const removal = { timeoutMs: context.settings.takeoverTimeoutMs, overdueAtMs: undefined };
  for (const memberId of memberIds) {
    removals.delete(memberId);
    if (memberId.length <= ID_LENGTH_MAX) removals.set(memberId, removal);
  }
  builder.updateTransient({ silentRemovals: removals });
}

/** Begins the exemption if this is the member's first join since a removal for silence. */
export function recognizeFalseRemoval(builder: DecisionBuilder, member: Member): void {
  const removal = builder.transient.silentRemovals?.get(member.memberId);
  if (removal === undefined || removal.overdueAtMs !== undefined) return;
  restartExemption(builder, [member]);
  if (isExempt(builder, member.memberId))
    builder.explain(
      `${member.memberId} returned after its removal for silence, so its process is exempt from the takeover timeout`,
    );
}

/** Restarts the exemption of each member of an overdue process, if that member is exempt. */
export function extendExemptions(builder: DecisionBuilder, overdue: readonly Member[]): void {
  const exempt = overdue.filter(({ memberId }) => isExempt(builder, memberId));
  if (exempt.length > 0) restartExemption(builder, exempt);
}

/** Whether the member exempts its process from the takeover timeout. */
export function isExempt({ transient, context }: SilenceView, memberId: string): boolean {
  const removal = transient.silentRemovals?.get(memberId);
  return (
    removal !== undefined &&
    context.settings.takeoverTimeoutMs <= removal.timeoutMs &&
    isWithin(EXEMPTION_MS, removal.overdueAtMs, context.nowMs)
  );
}

function restartExemption(builder: DecisionBuilder, members: readonly Member[]): void {
  const removals = new Map(builder.transient.silentRemovals);
  for (const { memberId } of members) {
    const removal = removals.get(memberId);
    if (removal !== undefined)
      removals.set(memberId, { ...removal, overdueAtMs: builder.context.nowMs });
  }
  builder.updateTransient({ silentRemovals: removals });
}
