import { isDeepStrictEqual } from 'node:util';
import type { Clock } from '../../../actors/ports.ts';
import type { RequestOf, ResponseInput } from '../../../src/wire/apis.ts';
import {
  decodeConsumerAssignment,
  decodeConsumerSubscription,
} from '../../../src/wire/classic-streams/consumer-protocol.ts';
import { ERROR_CODES } from '../../../src/wire/errors.ts';
import { WireError } from '../../../src/wire/wire-error.ts';

type Member = {
  memberId: string;
  readonly clientId: string;
  request: RequestOf<'JoinGroup'>;
  assignment: Buffer;
  respondToJoin?: ((response: ResponseInput<'JoinGroup'>) => void) | undefined;
  respondToSync?: ((response: ResponseInput<'SyncGroup'>) => void) | undefined;
  cancelSession?: () => void;
};

type Identity = { readonly memberId: string; readonly groupInstanceId: string | null };

type ExistingMember = {
  readonly memberId: string;
  readonly groupInstanceId?: string;
  readonly protocolType?: string;
  readonly protocols?: RequestOf<'JoinGroup'>['protocols'];
};

const { NONE, UNKNOWN_MEMBER_ID, FENCED_INSTANCE_ID, REBALANCE_IN_PROGRESS } = ERROR_CODES;
const NO_BYTES = Buffer.alloc(0);

/** A classic group with Kafka's join barrier, pending ids, sessions, rebalance timeout and static members. */
export class ClassicGroup {
  state: 'Empty' | 'PreparingRebalance' | 'CompletingRebalance' | 'Stable' = 'Empty';
  generationId = 0;
  protocolType = '';
  protocolName = '';
  /** The first member is the leader. */
  members: Member[] = [];
  /** Reports the group as a consumer group (KIP-848), whose protocol is not simulated. */
  isConsumerGroup = false;
  /** The committed offsets, under keys of the form `TOPIC PARTITION`. */
  readonly offsets = new Map<string, bigint>();
  /** The metadata of each offset, by the same key. */
  readonly offsetMetadata = new Map<string, string>();
  readonly #clock: Pick<Clock, 'after'>;
  /** The ids that were issued but have not joined yet, with the function that cancels their expiry. */
  readonly #pendingIds = new Map<string, () => void>();
  #issuedIds = 0;
  /** The members' metadata at the start of the generation. */
  #subscriptions: readonly Buffer[] = [];
  #cancelDeadline: (() => void) | undefined;

  constructor(clock: Pick<Clock, 'after'>) {
    this.#clock = clock;
  }

  /** Makes this a stable group of one member, whose session never ends. */
  setMember({ memberId, groupInstanceId, ...options }: ExistingMember): void {
    const { protocolType = 'consumer', protocols = [{ name: 'range', metadata: NO_BYTES }] } =
      options;
    const request = {
      groupId: '',
      memberId,
      groupInstanceId: groupInstanceId ?? null,
      protocolType,
      protocols,
      sessionTimeoutMs: 0,
      rebalanceTimeoutMs: 0,
      reason: null,
    };
    this.expireSessions();
    this.members = [{ memberId, clientId: '', request, assignment: NO_BYTES }];
    this.protocolType = protocolType;
    this.protocolName = protocols[0]?.name ?? '';
    this.state = 'Stable';
  }

  expireSessions(): void {
    this.#remove(this.members);
  }

  async join(request: RequestOf<'JoinGroup'>, clientId = ''): Promise<ResponseInput<'JoinGroup'>> {
    const isCompatible =
      request.protocolType === this.protocolType && this.#commonProtocol(request) !== undefined;
    if (this.members.length > 0 && !isCompatible)
      return { errorCode: ERROR_CODES.INCONSISTENT_GROUP_PROTOCOL };
    const memberId = request.memberId || `member-${++this.#issuedIds}`;
    if (request.memberId === '' && request.groupInstanceId === null) {
      const expire = () => this.#removePendingId(memberId);
      this.#pendingIds.set(memberId, this.#clock.after(request.sessionTimeoutMs, expire));
      return { errorCode: ERROR_CODES.MEMBER_ID_REQUIRED, memberId };
    }
    this.#pendingIds.get(memberId)?.();
    const isNew = request.memberId === '' || this.#pendingIds.delete(memberId);
    if (!isNew && this.validate(request) !== NONE) return { errorCode: this.validate(request) };
    // Kafka converts an empty consumer group when a classic member joins.
    this.isConsumerGroup = false;
    this.protocolType = request.protocolType;
    const previous = this.#find(request);
    const leader = this.members[0];
    const member: Member = {
      memberId,
      clientId,
      request,
      assignment: previous?.assignment ?? NO_BYTES,
    };
    if (previous === undefined) this.members.push(member);
    else {
      this.#dismiss(previous, isNew ? FENCED_INSTANCE_ID : REBALANCE_IN_PROGRESS);
      this.members[this.members.indexOf(previous)] = member;
      const isUnchanged =
        !isNew && isDeepStrictEqual(previous.request.protocols, request.protocols);
      const keepsGeneration =
        this.state === 'Stable'
          ? isNew || (isUnchanged && previous !== leader)
          : this.state === 'CompletingRebalance' && isUnchanged;
      if (keepsGeneration) {
        this.#extendSession(member);
        return this.#joinResponse(member, leader);
      }
    }
    return new Promise((resolve) => {
      member.respondToJoin = resolve;
      this.#rebalance();
    });
  }

