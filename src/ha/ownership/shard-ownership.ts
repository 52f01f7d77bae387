import type { ShardLease } from '../../../actors/ports.ts';
import type { ShardRegistry } from '../../../actors/shard-registry.ts';
import { byCodeUnits } from '../../../machines/model/ids.ts';
import { withTimeout } from '../../lib/with-timeout.ts';
import { assignShards } from './assign-shards.ts';
import {
  decodeShardMap,
  decodeSubscription,
  encode,
  type InstanceMetadata,
  protocolName,
  type ShardMap,
} from './group-protocol.ts';
import { InstanceGroup, type InstanceGroupOptions } from './instance-group.ts';
import { Lease } from './lease.ts';
import type { Instance, ShardDirectory } from './shard-directory.ts';

export type ShardOwnershipOptions = Omit<InstanceGroupOptions, 'protocolName'> & {
  readonly selfId: string;
  readonly shardCount: number;
  /** A getter, because the shards are constructed with this object's lease. */
  readonly shards: () => Pick<ShardRegistry, 'all' | 'drain'>;
};

/** Rejects if these instances refuse connections from this one. */
export type CheckPeers = (instances: readonly Instance[]) => Promise<void>;

/** How long a shard may finish its writes before a handover. Unloading it earlier is also safe. */
const DRAIN_MS = 250;
const LEAVE_TIMEOUT_MS = 2_000;
const NO_SHARD_MAP: ShardMap = { instances: [], owners: [] };

/**
 * Keeps a shard loaded exactly while the instance group assigns it to this instance and the lease is
 * held. See docs/high-availability.md.
 */
export class ShardOwnership implements ShardDirectory {
  readonly selfId: string;
  readonly #options: ShardOwnershipOptions;
  readonly #lease: Lease;
  readonly #listeners: (() => void)[] = [];
  /** An instance is `admitted` after its peer check, and `running` from its first lease. */
  #state: 'joining' | 'admitted' | 'running' | 'stopped' = 'joining';
  #group: InstanceGroup | undefined;
  #map = NO_SHARD_MAP;

  constructor(options: ShardOwnershipOptions) {
    this.selfId = options.selfId;
    this.#options = options;
    this.#lease = new Lease(options.clock, () => this.#onLeaseEnd());
  }

  get lease(): ShardLease {
    return this.#lease;
  }

  /** True from the first lease until the handover starts. */
  get isRunning(): boolean {
    return this.#state === 'running';
  }

  instances(): readonly Instance[] {
    return this.#map.instances;
  }

  ownerOf(shard: number): Instance | undefined {
    const { instances, owners } = this.#map;
    return instances.find(({ id }) => id === owners[shard]);
  }

  onChange(listener: () => void): void {
    this.#listeners.push(listener);
  }

  /** Lists the shards that are assigned to this instance, whether or not they are loaded. */
  assignedShards(): number[] {
    return this.#map.owners.flatMap((owner, shard) => (owner === this.selfId ? [shard] : []));
  }

