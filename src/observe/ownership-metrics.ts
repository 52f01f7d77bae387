import { Counter, Gauge, type Registry } from 'prom-client';
import type { ShardRegistry } from '../../actors/shard-registry.ts';
import { addGauge } from './gauges.ts';

type Ownership = {
  readonly lease: { isHeld(): boolean };
  instances(): readonly unknown[];
  assignedShards(): readonly number[];
  exclusions(): readonly { readonly address: string; readonly reason: string }[];
};

export type OwnershipSource = {
  readonly shards: Pick<ShardRegistry, 'all' | 'watch'>;
  /** Undefined with a local store. The process is then the only instance and owns every shard. */
  readonly ownership: Ownership | undefined;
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
  new Gauge({
    name: 'headgate_instance_excluded',
    help: '1 for each member of the instance group that gets no shards, by peer address and reason',
    labelNames: ['address', 'reason'],
    registers: [registry],
    collect() {
      this.reset();
      for (const exclusion of ownership?.exclusions() ?? []) this.set(exclusion, 1);
    },
  });
  new Gauge({
    name: 'headgate_shard_unavailable',
    help: '1 for each shard that this instance should be serving and has not loaded',
    labelNames: ['shard'],
    registers: [registry],
    collect() {
      this.reset();
      for (const shard of ownership?.assignedShards() ?? shards.all.keys()) {
        if (shards.all[shard]?.state !== 'active') this.set({ shard }, 1);
      }
    },
  });
  const unloads = new Counter({
    name: 'headgate_shard_unloads_total',
    help: 'Shards unloaded because of a handover, a lost lease or a failed write or load',
    registers: [registry],
  });
  shards.watch({ shardUnloaded: () => unloads.inc() });
}
