import { Counter, type Registry } from 'prom-client';
import type { ShardRegistry } from '../../actors/shard-registry.ts';
import type { ShardOwnership } from '../ha/ownership/shard-ownership.ts';
import { addGauge } from './gauges.ts';

export type OwnershipSource = {
  readonly shards: Pick<ShardRegistry, 'all' | 'watch'>;
  /** Undefined with a local store. The process is then the only instance and owns every shard. */
  readonly ownership: Pick<ShardOwnership, 'instances' | 'assignedShards' | 'lease'> | undefined;
};

export function addOwnershipMetrics(
  registry: Registry,
  { shards, ownership }: OwnershipSource,
): void {
  addGauge(
    registry,
    { name: 'headgate_instances', help: 'Live instances, as known to this instance' },
    () => ownership?.instances().length ?? 1,
  );
  addGauge(
    registry,
    { name: 'headgate_shards_assigned', help: 'Shards that this instance should be serving' },
    () => (ownership?.assignedShards() ?? shards.all).length,
  );
  addGauge(
    registry,
    { name: 'headgate_lease_held', help: '1 if this instance may serve its shards' },
    () => Number(ownership?.lease.isHeld() ?? true),
  );
  const unloads = new Counter({
    name: 'headgate_shard_unloads_total',
    help: 'Shards unloaded because of a handover, a lost lease or a failed write or load',
    registers: [registry],
  });
  shards.watch({ shardUnloaded: () => unloads.inc() });
}
