import type { DecisionCause, JournalEntry } from '../../actors/ports.ts';
import type { MemberRef, TransitionDetails } from '../../machines/explain/events.ts';

/** Only the transitions of the group machine have details. */
export type Transition = Partial<TransitionDetails> & {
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
      const { type, ...fields } = event;
      const machine = MACHINE_BY_EVENT[type];
      if (++counts[machine] > limit) continue;
      transitions.push({ atMs, machine, member: null, ...fields, cause });
    }
  }
  return transitions.reverse();
}
