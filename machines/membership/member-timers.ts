import { memberActions } from '../charts/member-machine.ts';
import type { Group } from '../model/group.ts';
import type { GroupSettings } from '../model/settings.ts';
import type { Effect } from '../state/decision.ts';
import { sessionTimerEffect } from '../state/session-timer.ts';
import { rebalanceTimerEffect } from './rebalance-timer.ts';

/**
 * Starts a group's timers with their full duration: a session timer for every member, and a
 * rebalance timer for every member that is revoking tasks.
 */
export function memberTimerEffects(group: Group, settings: GroupSettings): readonly Effect[] {
  const effects: Effect[] = [];
  for (const member of group.members.values()) {
    effects.push(sessionTimerEffect(member, settings));
    const timerEffect = rebalanceTimerEffect(
      member,
      memberActions(member.state, { type: 'LOADED' }),
    );
    if (timerEffect !== undefined) effects.push(timerEffect);
  }
  return effects;
}
