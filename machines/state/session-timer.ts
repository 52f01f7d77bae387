import type { Member } from '../model/member.ts';
import type { GroupSettings } from '../model/settings.ts';
import type { Effect } from './decision.ts';
import type { DecisionBuilder } from './decision-builder.ts';
import { groupTimeoutOf } from './takeover-timeout.ts';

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

/** Extends a session without an accepted heartbeat. The takeover timeout must not take that for one. */
export function extendSession(builder: DecisionBuilder, member: Member): void {
  const { settings, nowMs } = builder.context;
  const { memberId } = member;
  builder.addEffect(sessionTimerEffect(member, settings));
  const hasTakeovers = groupTimeoutOf(builder.group, settings) > 0;
  if (hasTakeovers && builder.transientOf(memberId).extendedAtMs === undefined)
    builder.updateMemberTransient(memberId, { extendedAtMs: nowMs });
}
