import { expect } from 'chai';
import type { RecordBatch } from '../../../actors/ports.ts';
import { emptyGroupEntry } from '../../../machines/model/empty.ts';
import type { Group, GroupEntry } from '../../../machines/model/group.ts';
import { apply } from '../../../machines/state/apply.ts';

/**
 * Replays a log one append at a time and asserts that no epoch decreases while a group exists.
 *
 * @param log `batches` is the whole log, and `appends` is its tail grouped by append.
 * @returns each group's state before the appends and after every append that changed it.
 */
export function foldAppends(
  groupIds: readonly string[],
  log: {
    readonly batches: readonly RecordBatch[];
    readonly appends: readonly (readonly RecordBatch[])[];
  },
): ReadonlyMap<string, readonly (Group | undefined)[]> {
  const entries = new Map<string, GroupEntry>();
  const appended = log.appends.flat().length;
  for (const batch of log.batches.slice(0, log.batches.length - appended)) fold(entries, batch);
  const folded = new Map(groupIds.map((groupId) => [groupId, [entries.get(groupId)?.group]]));
  for (const append of log.appends) {
    for (const batch of append) fold(entries, batch);
    const touched = append.flatMap(({ records }) => records.map(({ groupId }) => groupId));
    for (const groupId of new Set(touched)) folded.get(groupId)?.push(entries.get(groupId)?.group);
  }
  return folded;
}

/** Applies one batch. Epochs are compared per batch, because one append can recreate a group. */
function fold(entries: Map<string, GroupEntry>, { records }: RecordBatch): void {
  const before = new Map(entries);
  for (const record of records) {
    const entry = entries.get(record.groupId) ?? emptyGroupEntry(record.groupId);
    entries.set(record.groupId, apply(entry, record));
  }
  for (const [groupId, { group }] of entries) {
    const previous = before.get(groupId)?.group;
    if (group !== undefined && previous !== undefined && group !== previous)
      expectMonotonicEpochs(previous, group);
  }
}

function expectMonotonicEpochs(before: Group, after: Group): void {
  expect(after.groupEpoch, 'group epoch').to.be.at.least(before.groupEpoch);
  expect(after.assignmentEpoch, 'assignment epoch').to.be.at.least(before.assignmentEpoch);
  expect(after.assignmentEpoch).to.be.at.most(after.groupEpoch);
  for (const { memberId, memberEpoch } of after.members.values()) {
    const previous = before.members.get(memberId)?.memberEpoch ?? 0;
    expect(memberEpoch, `epoch of ${memberId}`).to.be.at.least(previous);
  }
}
