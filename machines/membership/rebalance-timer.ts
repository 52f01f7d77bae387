import type { MemberAction } from '../charts/member-machine.ts';
import type { Member } from '../model/member.ts';
import type { Effect } from '../state/decision.ts';

/**
 * Returns the effect that starts or cancels a member's rebalance timer, if `actions` calls for one.
 * The timer carries the member's current epoch, so that a timer left over from one revocation is
 * ignored during a later one.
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
