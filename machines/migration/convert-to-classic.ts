import { endGroup } from '../admin/end-group.ts';
import { ApiError } from '../model/errors.ts';
import type { GroupEntry } from '../model/group.ts';
import type { GroupDecision } from '../state/decision.ts';

/**
 * An empty streams group gives way to a classic one that takes its id: the group goes, its offsets stay for the other
 * (EX-10). Refuses a group with members (INCONSISTENT_GROUP_PROTOCOL) and an id without a streams group
 * (GROUP_ID_NOT_FOUND): there the way is free.
 *
 * Source: topology-and-admin O-3, O-6; coordination MEM-2.
 */
export function decideConvertToClassic(entry: GroupEntry | undefined): GroupDecision<undefined> {
  if (entry?.group === undefined) throw new ApiError('GROUP_ID_NOT_FOUND', null);
  const { state } = entry.group;
  if (state !== 'Empty' && state !== 'Dead') {
    throw new ApiError('INCONSISTENT_GROUP_PROTOCOL', null);
  }
  const { records, transient, effects } = endGroup(entry);
  return {
    records,
    transient,
    reply: { kind: 'answer', value: undefined },
    effects,
    because: ['The group gave way to a classic one: its topology is forgotten, its offsets stay'],
  };
}
