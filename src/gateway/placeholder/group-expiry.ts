import type { GroupCoordinator } from '../../../actors/group-coordinator.ts';
import type { Clock, Log } from '../../../actors/ports.ts';
import { errorMessage } from '../../../machines/lib/error-message.ts';
import type { UpstreamClient } from '../../upstream/client.ts';
import type { Placeholders } from './placeholders.ts';
import { describeUpstreamGroup } from './upstream-group.ts';

export type GroupExpiryDependencies = {
  readonly coordinator: () => GroupCoordinator;
  readonly upstream: Pick<UpstreamClient, 'requestCoordinator'>;
  readonly placeholders: Pick<Placeholders, 'ifIdle'>;
  readonly clock: Clock;
  readonly log: Log;
  /** `offsets.retention.check.interval.ms`. */
  readonly retentionCheckMs: number;
};

/**
 * Periodically deletes the empty streams groups whose upstream group no longer exists.
 *
 * A broker deletes an empty group once it has no offsets and no open transactions, so the gateway
 * follows the broker's decision. Checking for offsets with OffsetFetch would be unsafe, because the
 * response omits pending transactional offsets and any topics that ACLs hide from the gateway.
 */
export class GroupExpiry {
  readonly #deps: GroupExpiryDependencies;
  #cancelTimer: (() => void) | undefined;
  #isStopped = false;

  constructor(deps: GroupExpiryDependencies) {
    this.#deps = deps;
  }

  start(): void {
    const { clock, retentionCheckMs } = this.#deps;
    this.#cancelTimer = clock.after(retentionCheckMs, () => void this.#sweep());
  }

  stop(): void {
    this.#isStopped = true;
    this.#cancelTimer?.();
  }

  async #sweep(): Promise<void> {
    const { coordinator, placeholders, log } = this.#deps;
    let failure: { groupId: string; reason: string; count: number } | undefined;
    for (const groupId of coordinator().groupIds()) {
      if (coordinator().view(groupId)?.group.state !== 'Empty') continue;
      try {
        await placeholders.ifIdle(groupId, () => this.#expireIfGone(groupId));
      } catch (error) {
        failure = { groupId, reason: errorMessage(error), count: (failure?.count ?? 0) + 1 };
      }
      if (this.#isStopped) return;
    }
    if (failure !== undefined) log.warn(failure, 'Cannot check whether empty groups have expired');
    this.start();
  }

  async #expireIfGone(groupId: string): Promise<void> {
    const { coordinator, upstream } = this.#deps;
    const group = await describeUpstreamGroup(upstream, groupId);
    if (group === undefined) await coordinator().expire(groupId);
  }
}
