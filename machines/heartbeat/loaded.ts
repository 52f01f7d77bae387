import { memberActions } from '../charts/member-machine.ts';
import { rebalanceTimerEffect } from '../membership/rebalance-timer.ts';
import type { GroupEntry } from '../model/group.ts';
import type { DecisionContext, Effect } from '../state/decision.ts';

/**
 * Restarts a loaded group's timers with their full duration: a session timer for every member, and
 * a rebalance timer for every member that is revoking tasks.
 */
export function decideLoaded(entry: GroupEntry, context: DecisionContext): readonly Effect[] {
  const effects: Effect[] = [];
  const delayMs = context.settings.sessionTimeoutMs;
  for (const member of entry.group?.members.values() ?? []) {
    effects.push({ type: 'armSession', memberId: member.memberId, delayMs });
    const timerEffect = rebalanceTimerEffect(
      member,
      memberActions(member.state, { type: 'LOADED' }),
    );
    if (timerEffect !== undefined) effects.push(timerEffect);
  }
  return effects;
}
