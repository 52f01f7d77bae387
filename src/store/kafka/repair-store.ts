import { StoreError } from '../store-error.ts';
import { isConfigRecord } from './format.ts';
import { identifyStore } from './identify-store.ts';
import { ShardSnapshot } from './shard-snapshot.ts';
import { ShardWriter } from './shard-writer.ts';
import type { StoreClient } from './store-client.ts';
import { partitionCountError, validateTopic } from './topics.ts';

/** Yields the shards that have lost records. It does not affect their owners. */
export async function* findDamagedShards(
  client: StoreClient,
): AsyncGenerator<{ shard: number; snapshot: ShardSnapshot }> {
  await checkShardCount(client);
  for (let shard = 0; shard < client.shardCount; shard++) {
    const snapshot = new ShardSnapshot(client, shard);
    if (await isDamaged(snapshot)) yield { shard, snapshot };
  }
}

async function isDamaged(snapshot: ShardSnapshot): Promise<boolean> {
  try {
    await snapshot.update('written');
    return false;
  } catch (error) {
    if (error instanceof StoreError && error.fault === 'damaged') return true;
    throw error;
  }
}

/**
 * Checks the shard count against the topic, because the claims that record it may be lost, and a
 * repair would then record a wrong count. Surplus partitions are allowed, but one that has lost
 * records was probably a shard.
 */
async function checkShardCount(client: StoreClient): Promise<void> {
  const { shardCount, names } = client;
  const { length } = (await client.requireTopic(names.stateTopic)).partitions;
  const hasMoreShards =
    length > shardCount &&
    (await identifyStore(client)).claim === undefined &&
    (await isDamaged(new ShardSnapshot(client, shardCount)));
  if (length < shardCount || hasMoreShards)
    throw partitionCountError(names.stateTopic, length, shardCount);
}

/**
 * Makes the damaged shards usable again, and yields their numbers. They keep their remaining configs
 * and lose their groups, because an incomplete set of a group's records could give a task two owners.
 */
export async function* repairStore(client: StoreClient): AsyncGenerator<number> {
  const { stateTopic, defaultStoreId } = client.names;
  // The cause of the loss must be corrected first.
  const messageBytesMax = await validateTopic(client, stateTopic);
  const { claim } = await identifyStore(client);
  for await (const { shard, snapshot } of findDamagedShards(client)) {
    await new ShardWriter({
      client,
      shard,
      storeId: claim?.storeId ?? defaultStoreId,
      messageBytesMax: () => messageBytesMax,
      claim: new AbortController(),
      log: { warn() {} },
    }).reset(snapshot, isConfigRecord);
    yield shard;
  }
}
