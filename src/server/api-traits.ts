/** The facts about each Kafka API that the stages of the request pipeline share. */

import { invariant } from '../../machines/model/errors.ts';
import type { Operation, ResourceType, Right } from '../security/authorize.ts';
import { type ApiName, apis, type RequestOf } from '../wire/apis.ts';
import type { WireErrorName } from '../wire/errors.ts';
import { checkKeyBytes, checkOccurrences, checkOffsetFetch } from './request-limits.ts';

type RequiredRights = { readonly [T in ResourceType]?: Operation };

type Traits<N extends ApiName> = {
  /**
   * The operation that a request needs on each type of resource that it involves. The handlers
   * enforce it, and a gateway asks the cluster first. An `open` API needs no right, as in Kafka.
   * Only the `cluster` authorizes an API that Headgate never serves from its own state.
   */
  readonly rights: RequiredRights | 'open' | 'cluster';
  /** Throws `RequestLimitError` if a small request would cause a large amount of work. */
  readonly checkSize: ((body: RequestOf<N>) => void) | undefined;
};

export type GroupTraits<N extends ApiName = GroupApi> = Traits<N> & {
  /**
   * Where a request names its groups: one in a leading field, several in a list of groups or config
   * resources, or either, depending on the version. A listing involves `all` groups.
   */
  readonly groupIds: 'first field' | 'second field' | 'list' | 'first field or list' | 'all';
  /** The error that makes a client retry, or `close` if it retries only after a disconnection. */
  readonly retriableError: WireErrorName | 'close';
  /**
   * Whether the relay may send a request again if its result is lost. Otherwise the request may have
   * taken effect, so the client's connection is closed, as it would be by a broker that fails.
   */
  readonly isRepeatable: boolean;
  /** Whether a large relayed request takes much more of the owner's heap than its frame does. */
  readonly expandsOnOwner: boolean;
  /** Whether a plain consumer needs the API in order to keep consuming while no shard serves it. */
  readonly isConsumerApi: boolean;
};

/** The APIs that involve a shard. A gateway authorizes them itself and relays them to the owner. */
export type GroupApi = keyof typeof GROUP_TRAITS;
/** The group APIs whose requests name their groups in one of the given ways. */
export type GroupApiWith<Ids extends GroupTraits['groupIds']> = {
  [N in GroupApi]: (typeof GROUP_TRAITS)[N]['groupIds'] extends Ids ? N : never;
}[GroupApi];
/** The APIs that need at least one right when Headgate serves them. */
export type ProtectedApi = {
  [N in ApiName]: (typeof API_TRAITS)[N]['rights'] extends string ? never : N;
}[ApiName];

