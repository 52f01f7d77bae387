import type { Clock } from '../../../actors/ports.ts';
import type { ResponseInput } from '../../../src/wire/apis.ts';
import { ERROR_CODES } from '../../../src/wire/errors.ts';
import type { FakeBrokerOptions } from './fake-broker.ts';
import { FakeBroker } from './fake-broker.ts';

type ClassicMember = { memberId: string; instanceId: string | null; metadata?: Buffer | undefined };

/** The subset of a classic group that placeholders and commits need. */
export type ClassicGroup = {
  protocolType: string;
  generationId: number;
  members: ClassicMember[];
  /** Reports the group as a consumer group (KIP-848). Its members are not simulated. */
  isConsumerGroup?: boolean;
  readonly offsets: Map<string, bigint>;
};

export type FakeTopic = { topicId: string; partitionCount: number };

/** Differs from the gateway's host, 127.0.0.1, so that tests can detect leaked addresses. */
export const UPSTREAM_HOST = 'localhost';

/** Fake brokers that share topics, classic groups with static members, and offsets. */
export class FakeCluster {
  readonly clusterId = 'fake-cluster';
  readonly brokers: FakeBroker[] = [];
  readonly topics = new Map<string, FakeTopic>();
  readonly groups = new Map<string, ClassicGroup>();
  /** Coordinates all groups. */
  coordinatorId = 1;
  /** `group.min.session.timeout.ms` and `group.max.session.timeout.ms`. */
  sessionTimeoutMs = { min: 6_000, max: 1_800_000 };
  private members = 0;

  static async open(
    clock: Clock,
    brokerCount = 1,
    options: Pick<FakeBrokerOptions, 'versions' | 'features'> = {},
  ): Promise<FakeCluster> {
    const cluster = new FakeCluster();
    for (let nodeId = 1; nodeId <= brokerCount; nodeId++) {
      const { clusterId } = cluster;
      const broker = await FakeBroker.open({ nodeId, clusterId, clock, ...options });
      cluster.brokers.push(broker);
      cluster.installHandlers(broker);
    }
    return cluster;
  }

  broker(nodeId: number): FakeBroker {
    const broker = this.brokers.find((candidate) => candidate.nodeId === nodeId);
    if (broker === undefined) throw new Error(`No broker ${nodeId}`);
    return broker;
  }

  /** Adds a broker while the cluster runs. */
  async add(clock: Clock, nodeId: number): Promise<FakeBroker> {
    const broker = await FakeBroker.open({ nodeId, clusterId: this.clusterId, clock });
    this.brokers.push(broker);
    this.installHandlers(broker);
    return broker;
  }

  async stop(): Promise<void> {
    await Promise.all(this.brokers.map((broker) => broker.stop()));
  }

  group(groupId: string): ClassicGroup {
    const existing = this.groups.get(groupId);
    if (existing !== undefined) return existing;
    const created = { protocolType: '', generationId: 0, members: [], offsets: new Map() };
    this.groups.set(groupId, created);
    return created;
  }

  nodes() {
    return this.brokers.map(({ nodeId, port }) => ({
      nodeId,
      host: UPSTREAM_HOST,
      port,
      rack: `rack-${nodeId}`,
    }));
  }

