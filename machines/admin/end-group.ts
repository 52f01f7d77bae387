import { newTransientState } from '../model/empty.ts';
import type { GroupEntry } from '../model/group.ts';
import type { GroupDecision } from '../state/decision.ts';
import { groupTombstones } from '../state/tombstones.ts';

/** The incarnation of no group. */
const NO_INCARNATION = 0;

/**
 * What takes an empty streams group out of the world: its tombstones, transient state as if it had never been, and the
 * end of the one timer a group without members can have. Nothing but fresh transient state where there is no group.
 *
 * Source: RP-1, GS-4; coordination 10.
 */
export function endGroup(
  entry: GroupEntry,
): Pick<GroupDecision<unknown>, 'records' | 'transient' | 'effects'> {
  return {
    records: groupTombstones(entry),
    transient: newTransientState(NO_INCARNATION),
    effects: entry.transient.inInitialDelay ? [{ type: 'cancelInitialDelay' }] : [],
  };
}
