import type { Clock } from '../../../actors/ports.ts';
import type { ShardDirectory } from '../ownership/shard-directory.ts';
import type { PeerChannel } from '../peer/peer-channel.ts';
import type { Peers } from '../peer/peers.ts';

export type ShardOwnersDependencies = {
  readonly shardCount: number;
  readonly directory: Pick<ShardDirectory, 'ownerOf'>;
  readonly peers: Pick<Peers, 'channel'>;
  /** Whether this instance has loaded the shard and may answer for it. */
  readonly isServing: (shard: number) => boolean;
  readonly clock: Clock;
};

export type Owner = 'self' | PeerChannel;

/** What the owners returned for their shards, and the shards that no instance served in time. */
export type Gathered<T> = {
  readonly parts: readonly { readonly shards: readonly number[]; readonly value: T }[];
  readonly missing: readonly number[];
};

/** Stands for the parts of a request that depend on no shard. Every instance serves them itself. */
export const NO_SHARD = -1;
/** This wait covers an orderly handover, and is well below the clients' request timeouts. */
export const OWNER_WAIT_MS = 2_000;
const RETRY_MS = 50;

/** Finds the instances that serve shards, and waits briefly for a shard that is changing hands. */
export class ShardOwners {
  readonly allShards: readonly number[];
  readonly #deps: ShardOwnersDependencies;
  #nextRetry: Promise<void> | undefined;
  #waitMs = OWNER_WAIT_MS;

  constructor(deps: ShardOwnersDependencies) {
    this.#deps = deps;
    this.allShards = Array.from({ length: deps.shardCount }, (_, shard) => shard);
  }

  /** Returns undefined if the shard has no owner or its owner is not connected. */
  find(shard: number): Owner | undefined {
    const { directory, peers, isServing } = this.#deps;
    if (shard === NO_SHARD || isServing(shard)) return 'self';
    const instance = directory.ownerOf(shard);
    return instance && peers.channel(instance.id);
  }

  servesAll(shards: readonly number[]): boolean {
    return shards.every((shard) => this.find(shard) === 'self');
  }

  /**
   * Calls `ask` once for each owner, with that owner's share of the shards. If it returns undefined,
   * the instance did not serve them, and they are tried again until the wait is over.
   */
  async gather<T>(
    wanted: readonly number[],
    ask: (owner: Owner, shards: readonly number[]) => Promise<T | undefined>,
    waitMs = OWNER_WAIT_MS,
  ): Promise<Gathered<T>> {
    const { clock } = this.#deps;
    const startMs = clock.monotonicMs();
    const parts: Gathered<T>['parts'][number][] = [];
    for (let remaining = wanted; ; await this.#waitForRetry()) {
      const missing: number[] = [];
      await Promise.all(
        [...this.#groupByOwner(remaining)].map(async ([owner, shards]) => {
          const value = owner && (await ask(owner, shards));
          if (value === undefined) missing.push(...shards);
          else parts.push({ shards, value });
        }),
      );
      const isOver = clock.monotonicMs() - startMs >= Math.min(waitMs, this.#waitMs);
      if (missing.length === 0 || isOver) return { parts, missing };
      remaining = missing;
    }
  }

  /** Ends all waits. An instance that has left the group does not learn of new owners. */
  stopWaiting(): void {
    this.#waitMs = 0;
  }

  #groupByOwner(shards: readonly number[]): ReadonlyMap<Owner | undefined, readonly number[]> {
    const groups = new Map<Owner | undefined, number[]>();
    for (const shard of shards) {
      const owner = this.find(shard);
      const group = groups.get(owner);
      if (group === undefined) groups.set(owner, [shard]);
      else group.push(shard);
    }
    return groups;
  }

  /** All waiting requests share one timer. */
  #waitForRetry(): Promise<void> {
    this.#nextRetry ??= new Promise((resolve) => {
      this.#deps.clock.after(RETRY_MS, () => {
        this.#nextRetry = undefined;
        resolve();
      });
    });
    return this.#nextRetry;
  }
}