  private installHandlers(broker: FakeBroker): void {
    broker.on('Metadata', ({ topics }) => this.metadata(topics?.map(({ name }) => name ?? '')));
    broker.on('FindCoordinator', ({ key, coordinatorKeys }, { apiVersion }) => {
      const node = this.nodes().find(({ nodeId }) => nodeId === this.coordinatorId);
      if (node === undefined) throw new Error('The coordinator id matches no broker');
      const { nodeId, host, port } = node;
      if (apiVersion < 4) return { nodeId, host, port, errorMessage: key };
      return {
        coordinators: coordinatorKeys.map((groupId) => ({ key: groupId, nodeId, host, port })),
      };
    });
    broker.on('DescribeCluster', () => ({
      clusterId: this.clusterId,
      controllerId: 1,
      brokers: this.nodes().map(({ nodeId, host, port }) => ({ brokerId: nodeId, host, port })),
    }));
    broker.on('JoinGroup', (body) => this.join(body));
    broker.on('ConsumerGroupDescribe', ({ groupIds }) => ({
      groups: groupIds.map((groupId) => {
        const exists = this.groups.get(groupId)?.isConsumerGroup === true;
        return { groupId, errorCode: exists ? ERROR_CODES.NONE : ERROR_CODES.GROUP_ID_NOT_FOUND };
      }),
    }));
    broker.on('SyncGroup', ({ groupId, memberId }) => this.membershipResponse(groupId, memberId));
    broker.on('Heartbeat', ({ groupId, memberId, groupInstanceId }) =>
      this.membershipResponse(groupId, memberId, groupInstanceId),
    );
    broker.on('LeaveGroup', ({ groupId, members }) => {
      const joined = this.groups.get(groupId)?.members ?? [];
      const left = members.map(({ memberId, groupInstanceId }) => {
        const index = joined.findIndex((member) => member.instanceId === groupInstanceId);
        const isStatic = index >= 0 && groupInstanceId !== null;
        if (isStatic && memberId !== '' && joined[index]?.memberId !== memberId) {
          return { memberId, groupInstanceId, errorCode: ERROR_CODES.FENCED_INSTANCE_ID };
        }
        if (index >= 0) joined.splice(index, 1);
        return {
          memberId,
          groupInstanceId,
          errorCode: index < 0 ? ERROR_CODES.UNKNOWN_MEMBER_ID : ERROR_CODES.NONE,
        };
      });
      return { members: left };
    });
    broker.on('OffsetCommit', (body) => this.commit(body));
    broker.on('TxnOffsetCommit', (body) => this.commit(body));
    broker.on('OffsetFetch', ({ groups }) => ({
      groups: groups.map(({ groupId, topics }) => ({
        groupId,
        topics: (topics ?? []).map(({ name, partitionIndexes }) => ({
          name,
          partitions: partitionIndexes.map((partitionIndex) => ({
            partitionIndex,
            committedOffset:
              this.groups.get(groupId)?.offsets.get(`${name} ${partitionIndex}`) ?? -1n,
            metadata: '',
          })),
        })),
      })),
    }));
    broker.on('OffsetDelete', ({ groupId, topics }) => {
      const group = this.groups.get(groupId);
      if (group === undefined) return { errorCode: ERROR_CODES.GROUP_ID_NOT_FOUND };
      if (group.members.length > 0) return { errorCode: ERROR_CODES.NON_EMPTY_GROUP };
      return {
        topics: topics.map(({ name, partitions }) => ({
          name,
          partitions: partitions.map(({ partitionIndex }) => {
            group.offsets.delete(`${name} ${partitionIndex}`);
            return { partitionIndex };
          }),
        })),
      };
    });
    broker.on('DeleteGroups', ({ groupsNames }) => ({
      results: groupsNames.map((groupId) => {
        const group = this.groups.get(groupId);
        if (group === undefined) return { groupId, errorCode: ERROR_CODES.GROUP_ID_NOT_FOUND };
        if (group.members.length > 0) return { groupId, errorCode: ERROR_CODES.NON_EMPTY_GROUP };
        this.groups.delete(groupId);
        return { groupId };
      }),
    }));
    broker.on('DescribeGroups', ({ groups }) => ({
      groups: groups.map((groupId) => {
        const members = this.groups.get(groupId)?.members.map((member) => ({
          memberId: member.memberId,
          groupInstanceId: member.instanceId,
          memberMetadata: member.metadata ?? Buffer.alloc(0),
        }));
        if (members === undefined) return { groupId, groupState: 'Dead' };
        return { groupId, groupState: members.length > 0 ? 'Stable' : 'Empty', members };
      }),
    }));
    broker.on('ListGroups', ({ typesFilter }) => ({
      groups: [...this.groups]
        .map(([groupId, { protocolType, members, isConsumerGroup }]) => ({
          groupId,
          protocolType,
          groupState: members.length > 0 ? 'Stable' : 'Empty',
          groupType: isConsumerGroup === true ? 'consumer' : 'classic',
        }))
        .filter(({ groupType }) => typesFilter.length === 0 || typesFilter.includes(groupType)),
    }));
    broker.on('CreateTopics', ({ topics }) => ({
      topics: topics.map(({ name, numPartitions }) => {
        if (this.topics.has(name)) return { name, errorCode: ERROR_CODES.TOPIC_ALREADY_EXISTS };
        this.setTopic(name, numPartitions);
        return { name, numPartitions };
      }),
    }));
  }

