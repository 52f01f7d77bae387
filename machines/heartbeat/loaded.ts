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
    const { memberId, memberEpoch, rebalanceTimeoutMs } = member;
    effects.push({ type: 'armSession', memberId, delayMs });
    if (member.state === 'unrevokedTasks') {
      effects.push({
        type: 'armRebalance',
        memberId,
        delayMs: Math.max(0, rebalanceTimeoutMs),
        memberEpoch,
      });
    }
  }
  return effects;
}
