import type { HostPort } from '../lib/host-port.ts';
import type { ResponseOf } from '../wire/apis.ts';
import { ERROR_CODES, errorName, type WireErrorName } from '../wire/errors.ts';
import { EARLIEST, LATEST } from '../wire/messages/list-offsets.ts';
import type { PartitionOffset, TopicListing, TopicOptions, TopicPartition } from './client-api.js';
import { firstEntry, isRetriableCode, TO_DESCRIBE, throwIfError } from './client-error.ts';
import {
  type BrokerNode,
  ClusterClient,
  type ClusterOptions,
  type CoordinatorRequest,
} from './cluster-client.ts';
import type { ClientConnection } from './connection.ts';
import { fetchSubscriptions, type Subscriptions } from './fetch-subscriptions.ts';
import {
  type ConfigsByTopic,
  type FetchedTopicConfigs,
  fetchTopicConfigs,
  REPLICATION_FACTOR,
} from './fetch-topic-configs.ts';
import { nestByTopic, partitionKey, throwIfPartitionError } from './partitions.ts';

export type { TopicPartition };

export type Committer = {
  readonly memberId: string;
  readonly memberEpoch: number;
  /** Replaces the offsets of the call. */
  readonly offsets?: readonly PartitionOffset[];
};
export type ListedGroup = {
  readonly groupId: string;
  readonly groupState: string;
  readonly groupType: string;
  readonly protocolType: string;
};
export type DescribedGroup = ResponseOf<'StreamsGroupDescribe'>['groups'][number];
export type CommittedOffset = TopicPartition & {
  readonly offset: bigint;
  readonly leaderEpoch: number;
  readonly metadata: string;
};
/** Log start and end offsets. They are undefined if the partition is missing or has no leader. */
export type LogBounds = TopicPartition & {
  readonly start: bigint | undefined;
  readonly end: bigint | undefined;
};
/** A group config from DescribeConfigs. `source` is Kafka's numeric config source. */
export type GroupConfig = {
  readonly name: string;
  readonly value: string | null;
  readonly source: number;
  /** The synonym with the highest precedence. */
  readonly origin: { readonly name: string; readonly value: string | null } | undefined;
};
export type DeletedGroup = {
  readonly groupId: string;
  readonly error: WireErrorName;
  readonly message: string | null;
};

export type DeletedTopic = {
  readonly topic: string;
  readonly error: WireErrorName;
  readonly message: string | null;
};

type Metadata = ResponseOf<'Metadata'>;

/** As a partition count or replication factor, selects the server's default. */
export const SERVER_DEFAULT = -1;
/** The resource type of a group in Kafka's config APIs. */
export const GROUP_RESOURCE = 32;
export const REPLICATION_FACTOR_MAX = 2 ** 15 - 1;

const NO_MEMBER: Committer = { memberId: '', memberEpoch: -1 };
const CONTROLLER_TIMEOUT_MS = 20_000;
/** The bit of the DESCRIBE operation in a set of authorized operations (KIP-430). */
const DESCRIBE_OPERATION = 1 << 8;
/** DeleteTopics has another list, for names or ids, from version 6. */
const DELETE_BY_NAME_MAX = 5;
/** The operation codes of IncrementalAlterConfigs. */
const SET = 0;
const DELETE = 1;
/** OffsetCommit uses topic ids from version 10. */
const COMMIT_BY_NAME_MAX = 9;
/** OffsetFetch accepts several groups from version 8, and uses topic ids from version 10. */
const BATCHED_FETCH_SINCE = 8;
const FETCH_BY_NAME_MAX = 9;
const STABLE_FETCH_SINCE = 7;

/**
 * A minimal Kafka admin client that works against both Headgate and Apache Kafka. Coordinator
 * errors are retried for a bounded time. Other errors reject with {@link ClientError}.
 */
export class AdminClient {
  readonly #cluster: ClusterClient;

  private constructor(cluster: ClusterClient) {
    this.#cluster = cluster;
  }

