import { byCodeUnits } from '../../../machines/model/ids.ts';

/** An instance and the shards that it may currently be serving. */
export type ShardClaim = { readonly id: string; readonly shards: readonly number[] };

/**
 * Spreads the shards evenly over the instances and moves as few as possible.
 *
 * A shard never passes directly between two live instances, because the first might miss the new
 * assignment and keep serving. The shard is left without an owner instead. Its previous owner then
 * unloads it and rejoins, and the next assignment places it.
 *
 * @returns The id of each shard's owner, or null for a shard that must be released first.
 */
export function assignShards(shardCount: number, claims: readonly ShardClaim[]): (string | null)[] {
  const owners = new Array<string | null>(shardCount).fill(null);
  const claimCounts = new Map<number, number>();
  for (const shard of claims.flatMap(({ shards }) => shards)) {
    claimCounts.set(shard, (claimCounts.get(shard) ?? 0) + 1);
  }
  const free = [...owners.keys()].filter((shard) => !claimCounts.has(shard));
  // The instances with the most shards get the larger quotas, so that they release the fewest.
  const ranked = claims.toSorted(
    (a, b) => b.shards.length - a.shards.length || byCodeUnits(a.id, b.id),
  );
  for (const [rank, { id, shards }] of ranked.entries()) {
    const quota = Math.ceil((shardCount - rank) / ranked.length);
    const kept = shards.filter((shard) => claimCounts.get(shard) === 1).slice(0, quota);
    for (const shard of [...kept, ...free.splice(0, quota - kept.length)]) owners[shard] = id;
  }
  return owners;
}
