import type { Member } from '../model/member.ts';
import type { GroupSettings } from '../model/settings.ts';
import type { Effect } from './decision.ts';

/** A classic member chooses its own session timeout. Other members use the group's. */
export function sessionTimeoutOf({ classic }: Member, settings: GroupSettings): number {
  return classic === undefined ? settings.sessionTimeoutMs : classic.sessionTimeoutMs;
}

/** Returns the effect that starts or restarts a member's session timer. */
export function sessionTimerEffect(member: Member, settings: GroupSettings): Effect {
  return {
    type: 'armSession',
    memberId: member.memberId,
    delayMs: sessionTimeoutOf(member, settings),
  };
}
