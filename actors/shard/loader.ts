import type { LoadResult, LoadSignal } from '../../machines/charts/shard-machine.ts';
import { PersistentMap } from '../../machines/lib/persistent-map.ts';
import { emptyGroupEntry, newTransientState } from '../../machines/model/empty.ts';
import { apply } from '../../machines/state/apply.ts';
import type { DrainMarkRecord } from '../../machines/state/records.ts';
import type { ShardEnvironment } from '../environment.ts';
import type { GroupEntries } from './messages.ts';

const HEAP_CHECK_RECORDS = 32;

type LoadedShard = Pick<LoadResult, 'orphanedMarks'> & { readonly entries: GroupEntries };

/**
 * Replays a shard's log into a new map of groups. It starts no timers and does not touch the shard,
 * so a load that fails partway leaves nothing behind.
 *
 * @throws if the log cannot be read, its records violate an invariant, the heap is nearly full,
 *   or the signal is aborted.
 */
export async function loadShard(
  shard: number,
  env: Pick<ShardEnvironment, 'recordLog' | 'nextIncarnation' | 'log' | 'findHeapShortage'>,
  signal?: LoadSignal,
): Promise<LoadedShard> {
  let entries: GroupEntries = PersistentMap.empty();
  let recordCount = 0;
  const unknownTypeCounts = new Map<number, number>();
  // An older release leaves marks behind, and those must not create a group or outlive a member.
  const marks = new Map<string, DrainMarkRecord>();
  await env.recordLog.load(
    shard,
    (record) => {
      signal?.throwIfAborted();
      const shortage = recordCount++ % HEAP_CHECK_RECORDS === 0 && env.findHeapShortage?.();
      if (shortage) throw new Error(shortage);
      if (record.type === 'drainMark') {
        marks.set(JSON.stringify([record.groupId, record.memberId]), record);
        return;
      }
      const entry = apply(entries.get(record.groupId) ?? emptyGroupEntry(record.groupId), record);
      entries =
        entry.group === undefined && entry.offsets.size === 0
          ? entries.delete(entry.groupId)
          : entries.set(entry.groupId, entry);
    },
    (recordType) => unknownTypeCounts.set(recordType, (unknownTypeCounts.get(recordType) ?? 0) + 1),
  );
  for (const [recordType, count] of unknownTypeCounts) {
    env.log.warn({ shard, recordType, count }, 'Skipped records of an unknown type');
  }
  const orphanedMarks = new Map<string, string[]>();
  for (const record of marks.values()) {
    if (record.value === null) continue;
    const { groupId, memberId } = record;
    const orphanIds = orphanedMarks.getOrInsert(groupId, []);
    const entry = entries.get(groupId);
    const hasDeparted = record.value.departure !== undefined;
    if (entry?.group !== undefined && entry.group.members.has(memberId) !== hasDeparted)
      entries = entries.set(groupId, apply(entry, record));
    else orphanIds.push(memberId);
  }
  for (const entry of entries.values()) {
    if (entry.group !== undefined) {
      entries = entries.set(entry.groupId, {
        ...entry,
        transient: newTransientState(env.nextIncarnation()),
      });
    }
  }
  return { entries, orphanedMarks };
}
