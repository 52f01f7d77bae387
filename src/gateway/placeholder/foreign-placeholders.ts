/**
 * Decides when a group's first member may replace a placeholder of another store. Either this
 * deployment has lost its store, or another deployment is running the group, and an instance has
 * the wrong address. Only in the first case do the running members send their heartbeats here.
 *
 * A commit may arrive first, and its rejection makes the member leave and join without an epoch. A
 * commit alone proves nothing, because its producer may be the only client with the wrong address.
 * It therefore counts only when a heartbeat with the same member id follows.
 *
 * Without such a heartbeat, joins wait. Suppose that the first one arrives at 0 s, and that the
 * other deployment's last commit is at 10 s:
 *
 * - At 45 s, the offsets have stood still for 35 s. An *interim placeholder* replaces the other one.
 * - By 75 s, the other deployment has sent a heartbeat for its placeholder, and is fenced. Its members
 *   drop their tasks at their next heartbeats.
 * - At 90 s, a session timeout after the replacement, the join is admitted.
 *
 * The interim placeholder has a store id of its own, so no gateway takes it for its own and removes
 * it. It shows a shard's next owner that tasks are being withheld. See docs/internals/gateway.md#fencing.
 */

import type { Clock, Log } from '../../../actors/ports.ts';
import { putLast } from '../../../machines/lib/put-last.ts';
import { hasTemporarilyLeft } from '../../../machines/membership/static-member.ts';
import type { Group } from '../../../machines/model/group.ts';
import { JOIN_EPOCH, shardOf } from '../../../machines/model/ids.ts';
import { sleep } from '../../lib/clock.ts';
import type { UpstreamClient } from '../../upstream/client.ts';
import { UpstreamError } from '../../upstream/upstream-error.ts';
import type { PlaceholderJoiner } from './joiner.ts';
import type { GroupOwnership } from './placeholder.ts';
import {
  describeMembership,
  hasOtherShardCount,
  readOffsetSum,
  type UpstreamMembership,
} from './upstream-group.ts';

export type ForeignPlaceholdersDependencies = {
  readonly upstream: Pick<UpstreamClient, 'withCoordinator'>;
  readonly joiner: Pick<PlaceholderJoiner, 'owner' | 'joinInterim'>;
  readonly ownership?: GroupOwnership | undefined;
  /** Whether the group has members here, or this gateway's placeholder has joined or is joining. */
  readonly isClaimed: (groupId: string) => boolean;
  readonly hasJoinFailed: (groupId: string) => boolean;
  readonly shardCount: number;
  readonly clock: Clock;
  readonly log: Log;
};

/** What holds the upstream group. */
type Holder =
  | 'otherStore'
  | 'otherInterim'
  | 'ownInterim'
  /** A placeholder is joining, so the cluster does not show its store id. */
  | 'unidentified'
  /** Nothing, this store's placeholder, or members that are no placeholders. */
  | 'none';

type Wait = {
  readonly holder: Holder;
  /** The placeholder's member id and the sum of the offsets. Each changes only if a gateway is alive. */
  readonly activity: string;
  readonly unchangedSinceMs: number;
  readonly checkedAtMs: number;
  readonly isOver: boolean;
};

const INTERIM_SUFFIX = '/interim';
/** This exceeds the default commit interval of Kafka Streams. */
const IDLE_MS = 35_000;
/** However short the sessions are here, the other deployment needs 30 s and a heartbeat interval. */
const WITHHOLDING_MIN_MS = 45_000;
/** A live gateway completes a join in this time, which exceeds the broker's default initial delay. */
const JOIN_MS = 5_000;
/** A waiting client retries about 30 times a second, unless each response is delayed. */
const RETRY_DELAY_MS = 1_000;
/** A former member rejoins at its next poll, and this is the default `max.poll.interval.ms`. */
const RETENTION_MS = 300_000;
/** Committers are noted for groups of any type, before the cluster has authorized them. */
const COMMITTERS_MAX = 10_000;
/** The limit for a committer's group id and member id together. */
const COMMITTER_CHARS_MAX = 512;

const IN_USE =
  'Another Headgate deployment holds this group, so new members wait until its offsets have stood still for 35 s. ' +
  'If the application is running there, give all its instances the address of that deployment';
const WITHHOLDING =
  'The group was idle and has been taken from another Headgate deployment. ' +
  'New members wait for one session timeout, so that its members there can drop their tasks';
const CHANGING = 'Waiting to see whether another Headgate deployment is joining this group';
const REASONS: Readonly<Record<Holder, string>> = {
  otherStore: IN_USE,
  otherInterim: IN_USE,
  ownInterim: WITHHOLDING,
  unidentified: CHANGING,
  none: CHANGING,
};

