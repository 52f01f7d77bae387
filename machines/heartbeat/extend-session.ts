import { hasTemporarilyLeft } from '../membership/static-member.ts';
import type { GroupEntry } from '../model/group.ts';
import type { DecisionContext, GroupDecision } from '../state/decision.ts';
import { DecisionBuilder } from '../state/decision-builder.ts';
import { extendSession } from '../state/session-timer.ts';

/**
 * Extends a member's session when its heartbeat gets COORDINATOR_LOAD_IN_PROGRESS, so that it does
 * not expire while retrying.
 *
 * @returns Undefined if the member is unknown or has temporarily left.
 */
export function decideExtendSession(
  entry: GroupEntry | undefined,
  memberId: string,
  context: DecisionContext,
): GroupDecision<undefined> | undefined {
  const member = entry?.group?.members.get(memberId);
  if (entry === undefined || member === undefined || hasTemporarilyLeft(member)) return undefined;
  const builder = new DecisionBuilder(entry, context);
  extendSession(builder, member);
  return builder.build({ kind: 'response', value: undefined });
}
