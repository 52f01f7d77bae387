import type { MemberTopology } from '../../../src/client/member.ts';
import type { ProtectedApi } from '../../../src/server/api-traits.ts';
import { RESOURCE_TYPES } from '../../../src/server/handlers/config-resources.ts';
import type { ApiName, RequestInput, ResponseInput, ResponseOf } from '../../../src/wire/apis.ts';
import { collectErrorCodes } from '../../../src/wire/collect-error-codes.ts';
import { errorName } from '../../../src/wire/errors.ts';

type Subtopology = NonNullable<MemberTopology['subtopologies']>[number];

/** The latest versions that name their topics. */
export const SAMPLE_VERSION_CAPS: { readonly [N in ApiName]?: number } = {
  OffsetCommit: 9,
  OffsetFetch: 9,
  TxnOffsetCommit: 3,
};

export function joinRequest(
  groupId: string,
  memberId: string,
  subtopology: Subtopology,
): RequestInput<'StreamsGroupHeartbeat'> {
  return {
    groupId,
    memberId,
    memberEpoch: 0,
    processId: memberId,
    rebalanceTimeoutMs: 300_000,
    topology: { subtopologies: [{ subtopologyId: '0', ...subtopology }] },
    activeTasks: [],
    standbyTasks: [],
    warmupTasks: [],
  };
}

/** Returns a request for every API that needs a right. Each names all the resource types it can. */
export function sampleRequests(
  groupId: string,
  name: string,
): { readonly [N in ProtectedApi]: RequestInput<N> } {
  const member = { groupId, memberId: 'stranger' };
  const topics = [{ name, partitions: [{ partitionIndex: 0 }] }];
  const commit = { ...member, generationIdOrMemberEpoch: 1, topics };
  const resource = (
    kind: keyof typeof RESOURCE_TYPES,
    resourceName: string,
    key: string,
    value: string,
  ) => ({
    resourceType: RESOURCE_TYPES[kind],
    resourceName,
    configurationKeys: [key],
    configs: [{ name: key, value }],
  });
  const resources = [
    resource('group', groupId, 'streams.num.standby.replicas', '1'),
    resource('broker', '', 'group.streams.assignment.interval.ms', '1000'),
    resource('topic', name, 'retention.ms', '100000'),
  ];
  const subscription = { ...member, subscribedTopicNames: [] };
  return {
    StreamsGroupHeartbeat: joinRequest(groupId, 'joiner', { sourceTopics: [name] }),
    StreamsGroupTopologyDescriptionUpdate: member,
    JoinGroup: {
      groupId,
      sessionTimeoutMs: 30_000,
      protocolType: 'other',
      protocols: [{ name: 'p' }],
    },
    SyncGroup: { ...member, protocolType: 'other', protocolName: 'p' },
    Heartbeat: member,
    LeaveGroup: { groupId, members: [member] },
    ConsumerGroupHeartbeat: { ...subscription, rebalanceTimeoutMs: 30_000, topicPartitions: [] },
    ShareGroupHeartbeat: subscription,
    FindCoordinator: { coordinatorKeys: [groupId] },
    StreamsGroupDescribe: { groupIds: [groupId] },
    DescribeGroups: { groups: [groupId] },
    ConsumerGroupDescribe: { groupIds: [groupId] },
    ShareGroupDescribe: { groupIds: [groupId] },
    ListGroups: {},
    DeleteGroups: { groupsNames: [groupId] },
    OffsetCommit: commit,
    TxnOffsetCommit: { ...commit, transactionalId: groupId },
    OffsetFetch: { groups: [{ groupId, topics: [{ name, partitionIndexes: [0] }] }] },
    OffsetDelete: { groupId, topics },
    DescribeConfigs: { resources },
    AlterConfigs: { resources, validateOnly: true },
    IncrementalAlterConfigs: { resources, validateOnly: true },
    ListConfigResources: { resourceTypes: [RESOURCE_TYPES.group] },
    Metadata: { topics, allowAutoTopicCreation: false },
    DescribeTopicPartitions: { topics },
    ListOffsets: { replicaId: -1, topics },
    CreateTopics: {
      topics: [{ name: `${name}-new`, numPartitions: 1, replicationFactor: 1 }],
      validateOnly: true,
    },
    CreatePartitions: {
      topics: [{ name, count: 9, assignments: null }],
      timeoutMs: 30_000,
      validateOnly: true,
    },
    DeleteTopics: { topics: [{ name: `${name}-missing` }], timeoutMs: 30_000 },
    ListPartitionReassignments: {},
  };
}

/** Returns the names of the distinct errors anywhere in a response, sorted. */
export function errorsOf<N extends ApiName>(name: N, response: ResponseOf<N>): string[] {
  return [...collectErrorCodes(name, response as ResponseInput<N>)].map(errorName).sort();
}
