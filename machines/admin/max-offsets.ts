import type { GroupEntry } from '../model/group.ts';
import type { MaxOffsets, RequestedPartitions } from '../state/commands.ts';

/** Returns the highest offset that any group committed for each requested partition, or -1. */
export function maxOffsets(
  entries: Iterable<GroupEntry>,
  requested: readonly RequestedPartitions[],
): MaxOffsets {
  const result = requested.map(({ partitions }) => partitions.map(() => -1n));
  for (const { offsets } of entries) {
    for (const [topicIndex, { name, partitions }] of requested.entries()) {
      const committed = offsets.get(name);
      const maxima = result[topicIndex];
      if (committed === undefined || maxima === undefined) continue;
      for (const [index, partition] of partitions.entries()) {
        const offset = committed.get(String(partition))?.offset ?? -1n;
        if (offset > (maxima[index] ?? -1n)) maxima[index] = offset;
      }
    }
  }
  return result;
}

/** Returns the per-partition maximum of two results for the same request. */
export function mergeMaxOffsets(left: MaxOffsets, right: MaxOffsets): MaxOffsets {
  return left.map((partitions, topicIndex) =>
    partitions.map((offset, index) => {
      const rightOffset = right[topicIndex]?.[index] ?? -1n;
      return rightOffset > offset ? rightOffset : offset;
    }),
  );
}