  /**
   * Connects to the first reachable address, or rejects with the last error.
   *
   * @param signal Closes the client, also while it connects.
   */
  static async connect(
    addresses: readonly HostPort[],
    options: ClusterOptions,
    signal?: AbortSignal,
  ): Promise<AdminClient> {
    signal?.throwIfAborted();
    const cluster = new ClusterClient(addresses, options);
    signal?.addEventListener('abort', () => cluster.close());
    await cluster.anyBroker();
    return new AdminClient(cluster);
  }

  close(): void {
    this.#cluster.close();
  }

  /** Returns the advertised brokers. */
  async brokers(): Promise<readonly HostPort[]> {
    return (await this.#metadata([])).brokers;
  }

  /** False for a standalone coordinator, whose topics have no log. */
  async storesRecords(): Promise<boolean> {
    return (await this.#cluster.anyBroker()).supports('Fetch');
  }

  /** False for a broker without the Streams Rebalance Protocol. */
  async hasStreamsGroups(): Promise<boolean> {
    return (await this.#cluster.anyBroker()).hasStreamsGroups;
  }

  /** Reads the effective values of the topic configs named in `wanted`. */
  async topicConfigs(wanted: ConfigsByTopic): Promise<FetchedTopicConfigs> {
    if (await this.storesRecords()) return fetchTopicConfigs(wanted, this.#cluster);
    // A standalone coordinator's topics have no replicas to compare.
    const configs = [...wanted].map(
      ([topic, values]) =>
        [topic, new Map([...values].filter(([key]) => key !== REPLICATION_FACTOR))] as const,
    );
    return fetchTopicConfigs(new Map(configs), this.#cluster);
  }

  /** Lists the groups of all brokers, sorted by id. An empty `types` selects all types. */
  async listGroups(types: readonly string[]): Promise<readonly ListedGroup[]> {
    const listAt = async (broker: HostPort) => {
      const connection = await this.#cluster.connectionTo(broker);
      const response = await connection.request('ListGroups', { typesFilter: [...types] });
      throwIfError(response, 'list groups');
      return response.groups;
    };
    const lists = await this.#cluster.withRetries(async () =>
      Promise.all((await this.brokers()).map(listAt)),
    );
    // A gateway and its cluster can each have a group with one id. An empty one must not hide the other.
    const distinct = new Map<string, ListedGroup>();
    for (const group of lists.flat()) {
      const key = `${group.groupType} ${group.groupId}`;
      if (!distinct.has(key) || group.groupState !== 'Empty') distinct.set(key, group);
    }
    return [...distinct.values()].sort((a, b) => (a.groupId < b.groupId ? -1 : 1));
  }

  /** Whether the user has DESCRIBE on the cluster, without which {@link listGroups} omits groups. */
  async seesAllGroups(): Promise<boolean> {
    const response = await this.#cluster.requestAny('DescribeCluster', {
      includeClusterAuthorizedOperations: true,
    });
    throwIfError(response, 'describe the cluster');
    return (response.clusterAuthorizedOperations & DESCRIBE_OPERATION) !== 0;
  }

  /** Describes the members of a classic, consumer or share group. An unknown group has none. */
  async subscriptions(groupId: string, groupType: string): Promise<Subscriptions> {
    return this.#withCoordinator(groupId, 'describe', (connection, action) =>
      fetchSubscriptions(connection, { groupId, groupType }, action),
    );
  }

  /**
   * Describes a streams group. Rejects with GROUP_ID_NOT_FOUND for any other id.
   *
   * @param include The optional parts to request. A broker that is too old omits the description.
   */
  async describe(
    groupId: string,
    include: { readonly operations?: boolean; readonly description?: boolean } = {},
  ): Promise<{ group: DescribedGroup; coordinator: BrokerNode }> {
    return this.#withCoordinator(groupId, 'describe', async (connection, action, coordinator) => {
      const response = await connection.request('StreamsGroupDescribe', {
        groupIds: [groupId],
        includeAuthorizedOperations: include.operations === true,
        includeTopologyDescription:
          include.description === true && connection.version('StreamsGroupDescribe') > 0,
      });
      const group = firstEntry(response.groups, 'StreamsGroupDescribe');
      throwIfError(group, action, TO_DESCRIBE);
      return { group, coordinator };
    });
  }

  /**
   * All committed offsets of a group, in the broker's order.
   *
   * @param requireStable Rejects while a commit is pending, if the broker can tell.
   */
  async committedOffsets(
    groupId: string,
    requireStable = false,
  ): Promise<readonly CommittedOffset[]> {
    return this.#withCoordinator(groupId, 'fetch offsets of', async (connection, action) => {
      const version = connection.version('OffsetFetch', FETCH_BY_NAME_MAX);
      const body =
        version >= BATCHED_FETCH_SINCE
          ? { groups: [{ groupId, topics: null }] }
          : { groupId, topics: null };
      const request = { ...body, requireStable: requireStable && version >= STABLE_FETCH_SINCE };
      const response = await connection.request('OffsetFetch', request, { version });
      const { topics, errorCode } =
        version >= BATCHED_FETCH_SINCE ? firstEntry(response.groups, 'OffsetFetch') : response;
      throwIfError({ errorCode }, action, TO_DESCRIBE);
      throwIfPartitionError(topics, action, TO_DESCRIBE);
      return topics.flatMap(({ name, partitions }) =>
        partitions
          .filter(({ committedOffset }) => committedOffset >= 0n)
          .map((partition) => ({
            topic: name,
            partition: partition.partitionIndex,
            offset: partition.committedOffset,
            leaderEpoch: partition.committedLeaderEpoch,
            metadata: partition.metadata ?? '',
          })),
      );
    });
  }

  /**
   * Commits offsets on behalf of a member. Without `committer`, the group must be empty.
   *
   * @param committer Called before each attempt, because the member's epoch and offsets can change
   *   between retries.
   */
  async commitOffsets(
    groupId: string,
    offsets: readonly PartitionOffset[],
    committer?: () => Committer,
  ): Promise<void> {
    if (offsets.length === 0) return;
    await this.#withCoordinator(groupId, 'commit offsets of', async (connection, action) => {
      const { memberId, memberEpoch, offsets: latest = offsets } = committer?.() ?? NO_MEMBER;
      const topics = nestByTopic(latest, ({ offset, metadata = '' }) => ({
        committedOffset: offset,
        committedMetadata: metadata,
      }));
      const response = await connection.request(
        'OffsetCommit',
        { groupId, memberId, generationIdOrMemberEpoch: memberEpoch, topics },
        { version: connection.version('OffsetCommit', COMMIT_BY_NAME_MAX) },
      );
      const rights = { group: 'READ', topic: 'READ' };
      throwIfPartitionError(response.topics, action, rights, {
        UNKNOWN_MEMBER_ID:
          committer === undefined ? 'the group still has members' : 'the member was removed',
      });
    });
  }

  async deleteOffsets(groupId: string, partitions: readonly TopicPartition[]): Promise<void> {
    const topics = nestByTopic(partitions, () => ({}));
    await this.#withCoordinator(groupId, 'delete offsets of', async (connection, action) => {
      const response = await connection.request('OffsetDelete', { groupId, topics });
      const rights = { group: 'DELETE', topic: 'READ' };
      throwIfError(response, action, rights);
      throwIfPartitionError(response.topics, action, rights);
    });
  }

  /** Lists all topics, sorted by name. */
  async listTopics(): Promise<readonly TopicListing[]> {
    const { topics } = await this.#cluster.withRetries(() => this.#metadata(null));
    return topics
      .map(({ name, partitions }) => ({
        name: name ?? '',
        partitions: partitions.length,
        replicationFactor: partitions[0]?.replicaNodes.length ?? 0,
      }))
      .sort((a, b) => (a.name < b.name ? -1 : 1));
  }

  /** Returns the partition count of each topic, omitting topics that have an error. */
  async partitionCounts(topics: readonly string[]): Promise<ReadonlyMap<string, number>> {
    if (topics.length === 0) return new Map();
    const existing = (await this.#metadata(topics)).topics.filter(
      ({ errorCode }) => errorCode === ERROR_CODES.NONE,
    );
    return new Map(existing.map(({ name, partitions }) => [name ?? '', partitions.length]));
  }

  /** Fetches start and end offsets from the partition leaders. Results are in input order. */
  async logBounds(partitions: readonly TopicPartition[]): Promise<readonly LogBounds[]> {
    if (partitions.length === 0) return [];
    const metadata = await this.#metadata([...new Set(partitions.map(({ topic }) => topic))]);
    const [starts, ends] = await Promise.all([
      this.#listOffsets(partitions, EARLIEST, metadata),
      this.#listOffsets(partitions, LATEST, metadata),
    ]);
    return partitions.map((entry) => ({
      topic: entry.topic,
      partition: entry.partition,
      start: starts.get(partitionKey(entry)),
      end: ends.get(partitionKey(entry)),
    }));
  }

  /**
   * Finds the first offset at or after a time, by {@link partitionKey}. The offset is -1 if there
   * is no such record. Partitions that have an error are omitted.
   */
  async offsetsAtTime(
    partitions: readonly TopicPartition[],
    timeMs: number,
  ): Promise<ReadonlyMap<string, bigint>> {
    const metadata = await this.#metadata([...new Set(partitions.map(({ topic }) => topic))]);
    return this.#listOffsets(partitions, BigInt(timeMs), metadata);
  }

  /** Deletes a group. A non-retriable DeleteGroups error is returned instead of thrown. */
  async deleteGroup(groupId: string): Promise<DeletedGroup> {
    return this.#withCoordinator(groupId, 'delete', async (connection, action) => {
      const response = await connection.request('DeleteGroups', { groupsNames: [groupId] });
      const { errorCode, errorMessage } = firstEntry(response.results, 'DeleteGroups');
      if (isRetriableCode(errorCode)) throwIfError({ errorCode, errorMessage }, action);
      return { groupId, error: errorName(errorCode), message: errorMessage };
    });
  }

  /** Returns all configs of a group in the broker's order. The group does not have to exist. */
  async groupConfigs(groupId: string): Promise<readonly GroupConfig[]> {
    return this.#cluster.withRetries(async () => {
      const response = await this.#cluster.requestAny('DescribeConfigs', {
        resources: [
          { resourceType: GROUP_RESOURCE, resourceName: groupId, configurationKeys: null },
        ],
        includeSynonyms: true,
      });
      const result = firstEntry(response.results, 'DescribeConfigs');
      throwIfError(result, `show the settings of group "${groupId}"`, {
        group:
          'DESCRIBE_CONFIGS (before Kafka 4.0, DESCRIBE), and for a change also ALTER_CONFIGS,',
      });
      return result.configs.map(({ name, value: text, configSource, synonyms }) => ({
        name,
        value: text,
        source: configSource,
        origin: synonyms[0],
      }));
    });
  }

  /** Changes a group's configs atomically. A null value deletes the override. */
  async alterGroupConfigs(
    groupId: string,
    changes: ReadonlyMap<string, string | null>,
  ): Promise<void> {
    const configs = [...changes].map(([name, value]) => ({
      name,
      value,
      configOperation: value === null ? DELETE : SET,
    }));
    await this.#cluster.withRetries(async () => {
      const response = await this.#cluster.requestAny('IncrementalAlterConfigs', {
        resources: [{ resourceType: GROUP_RESOURCE, resourceName: groupId, configs }],
      });
      const result = firstEntry(response.responses, 'IncrementalAlterConfigs');
      throwIfError(result, `change the settings of group "${groupId}"`, {
        group: 'ALTER_CONFIGS (before Kafka 4.0, READ and DELETE)',
      });
    });
  }

  async createTopic(
    name: string,
    numPartitions: number,
    { replicationFactor = 1, configs = {} }: Omit<TopicOptions, 'partitions'> = {},
  ): Promise<void> {
    const entries = Object.entries(configs).map(([key, value]) => ({ name: key, value }));
    await this.#cluster.withRetries(async () => {
      const connection = await this.#controller();
      const response = await connection.request('CreateTopics', {
        topics: [{ name, numPartitions, replicationFactor, configs: entries }],
        timeoutMs: CONTROLLER_TIMEOUT_MS,
      });
      throwIfError(firstEntry(response.topics, 'CreateTopics'), `create topic "${name}"`, {
        topic: 'CREATE',
      });
    });
  }

  /**
   * Deletes topics in one request and returns the result of each. It never retries, because a topic
   * may have been created again in the meantime.
   *
   * @param confirm Runs immediately before the request, and can prevent it by rejecting.
   */
  async deleteTopics(
    topicNames: readonly string[],
    confirm: () => Promise<void>,
  ): Promise<readonly DeletedTopic[]> {
    const connection = await this.#controller();
    await confirm();
    const { responses } = await connection.request(
      'DeleteTopics',
      { topicNames: [...topicNames], timeoutMs: CONTROLLER_TIMEOUT_MS },
      { version: connection.version('DeleteTopics', DELETE_BY_NAME_MAX) },
    );
    return responses.map(({ name, errorCode, errorMessage }) => ({
      topic: name ?? '',
      error: errorName(errorCode),
      message: errorMessage,
    }));
  }

  async #controller(): Promise<ClientConnection> {
    const { brokers, controllerId } = await this.#metadata([]);
    const controller = brokers.find(({ nodeId }) => nodeId === controllerId);
    return controller === undefined
      ? this.#cluster.anyBroker()
      : this.#cluster.connectionTo(controller);
  }

  /** Fetches the metadata of the given topics, or of all topics if `topics` is null. */
  #metadata(topics: readonly string[] | null): Promise<Metadata> {
    return this.#cluster.requestAny('Metadata', {
      topics: topics?.map((name) => ({ name })) ?? null,
      allowAutoTopicCreation: false,
    });
  }

  #withCoordinator<T>(groupId: string, verb: string, send: CoordinatorRequest<T>): Promise<T> {
    return this.#cluster.withRetries(() => this.#cluster.atCoordinator(groupId, verb, send));
  }

  async #listOffsets(
    partitions: readonly TopicPartition[],
    timestamp: bigint,
    metadata: Metadata,
  ): Promise<ReadonlyMap<string, bigint>> {
    const leaders = leadersOf(metadata);
    const byLeader = Map.groupBy(partitions, (partition) => leaders.get(partitionKey(partition)));
    const offsets = new Map<string, bigint>();
    for (const [leader, leaderPartitions] of byLeader) {
      if (leader === undefined) continue;
      const connection = await this.#cluster.connectionTo(leader);
      const topics = nestByTopic(leaderPartitions, () => ({ timestamp }));
      const response = await connection.request('ListOffsets', { replicaId: -1, topics });
      for (const { name, partitions: results } of response.topics) {
        for (const { partitionIndex, errorCode, offset } of results) {
          const key = partitionKey({ topic: name, partition: partitionIndex });
          if (errorCode === ERROR_CODES.NONE) offsets.set(key, offset);
        }
      }
    }
    return offsets;
  }
}

/** Returns the leader of each partition, by {@link partitionKey}. */
function leadersOf({ topics, brokers }: Metadata) {
  const nodes = new Map(brokers.map((broker) => [broker.nodeId, broker]));
  return new Map(
    topics.flatMap(({ name, partitions }) =>
      partitions.map(({ partitionIndex, leaderId }) => [
        partitionKey({ topic: name ?? '', partition: partitionIndex }),
        nodes.get(leaderId),
      ]),
    ),
  );
}