  setTopic(name: string, partitionCount: number): void {
    const existing = this.topics.get(name);
    const topicId = existing?.topicId ?? `${name}-`.padEnd(21, 'x').slice(0, 21).concat('A');
    this.topics.set(name, { topicId, partitionCount });
  }

  private metadata(names: readonly string[] | undefined): ResponseInput<'Metadata'> {
    return {
      brokers: this.nodes(),
      clusterId: this.clusterId,
      controllerId: 1,
      topics: (names ?? [...this.topics.keys()]).map((name) => {
        const topic = this.topics.get(name);
        if (topic === undefined) return { name, errorCode: ERROR_CODES.UNKNOWN_TOPIC_OR_PARTITION };
        const partitions = Array.from({ length: topic.partitionCount }, (_, partitionIndex) => ({
          partitionIndex,
          leaderId: 1,
          replicaNodes: [1],
          isrNodes: [1],
        }));
        return { name, topicId: topic.topicId, partitions };
      }),
    };
  }

  private join(body: {
    readonly groupId: string;
    readonly protocolType: string;
    readonly sessionTimeoutMs: number;
    readonly protocols: readonly { readonly metadata: Buffer }[];
    readonly groupInstanceId: string | null;
  }): ResponseInput<'JoinGroup'> {
    const { groupId, protocolType, groupInstanceId: instanceId } = body;
    const { min, max } = this.sessionTimeoutMs;
    // Tests that omit the timeout send 0.
    const timeoutMs = body.sessionTimeoutMs || min;
    if (timeoutMs < min || timeoutMs > max) {
      return { errorCode: ERROR_CODES.INVALID_SESSION_TIMEOUT, protocolName: '' };
    }
    const group = this.group(groupId);
    if (group.members.length > 0 && group.protocolType !== protocolType) {
      return { errorCode: ERROR_CODES.INCONSISTENT_GROUP_PROTOCOL };
    }
    // Kafka converts an empty consumer group when a classic member joins.
    group.isConsumerGroup = false;
    group.protocolType = protocolType;
    this.members += 1;
    const memberId = `member-${this.members}`;
    const metadata = body.protocols[0]?.metadata;
    const existing = group.members.find((member) => member.instanceId === instanceId);
    if (existing === undefined) {
      group.generationId += 1;
      group.members.push({ memberId, instanceId, metadata });
    } else Object.assign(existing, { memberId, metadata });
    const { generationId } = group;
    return {
      generationId,
      memberId,
      leader: memberId,
      protocolType,
      protocolName: 'placeholder',
      members: [{ memberId, groupInstanceId: instanceId, metadata: Buffer.alloc(0) }],
    };
  }

  private membershipResponse(groupId: string, memberId: string, instanceId: string | null = null) {
    return { errorCode: this.validateMember(this.group(groupId), memberId, instanceId) };
  }

  private validateMember(group: ClassicGroup, memberId: string, instanceId: string | null): number {
    if (instanceId !== null) {
      const holder = group.members.find((member) => member.instanceId === instanceId);
      if (holder === undefined) return ERROR_CODES.UNKNOWN_MEMBER_ID;
      if (holder.memberId !== memberId) return ERROR_CODES.FENCED_INSTANCE_ID;
    }
    const isKnown = group.members.some((member) => member.memberId === memberId);
    return isKnown ? ERROR_CODES.NONE : ERROR_CODES.UNKNOWN_MEMBER_ID;
  }

  private commit(body: {
    readonly groupId: string;
    readonly memberId: string;
    readonly groupInstanceId: string | null;
    readonly topics: readonly {
      readonly name: string;
      readonly partitions: readonly {
        readonly partitionIndex: number;
        readonly committedOffset: bigint;
      }[];
    }[];
  }) {
    const group = this.group(body.groupId);
    const isSimple = body.memberId === '' && group.members.length === 0;
    const code = isSimple
      ? ERROR_CODES.NONE
      : this.validateMember(group, body.memberId, body.groupInstanceId);
    return {
      topics: body.topics.map(({ name, partitions }) => ({
        name,
        partitions: partitions.map(({ partitionIndex, committedOffset }) => {
          if (code === ERROR_CODES.NONE) {
            group.offsets.set(`${name} ${partitionIndex}`, committedOffset);
          }
          return { partitionIndex, errorCode: code };
        }),
      })),
    };
  }
}
