import type { MemberIdentity } from '../../../machines/explain/events.ts';
import { CLASSIC_PROTOCOL_NAME } from '../../../machines/model/classic-metadata.ts';
import type { ClassicExchange } from '../../gateway/migration/classic-observer.ts';
import { decodeSubscription } from '../../wire/classic-streams/subscription.ts';
import { WireError } from '../../wire/wire-error.ts';
import { nameMembers } from '../member-names.ts';

/** A member that got its id more recently may be waiting for the next generation. */
export const JOINING_MS = 5_000;
const MEMBERS_MAX = 100;
const MEMBER_ID_LENGTH_MAX = 300;
const SUBSCRIPTION_BYTES_MAX = 64 * 1_024;

export type PendingMember = { readonly member: MemberIdentity; readonly atMs: number };

/**
 * The members that have been given an id since the last generation. A classic rebalance waits for a
 * crashed member's session to expire, so several runs of its instance can start and die within it.
 */
export class PendingMembers {
  readonly #members = new Map<string, PendingMember>();

  get size(): number {
    return this.#members.size;
  }

  /**
   * Returns the new member, unless it cannot be identified or kept.
   *
   * @param exchange A JoinGroup that was answered with MEMBER_ID_REQUIRED.
   */
  add(
    exchange: Extract<ClassicExchange, { api: 'JoinGroup' }>,
    atMs: number,
  ): MemberIdentity | undefined {
    const { request, clientId, clientHost } = exchange;
    const { memberId } = exchange.response;
    if (this.size >= MEMBERS_MAX || memberId.length > MEMBER_ID_LENGTH_MAX) return undefined;
    const protocol = request.protocols.find(({ name }) => name === CLASSIC_PROTOCOL_NAME);
    const processId = protocol && processIdIn(protocol.metadata);
    if (processId === undefined) return undefined;
    const ids = { memberId, instanceId: null, clientId, clientHost, processId };
    const name = nameMembers([ids])[0]?.name ?? memberId;
    const member = { ...ids, name };
    this.#members.set(memberId, { member, atMs });
    return member;
  }

  /** Removes the earlier run of a thread that has just asked for an id, and returns it. */
  takePredecessor(member: MemberIdentity, nowMs: number): PendingMember | undefined {
    const found = [...this.#members.values()].find(
      (pending) => nowMs - pending.atMs >= JOINING_MS && isSameThread(pending.member, member),
    );
    if (found !== undefined) this.delete(found.member.memberId);
    return found;
  }

  delete(memberId: string): void {
    this.#members.delete(memberId);
  }

  /** Returns the members that did not live to see a new generation, and forgets those that did. */
  takeLost(hasJoined: (memberId: string) => boolean, nowMs: number): readonly PendingMember[] {
    const lost: PendingMember[] = [];
    for (const [memberId, pending] of this.#members) {
      if (!hasJoined(memberId)) {
        if (nowMs - pending.atMs < JOINING_MS) continue;
        lost.push(pending);
      }
      this.delete(memberId);
    }
    return lost;
  }
}

export function isSameThread(a: MemberIdentity, b: MemberIdentity): boolean {
  return a.processId === b.processId && a.clientId === b.clientId && a.clientHost === b.clientHost;
}

function processIdIn(subscription: Buffer): string | undefined {
  if (subscription.length > SUBSCRIPTION_BYTES_MAX) return undefined;
  try {
    return decodeSubscription(subscription).processId;
  } catch (error) {
    if (error instanceof WireError) return undefined;
    throw error;
  }
}
