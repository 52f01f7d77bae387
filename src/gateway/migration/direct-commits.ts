import type { ImportedMember } from '../../../machines/migration/commands.ts';
import { sleep } from '../../lib/clock.ts';
import { fetchGroupOffsets } from '../../upstream/fetch-group-offsets.ts';
import { ERROR_CODES } from '../../wire/errors.ts';
import { type Inspection, memberBlocker, REBALANCING } from './blockers.ts';
import { COMMIT_APIS } from './gated-requests.ts';
import { failureBlocker, type RunDependencies } from './migration-run.ts';
import type { Blocker } from './status.ts';

/** A member counts as idle if its offsets have not advanced for this long. */
const WATCH_MS = 2_000;
const POLL_MS = 250;

/** What is known about one member's offsets in one generation, in which it keeps its partitions. */
type Watch = {
  readonly member: ImportedMember;
  readonly generationId: number;
  /** The first stable offset that was read for each partition. */
  readonly offsets: Map<string, bigint>;
  /** The monotonic time of the first read. */
  sinceMs: number | undefined;
  /** This stays set while the member is idle, and in later generations. */
  hasAdvanced: boolean;
  /** Whether a commit has been pending in some partition at every read. */
  isPending: boolean;
};

/** The offset of each partition, or `unstable` while a transaction has a commit pending for it. */
type Offsets = ReadonlyMap<string, bigint | 'unstable'>;

type Dependencies = Pick<RunDependencies, 'upstream' | 'observer' | 'gate' | 'clock'>;

/**
 * Finds the classic members whose offsets advance although none of their commits passes through the
 * gateway. After a takeover, the cluster would no longer know them and would reject every commit.
 *
 * With several instances, a group's commits are relayed to the owner of its shard, which is where
 * this check runs. The comparison starts from a stable offset, so a transaction whose commit passed
 * through the previous owner does not count.
 */
export class DirectCommits {
  readonly #deps: Dependencies;
  /** By group id and member id. */
  readonly #watches = new Map<string, Map<string, Watch>>();

  constructor(deps: Dependencies) {
    this.#deps = deps;
  }

  /**
   * Waits for up to two seconds, once per generation, if a member with tasks has not committed yet.
   *
   * @throws UpstreamError
   */
  async blockers(
    groupId: string,
    { generationId, members }: Inspection,
  ): Promise<readonly Blocker[]> {
    const { observer, gate, clock } = this.#deps;
    const observed = ({ memberId }: ImportedMember) => observer.members(groupId).get(memberId);
    const watches = members
      .filter((member) => !observed(member)?.hasCommitted)
      .map((member) => this.#watch(groupId, member, generationId));
    const isUndecided = ({ member, hasAdvanced }: Watch): boolean =>
      !hasAdvanced && member.assignment.activeTasks.length > 0 && !observed(member)?.hasCommitted;
    for (let undecided = watches.filter(isUndecided); undecided.length > 0;) {
      const offsets = await this.#readOffsets(groupId, undecided);
      // A commit that is still passing through the gateway may have moved an offset.
      const isDrained = await gate.drain(groupId, COMMIT_APIS);
      if (!isDrained) return [failureBlocker("The cluster has not answered the group's commits")];
      if (undecided.some(({ member }) => observed(member)?.generationId !== generationId))
        return [REBALANCING];
      const nowMs = clock.monotonicMs();
      for (const watch of undecided) compare(watch, offsets, nowMs);
      undecided = undecided.filter(
        (watch) => isUndecided(watch) && nowMs - (watch.sinceMs ?? nowMs) < WATCH_MS,
      );
      if (undecided.length > 0) await sleep(clock, POLL_MS);
    }
    return watches
      .filter(({ member }) => !observed(member)?.hasCommitted)
      .flatMap((watch) => blockerOf(watch) ?? []);
  }

  /** Forgets the members that have committed or are no longer observed. */
  sweep(): void {
    for (const [groupId, watches] of this.#watches) {
      const observed = this.#deps.observer.members(groupId);
      for (const memberId of watches.keys())
        if (observed.get(memberId)?.hasCommitted ?? true) watches.delete(memberId);
      if (watches.size === 0) this.#watches.delete(groupId);
    }
  }

  #watch(groupId: string, member: ImportedMember, generationId: number): Watch {
    const watches = this.#watches.getOrInsertComputed(groupId, () => new Map());
    const previous = watches.get(member.memberId);
    if (previous?.generationId === generationId) return previous;
    const hasAdvanced = previous?.hasAdvanced ?? false;
    const watch: Watch = {
      member,
      generationId,
      offsets: new Map(),
      sinceMs: undefined,
      hasAdvanced,
      isPending: false,
    };
    watches.set(member.memberId, watch);
    return watch;
  }

  async #readOffsets(groupId: string, watches: readonly Watch[]): Promise<Offsets> {
    const requested = new Map<string, { name: string; partitionIndexes: number[] }>();
    for (const { topic, partitions } of watches.flatMap(
      ({ member }) => member.assignment.assignedPartitions,
    )) {
      const entry = requested.get(topic) ?? { name: topic, partitionIndexes: [] };
      requested.set(topic, entry);
      for (const partition of partitions) entry.partitionIndexes.push(partition);
    }
    const query = { topics: [...requested.values()], requireStable: true };
    const topics = await fetchGroupOffsets(this.#deps.upstream, groupId, query);
    const offsets = new Map<string, bigint | 'unstable'>();
    for (const { name, partitions } of topics) {
      for (const { partitionIndex, committedOffset, errorCode } of partitions) {
        const key = `${name}-${partitionIndex}`;
        if (errorCode === ERROR_CODES.NONE) offsets.set(key, committedOffset);
        if (errorCode === ERROR_CODES.UNSTABLE_OFFSET_COMMIT) offsets.set(key, 'unstable');
      }
    }
    return offsets;
  }
}

function blockerOf({ member, hasAdvanced, isPending }: Watch): Blocker | undefined {
  if (hasAdvanced) {
    const remedy =
      'Restart the instance with the gateway as bootstrap.servers, not only as main.consumer.bootstrap.servers.';
    return memberBlocker(
      'directCommits',
      member,
      'commits its offsets without the gateway',
      remedy,
    );
  }
  if (!isPending) return undefined;
  const predicate = 'has a pending offset commit that the gateway has not seen';
  return memberBlocker(
    'directCommits',
    member,
    predicate,
    'Check again when the transaction has ended.',
  );
}

function compare(watch: Watch, offsets: Offsets, nowMs: number): void {
  watch.sinceMs ??= nowMs;
  watch.isPending = false;
  for (const { topic, partitions } of watch.member.assignment.assignedPartitions) {
    for (const partition of partitions) {
      const key = `${topic}-${partition}`;
      const offset = offsets.get(key);
      if (offset === undefined) continue;
      const first = watch.offsets.get(key);
      if (first !== undefined) watch.hasAdvanced ||= offset === 'unstable' || offset > first;
      else if (offset === 'unstable') watch.isPending = true;
      else watch.offsets.set(key, offset);
    }
  }
}
