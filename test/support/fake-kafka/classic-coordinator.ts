import { isDeepStrictEqual } from 'node:util';
import type { Clock } from '../../../actors/ports.ts';
import type { RequestOf, ResponseInput } from '../../../src/wire/apis.ts';
import { ERROR_CODES } from '../../../src/wire/errors.ts';
import type { FakeCluster } from './fake-cluster.ts';

type Member = {
  readonly memberId: string;
  readonly clientId: string;
  request: RequestOf<'JoinGroup'>;
  assignment: Buffer;
  answerJoin?: ((response: ResponseInput<'JoinGroup'>) => void) | undefined;
  answerSync?: ((response: ResponseInput<'SyncGroup'>) => void) | undefined;
  cancelSession?: () => void;
};

type Identity = { readonly memberId: string; readonly groupInstanceId: string | null };
type Commit = RequestOf<'OffsetCommit'> | RequestOf<'TxnOffsetCommit'>;

const { NONE, UNKNOWN_MEMBER_ID, FENCED_INSTANCE_ID, REBALANCE_IN_PROGRESS } = ERROR_CODES;
const NO_BYTES = Buffer.alloc(0);

/** A classic group with Kafka's join barrier, sessions, rebalance timeout and static members. */
class RebalancingGroup {
  state: 'Empty' | 'PreparingRebalance' | 'CompletingRebalance' | 'Stable' = 'Empty';
  generationId = 0;
  protocolType = '';
  protocolName = '';
  /** The first member is the leader. */
  members: Member[] = [];
  readonly #clock: Pick<Clock, 'after'>;
  readonly #pendingIds = new Set<string>();
  #issuedIds = 0;
  #cancelDeadline: (() => void) | undefined;

  constructor(clock: Pick<Clock, 'after'>) {
    this.#clock = clock;
  }

  async join(request: RequestOf<'JoinGroup'>, clientId = ''): Promise<ResponseInput<'JoinGroup'>> {
    const isCompatible =
      request.protocolType === this.protocolType && this.#commonProtocol(request) !== undefined;
    if (this.members.length > 0 && !isCompatible)
      return { errorCode: ERROR_CODES.INCONSISTENT_GROUP_PROTOCOL };
    const memberId = request.memberId || `member-${++this.#issuedIds}`;
    if (request.memberId === '' && request.groupInstanceId === null) {
      this.#pendingIds.add(memberId);
      return { errorCode: ERROR_CODES.MEMBER_ID_REQUIRED, memberId };
    }
    const isNew = request.memberId === '' || this.#pendingIds.delete(memberId);
    if (!isNew && this.validate(request) !== NONE) return { errorCode: this.validate(request) };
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
      member.answerJoin = resolve;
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
      member.answerSync = resolve;
      if (member !== this.members[0]) return;
      this.state = 'Stable';
      this.#cancelDeadline?.();
      for (const each of this.members) {
        const entry = request.assignments.find(({ memberId }) => memberId === each.memberId);
        each.assignment = Buffer.from(entry?.assignment ?? NO_BYTES);
        this.#answerSync(each, { protocolType, protocolName, assignment: each.assignment });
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

  #rebalance(): void {
    if (this.state !== 'PreparingRebalance') {
      this.state = 'PreparingRebalance';
      for (const member of this.members)
        this.#answerSync(member, { errorCode: REBALANCE_IN_PROGRESS });
      this.#removeAtDeadline('answerJoin');
    }
    if (this.members.some(({ answerJoin }) => answerJoin === undefined)) return;
    this.#cancelDeadline?.();
    this.generationId += 1;
    const [leader] = this.members;
    this.state = leader === undefined ? 'Empty' : 'CompletingRebalance';
    if (leader === undefined) return;
    this.protocolName = this.#commonProtocol(leader.request) ?? '';
    this.#removeAtDeadline('answerSync');
    for (const member of this.members) {
      member.answerJoin?.(this.#joinResponse(member, leader));
      member.answerJoin = undefined;
      this.#extendSession(member);
    }
  }

  /** Removes the members that are not waiting for this answer when the rebalance timeout ends. */
  #removeAtDeadline(answer: 'answerJoin' | 'answerSync'): void {
    this.#cancelDeadline?.();
    const timeoutMs = Math.max(0, ...this.members.map(({ request }) => request.rebalanceTimeoutMs));
    this.#cancelDeadline = this.#clock.after(timeoutMs, () =>
      this.#remove(this.members.filter((member) => member[answer] === undefined)),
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

  #answerSync(member: Member, response: ResponseInput<'SyncGroup'>): void {
    if (member.answerSync === undefined) return;
    member.answerSync(response);
    member.answerSync = undefined;
    this.#extendSession(member);
  }

  #extendSession(member: Member): void {
    member.cancelSession?.();
    member.cancelSession = this.#clock.after(member.request.sessionTimeoutMs, () => {
      if (member.answerJoin === undefined && member.answerSync === undefined)
        this.#remove([member]);
    });
  }

  #remove(members: readonly Member[]): void {
    for (const member of members) this.#dismiss(member, UNKNOWN_MEMBER_ID);
    this.members = this.members.filter((member) => !members.includes(member));
    this.#rebalance();
  }

  #dismiss(member: Member, errorCode: number): void {
    member.cancelSession?.();
    member.answerJoin?.({ errorCode });
    member.answerSync?.({ errorCode });
  }
}

