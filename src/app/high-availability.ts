import { createHash, randomUUID } from 'node:crypto';
import type { Log } from '../../actors/ports.ts';
import type { ShardRegistry } from '../../actors/shard-registry.ts';
import type { Config } from '../config/config.ts';
import type { GroupOwnership } from '../gateway/placeholder/placeholder.ts';
import { followClaims, groupOwnership } from '../ha/ownership/shard-claims.ts';
import type { Instance } from '../ha/ownership/shard-directory.ts';
import { type PeerAccess, ShardOwnership } from '../ha/ownership/shard-ownership.ts';
import { systemClock } from '../lib/clock.ts';
import { storeNames } from '../store/kafka/format.ts';
import type { UpstreamClient } from '../upstream/client.ts';
import type { Storage } from './storage.ts';

/** The components with which an instance shares its shards. See docs/internals/high-availability.md. */
export type HighAvailability = {
  /** The id of the Kafka group that the instances form. */
  readonly groupId: string;
  readonly ownership: ShardOwnership;
  readonly groups: GroupOwnership;
  /** Joins the other instances and loads this instance's shards. */
  start(addresses: Omit<Instance, 'id'>, peers: PeerAccess): Promise<void>;
};

/**
 * Returns undefined unless the store is in Kafka. The `upstream` and `shards` functions are not
 * called before `start`, so the objects that they return can be created later.
 */
export function createHighAvailability(dependencies: {
  readonly config: Config;
  readonly storage: Storage;
  readonly upstream: () => Pick<UpstreamClient, 'withCoordinator'>;
  readonly shards: () => ShardRegistry;
  readonly log: Log;
}): HighAvailability | undefined {
  const { config, upstream, shards, log } = dependencies;
  const { sharedLog } = dependencies.storage;
  if (sharedLog === undefined) return undefined;
  const groupId = storeNames(config.store.name).instanceGroup;
  const ownership = new ShardOwnership({
    selfId: randomUUID(),
    groupId,
    shardCount: config.shards.count,
    sessionTimeoutMs: config.values['ha.session.timeout.ms'],
    heartbeatIntervalMs: config.values['ha.heartbeat.interval.ms'],
    upstream: { withCoordinator: (...args) => upstream().withCoordinator(...args) },
    shards,
    readAhead: (shard, signal) => sharedLog.readAhead(shard, signal),
    clock: systemClock,
    log,
  });
  return {
    groupId,
    ownership,
    groups: groupOwnership(sharedLog, shards),
    start(addresses, peers) {
      followClaims(sharedLog, shards());
      const settingsDigest = digestSharedSettings(config);
      return ownership.start({ ...addresses, settingsDigest }, peers);
    },
  };
}

/** Hashes the settings that map brokers to gateway ports, which must be equal on all instances. */
function digestSharedSettings({ values }: Config): string {
  const shared = [values['gateway.first.node.id'] ?? 0, values['gateway.port.base']];
  return createHash('sha256').update(JSON.stringify(shared)).digest('base64url');
}
