import { memberTimerEffects } from '../membership/member-timers.ts';
import { isFrozen } from '../membership/migration-phase.ts';
import type { GroupEntry } from '../model/group.ts';
import type { DecisionContext, Effect } from '../state/decision.ts';

/** Restarts a loaded group's timers. A group that a migration has frozen has none. */
export function decideLoaded({ group }: GroupEntry, context: DecisionContext): readonly Effect[] {
  return group === undefined || isFrozen(group) ? [] : memberTimerEffects(group, context.settings);
}
