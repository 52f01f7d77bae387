import { canDeleteGroup } from '../charts/group-machine.ts';
import { ApiError } from '../model/errors.ts';
import type { GroupEntry } from '../model/group.ts';
import type { GroupDecision } from '../state/decision.ts';
import { endGroup } from './end-group.ts';
import { offsetTombstones } from './offsets.ts';

/**
 * Deletes a group and its committed offsets in one batch. This also covers a simple group, which is
 * a group id that has committed offsets but no streams group.
 *
 * @throws ApiError GROUP_ID_NOT_FOUND or NON_EMPTY_GROUP, both without a message.
 */
export function decideDelete(entry: GroupEntry | undefined): GroupDecision<undefined> {
  if (entry === undefined || (entry.group === undefined && entry.offsets.size === 0)) {
    throw new ApiError('GROUP_ID_NOT_FOUND', null);
  }
  if (entry.group !== undefined && !canDeleteGroup(entry.group.state)) {
    throw new ApiError('NON_EMPTY_GROUP', null);
  }
  const offsets = offsetTombstones(entry);
  const end = endGroup(entry);
  return {
    records: [...offsets, ...end.records],
    transient: end.transient,
    reply: { kind: 'response', value: undefined },
    effects: end.effects,
    because: [
      offsets.length === 0
        ? 'The group was deleted on request'
        : `The group was deleted on request; offsets deleted with it: ${offsets.length}`,
    ],
  };
}

/**
 * Deletes a group whose offsets have all expired. Throws NON_EMPTY_GROUP if the group has gained
 * members or offsets since the caller checked it.
 */
export function decideExpiredWithoutOffsets(
  entry: GroupEntry | undefined,
): GroupDecision<undefined> {
  if (entry !== undefined && entry.offsets.size > 0) throw new ApiError('NON_EMPTY_GROUP', null);
  return {
    ...decideDelete(entry),
    because: ['The group was deleted: it is empty and no offsets are left'],
  };
}

/** Deletes an empty group that has no offsets left upstream. Throws like {@link decideDelete}. */
export function decideExpiredUpstream(entry: GroupEntry | undefined): GroupDecision<undefined> {
  return {
    ...decideDelete(entry),
    because: ['The group was deleted: it is empty and no offsets are left upstream'],
  };
}
