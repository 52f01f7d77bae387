import type { Clock } from '../../../actors/ports.ts';
import type { RequestOf } from '../../../src/wire/apis.ts';
import { ERROR_CODES } from '../../../src/wire/errors.ts';
import { ClassicGroup } from './classic-group.ts';
import { CommittedOffsets, offsetKey } from './committed-offsets.ts';

type Commit = RequestOf<'OffsetCommit'> | RequestOf<'TxnOffsetCommit'>;

const { NONE, UNKNOWN_MEMBER_ID, GROUP_ID_NOT_FOUND, NON_EMPTY_GROUP } = ERROR_CODES;

/** Kafka's coordinator of classic groups and their offsets, in memory and without sockets. */
export class ClassicCoordinator {
  readonly groups = new Map<string, ClassicGroup>();
  readonly offsets = new CommittedOffsets(this);
  /** `group.min.session.timeout.ms` and `group.max.session.timeout.ms`. */
  sessionTimeoutMs = { min: 6_000, max: 1_800_000 };
  readonly #clock: Pick<Clock, 'after'>;

  constructor(clock: Pick<Clock, 'after'>) {
    this.#clock = clock;
  }

  /** Creates the group if it does not exist. */
  group(groupId: string): ClassicGroup {
    const group = this.#peek(groupId);
    this.groups.set(groupId, group);
    return group;
  }

  readonly handlers = {
    JoinGroup: async (request: RequestOf<'JoinGroup'>, header?: { readonly clientId: string }) => {
      const { min, max } = this.sessionTimeoutMs;
      const response =
        request.sessionTimeoutMs < min || request.sessionTimeoutMs > max
          ? { errorCode: ERROR_CODES.INVALID_SESSION_TIMEOUT }
          : await this.group(request.groupId).join(request, header?.clientId);
      // The protocol name cannot be null before version 7.
      return { protocolName: '', ...response };
    },
    SyncGroup: (request: RequestOf<'SyncGroup'>) => this.#peek(request.groupId).sync(request),
    Heartbeat: (request: RequestOf<'Heartbeat'>) => ({
      errorCode: this.#peek(request.groupId).heartbeat(request),
    }),
    LeaveGroup: ({ groupId, members }: RequestOf<'LeaveGroup'>) => ({
      members: members.map(({ memberId, groupInstanceId }) => ({
        memberId,
        groupInstanceId,
        errorCode: this.#peek(groupId).leave({ memberId, groupInstanceId }),
      })),
    }),
    DescribeGroups: ({ groups }: RequestOf<'DescribeGroups'>) => ({
      groups: groups.map((groupId) => {
        const group = this.groups.get(groupId);
        // Kafka describes only classic groups through this API.
        if (group === undefined || group.isConsumerGroup) return { groupId, groupState: 'Dead' };
        return { groupId, ...group.describe() };
      }),
    }),
    ConsumerGroupDescribe: ({ groupIds }: RequestOf<'ConsumerGroupDescribe'>) => ({
      groups: groupIds.map((groupId) => ({
        groupId,
        errorCode: this.#peek(groupId).isConsumerGroup ? NONE : GROUP_ID_NOT_FOUND,
      })),
    }),
    ListGroups: ({ typesFilter }: RequestOf<'ListGroups'>) => ({
      groups: [...this.groups]
        .map(([groupId, { protocolType, state, isConsumerGroup }]) => ({
          groupId,
          protocolType,
          groupState: state,
          groupType: isConsumerGroup ? 'consumer' : 'classic',
        }))
        .filter(({ groupType }) => typesFilter.length === 0 || typesFilter.includes(groupType)),
    }),
    DeleteGroups: ({ groupsNames }: RequestOf<'DeleteGroups'>) => ({
      results: groupsNames.map((groupId) => {
        const errorCode = this.#validateDeletion(groupId);
        if (errorCode === NONE) this.groups.delete(groupId);
        return { groupId, errorCode };
      }),
    }),
    OffsetCommit: (request: RequestOf<'OffsetCommit'>) => this.#commit(request),
    TxnOffsetCommit: (request: RequestOf<'TxnOffsetCommit'>) =>
      this.#commit(request, request.producerId),
    OffsetFetch: ({ groups, groupId, topics, requireStable }: RequestOf<'OffsetFetch'>) => {
      if (groups.length === 0) return { topics: this.#fetch(groupId, topics, requireStable) };
      return {
        groups: groups.map((group) => ({
          groupId: group.groupId,
          topics: this.#fetch(group.groupId, group.topics, requireStable),
        })),
      };
    },
    OffsetDelete: ({ groupId, topics }: RequestOf<'OffsetDelete'>) => {
      const errorCode = this.#validateDeletion(groupId);
      if (errorCode !== NONE) return { errorCode };
      return {
        topics: topics.map(({ name, partitions }) => ({
          name,
          partitions: partitions.map(({ partitionIndex }) => {
            this.group(groupId).offsets.delete(offsetKey(name, partitionIndex));
            return { partitionIndex };
          }),
        })),
      };
    },
  };

  #commit(request: Commit, producerId?: bigint) {
    const memberError = this.#validateCommit(request);
    const topics = request.topics.map(({ name, partitions }) => ({
      name,
      partitions: partitions.map(
        ({ partitionIndex, committedOffset: offset, committedMetadata }) => {
          const key = offsetKey(name, partitionIndex);
          const commit = { groupId: request.groupId, key, offset, metadata: committedMetadata };
          return {
            partitionIndex,
            errorCode: memberError || this.offsets.commit(commit, producerId),
          };
        },
      ),
    }));
    return { topics };
  }

  #fetch(groupId: string, topics: RequestOf<'OffsetFetch'>['topics'], requireStable: boolean) {
    const partitionsByTopic = new Map<string, number[]>();
    for (const key of this.#peek(groupId).offsets.keys()) {
      const name = key.slice(0, key.lastIndexOf(' '));
      const partition = Number(key.slice(name.length + 1));
      partitionsByTopic.set(name, [...(partitionsByTopic.get(name) ?? []), partition]);
    }
    const committed = [...partitionsByTopic].map(([name, partitionIndexes]) => ({
      name,
      partitionIndexes,
    }));
    return (topics ?? committed).map(({ name, partitionIndexes }) => ({
      name,
      partitions: partitionIndexes.map((partitionIndex) => ({
        partitionIndex,
        ...this.offsets.fetch(groupId, offsetKey(name, partitionIndex), requireStable),
      })),
    }));
  }

  /** Returns the error code for the member identity in a commit. */
  #validateCommit(commit: Commit): number {
    const group = this.#peek(commit.groupId);
    const isTransactional = 'transactionalId' in commit;
    if (commit.generationIdOrMemberEpoch < 0 && commit.memberId === '') {
      return isTransactional || group.state === 'Empty' ? NONE : UNKNOWN_MEMBER_ID;
    }
    const code = group.validate(commit, commit.generationIdOrMemberEpoch);
    const mustWait = code === NONE && !isTransactional && group.state === 'CompletingRebalance';
    return mustWait ? ERROR_CODES.REBALANCE_IN_PROGRESS : code;
  }

  #validateDeletion(groupId: string): number {
    const group = this.groups.get(groupId);
    if (group === undefined) return GROUP_ID_NOT_FOUND;
    return group.members.length > 0 ? NON_EMPTY_GROUP : NONE;
  }

  /** Treats a missing group as an empty one, without creating it. */
  #peek(groupId: string): ClassicGroup {
    return this.groups.get(groupId) ?? new ClassicGroup(this.#clock);
  }
}