const GROUP_TRAITS = {
  // A heartbeat succeeds without CREATE, but missing internal topics are then not created. Only
  // its client can repeat it, because a retry must list the member's tasks.
  StreamsGroupHeartbeat: {
    rights: { GROUP: 'READ', TOPIC: 'DESCRIBE' },
    checkSize: undefined,
    groupIds: 'first field',
    retriableError: 'COORDINATOR_LOAD_IN_PROGRESS',
    isRepeatable: false,
    expandsOnOwner: true,
    isConsumerApi: false,
  },
  StreamsGroupTopologyDescriptionUpdate: {
    rights: { GROUP: 'READ' },
    checkSize: undefined,
    groupIds: 'first field',
    retriableError: 'COORDINATOR_LOAD_IN_PROGRESS',
    isRepeatable: false,
    expandsOnOwner: true,
    isConsumerApi: false,
  },
  JoinGroup: {
    rights: { GROUP: 'READ' },
    checkSize: undefined,
    groupIds: 'first field',
    retriableError: 'COORDINATOR_LOAD_IN_PROGRESS',
    isRepeatable: false,
    expandsOnOwner: false,
    isConsumerApi: true,
  },
  // The Java client does not expect COORDINATOR_LOAD_IN_PROGRESS from this API or the next two.
  SyncGroup: {
    rights: { GROUP: 'READ' },
    checkSize: undefined,
    groupIds: 'first field',
    retriableError: 'COORDINATOR_NOT_AVAILABLE',
    isRepeatable: false,
    expandsOnOwner: false,
    isConsumerApi: true,
  },
  Heartbeat: {
    rights: { GROUP: 'READ' },
    checkSize: undefined,
    groupIds: 'first field',
    retriableError: 'COORDINATOR_NOT_AVAILABLE',
    isRepeatable: true,
    expandsOnOwner: false,
    isConsumerApi: true,
  },
  LeaveGroup: {
    rights: { GROUP: 'READ' },
    checkSize: undefined,
    groupIds: 'first field',
    retriableError: 'COORDINATOR_NOT_AVAILABLE',
    isRepeatable: false,
    expandsOnOwner: false,
    isConsumerApi: true,
  },
  ConsumerGroupHeartbeat: {
    rights: { GROUP: 'READ' },
    checkSize: undefined,
    groupIds: 'first field',
    retriableError: 'COORDINATOR_LOAD_IN_PROGRESS',
    isRepeatable: false,
    expandsOnOwner: false,
    isConsumerApi: true,
  },
  ShareGroupHeartbeat: {
    rights: { GROUP: 'READ' },
    checkSize: undefined,
    groupIds: 'first field',
    retriableError: 'COORDINATOR_LOAD_IN_PROGRESS',
    isRepeatable: false,
    expandsOnOwner: false,
    isConsumerApi: true,
  },

  StreamsGroupDescribe: {
    rights: { GROUP: 'DESCRIBE', TOPIC: 'DESCRIBE' },
    checkSize: ({ groupIds }) => checkOccurrences('group', groupIds),
    groupIds: 'list',
    retriableError: 'COORDINATOR_LOAD_IN_PROGRESS',
    isRepeatable: true,
    expandsOnOwner: false,
    isConsumerApi: false,
  },
  DescribeGroups: {
    rights: { GROUP: 'DESCRIBE' },
    checkSize: ({ groups }) => checkOccurrences('group', groups),
    groupIds: 'list',
    retriableError: 'COORDINATOR_LOAD_IN_PROGRESS',
    isRepeatable: true,
    expandsOnOwner: false,
    isConsumerApi: false,
  },
  ConsumerGroupDescribe: {
    rights: { GROUP: 'DESCRIBE' },
    checkSize: ({ groupIds }) => checkOccurrences('group', groupIds),
    groupIds: 'list',
    retriableError: 'COORDINATOR_LOAD_IN_PROGRESS',
    isRepeatable: true,
    expandsOnOwner: false,
    isConsumerApi: false,
  },
  // Either right makes a group visible.
  ListGroups: {
    rights: { CLUSTER: 'DESCRIBE', GROUP: 'DESCRIBE' },
    checkSize: undefined,
    groupIds: 'all',
    retriableError: 'COORDINATOR_LOAD_IN_PROGRESS',
    isRepeatable: true,
    expandsOnOwner: false,
    isConsumerApi: false,
  },
  DeleteGroups: {
    rights: { GROUP: 'DELETE' },
    checkSize: undefined,
    groupIds: 'list',
    retriableError: 'COORDINATOR_LOAD_IN_PROGRESS',
    isRepeatable: false,
    expandsOnOwner: false,
    isConsumerApi: false,
  },

  OffsetCommit: {
    rights: { GROUP: 'READ', TOPIC: 'READ' },
    checkSize: (body) => checkKeyBytes([body]),
    groupIds: 'first field',
    retriableError: 'COORDINATOR_LOAD_IN_PROGRESS',
    isRepeatable: false,
    expandsOnOwner: true,
    isConsumerApi: true,
  },
  // The cluster checks WRITE on the transactional id when the commit is forwarded. An error for the
  // group, a topic or the member can therefore come first.
  TxnOffsetCommit: {
    rights: { GROUP: 'READ', TOPIC: 'READ' },
    checkSize: (body) => checkKeyBytes([body]),
    groupIds: 'second field',
    retriableError: 'COORDINATOR_LOAD_IN_PROGRESS',
    isRepeatable: false,
    expandsOnOwner: true,
    isConsumerApi: true,
  },
  OffsetFetch: {
    rights: { GROUP: 'DESCRIBE', TOPIC: 'DESCRIBE' },
    checkSize: checkOffsetFetch,
    groupIds: 'first field or list',
    retriableError: 'COORDINATOR_LOAD_IN_PROGRESS',
    isRepeatable: true,
    expandsOnOwner: true,
    isConsumerApi: true,
  },
  OffsetDelete: {
    rights: { GROUP: 'DELETE', TOPIC: 'READ' },
    checkSize: (body) => checkKeyBytes([body]),
    groupIds: 'first field',
    retriableError: 'COORDINATOR_LOAD_IN_PROGRESS',
    isRepeatable: false,
    expandsOnOwner: true,
    isConsumerApi: false,
  },

  DescribeConfigs: {
    rights: onEveryType('DESCRIBE_CONFIGS'),
    checkSize: ({ resources }) =>
      checkOccurrences(
        'resource',
        resources.map((entry) => `${entry.resourceType} ${entry.resourceName}`),
      ),
    groupIds: 'list',
    retriableError: 'close',
    isRepeatable: true,
    expandsOnOwner: false,
    isConsumerApi: false,
  },
  AlterConfigs: {
    rights: onEveryType('ALTER_CONFIGS'),
    checkSize: undefined,
    groupIds: 'list',
    retriableError: 'close',
    isRepeatable: false,
    expandsOnOwner: false,
    isConsumerApi: false,
  },
  IncrementalAlterConfigs: {
    rights: onEveryType('ALTER_CONFIGS'),
    checkSize: undefined,
    groupIds: 'list',
    retriableError: 'close',
    isRepeatable: false,
    expandsOnOwner: false,
    isConsumerApi: false,
  },
  ListConfigResources: {
    rights: { CLUSTER: 'DESCRIBE_CONFIGS' },
    checkSize: undefined,
    groupIds: 'all',
    retriableError: 'close',
    isRepeatable: true,
    expandsOnOwner: false,
    isConsumerApi: false,
  },
} as const satisfies { readonly [N in ApiName]?: GroupTraits<N> };

