import type { DecisionBuilder } from '../state/decision-builder.ts';

/** Drops a removed member's transient state and cancels its timers. */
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

/** Stops the member's deferred heartbeat, if any, from waiting for the assignor run. */
export function giveUpWait(builder: DecisionBuilder, memberId: string): void {
  const { run } = builder.transient;
  if (run?.waitingMemberId !== memberId) return;
  builder.updateTransient({ run: { ...run, waitingMemberId: undefined } });
}
