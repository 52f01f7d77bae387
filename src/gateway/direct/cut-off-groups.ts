import type { GroupCoordinator } from '../../../actors/group-coordinator.ts';
import type { Clock, Log, ShardWatcher } from '../../../actors/ports.ts';
import type { GroupSettings } from '../../../machines/model/settings.ts';
import { hasMissedHeartbeat } from '../../../machines/model/timing.ts';
import { withTimeout } from '../../lib/with-timeout.ts';
import type { UpstreamClient } from '../../upstream/client.ts';
import type { Placeholders } from '../placeholder/placeholders.ts';
import { describeMembership, readOffsetSum } from '../placeholder/upstream-group.ts';
import type { IdentityLoans } from './identity-loans.ts';

export type CutOffGroupsDependencies = {
  readonly coordinator: () => Pick<GroupCoordinator, 'extendSession'>;
  readonly loans: Pick<IdentityLoans, 'borrowers' | 'isInherited' | 'recall'>;
  readonly placeholders: Pick<Placeholders, 'joiner'>;
  readonly upstream: Pick<UpstreamClient, 'withCoordinator'>;
  readonly settings: { group(groupId: string): Pick<GroupSettings, 'heartbeatIntervalMs'> };
  readonly clock: Clock;
  readonly log: Log;
};

type Watch = {
  heardAtMs: number;
  cancelTimer: () => void;
  /** The sum of the committed offsets at the last check of the current silence. */
  offsetSum?: bigint | undefined;
  /** Whether the sessions have been extended because the group seems to be running. */
  isCutOff: boolean;
};

/**
 * Keeps the borrowers of a group that is cut off as a whole, as when a load balancer fails. They
 * still commit on the broker, and removing them would stop the application without helping anyone.
 */
export class CutOffGroups implements ShardWatcher {
  readonly #deps: CutOffGroupsDependencies;
  /** The groups that have borrowers. */
  readonly #watches = new Map<string, Watch>();

  constructor(deps: CutOffGroupsDependencies) {
    this.#deps = deps;
  }

  /** Notes a heartbeat of any member. The others then get a whole session in which to return. */
  heard(groupId: string): void {
    const watch = this.#watches.get(groupId);
    if (watch === undefined) {
      if (this.#deps.loans.borrowers(groupId).size > 0) this.#watch(groupId);
      return;
    }
    if (watch.isCutOff) this.#extendSessions(groupId);
    watch.heardAtMs = this.#deps.clock.monotonicMs();
    watch.offsetSum = undefined;
    watch.isCutOff = false;
  }

  /** Must follow the loans, which may have inherited borrowers that this owner will never hear. */
  shardLoaded(_shard: number, groupIds: readonly string[]): void {
    for (const groupId of groupIds) this.heard(groupId);
  }

  close(): void {
    for (const { cancelTimer } of this.#watches.values()) cancelTimer();
    this.#watches.clear();
  }

  #watch(groupId: string): void {
    const heardAtMs = this.#deps.clock.monotonicMs();
    const watch: Watch = { heardAtMs, cancelTimer: () => {}, isCutOff: false };
    this.#watches.set(groupId, watch);
    this.#schedule(groupId, watch);
  }

  #schedule(groupId: string, watch: Watch): void {
    const { clock, settings, loans } = this.#deps;
    const { heartbeatIntervalMs } = settings.group(groupId);
    watch.cancelTimer = clock.after(heartbeatIntervalMs, () => {
      if (loans.borrowers(groupId).size === 0) {
        this.#watches.delete(groupId);
        return;
      }
      this.#schedule(groupId, watch);
      if (hasMissedHeartbeat(clock.monotonicMs() - watch.heardAtMs, { heartbeatIntervalMs }))
        void this.#check(groupId, watch, heartbeatIntervalMs);
    });
  }

  /**
   * The first sample extends the sessions too, because the next commit of an at-least-once
   * application can be 30 s away. Offsets that cannot be read may be advancing.
   */
  async #check(groupId: string, watch: Watch, timeoutMs: number): Promise<void> {
    const { heardAtMs, offsetSum: previous } = watch;
    // A failed check is repeated with the next sample.
    if (this.#deps.loans.isInherited(groupId)) this.#checkPlaceholder(groupId).catch(() => {});
    const reading = readOffsetSum(this.#deps.upstream, groupId).catch(() => undefined);
    const offsetSum = await withTimeout(this.#deps.clock, timeoutMs, reading);
    if (watch.heardAtMs !== heardAtMs || (offsetSum !== undefined && offsetSum === previous))
      return;
    watch.offsetSum = offsetSum ?? previous;
    this.#extendSessions(groupId);
    if (watch.isCutOff || (offsetSum !== undefined && previous === undefined)) return;
    watch.isCutOff = true;
    this.#deps.log.warn(
      { groupId },
      'No member of the group sends heartbeats. Its members in direct mode stay while they may be committing',
    );
  }

  /** Without this store's placeholder, the offsets advance only because another group commits. */
  async #checkPlaceholder(groupId: string): Promise<void> {
    const { upstream, placeholders, loans } = this.#deps;
    const owner = placeholders.joiner.owner(groupId);
    const { placeholder } = await upstream.withCoordinator(groupId, (broker) =>
      describeMembership(broker, owner),
    );
    if (placeholder?.isForeign !== false && loans.isInherited(groupId))
      loans.recall(groupId, 'the cluster no longer lists the placeholder');
  }

  #extendSessions(groupId: string): void {
    const { coordinator, loans } = this.#deps;
    for (const memberId of loans.borrowers(groupId)) coordinator().extendSession(groupId, memberId);
  }
}