const OPEN = { rights: 'open', checkSize: undefined } as const;
const NEVER_LOCAL = { rights: 'cluster', checkSize: undefined } as const;

const API_TRAITS = {
  ...GROUP_TRAITS,

  ApiVersions: OPEN,
  SaslHandshake: OPEN,
  SaslAuthenticate: OPEN,
  DescribeCluster: OPEN,

  // A gateway leaves these to the cluster.
  FindCoordinator: { rights: { GROUP: 'DESCRIBE' }, checkSize: undefined },
  ShareGroupDescribe: { rights: { GROUP: 'DESCRIBE' }, checkSize: undefined },
  Metadata: { rights: { TOPIC: 'DESCRIBE' }, checkSize: undefined },
  DescribeTopicPartitions: { rights: { TOPIC: 'DESCRIBE' }, checkSize: undefined },
  ListOffsets: {
    rights: { TOPIC: 'DESCRIBE' },
    checkSize: ({ topics }) => checkKeyBytes([{ groupId: '', topics }]),
  },
  // Either right is sufficient to create or delete a topic.
  CreateTopics: { rights: { CLUSTER: 'CREATE', TOPIC: 'CREATE' }, checkSize: undefined },
  DeleteTopics: { rights: { CLUSTER: 'DELETE', TOPIC: 'DELETE' }, checkSize: undefined },
  CreatePartitions: { rights: { TOPIC: 'ALTER' }, checkSize: undefined },
  ListPartitionReassignments: { rights: { CLUSTER: 'DESCRIBE' }, checkSize: undefined },

  Produce: NEVER_LOCAL,
  Fetch: NEVER_LOCAL,
  DeleteRecords: NEVER_LOCAL,
  InitProducerId: NEVER_LOCAL,
  OffsetForLeaderEpoch: NEVER_LOCAL,
  AddPartitionsToTxn: NEVER_LOCAL,
  AddOffsetsToTxn: NEVER_LOCAL,
  EndTxn: NEVER_LOCAL,
  DescribeProducers: NEVER_LOCAL,
  DescribeTransactions: NEVER_LOCAL,
  UpdateFeatures: NEVER_LOCAL,
  GetTelemetrySubscriptions: NEVER_LOCAL,
  ShareFetch: NEVER_LOCAL,
  ShareAcknowledge: NEVER_LOCAL,
} as const satisfies { readonly [N in ApiName]: Traits<N> };

export const GROUP_APIS = Object.keys(GROUP_TRAITS) as readonly GroupApi[];

const groupTraitsByKey: ReadonlyMap<number, Omit<GroupTraits, 'checkSize'>> = new Map(
  GROUP_APIS.map((api) => [apis[api].key, GROUP_TRAITS[api]]),
);

export function traitsOf<N extends ApiName>(api: N): Traits<N> {
  const traits: { readonly [M in ApiName]: Traits<M> } = API_TRAITS;
  return traits[api];
}

export function groupTraitsOf<N extends GroupApi>(api: N): GroupTraits<N> {
  const traits: { readonly [M in GroupApi]: GroupTraits<M> } = GROUP_TRAITS;
  return traits[api];
}

/** Returns undefined if the key is not that of a group API. */
export function groupTraitsByApiKey(apiKey: number): Omit<GroupTraits, 'checkSize'> | undefined {
  return groupTraitsByKey.get(apiKey);
}

/** Returns the rights that an API needs on the named resources, without duplicates. */
export function requiredRights(
  api: ProtectedApi,
  type: ResourceType,
  names: readonly string[],
): Right[] {
  const rights: RequiredRights = API_TRAITS[api].rights;
  const operation = rights[type];
  invariant(operation !== undefined, 'the API declares a right on this resource type');
  return [...new Set(names)].map((name) => ({ operation, type, name }));
}

function onEveryType(operation: Operation): RequiredRights {
  return { GROUP: operation, TOPIC: operation, CLUSTER: operation };
}
