import { StoreError } from '../store-error.ts';
import { type Claim, FIRST_SHARD, requireNoImport } from './format.ts';
import { ShardSnapshot } from './shard-snapshot.ts';
import type { StoreClient } from './store-client.ts';

export type StoreIdentity = {
  /** Undefined if the store is new, or has lost all its claims. */
  readonly claim: Claim | undefined;
  /** Why the first shard cannot be used. */
  readonly failure?: StoreError;
};

/**
 * Reads the claim of the first shard. If that shard is damaged or unavailable, the claim of another
 * shard takes its place. An unfinished first import has committed none of those.
 *
 * @throws StoreError if this instance must not use the store, or cannot find out whether it may.
 */
export async function identifyStore(
  client: StoreClient,
  first = new ShardSnapshot(client, FIRST_SHARD),
): Promise<StoreIdentity> {
  const { stateTopic } = client.names;
  const { partitions } = await client.requireTopic(stateTopic);
  const online = partitions
    .filter(({ partitionIndex, leaderId }) => leaderId >= 0 && partitionIndex < client.shardCount)
    .map(({ partitionIndex }) => partitionIndex);
  const others = online.filter((shard) => shard !== FIRST_SHARD);
  // Waiting for a leader is the last resort.
  const order = online.includes(FIRST_SHARD) ? [FIRST_SHARD, ...others] : [...others, FIRST_SHARD];
  let failure = new StoreError(
    'failed',
    `Cannot read ${stateTopic}-${FIRST_SHARD}: it has no leader`,
  );
  let unavailable: StoreError | undefined;
  for (const shard of order) {
    try {
      const snapshot = shard === FIRST_SHARD ? first : new ShardSnapshot(client, shard);
      const claim = await snapshot.update('stable');
      if (claim !== undefined) requireNoImport(claim, client.names);
      if (shard === FIRST_SHARD) return { claim };
      if (claim !== undefined) return { claim, failure };
    } catch (error) {
      if (!(error instanceof StoreError) || !['damaged', 'failed'].includes(error.fault))
        throw error;
      if (shard === FIRST_SHARD) failure = error;
      if (error.fault === 'damaged') continue;
      // Each unavailable partition takes a timeout.
      if (unavailable !== undefined) throw unavailable;
      unavailable = error;
    }
  }
  if (unavailable !== undefined) throw unavailable;
  return { claim: undefined, failure };
}
