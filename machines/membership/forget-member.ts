import type { DecisionBuilder } from '../state/decision-builder.ts';

/** Drops all that is kept beside the log of a member that is gone, and its timers (OFS-2, FENCE-1). */
export function forgetMember(builder: DecisionBuilder, memberId: string): void {
  const { transient } = builder;
  const wasHurried = transient.members.get(memberId)?.onShortInterval === true;
  builder.updateTransient({
    members: transient.members.delete(memberId),
    shortIntervalMembers: transient.shortIntervalMembers - (wasHurried ? 1 : 0),
  });
  giveUpWait(builder, memberId);
  builder.addEffect({ type: 'cancelMember', memberId });
}

/** An answer that waits for the run in flight no longer does (OFF-8). */
export function giveUpWait(builder: DecisionBuilder, memberId: string): void {
  const { run } = builder.transient;
  if (run?.waitingMemberId !== memberId) return;
  builder.updateTransient({ run: { ...run, waitingMemberId: undefined } });
}
