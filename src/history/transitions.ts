import type { DecisionCause, JournalEntry } from '../../actors/ports.ts';
import type { MemberRef } from '../../machines/explain/events.ts';

export type Transition = {
  readonly atMs: number;
  readonly machine: 'group' | 'member';
  readonly member: MemberRef | null;
  readonly from: string | null;
  readonly to: string;
  readonly cause: DecisionCause;
};

/**
 * Extracts the latest `limit` group state changes and the latest `limit` member state changes from
 * journal entries, oldest first.
 */
export function recentTransitions(entries: readonly JournalEntry[], limit: number): Transition[] {
  const transitions: Transition[] = [];
  const counts = { group: 0, member: 0 };
  for (const { atMs, cause, events = [] } of entries.toReversed()) {
    for (const event of events.toReversed()) {
      if (event.type !== 'stateChanged' && event.type !== 'memberStateChanged') continue;
      const member = event.type === 'stateChanged' ? null : event.member;
      const machine = member === null ? 'group' : 'member';
      if (++counts[machine] > limit) continue;
      transitions.push({ atMs, machine, member, from: event.from, to: event.to, cause });
    }
  }
  return transitions.reverse();
}
