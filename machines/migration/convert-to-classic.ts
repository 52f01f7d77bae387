import { endGroup } from '../admin/end-group.ts';
import { canDeleteGroup } from '../charts/group-machine.ts';
import { ApiError } from '../model/errors.ts';
import type { GroupEntry } from '../model/group.ts';
import type { GroupDecision } from '../state/decision.ts';

/**
 * Deletes an empty streams group so that a classic group can take over its id and offsets.
 *
 * @throws ApiError INCONSISTENT_GROUP_PROTOCOL if the group has members, or GROUP_ID_NOT_FOUND if
 * there is no streams group, in which case the id is already free.
 */
export function decideConvertToClassic(entry: GroupEntry | undefined): GroupDecision<undefined> {
  if (entry?.group === undefined) throw new ApiError('GROUP_ID_NOT_FOUND', null);
  if (!canDeleteGroup(entry.group.state)) {
    throw new ApiError('INCONSISTENT_GROUP_PROTOCOL', null);
  }
  const { records, transient, effects } = endGroup(entry);
  return {
    records,
    transient,
    reply: { kind: 'response', value: undefined },
    effects,
    because: ['Converted to a classic group: the topology was deleted and the offsets were kept'],
  };
}
