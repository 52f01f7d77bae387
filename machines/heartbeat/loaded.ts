import type { GroupEntry } from '../model/group.ts';
import type { DecisionContext, Effect } from '../state/decision.ts';

/**
 * The timers of a group that was just loaded: a full session for every member, a full rebalance timeout for
 * every member that owes tasks (LOAD-1, BA-13).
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
