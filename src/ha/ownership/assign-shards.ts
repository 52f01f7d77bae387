import { byCodeUnits } from '../../../machines/model/ids.ts';

/** An instance and the shards that it may currently be serving. */
export type ShardClaim = {
  readonly id: string;
  readonly shards: readonly number[];
  /** The shards that the instance has read ahead. Undefined if it does not read ahead. */
  readonly prepared?: readonly number[] | undefined;
  /**
   * A `leaving` instance keeps its shards until their successors are prepared. An `excluded` one
   * releases them at once. Neither receives any.
   */
  readonly status?: 'leaving' | 'excluded' | undefined;
};

export type ShardAssignment = {
  /** The id of each shard's owner, or null for a shard that must be released first. */
  readonly owners: readonly (string | null)[];
  /** The id of each shard's next owner, or null if the shard is not moving. */
  readonly successors: readonly (string | null)[];
};

/**
 * Spreads the shards evenly over the instances and moves as few as possible.
 *
 * A shard stays with its owner until its successor has read it. It never passes directly between
 * two live instances, because the first might miss the new assignment and keep serving. The shard is
 * left without an owner instead. Its previous owner then unloads it and rejoins, and the next
 * assignment places it.
 */
export function assignShards(shardCount: number, claims: readonly ShardClaim[]): ShardAssignment {
  const holders = Array.from({ length: shardCount }, (): ShardClaim[] => []);
  for (const claim of claims) for (const shard of claim.shards) holders[shard]?.push(claim);
  const targets = chooseTargets(
    holders,
    claims.filter(({ status }) => status === undefined),
  );
  const owners = holders.map(([holder, rival], shard) => {
    const target = targets[shard];
    if (holder === undefined) return target?.id ?? null;
    if (rival !== undefined || holder.status === 'excluded') return null;
    const isDue = target && target !== holder && (target.prepared?.includes(shard) ?? true);
    return isDue ? null : holder.id;
  });
  const successors = owners.map((owner, shard) => {
    const id = targets[shard]?.id ?? null;
    return id === owner ? null : id;
  });
  return { owners, successors };
}

/** Returns the instance that each shard belongs to once all moves are complete. */
function chooseTargets(
  holders: readonly (readonly ShardClaim[])[],
  claims: readonly ShardClaim[],
): (ShardClaim | undefined)[] {
  const targets = new Array<ShardClaim | undefined>(holders.length).fill(undefined);
  const weigh = ({ shards, prepared = [] }: ShardClaim) => new Set([...shards, ...prepared]).size;
  // The instances with the most shards get the larger quotas, so that they release the fewest.
  const quotas = claims
    .toSorted((a, b) => weigh(b) - weigh(a) || byCodeUnits(a.id, b.id))
    .map((claim, rank) => ({ claim, room: Math.ceil((holders.length - rank) / claims.length) }));
  const all = [...holders.keys()];
  const preferences: ((claim: ShardClaim) => readonly number[])[] = [
    ({ shards }) => shards.filter((shard) => holders[shard]?.length === 1),
    ({ prepared = [] }) => prepared,
    () => all.filter((shard) => holders[shard]?.length === 0),
    () => all,
  ];
  for (const preferred of preferences) {
    for (const quota of quotas) {
      for (const shard of preferred(quota.claim)) {
        if (quota.room === 0 || targets[shard] !== undefined) continue;
        targets[shard] = quota.claim;
        quota.room -= 1;
      }
    }
  }
  return targets;
}