  async sync(request: RequestOf<'SyncGroup'>): Promise<ResponseInput<'SyncGroup'>> {
    const errorCode = this.heartbeat(request);
    const member = this.#find(request);
    if (member === undefined || errorCode !== NONE) return { errorCode };
    const { protocolType, protocolName } = this;
    if (this.state === 'Stable')
      return { protocolType, protocolName, assignment: member.assignment };
    return new Promise((resolve) => {
      member.respondToSync = resolve;
      if (member !== this.members[0]) return;
      this.state = 'Stable';
      this.#cancelDeadline?.();
      for (const each of this.members) {
        const entry = request.assignments.find(({ memberId }) => memberId === each.memberId);
        each.assignment = Buffer.from(entry?.assignment ?? NO_BYTES);
        this.#respondToSync(each, { protocolType, protocolName, assignment: each.assignment });
      }
    });
  }

  heartbeat(request: Identity & { readonly generationId: number }): number {
    const code = this.validate(request, request.generationId);
    const member = this.#find(request);
    if (member === undefined || code !== NONE) return code;
    this.#extendSession(member);
    return this.state === 'PreparingRebalance' ? REBALANCE_IN_PROGRESS : NONE;
  }

  leave(identity: Identity): number {
    if (this.#removePendingId(identity.memberId)) return NONE;
    const member = this.#find(identity);
    if (member === undefined) return UNKNOWN_MEMBER_ID;
    const code = identity.memberId === '' ? NONE : this.validate(identity);
    if (code === NONE) this.#remove([member]);
    return code;
  }

  validate(identity: Identity, generationId = this.generationId): number {
    const member = this.#find(identity);
    if (member === undefined) return UNKNOWN_MEMBER_ID;
    if (member.memberId !== identity.memberId) return FENCED_INSTANCE_ID;
    return generationId === this.generationId ? NONE : ERROR_CODES.ILLEGAL_GENERATION;
  }

  /** The topics whose offsets Kafka keeps. It reads each subscription as version 0. */
  subscribedTopics(): readonly string[] {
    return this.#subscriptions.flatMap(
      (metadata) =>
        decodeConsumerSubscription(Buffer.concat([Buffer.alloc(2), metadata.subarray(2)])).topics,
    );
  }

  /** Whether Kafka would convert this group, with its members, for a KIP-848 consumer. */
  isConvertible(): boolean {
    if (this.members.length === 0 || this.protocolType !== 'consumer') return false;
    try {
      for (const member of this.members) decodeConsumerSubscription(this.#metadataOf(member));
      return this.members.every(
        ({ assignment }) =>
          !assignment.length || !decodeConsumerAssignment(assignment).userData?.length,
      );
    } catch (error) {
      if (error instanceof WireError) return false;
      throw error;
    }
  }

  describe() {
    const isStable = this.state === 'Stable';
    return {
      groupState: this.state,
      protocolType: this.protocolType,
      protocolData: isStable ? this.protocolName : '',
      members: this.members.map((member) => ({
        memberId: member.memberId,
        groupInstanceId: member.request.groupInstanceId,
        clientId: member.clientId,
        clientHost: '/127.0.0.1',
        memberMetadata: isStable ? this.#metadataOf(member) : NO_BYTES,
        memberAssignment: isStable ? member.assignment : NO_BYTES,
      })),
    };
  }

  #find({ memberId, groupInstanceId }: Identity): Member | undefined {
    return this.members.find((member) =>
      groupInstanceId === null
        ? member.memberId === memberId
        : member.request.groupInstanceId === groupInstanceId,
    );
  }

