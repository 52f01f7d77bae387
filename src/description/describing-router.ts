import { Router, type RouterOptions } from '../../actors/router.ts';
import type { ShardRegistry } from '../../actors/shard-registry.ts';
import { decideExpiredWithoutOffsets } from '../../machines/admin/delete.ts';
import { mayHaveDescription } from '../../machines/description/description-state.ts';
import { ApiError, type ErrorName } from '../../machines/model/errors.ts';
import type { Group } from '../../machines/model/group.ts';
import type { Topology } from '../../machines/model/topology.ts';
import { withTimeout } from '../lib/with-timeout.ts';
import { type DescriptionOptions, TopologyDescriptions } from './topology-descriptions.ts';

const DELETION_FAILED_TEXT =
  "Cannot delete the group's topology description, so the group was kept. See the coordinator's log, then retry.";
/**
 * How long to wait after a failed conversion to a classic group. Classic clients retry JoinGroup
 * immediately, which would flood a failing plugin.
 */
const CONVERSION_BACKOFF_MS = 30_000;

/**
 * A router that deletes a group's topology descriptions before the group is deleted, expires or is
 * converted to a classic group.
 */
export class DescribingRouter extends Router {
  readonly descriptions: TopologyDescriptions;
  readonly #shards: ShardRegistry;
  readonly #options: DescriptionOptions;
  /**
   * When a failed conversion may be retried. The key is the group's topology object, so that the
   * entry is garbage-collected with the group.
   */
  readonly #conversionRetryAtMs = new WeakMap<Topology, number>();
  #cancelCleanup: (() => void) | undefined;
  #isClosed = false;

  constructor(shards: ShardRegistry, routerOptions: RouterOptions, options: DescriptionOptions) {
    super(shards, routerOptions);
    this.#shards = shards;
    this.#options = options;
    this.descriptions = new TopologyDescriptions(this, options);
  }

  override delete(groupIds: readonly string[]) {
    return Promise.all(
      [...new Set(groupIds)].map(async (groupId) => {
        const error = await this.descriptions.deleteBefore(groupId, async () => {
          const [result] = await super.delete([groupId]);
          return result?.error ?? 'UNKNOWN_SERVER_ERROR';
        });
        return {
          groupId,
          error,
          message: error === 'GROUP_DELETION_FAILED' ? DELETION_FAILED_TEXT : null,
        };
      }),
    );
  }

  override expire(groupId: string): Promise<ErrorName> {
    const group = this.view(groupId)?.group;
    if (group !== undefined && mayHaveDescription(group)) this.#options.metrics.cleanupEligible();
    return this.descriptions.deleteBefore(groupId, () => super.expire(groupId));
  }

  override async convertToClassic(groupId: string): Promise<ErrorName> {
    const { clock } = this.#options;
    const topology = this.view(groupId)?.group.topology;
    const retryAtMs = topology && this.#conversionRetryAtMs.get(topology);
    if (retryAtMs !== undefined && clock.monotonicMs() < retryAtMs) return 'GROUP_DELETION_FAILED';
    const error = await this.descriptions.deleteBefore(groupId, () =>
      super.convertToClassic(groupId),
    );
    if (error === 'GROUP_DELETION_FAILED' && topology !== undefined) {
      this.#conversionRetryAtMs.set(topology, clock.monotonicMs() + CONVERSION_BACKOFF_MS);
    }
    return error === 'NON_EMPTY_GROUP' ? 'INCONSISTENT_GROUP_PROTOCOL' : error;
  }

  /** A running application waits for a hand-back, so its description is deleted afterwards. */
  protected override onHandedBack(deleted: Group): void {
    if (mayHaveDescription(deleted)) void this.descriptions.deleteAfter(deleted.groupId);
  }

  /**
   * Periodically deletes expired groups that still have a description, which shards cannot delete
   * themselves. A gateway does not need this, because it calls {@link expire}.
   */
  startCleanup(intervalMs: number): void {
    if (this.#isClosed) return;
    this.#cancelCleanup = this.#options.clock.after(intervalMs, () => {
      void this.#cleanUp().then(() => this.startCleanup(intervalMs));
    });
  }

  /** Stops the cleanup and closes the plugin. Never rejects. */
  async close(timeoutMs: number): Promise<void> {
    const { clock, log } = this.#options;
    this.#isClosed = true;
    this.#cancelCleanup?.();
    await withTimeout(clock, timeoutMs, this.descriptions.close()).catch((err: unknown) =>
      log.warn({ err }, 'Cannot close the topology description plugin'),
    );
  }

  async #cleanUp(): Promise<void> {
    const { metrics } = this.#options;
    metrics.cleanupCycle();
    for (const shard of this.#shards.all) {
      for (const groupId of shard.committed.keys()) {
        if (this.#isClosed) return;
        const entry = shard.committed.get(groupId);
        if (entry?.group?.state !== 'Empty' || entry.offsets.size > 0) continue;
        if (!mayHaveDescription(entry.group)) continue;
        metrics.cleanupEligible();
        await this.descriptions.deleteBefore(groupId, async () => {
          const result = await this.decide(groupId, 'expired', decideExpiredWithoutOffsets);
          return result instanceof ApiError ? result.error : 'NONE';
        });
      }
    }
  }
}