  /**
   * Joins the instance group. Resolves once the instance holds the lease and has attempted to load
   * the shards of its first assignment.
   *
   * @param checkPeers must succeed before any shard loads. Its rejection is passed on.
   * @throws UpstreamError if the cluster's ACLs or settings do not allow the instance to join.
   */
  start(self: Omit<InstanceMetadata, 'id' | 'isAdmitted'>, checkPeers?: CheckPeers): Promise<void> {
    if (this.#state === 'stopped') return Promise.resolve();
    const instance = { ...self, id: this.selfId };
    const options = { ...this.#options, protocolName: protocolName(this.#options.shardCount) };
    this.#unloadAll();
    return new Promise((resolve, reject) => {
      this.#group = new InstanceGroup(options, {
        subscription: () =>
          encode({
            instance: { ...instance, isAdmitted: this.#isAdmitted },
            shards: this.assignedShards(),
          }),
        assign: (subscriptions) => encode(this.#assign(subscriptions)),
        assigned: async (assignment) => {
          const next = await this.#apply(assignment, instance);
          if (this.#state === 'joining') await this.#admit(checkPeers).catch(reject);
          return next;
        },
        renewed: (untilMs) => {
          if (!this.#isAdmitted) return;
          this.#lease.extendTo(untilMs);
          const loading = this.#loadAssigned();
          if (this.#state === 'running' || !this.#lease.isHeld()) return;
          this.#state = 'running';
          resolve(loading);
        },
        removed: () => {
          this.#lease.end();
          this.#publish(NO_SHARD_MAP);
        },
        rejected: reject,
      });
      this.#group.join();
    });
  }

  /** Unloads all shards and leaves the group, so that the other instances take over at once. */
  async handOver(): Promise<void> {
    const { shards, clock } = this.#options;
    this.#state = 'stopped';
    if (this.#group === undefined) return;
    await shards().drain(shards().all, DRAIN_MS);
    this.#lease.end();
    await withTimeout(clock, LEAVE_TIMEOUT_MS, this.#group.leave());
  }

  get #isAdmitted(): boolean {
    return this.#state === 'admitted' || this.#state === 'running';
  }

  /**
   * Checks that the instances that are already admitted accept connections from this one. If none
   * is admitted yet, every instance connects to the first one in the shard map, so that two
   * incompatible instances do not both exit.
   */
  async #admit(checkPeers: CheckPeers | undefined): Promise<void> {
    const { instances } = this.#map;
    const admitted = instances.filter(({ isAdmitted }) => isAdmitted);
    const references = admitted.length > 0 ? admitted : instances.slice(0, 1);
    await checkPeers?.(references.filter(({ id }) => id !== this.selfId));
    if (this.#state === 'joining') this.#state = 'admitted';
  }

  #assign(encoded: readonly Buffer[]): ShardMap {
    const { shardCount, groupId, log } = this.#options;
    const subscriptions = encoded.flatMap((bytes) => decodeSubscription(bytes, shardCount) ?? []);
    if (subscriptions.length < encoded.length) {
      log.warn({ groupId }, 'Ignoring a member of the instance group that sent invalid metadata');
    }
    const claims = subscriptions.map(({ instance, shards }) => ({ id: instance.id, shards }));
    return {
      instances: subscriptions
        .map(({ instance }) => instance)
        .sort((a, b) => byCodeUnits(a.id, b.id)),
      owners: assignShards(shardCount, claims),
    };
  }

  async #apply(assignment: Buffer, self: InstanceMetadata): Promise<'stable' | 'rejoin'> {
    const { shardCount, shards, log } = this.#options;
    const map = decodeShardMap(assignment, shardCount);
    if (map === undefined) throw new Error("The group's leader sent an invalid shard assignment");
    const revoked = this.assignedShards()
      .filter((shard) => map.owners[shard] !== this.selfId)
      .flatMap((shard) => shards().all[shard] ?? []);
    this.#publish(map);
    log.info(
      { instanceId: this.selfId, instances: map.instances.length, shards: this.assignedShards() },
      'Received a shard assignment',
    );
    const differing = map.instances.filter((other) => other.settingsDigest !== self.settingsDigest);
    if (differing.length > 0) {
      log.error(
        { instances: differing.map(({ id }) => id) },
        'Other instances map brokers to different ports; use the same gateway.* settings on all instances',
      );
    }
    void this.#loadAssigned();
    await shards().drain(revoked, DRAIN_MS);
    for (const shard of revoked) shard.unload();
    return revoked.length > 0 ? 'rejoin' : 'stable';
  }

  /**
   * A load fences whichever instance is writing the shard, even its real owner. This method is
   * therefore called only just after the coordinator has confirmed the membership. As a result, a
   * shard whose writes keep failing reloads at most once per heartbeat.
   */
  async #loadAssigned(): Promise<void> {
    if (this.#state === 'stopped' || !this.#lease.isHeld()) return;
    const due = this.#options
      .shards()
      .all.filter(
        ({ shard, state }) => state === 'unloaded' && this.#map.owners[shard] === this.selfId,
      );
    await Promise.all(due.map((shard) => shard.load()));
  }

  #onLeaseEnd(): void {
    if (this.#state === 'running') {
      this.#options.log.warn(
        { shards: this.assignedShards() },
        'Unloading all shards, because the membership in the instance group is no longer confirmed',
      );
    }
    this.#unloadAll();
  }

  #unloadAll(): void {
    for (const shard of this.#options.shards().all) shard.unload();
  }

  #publish(map: ShardMap): void {
    this.#map = map;
    for (const listener of this.#listeners) listener();
  }
}