  #commonProtocol({ protocols }: RequestOf<'JoinGroup'>): string | undefined {
    return protocols.find(({ name }) =>
      this.members.every(({ request }) => request.protocols.some((other) => other.name === name)),
    )?.name;
  }

  #metadataOf({ request }: Member): Buffer {
    return request.protocols.find(({ name }) => name === this.protocolName)?.metadata ?? NO_BYTES;
  }

  /** Ends the sessions of the ids that were issued, except for those that a client has received. */
  expirePendingIds(receivedIds: readonly string[]): void {
    for (const memberId of [...this.#pendingIds.keys()])
      if (!receivedIds.includes(memberId)) this.#removePendingId(memberId);
  }

  #removePendingId(memberId: string): boolean {
    this.#pendingIds.get(memberId)?.();
    const wasPending = this.#pendingIds.delete(memberId);
    if (wasPending && this.state === 'PreparingRebalance') this.#rebalance();
    return wasPending;
  }

  /** A pending id keeps the rebalance open, but not beyond the rebalance timeout. */
  #rebalance(isOverdue = false): void {
    if (this.state === 'CompletingRebalance')
      for (const member of this.members) member.assignment = NO_BYTES;
    if (this.state !== 'PreparingRebalance') {
      this.state = 'PreparingRebalance';
      for (const member of this.members)
        this.#respondToSync(member, { errorCode: REBALANCE_IN_PROGRESS });
      this.#removeAtDeadline('respondToJoin');
    }
    if (this.members.some(({ respondToJoin }) => respondToJoin === undefined)) return;
    if (this.#pendingIds.size > 0 && !isOverdue) return;
    this.#cancelDeadline?.();
    this.generationId += 1;
    const [leader] = this.members;
    this.state = leader === undefined ? 'Empty' : 'CompletingRebalance';
    if (leader === undefined) return;
    this.protocolName = this.#commonProtocol(leader.request) ?? '';
    this.#subscriptions = this.members.map((member) => this.#metadataOf(member));
    this.#removeAtDeadline('respondToSync');
    for (const member of this.members) {
      member.respondToJoin?.(this.#joinResponse(member, leader));
      member.respondToJoin = undefined;
      this.#extendSession(member);
    }
  }

  /** Removes the members that are not waiting for this response when the rebalance timeout ends. */
  #removeAtDeadline(callback: 'respondToJoin' | 'respondToSync'): void {
    this.#cancelDeadline?.();
    const timeoutMs = Math.max(0, ...this.members.map(({ request }) => request.rebalanceTimeoutMs));
    this.#cancelDeadline = this.#clock.after(timeoutMs, () =>
      this.#remove(
        this.members.filter((member) => member[callback] === undefined),
        callback === 'respondToJoin',
      ),
    );
  }

  #joinResponse({ memberId }: Member, leader: Member | undefined): ResponseInput<'JoinGroup'> {
    const { generationId, protocolType, protocolName } = this;
    const members = (memberId === leader?.memberId ? this.members : []).map((member) => ({
      memberId: member.memberId,
      groupInstanceId: member.request.groupInstanceId,
      metadata: this.#metadataOf(member),
    }));
    return {
      generationId,
      protocolType,
      protocolName,
      memberId,
      leader: leader?.memberId ?? '',
      members,
    };
  }

  #respondToSync(member: Member, response: ResponseInput<'SyncGroup'>): void {
    if (member.respondToSync === undefined) return;
    member.respondToSync(response);
    member.respondToSync = undefined;
    this.#extendSession(member);
  }

  #extendSession(member: Member): void {
    member.cancelSession?.();
    member.cancelSession = this.#clock.after(member.request.sessionTimeoutMs, () => {
      if (member.respondToJoin === undefined && member.respondToSync === undefined)
        this.#remove([member]);
    });
  }

  #remove(members: readonly Member[], isOverdue = false): void {
    for (const member of members) this.#dismiss(member, UNKNOWN_MEMBER_ID);
    this.members = this.members.filter((member) => !members.includes(member));
    this.#rebalance(isOverdue);
  }

  #dismiss(member: Member, errorCode: number): void {
    member.cancelSession?.();
    member.respondToJoin?.({ errorCode });
    member.respondToSync?.({ errorCode });
  }
}
