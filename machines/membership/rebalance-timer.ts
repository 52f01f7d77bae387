import type { MemberAction } from '../charts/member-machine.ts';
import type { Member } from '../model/member.ts';
import type { Effect } from '../state/decision.ts';

/**
 * Converts the timer action of a member transition, if it has one, into an effect. The timer
 * carries the member's epoch after the transition, so that it cannot expire a later revocation.
 */
export function rebalanceTimerEffect(
  { memberId, memberEpoch, rebalanceTimeoutMs }: Member,
  actions: readonly MemberAction[],
): Effect | undefined {
  if (actions.includes('startRebalanceTimer')) {
    return {
      type: 'armRebalance',
      memberId,
      delayMs: Math.max(0, rebalanceTimeoutMs),
      memberEpoch,
    };
  }
  if (actions.includes('cancelRebalanceTimer')) return { type: 'cancelRebalance', memberId };
  return undefined;
}
