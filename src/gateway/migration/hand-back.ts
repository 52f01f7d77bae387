import { CLASSIC_PROTOCOL_TYPE } from '../../../machines/model/classic-metadata.ts';
import type { Member } from '../../../machines/model/member.ts';
import { type PlaceholderIdentity, sendPlaceholderHeartbeat } from '../placeholder/requests.ts';
import type { UpstreamMember, UpstreamMembership } from '../placeholder/upstream-group.ts';
import { blockersText, memberBlocker } from './blockers.ts';
import { COMMIT_APIS, type Sender } from './gated-requests.ts';
import {
  COMPLETED,
  failureBlocker,
  joinBlocker,
  type MigrationRun,
  type RunResult,
} from './migration-run.ts';
import type { Blocker } from './status.ts';

/** A broker rejects the JoinGroup of a new member that has waited for five minutes. */
const WAIT_MAX_MS = 240_000;

/** A member that may still use its hosted id, which is the member id that it had under Headgate. */
type Expected = { readonly member: Member; heardAtMs: number; upstreamId?: string };

/**
 * Returns a group of classic members to the cluster. The members rejoin upstream while the
 * placeholder keeps the rebalance open, so that the leader sees who owns every task. See
 * docs/internals/mixed-groups.md#hand-back.
 *
 * 1. The gateway stores the phase HandingBack and opens the upstream group to classic members.
 * 2. The members are asked to rejoin, and their joins are forwarded without a member id, so that they
 *    keep their tasks.
 * 3. The placeholder does not rejoin. This keeps the upstream rebalance open until every member has arrived.
 * 4. The placeholder leaves, the cluster elects a leader, and the gateway deletes its streams group.
 */
export class HandBack {
  /** True once the wait for members has ended. Those that have not rejoined are being fenced. */
  hasStoppedWaiting = false;
  /** The hosted ids of the members whose joins have been forwarded with another id, or none. */
  readonly replacedIds = new Set<string>();
  readonly #run: MigrationRun;
  readonly #expected = new Map<string, Expected>();
  /** The members that the cluster has listed at any time, by instance id or new member id. */
  readonly #arrived = new Map<string, UpstreamMember>();
  #stage: 'rejoining' | 'released' = 'rejoining';
  #deadlineBaseMs = 0;
  /** The ids of the members that the cluster listed when the placeholder had left. */
  #releasedIds: ReadonlySet<string> = new Set();

  constructor(run: MigrationRun) {
    this.#run = run;
  }

