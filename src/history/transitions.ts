import type { DecisionCause, JournalEntry } from '../../actors/ports.ts';
import type { MemberRef } from '../../machines/explain/events.ts';

export type Transition = {
  readonly atMs: number;
  readonly machine: 'group' | 'member' | 'migration';
  readonly member: MemberRef | null;
  readonly from: string | null;
  readonly to: string;
  readonly cause: DecisionCause;
};

const MACHINE_BY_EVENT = {
  stateChanged: 'group',
  memberStateChanged: 'member',
  migrationPhaseChanged: 'migration',
} as const;

/** Extracts the latest `limit` transitions of each machine from journal entries, oldest first. */
export function recentTransitions(entries: readonly JournalEntry[], limit: number): Transition[] {
  const transitions: Transition[] = [];
  const counts = { group: 0, member: 0, migration: 0 };
  for (const { atMs, cause, events = [] } of entries.toReversed()) {
    for (const event of events.toReversed()) {
      if (
        event.type !== 'stateChanged' &&
        event.type !== 'memberStateChanged' &&
        event.type !== 'migrationPhaseChanged'
      )
        continue;
      const member = event.type === 'memberStateChanged' ? event.member : null;
      const machine = MACHINE_BY_EVENT[event.type];
      if (++counts[machine] > limit) continue;
      transitions.push({ atMs, machine, member, from: event.from, to: event.to, cause });
    }
  }
  return transitions.reverse();
}
