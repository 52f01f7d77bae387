import { StoreError } from '../store-error.ts';
import { isConfigRecord } from './format.ts';
import { identifyStore } from './identify-store.ts';
import { ShardSnapshot } from './shard-snapshot.ts';
import { ShardWriter } from './shard-writer.ts';
import type { StoreClient } from './store-client.ts';
import { validateTopic } from './topics.ts';

/** Yields the shards that have lost records. It does not affect their owners. */
export async function* findDamagedShards(
  client: StoreClient,
): AsyncGenerator<{ shard: number; snapshot: ShardSnapshot }> {
  for (let shard = 0; shard < client.shardCount; shard++) {
    const snapshot = new ShardSnapshot(client, shard);
    try {
      await snapshot.update('written');
    } catch (error) {
      if (!(error instanceof StoreError) || error.fault !== 'damaged') throw error;
      yield { shard, snapshot };
    }
  }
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