  /** Drives a group in the phase HandingBack to the end, from any step. */
  async drive(): Promise<RunResult> {
    const run = this.#run;
    const { groupId, deps } = run;
    const identity = await deps.gate.hold(groupId, () => this.#prepare());
    if ('kind' in identity) return { outcome: 'aborted', blockers: [identity] };
    await run.until(() => this.#haveAllRejoined());
    this.hasStoppedWaiting = true;
    await deps.gate.hold(groupId, async () => {
      // A commit that takes longer is fenced when the placeholder leaves.
      await deps.gate.drain(groupId, COMMIT_APIS);
      this.#release(await run.removePlaceholder('The group was handed back'));
    });
    await run.until(async () => this.#awaitsNone([...this.#expected.values()]));
    await run.store(() => run.commands.completeHandBack(groupId));
    return COMPLETED;
  }

  /**
   * Notes a request and classifies its sender. A `newcomer` has to wait, because it could be
   * mistaken for a member that has yet to rejoin.
   */
  classify({ memberId, groupInstanceId }: Sender): 'hosted' | 'newcomer' | 'upstream' {
    const expected = this.#expected.get(memberId);
    if (expected !== undefined) {
      expected.heardAtMs = this.#run.deps.clock.monotonicMs();
      return 'hosted';
    }
    const isAnonymous = memberId === '' && groupInstanceId === null;
    if (this.#stage === 'rejoining' && isAnonymous) return 'newcomer';
    // Stop waiting for a static member that has restarted, which it shows by sending no member id, or
    // that uses its new id. It learns that id only after the placeholder has left. Before then, an
    // unknown id comes from a fenced predecessor and says nothing about the current member.
    if (memberId === '' || this.#stage === 'released')
      this.forget({ memberId: '', groupInstanceId });
    return 'upstream';
  }

  /**
   * Returns the id with which a hosted member joins upstream. Without an id, a client is given a new
   * one and keeps its tasks. That is safe only while the placeholder holds the rebalance open.
   * Afterwards the cluster must check that the member has not expired.
   */
  replaceId(hostedId: string): string {
    this.replacedIds.add(hostedId);
    return this.#expected.get(hostedId)?.upstreamId ?? '';
  }

  /**
   * Whether the cluster issued this id while the placeholder held the rebalance open, so that no other
   * member can have run its holder's tasks. Rejects if another instance may have ended the hand-back.
   */
  async wasIssuedInTime(memberId: string): Promise<boolean> {
    const { groupId, deps } = this.#run;
    await deps.gate.released(groupId);
    const isInTime = this.#stage === 'rejoining' || this.#releasedIds.has(memberId);
    await deps.ownership?.confirm(groupId);
    if (this.#run.isCancelled) throw new Error('This instance no longer serves the group');
    return isInTime;
  }

  /** Stops waiting for a member. A static member may be named by its instance id alone. */
  forget({ memberId, groupInstanceId }: Sender): void {
    this.#expected.delete(memberId);
    if (memberId !== '' || groupInstanceId === null) return;
    for (const [id, { member }] of this.#expected) {
      if (member.instanceId === groupInstanceId) this.#expected.delete(id);
    }
  }

  async #prepare(): Promise<PlaceholderIdentity | Blocker> {
    const run = this.#run;
    const { groupId, deps } = run;
    // Keep the placeholder's current identity, if it has one, for the commits that are in flight.
    await run.placeholders.suspend(groupId, run.placeholders.identity(groupId));
    await deps.gate.drain(groupId, COMMIT_APIS);
    const identity = run.group?.migration?.placeholder ?? (await run.until(() => this.#open()));
    if ('kind' in identity) {
      await run.store(() => run.commands.abortHandBack(groupId, blockersText([identity])));
      return identity;
    }
    await run.placeholders.suspend(groupId, identity);
    const upstream = await run.until(() => run.describe());
    this.#deadlineBaseMs = deps.clock.monotonicMs();
    for (const member of run.group?.members.values() ?? []) {
      this.#expected.set(member.memberId, { member, heardAtMs: this.#deadlineBaseMs });
    }
    if (upstream.placeholder === undefined) this.#release(upstream);
    return identity;
  }

  /**
   * Rejoins the placeholder with a protocol that classic members can share, and stores its
   * identity. No member has been sent to the cluster yet.
   */
  async #open(): Promise<PlaceholderIdentity | Blocker> {
    const run = this.#run;
    const { placeholder, members, protocolType } = await run.describe();
    if (placeholder?.isForeign) return joinBlocker({ kind: 'fenced' });
    if (members.length > 0) {
      if (placeholder === undefined) return failureBlocker('Other members use the upstream group');
      await run.remove(members, 'Headgate coordinates this group');
    }
    // Only an empty group can change its protocol type.
    if (protocolType !== CLASSIC_PROTOCOL_TYPE)
      await run.removePlaceholder('A hand-back has begun');
    const outcome = await run.joinOpen();
    if (outcome.kind !== 'joined') return joinBlocker(outcome);
    await run.store(() => run.commands.beginHandBack(run.groupId, outcome.identity));
    return outcome.identity;
  }

  async #haveAllRejoined(): Promise<true | undefined> {
    const run = this.#run;
    const { groupId, deps } = run;
    const identity = run.group?.migration?.placeholder;
    const { placeholder, members } = await run.describe();
    if (placeholder === undefined || placeholder.isForeign) return true;
    if (identity?.memberId === placeholder.memberId) {
      // The heartbeat only extends the session. The placeholder must ignore the request to rejoin.
      await deps.upstream.withCoordinator(groupId, (broker) =>
        sendPlaceholderHeartbeat(broker, groupId, identity),
      );
    } else if (members.length === 0) {
      // A previous owner of the shard has rejoined the placeholder, perhaps with a protocol that keeps
      // classic members out. Once a member has arrived, the protocol is open, and the placeholder still
      // holds the group because it is the leader and sends no assignment.
      return deps.gate.hold(groupId, async () => {
        const reopened = await this.#open();
        if ('kind' in reopened) return true;
        await run.placeholders.suspend(groupId, reopened);
        return undefined;
      });
    }
    for (const member of members)
      this.#arrived.set(member.groupInstanceId ?? member.memberId, member);
    return this.#awaitsNone(this.#missing());
  }

  /**
   * Returns the members that may not have rejoined. They get new member ids, so they are recognized
   * by instance id or client id. Members that share a client id are missing until all have rejoined.
   */
  #missing(): readonly Expected[] {
    const shortfalls = new Map<string, number>();
    const add = (key: string, count: number) =>
      shortfalls.set(key, (shortfalls.get(key) ?? 0) + count);
    const expected = [...this.#expected.values()];
    for (const { member } of expected) add(keyOf(member.instanceId, member), 1);
    for (const member of this.#arrived.values()) add(keyOf(member.groupInstanceId, member), -1);
    return expected.filter(
      ({ member }) => (shortfalls.get(keyOf(member.instanceId, member)) ?? 0) > 0,
    );
  }

  /**
   * Returns true if no missing member needs to be waited for, and otherwise records those members
   * as blockers. As in any rebalance, the wait ends at a member's session or rebalance timeout.
   */
  #awaitsNone(missing: readonly Expected[]): true | undefined {
    const nowMs = this.#run.deps.clock.monotonicMs();
    const awaited = missing.filter(
      ({ member, heardAtMs }) =>
        nowMs - heardAtMs < (member.classic?.sessionTimeoutMs ?? 0) &&
        nowMs - this.#deadlineBaseMs < Math.min(member.rebalanceTimeoutMs, WAIT_MAX_MS),
    );
    const remedy = 'Resume the instance, or wait until it is fenced.';
    this.#run.blockers = awaited.map(({ member }) =>
      memberBlocker('awaitedMember', member, 'has not rejoined', remedy),
    );
    return awaited.length === 0 || undefined;
  }

  /**
   * Fences the members that are late, because the cluster rejects their hosted ids from now on.
   *
   * A static member that has rejoined stays expected until it uses its new id. If its JoinGroup
   * response is lost, it repeats its hosted id, and the cluster's FENCED_INSTANCE_ID would stop it.
   */
  #release({ members }: UpstreamMembership): void {
    this.#stage = 'released';
    this.#releasedIds = new Set(members.map(({ memberId }) => memberId));
    this.#deadlineBaseMs = this.#run.deps.clock.monotonicMs();
    const upstreamIds = new Map(members.map((member) => [member.groupInstanceId, member.memberId]));
    for (const [memberId, expected] of this.#expected) {
      const { instanceId } = expected.member;
      const upstreamId = instanceId === null ? undefined : upstreamIds.get(instanceId);
      if (upstreamId === undefined) this.#expected.delete(memberId);
      else Object.assign(expected, { upstreamId, heardAtMs: this.#deadlineBaseMs });
    }
  }
}

function keyOf(instanceId: string | null, { clientId }: { readonly clientId: string }): string {
  return instanceId === null ? `client ${clientId}` : `instance ${instanceId}`;
}
