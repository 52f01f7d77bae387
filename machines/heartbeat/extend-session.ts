import { hasTemporarilyLeft } from '../membership/static-member.ts';
import type { GroupEntry } from '../model/group.ts';
import type { DecisionContext, GroupDecision } from '../state/decision.ts';
import { DecisionBuilder } from '../state/decision-builder.ts';

/**
 * A member was heard of, and its heartbeat could not be judged: it is told to come again (14) and keeps its place until
 * then (TMR-1).
 *
 * @returns undefined when there is no such member.
 */
export function decideExtendSession(
  entry: GroupEntry | undefined,
  memberId: string,
  context: DecisionContext,
): GroupDecision<undefined> | undefined {
  const member = entry?.group?.members.get(memberId);
  if (entry === undefined || member === undefined || hasTemporarilyLeft(member)) return undefined;
  const builder = new DecisionBuilder(entry, context);
  builder.addEffect({ type: 'armSession', memberId, delayMs: context.settings.sessionTimeoutMs });
  return builder.build({ kind: 'answer', value: undefined });
}
