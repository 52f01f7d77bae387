import { PersistentMap } from '../../machines/lib/persistent-map.ts';
import { emptyGroupEntry, newTransientState } from '../../machines/model/empty.ts';
import { apply } from '../../machines/state/apply.ts';
import type { ShardEnvironment } from '../environment.ts';
import type { GroupEntries } from './messages.ts';

/**
 * Folds a shard's log into its groups. Free of side effects: timers and everything derived come afterwards (RP-6).
 *
 * @returns the groups and offsets of the shard; ids that a tombstone left with nothing are not in it.
 * @throws what the log rejects with, and broken invariants of a log that cannot be right.
 *
 * Source: records-and-configs 4, 5.1; coordination LOG-1 to LOG-7.
 */
export async function loadShard(
  shard: number,
  env: Pick<ShardEnvironment, 'recordLog' | 'nextIncarnation' | 'log'>,
): Promise<GroupEntries> {
  let entries: GroupEntries = PersistentMap.empty();
  const unknownTypeCounts = new Map<number, number>();
  await env.recordLog.load(
    shard,
    (record) => {
      const entry = apply(entries.get(record.groupId) ?? emptyGroupEntry(record.groupId), record);
      entries =
        entry.group === undefined && entry.offsets.size === 0
          ? entries.delete(entry.groupId)
          : entries.set(entry.groupId, entry);
    },
    (recordType) => unknownTypeCounts.set(recordType, (unknownTypeCounts.get(recordType) ?? 0) + 1),
  );
  for (const [recordType, count] of unknownTypeCounts) {
    env.log.warn({ shard, recordType, count }, 'Records of an unknown type were skipped');
  }
  for (const entry of entries.values()) {
    if (entry.group !== undefined) {
      entries = entries.set(entry.groupId, {
        ...entry,
        transient: newTransientState(env.nextIncarnation()),
      });
    }
  }
  return entries;
}
