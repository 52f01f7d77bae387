/**
 * Keeps the loaded shards consistent with this instance's claims. A claim is the exclusive right to
 * write a shard's records to the Kafka store.
 */

import type { ShardRegistry } from '../../../actors/shard-registry.ts';
import { errorMessage } from '../../../machines/lib/error-message.ts';
import { shardOf } from '../../../machines/model/ids.ts';
import type { GroupOwnership } from '../../gateway/placeholder/placeholder.ts';
import { rateLimitedWarnings } from '../../lib/rate-limited-warnings.ts';
import type { SharedLog } from '../../store/kafka/shared-log.ts';

/** Releases the claim of a shard that unloads, and unloads a shard whose claim is lost. */
export function followClaims(sharedLog: SharedLog, shards: ShardRegistry): void {
  const warnings = rateLimitedWarnings(shards.environment.log, shards.environment.clock);
  shards.watch({ shardUnloaded: (shard) => sharedLog.release(shard) });
  sharedLog.onLost((shard, cause) => {
    warnings.warn({ shard, reason: errorMessage(cause) }, 'Unloading a shard after a failed write');
    shards.all[shard]?.unload();
  });
}

export function groupOwnership(sharedLog: SharedLog, shards: () => ShardRegistry): GroupOwnership {
  const shardFor = (groupId: string) => shardOf(groupId, shards().all.length);
  return {
    isLoaded: (groupId) => shards().all[shardFor(groupId)]?.state === 'active',
    confirm: (groupId) => sharedLog.confirm(shardFor(groupId)),
  };
}
