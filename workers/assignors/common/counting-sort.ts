import { at } from '../../buffer/layout.ts';

/**
 * Working memory for {@link sortByKey}. `spare` needs one entry per item, and `buckets` needs at
 * least `maxKey - minKey + 2` entries.
 */
export type SortScratch = { readonly spare: Int32Array; readonly buckets: Int32Array };

/**
 * Sorts the range [from, to) of `list` by `key[item]` with a stable counting sort. Keys must be
 * non-negative.
 *
 * @returns False if all keys are equal, in which case the range is only scanned once.
 */
export function sortByKey(
  list: Int32Array,
  from: number,
  to: number,
  key: Int32Array,
  { spare, buckets }: SortScratch,
): boolean {
  let minKey = INT32_MAX;
  let maxKey = 0;
  for (let i = from; i < to; i++) {
    const value = at(key, at(list, i));
    if (value > maxKey) maxKey = value;
    if (value < minKey) minKey = value;
  }
  if (maxKey <= minKey) return false;
  const range = maxKey - minKey + 1;
  buckets.fill(0, 0, range + 1);
  for (let i = from; i < to; i++) {
    const nextBucket = at(key, at(list, i)) - minKey + 1;
    buckets[nextBucket] = at(buckets, nextBucket) + 1;
  }
  for (let k = 1; k < range; k++) buckets[k] = at(buckets, k) + at(buckets, k - 1);
  for (let i = from; i < to; i++) {
    const item = at(list, i);
    const bucket = at(key, item) - minKey;
    const position = at(buckets, bucket);
    spare[position] = item;
    buckets[bucket] = position + 1;
  }
  for (let i = from; i < to; i++) list[i] = at(spare, i - from);
  return true;
}

const INT32_MAX = 2 ** 31 - 1;
