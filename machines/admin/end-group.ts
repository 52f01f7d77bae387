import { newTransientState } from '../model/empty.ts';
import type { GroupEntry } from '../model/group.ts';
import type { GroupDecision } from '../state/decision.ts';
import { groupTombstones } from '../state/tombstones.ts';

/** Incarnation numbers distinguish groups that reuse an id. Zero means that there is no group. */
const NO_INCARNATION = 0;

/**
 * Removes an empty streams group: returns its tombstones, resets its transient state and cancels
 * the initial rebalance delay, the only timer that an empty group can have. If the entry has no
 * streams group, only the transient state is reset.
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