/** Kafka's coordinator of classic groups, in memory and without sockets. */
export class ClassicCoordinator {
  readonly groups = new Map<string, RebalancingGroup>();
  readonly #clock: Pick<Clock, 'after'>;

  constructor(clock: Pick<Clock, 'after'>) {
    this.#clock = clock;
  }

  readonly handlers = {
    JoinGroup: (request: RequestOf<'JoinGroup'>, header?: { readonly clientId: string }) => {
      const group = this.#group(request.groupId);
      this.groups.set(request.groupId, group);
      return group.join(request, header?.clientId);
    },
    SyncGroup: (request: RequestOf<'SyncGroup'>) => this.#group(request.groupId).sync(request),
    Heartbeat: (request: RequestOf<'Heartbeat'>) => ({
      errorCode: this.#group(request.groupId).heartbeat(request),
    }),
    LeaveGroup: ({ groupId, members }: RequestOf<'LeaveGroup'>) => ({
      members: members.map(({ memberId, groupInstanceId }) => ({
        memberId,
        groupInstanceId,
        errorCode: this.#group(groupId).leave({ memberId, groupInstanceId }),
      })),
    }),
    DescribeGroups: ({ groups }: RequestOf<'DescribeGroups'>) => ({
      groups: groups.map((groupId) => ({
        groupId,
        ...(this.groups.get(groupId)?.describe() ?? { groupState: 'Dead' }),
      })),
    }),
  };

  /** Returns the error code for the member identity in a commit. */
  validateCommit(commit: Commit): number {
    const group = this.#group(commit.groupId);
    const isTransactional = 'transactionalId' in commit;
    if (commit.generationIdOrMemberEpoch < 0 && commit.memberId === '') {
      return isTransactional || group.state === 'Empty' ? NONE : UNKNOWN_MEMBER_ID;
    }
    const code = group.validate(commit, commit.generationIdOrMemberEpoch);
    const mustWait = code === NONE && !isTransactional && group.state === 'CompletingRebalance';
    return mustWait ? REBALANCE_IN_PROGRESS : code;
  }

  /** Replaces the cluster's simpler group membership. Offsets are still stored in the cluster. */
  mount(cluster: FakeCluster): this {
    const commit = (request: Commit) => {
      const errorCode = this.validateCommit(request);
      const { offsets } = cluster.group(request.groupId);
      const topics = request.topics.map(({ name, partitions }) => ({
        name,
        partitions: partitions.map(({ partitionIndex, committedOffset }) => {
          if (errorCode === NONE) offsets.set(`${name} ${partitionIndex}`, committedOffset);
          return { partitionIndex, errorCode };
        }),
      }));
      return { topics };
    };
    for (const broker of cluster.brokers) {
      broker.on('JoinGroup', this.handlers.JoinGroup);
      broker.on('SyncGroup', this.handlers.SyncGroup);
      broker.on('Heartbeat', this.handlers.Heartbeat);
      broker.on('LeaveGroup', this.handlers.LeaveGroup);
      broker.on('DescribeGroups', this.handlers.DescribeGroups);
      broker.on('OffsetCommit', commit);
      broker.on('TxnOffsetCommit', commit);
    }
    return this;
  }

  #group(groupId: string): RebalancingGroup {
    return this.groups.get(groupId) ?? new RebalancingGroup(this.#clock);
  }
}
