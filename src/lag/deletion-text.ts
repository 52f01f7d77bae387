import { formatCount } from '../lib/format.ts';
import type { Deletions } from './types.ts';

/** Deleted offsets may also have been markers, or records that were processed but not committed. */
export function deletedClause(records: number): string {
  return `up to ${formatCount(records, 'record')} may have been deleted unprocessed`;
}

/** Returns a clause that also names the offsets in the partitions that have lost the most. */
export function describeDeletions({ records, ranges }: Deletions, listedMax: number): string {
  const places = ranges
    .slice(0, listedMax)
    .map(
      ({ topic, partition, firstOffset, lastOffset }) =>
        `offsets ${firstOffset} to ${lastOffset} in partition ${partition} of ${topic}`,
    );
  const others = ranges.length - places.length;
  if (others > 0) places.push(`and offsets in ${formatCount(others, 'other partition')}`);
  return `${deletedClause(records)}: ${places.join(', ')}`;
}
