import type { GroupEntry } from '../model/group.ts';
import type { MaxOffsets, RequestedPartitions } from '../state/commands.ts';

/** Returns the highest offset that any group committed for each requested partition, or -1. */
export function maxOffsets(
  slots: Iterable<GroupEntry>,
  asked: readonly RequestedPartitions[],
): MaxOffsets {
  const furthest = asked.map(({ partitions }) => partitions.map(() => -1n));
  for (const { offsets } of slots) {
    for (const [topicAt, { name, partitions }] of asked.entries()) {
      const committed = offsets.get(name);
      const ends = furthest[topicAt];
      if (committed === undefined || ends === undefined) continue;
      for (const [at, partition] of partitions.entries()) {
        const offset = committed.get(partition)?.offset ?? -1n;
        if (offset > (ends[at] ?? -1n)) ends[at] = offset;
      }
    }
  }
  return furthest;
}

/** Returns the per-partition maximum of two results for the same request. */
export function mergeMaxOffsets(one: MaxOffsets, other: MaxOffsets): MaxOffsets {
  return one.map((partitions, topicAt) =>
    partitions.map((offset, at) => {
      const second = other[topicAt]?.[at] ?? -1n;
      return second > offset ? second : offset;
    }),
  );
}
