import { invariant } from '../../machines/model/errors.ts';
import type { ApiName } from '../wire/apis.ts';
import type { Operation, ResourceType, Right } from './authorize.ts';

/** The operation that a request needs on each type of resource that it involves. */
export type RequiredRights = { readonly [T in ResourceType]?: Operation };

/**
 * The rights for every API that Headgate can answer itself, in either mode. The handlers enforce
 * them, and a gateway uses this table to decide what to ask the cluster first. An `open` API needs
 * no right, as in Kafka.
 */
export const REQUIRED_RIGHTS = {
  ApiVersions: 'open',
  SaslHandshake: 'open',
  SaslAuthenticate: 'open',
  DescribeCluster: 'open',

  // A heartbeat succeeds without CREATE, but missing internal topics are then not created.
  StreamsGroupHeartbeat: { GROUP: 'READ', TOPIC: 'DESCRIBE' },
  StreamsGroupTopologyDescriptionUpdate: { GROUP: 'READ' },
  JoinGroup: { GROUP: 'READ' },
  SyncGroup: { GROUP: 'READ' },
  Heartbeat: { GROUP: 'READ' },
  LeaveGroup: { GROUP: 'READ' },
  ConsumerGroupHeartbeat: { GROUP: 'READ' },
  ShareGroupHeartbeat: { GROUP: 'READ' },

  FindCoordinator: { GROUP: 'DESCRIBE' },
  StreamsGroupDescribe: { GROUP: 'DESCRIBE', TOPIC: 'DESCRIBE' },
  DescribeGroups: { GROUP: 'DESCRIBE' },
  ConsumerGroupDescribe: { GROUP: 'DESCRIBE' },
  ShareGroupDescribe: { GROUP: 'DESCRIBE' },
  // Either right makes a group visible.
  ListGroups: { CLUSTER: 'DESCRIBE', GROUP: 'DESCRIBE' },
  DeleteGroups: { GROUP: 'DELETE' },

  OffsetCommit: { GROUP: 'READ', TOPIC: 'READ' },
  // The cluster checks WRITE on the transactional id when the commit is forwarded.
  TxnOffsetCommit: { GROUP: 'READ', TOPIC: 'READ' },
  OffsetFetch: { GROUP: 'DESCRIBE', TOPIC: 'DESCRIBE' },
  OffsetDelete: { GROUP: 'DELETE', TOPIC: 'READ' },

  DescribeConfigs: onEveryType('DESCRIBE_CONFIGS'),
  AlterConfigs: onEveryType('ALTER_CONFIGS'),
  IncrementalAlterConfigs: onEveryType('ALTER_CONFIGS'),
  ListConfigResources: { CLUSTER: 'DESCRIBE_CONFIGS' },

  Metadata: { TOPIC: 'DESCRIBE' },
  DescribeTopicPartitions: { TOPIC: 'DESCRIBE' },
  ListOffsets: { TOPIC: 'DESCRIBE' },
  // Either right is sufficient to create or delete a topic.
  CreateTopics: { CLUSTER: 'CREATE', TOPIC: 'CREATE' },
  DeleteTopics: { CLUSTER: 'DELETE', TOPIC: 'DELETE' },
  CreatePartitions: { TOPIC: 'ALTER' },
  ListPartitionReassignments: { CLUSTER: 'DESCRIBE' },
} as const satisfies { readonly [N in ApiName]?: RequiredRights | 'open' };

/** The APIs that need at least one right. */
export type ProtectedApi = {
  [N in keyof typeof REQUIRED_RIGHTS]: (typeof REQUIRED_RIGHTS)[N] extends 'open' ? never : N;
}[keyof typeof REQUIRED_RIGHTS];

/** Returns the rights that an API needs on the named resources, without duplicates. */
export function requiredRights(
  api: ProtectedApi,
  type: ResourceType,
  names: readonly string[],
): Right[] {
  const rights: RequiredRights = REQUIRED_RIGHTS[api];
  const operation = rights[type];
  invariant(operation !== undefined, 'the API declares a right on this resource type');
  return [...new Set(names)].map((name) => ({ operation, type, name }));
}

function onEveryType(operation: Operation): RequiredRights {
  return { GROUP: operation, TOPIC: operation, CLUSTER: operation };
}
