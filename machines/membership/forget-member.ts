import type { DecisionBuilder } from '../state/decision-builder.ts';

/** Drops a removed member's transient state and cancels its timers. */
export function forgetMember(builder: DecisionBuilder, memberId: string): void {
  const { transient } = builder;
  const wasOnShortInterval = transient.members.get(memberId)?.onShortInterval === true;
  builder.updateTransient({
    members: transient.members.delete(memberId),
    restoringMembers: transient.restoringMembers.delete(memberId),
    shortIntervalMembers: transient.shortIntervalMembers - (wasOnShortInterval ? 1 : 0),
  });
  cancelDeferral(builder, memberId);
  builder.addEffect({ type: 'cancelMember', memberId });
}

/** Stops the member's deferred heartbeat, if any, from waiting for the assignor run. */
export function cancelDeferral(builder: DecisionBuilder, memberId: string): void {
  const { run } = builder.transient;
  if (run?.waitingMemberId !== memberId) return;
  builder.updateTransient({ run: { ...run, waitingMemberId: undefined } });
}