export class ForeignPlaceholders {
  readonly #deps: ForeignPlaceholdersDependencies;
  readonly #waits = new Map<string, Wait>();
  /** When a former member of each group was last heard. */
  readonly #heardAtMs = new Map<string, number>();
  /** Each group's latest foreign committer, oldest first. One suffices, because each one rejoins. */
  readonly #committers = new Map<string, { readonly memberId: string; readonly atMs: number }>();
  /** The check that a group's concurrent joins share. */
  readonly #checks = new Map<string, Promise<string | undefined>>();

  constructor(deps: ForeignPlaceholdersDependencies) {
    this.#deps = deps;
  }

  /** Notes a heartbeat with a member epoch that another store has issued. */
  formerMemberHeard(groupId: string): void {
    this.#heardAtMs.set(groupId, this.#deps.clock.monotonicMs());
  }

  hasHeardFormerMember(groupId: string): boolean {
    return this.#heardAtMs.has(groupId);
  }

  /** Notes a commit whose epoch exceeds all that this store has issued for the group. */
  foreignCommitHeard(groupId: string, memberId: string): void {
    if (this.#deps.isClaimed(groupId) || groupId.length + memberId.length > COMMITTER_CHARS_MAX)
      return;
    const committer = { memberId, atMs: this.#deps.clock.monotonicMs() };
    putLast(this.#committers, groupId, committer, COMMITTERS_MAX);
  }

  /** Whether the member has sent such a commit, so that even its leave or join shows a former member. */
  isForeignCommitter(groupId: string, memberId: string): boolean {
    return this.#committers.get(groupId)?.memberId === memberId;
  }

  mayReplace(groupId: string): boolean {
    const wait = this.#waits.get(groupId);
    return this.#heardAtMs.has(groupId) || (wait?.holder === 'ownInterim' && wait.isOver);
  }

  /** Whether another store may hold the group. This neither starts nor ends a wait. */
  async isPresent(groupId: string): Promise<boolean> {
    if (this.#deps.isClaimed(groupId)) return false;
    if (this.#waits.has(groupId)) return true;
    const group = await this.#describe(groupId).catch(ignoreUpstreamError);
    if (group === undefined) return false;
    if (hasOtherShardCount(group)) return true;
    return group.placeholder !== undefined && (group.placeholder.isForeign || !group.isStable);
  }

  /** Resolves to the reason for which the member has to retry, if there is one. */
  async admit(groupId: string, sessionTimeoutMs: number): Promise<string | undefined> {
    if (!this.#needsCheck(groupId)) return undefined;
    const withholdingMs = Math.max(sessionTimeoutMs, WITHHOLDING_MIN_MS);
    return this.#checks.getOrInsertComputed(groupId, () =>
      this.#check(groupId, withholdingMs).finally(() => this.#checks.delete(groupId)),
    );
  }

  /** A reason to replace a placeholder must not outlast the join that it has permitted. */
  joined(groupId: string): void {
    this.#waits.delete(groupId);
    this.#heardAtMs.delete(groupId);
    this.#committers.delete(groupId);
  }

  /** An owner that has lost its shard unawares takes its successor's members for former ones. */
  shardUnloaded(shard: number): void {
    for (const notes of [this.#heardAtMs, this.#committers])
      for (const groupId of notes.keys())
        if (shardOf(groupId, this.#deps.shardCount) === shard) notes.delete(groupId);
  }

  /** Forgets the groups that no member is trying to join. */
  sweep(): void {
    const oldestMs = this.#deps.clock.monotonicMs() - RETENTION_MS;
    for (const [groupId, { checkedAtMs }] of this.#waits)
      if (checkedAtMs < oldestMs) this.#waits.delete(groupId);
    for (const [groupId, heardAtMs] of this.#heardAtMs)
      if (heardAtMs < oldestMs) this.#heardAtMs.delete(groupId);
    for (const [groupId, { atMs }] of this.#committers)
      if (atMs < oldestMs) this.#committers.delete(groupId);
  }

  #needsCheck(groupId: string): boolean {
    return !this.#deps.isClaimed(groupId) && !this.#heardAtMs.has(groupId);
  }

  async #check(groupId: string, withholdingMs: number): Promise<string | undefined> {
    // If the first check fails, the placeholder's join reports the error, and replaces nothing foreign.
    await this.#advance(groupId, withholdingMs).catch((error: unknown) => {
      // Another deployment may have taken the group since an earlier check ended the wait.
      const earlier = this.#waits.get(groupId);
      if (earlier !== undefined) this.#waits.set(groupId, { ...earlier, isOver: false });
      ignoreUpstreamError(error);
    });
    const wait = this.#waits.get(groupId);
    if (wait === undefined || wait.isOver || !this.#needsCheck(groupId)) return undefined;
    await sleep(this.#deps.clock, RETRY_DELAY_MS);
    return REASONS[wait.holder];
  }

  /** @throws UpstreamError */
  async #advance(groupId: string, withholdingMs: number): Promise<void> {
    const { upstream, joiner, hasJoinFailed, clock } = this.#deps;
    const group = await this.#describe(groupId);
    const previous = this.#waits.get(groupId);
    const holder = holderOf(group, joiner.owner(groupId).storeId, previous?.holder);
    // This gateway's own join leaves an unidentified placeholder if it fails halfway.
    const isFree = holder === 'none' || (holder === 'unidentified' && hasJoinFailed(groupId));
    if (!this.#needsCheck(groupId) || (isFree && previous === undefined)) return;
    const isOther = holder === 'otherStore' || holder === 'otherInterim';
    const offsetSum = isOther
      ? await readOffsetSum(upstream, groupId).catch(ignoreUpstreamError)
      : 0n;
    // Offsets that cannot be read may be advancing.
    const progress = offsetSum ?? `unknown at ${clock.monotonicMs()}`;
    // The withholding continues if the interim placeholder has expired or was removed.
    const activity =
      holder === 'ownInterim' && group.placeholder === undefined && previous !== undefined
        ? previous.activity
        : `${group.placeholder?.memberId} ${progress}`;
    const wait = this.#record(groupId, holder, activity);
    if (wait.checkedAtMs - wait.unchangedSinceMs < waitMs(holder, withholdingMs)) return;
    if (isOther) await this.#evict(groupId, withholdingMs);
    else this.#waits.set(groupId, { ...wait, isOver: true });
  }

  #record(groupId: string, holder: Holder, activity: string): Wait {
    const { clock, log } = this.#deps;
    const previous = this.#waits.get(groupId);
    const checkedAtMs = clock.monotonicMs();
    const isUnchanged = holder === previous?.holder && activity === previous.activity;
    const unchangedSinceMs = isUnchanged ? previous.unchangedSinceMs : checkedAtMs;
    const wait = { holder, activity, unchangedSinceMs, checkedAtMs, isOver: false };
    this.#waits.set(groupId, wait);
    const reason = REASONS[holder];
    if (reason !== (previous && REASONS[previous.holder]))
      log[reason === CHANGING ? 'info' : 'warn']({ groupId }, reason);
    return wait;
  }

  /** The next check finds out what a failed join has left in the group. */
  async #evict(groupId: string, withholdingMs: number): Promise<void> {
    const { joiner, ownership, log } = this.#deps;
    try {
      await ownership?.confirm(groupId);
    } catch {
      return;
    }
    const storeId = joiner.owner(groupId).storeId + INTERIM_SUFFIX;
    // The interim placeholder sends no heartbeats, so it expires soon if the waiting members stop.
    const outcome = await joiner.joinInterim(groupId, storeId, 2 * withholdingMs);
    if (outcome.kind === 'joined')
      this.#record(groupId, 'ownInterim', `${outcome.identity.memberId} 0`);
    else log.debug({ groupId, ...outcome }, 'The interim placeholder could not join');
  }

  #describe(groupId: string): Promise<UpstreamMembership> {
    const { upstream, joiner } = this.#deps;
    return upstream.withCoordinator(groupId, (broker) =>
      describeMembership(broker, joiner.owner(groupId)),
    );
  }
}

/** Whether the group is stored, and yet this store cannot have issued the member's epoch. */
export function isFromOtherStore(
  group: Group | undefined,
  memberId: string,
  epoch: number,
): boolean {
  if (group === undefined || epoch <= JOIN_EPOCH) return false;
  const member = group.members.get(memberId);
  if (member === undefined || hasTemporarilyLeft(member)) return epoch > group.groupEpoch;
  return epoch > member.memberEpoch || epoch < member.previousMemberEpoch;
}

function holderOf(
  { placeholder, members, isStable }: UpstreamMembership,
  ownStoreId: string,
  previous: Holder | undefined,
): Holder {
  if (placeholder === undefined) return previous === 'ownInterim' ? previous : 'none';
  const { isForeign, storeId } = placeholder;
  if (storeId === ownStoreId + INTERIM_SUFFIX) return 'ownInterim';
  if (isForeign) return storeId.endsWith(INTERIM_SUFFIX) ? 'otherInterim' : 'otherStore';
  if (isStable) return 'none';
  // The other deployment's placeholder rejoins whenever a task moves in direct mode.
  if (previous !== undefined && previous !== 'none' && previous !== 'unidentified')
    return 'otherStore';
  return members.length === 0 ? 'unidentified' : 'none';
}

/** Returns how long the holder must show no activity before the next step. */
function waitMs(holder: Holder, withholdingMs: number): number {
  switch (holder) {
    case 'otherStore':
      return IDLE_MS;
    // Two waiting deployments would otherwise interrupt each other's withholding for ever.
    case 'otherInterim':
      return withholdingMs + IDLE_MS;
    case 'ownInterim':
      return withholdingMs;
    // A placeholder that has left may be about to join again, as after a deletion of offsets.
    case 'none':
    case 'unidentified':
      return JOIN_MS;
  }
}

function ignoreUpstreamError(error: unknown): undefined {
  if (error instanceof UpstreamError) return undefined;
  throw error;
}
