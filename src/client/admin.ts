import type { ResponseOf } from '../wire/apis.ts';
import { ERROR_CODES, errorName, type WireErrorName } from '../wire/errors.ts';
import { ClientError } from './client-error.ts';
import {
  type BrokerAddress,
  ClientConnection,
  type ConnectionOptions,
  formatAddress,
} from './connection.ts';

export type AdminOptions = ConnectionOptions & {
  /** The limit on the total back-off time when retrying. */
  readonly retryForMs?: number;
  /** Replaces the timer that waits between attempts. */
  readonly wait?: (ms: number) => Promise<void>;
};

export type ListedGroup = {
  readonly groupId: string;
  readonly groupState: string;
  readonly groupType: string;
  readonly protocolType: string;
};
export type DescribedGroup = ResponseOf<'StreamsGroupDescribe'>['groups'][number];
export type TopicPartition = { readonly topic: string; readonly partition: number };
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
};
export type DeletedGroup = {
  readonly groupId: string;
  readonly error: WireErrorName;
  readonly message: string | null;
};

type Node = BrokerAddress & { readonly nodeId: number };
type Metadata = ResponseOf<'Metadata'>;

const RETRY_FOR_MS = 15_000;
const CREATE_TIMEOUT_MS = 5_000;
const RETRY_FIRST_MS = 100;
const RETRY_MAX_MS = 1_000;
const RETRIABLE_ERRORS: readonly WireErrorName[] = [
  'COORDINATOR_LOAD_IN_PROGRESS',
  'COORDINATOR_NOT_AVAILABLE',
  'NOT_COORDINATOR',
];
const GROUP_KEY_TYPE = 0;
const GROUP_RESOURCE = 32;
const SET = 0;
const DELETE = 1;
const LATEST = -1n;
const EARLIEST = -2n;
/** The first FindCoordinator version that accepts several keys. */
const BATCHED_FIND_SINCE = 4;
/** OffsetFetch accepts several groups from version 8, and uses topic ids from version 10. */
const BATCHED_FETCH_SINCE = 8;
const FETCH_BY_NAME_MAX = 9;

/**
 * A minimal Kafka admin client that works against both Headgate and Apache Kafka. Coordinator
 * errors are retried for a bounded time. Other errors reject with {@link ClientError}.
 */
export class AdminClient {
  readonly #options: AdminOptions;
  readonly #bootstrap: ClientConnection;
  readonly #connections = new Map<string, Promise<ClientConnection>>();

  private constructor(bootstrap: ClientConnection, options: AdminOptions) {
    this.#bootstrap = bootstrap;
    this.#options = options;
  }

  /** Connects to the first reachable address, or rejects with the last error. */
  static async connect(
    addresses: readonly BrokerAddress[],
    options: AdminOptions,
  ): Promise<AdminClient> {
    let failure: unknown = new ClientError(
      'unreachable',
      'Cannot connect: no address was specified',
    );
    for (const address of addresses) {
      try {
        return new AdminClient(await ClientConnection.open(address, options), options);
      } catch (error) {
        failure = error;
      }
    }
    throw failure;
  }

  close(): void {
    this.#bootstrap.close();
    for (const opening of this.#connections.values()) {
      opening.then(
        (connection) => connection.close(),
        () => undefined,
      );
    }
  }

  /** Returns the advertised brokers. */
  async brokers(): Promise<readonly BrokerAddress[]> {
    return this.#nodes();
  }

  /** Lists the groups of all brokers, sorted by id. An empty `types` selects all types. */
  async listGroups(types: readonly string[]): Promise<readonly ListedGroup[]> {
    const nodes = await this.#nodes();
    const lists = await Promise.all(
      nodes.map(async (node) => {
        const connection = await this.#connectionTo(node);
        return this.#withRetries('list groups', async () => {
          const response = await connection.request('ListGroups', { typesFilter: [...types] });
          return { error: errorName(response.errorCode), value: response.groups };
        });
      }),
    );
    const byId = new Map(lists.flat().map((group) => [group.groupId, group]));
    return [...byId.values()].sort((a, b) => (a.groupId < b.groupId ? -1 : 1));
  }

  /** Describes a streams group. Rejects with GROUP_ID_NOT_FOUND for any other id. */
  async describe(groupId: string): Promise<{ group: DescribedGroup; coordinator: Node }> {
    return this.#withCoordinator(groupId, 'describe', async (connection, coordinator) => {
      const response = await connection.request('StreamsGroupDescribe', { groupIds: [groupId] });
      const group = firstEntry(response.groups, 'StreamsGroupDescribe');
      const error = errorName(group.errorCode);
      return { error, message: group.errorMessage, value: { group, coordinator } };
    });
  }

  /** All committed offsets of a group, in the broker's order. */
  async committedOffsets(groupId: string): Promise<readonly CommittedOffset[]> {
    return this.#withCoordinator(groupId, 'fetch offsets of', async (connection) => {
      const version = connection.version('OffsetFetch', FETCH_BY_NAME_MAX);
      const body =
        version >= BATCHED_FETCH_SINCE
          ? { groups: [{ groupId, topics: null }] }
          : { groupId, topics: null };
      const response = await connection.request('OffsetFetch', body, { version });
      const { topics, errorCode } =
        version >= BATCHED_FETCH_SINCE ? firstEntry(response.groups, 'OffsetFetch') : response;
      const value = topics.flatMap(({ name, partitions }) =>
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
      return { error: errorName(errorCode), value };
    });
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

  /** Deletes a group. A non-retriable DeleteGroups error is returned instead of thrown. */
  async deleteGroup(groupId: string): Promise<DeletedGroup> {
    return this.#withCoordinator(groupId, 'delete', async (connection) => {
      const response = await connection.request('DeleteGroups', { groupsNames: [groupId] });
      const { errorCode, errorMessage } = firstEntry(response.results, 'DeleteGroups');
      const error = errorName(errorCode);
      const value = { groupId, error, message: errorMessage };
      return { error: RETRIABLE_ERRORS.includes(error) ? error : 'NONE', value };
    });
  }

  /** Returns all configs of a group in the broker's order. The group does not have to exist. */
  async groupConfigs(groupId: string): Promise<readonly GroupConfig[]> {
    return this.#withRetries(`show the settings of group "${groupId}"`, async () => {
      const response = await this.#bootstrap.request('DescribeConfigs', {
        resources: [
          { resourceType: GROUP_RESOURCE, resourceName: groupId, configurationKeys: null },
        ],
      });
      const { errorCode, errorMessage, configs } = firstEntry(response.results, 'DescribeConfigs');
      const value = configs.map(({ name, value: text, configSource }) => ({
        name,
        value: text,
        source: configSource,
      }));
      return { error: errorName(errorCode), message: errorMessage, value };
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
    await this.#withRetries(`change the settings of group "${groupId}"`, async () => {
      const response = await this.#bootstrap.request('IncrementalAlterConfigs', {
        resources: [{ resourceType: GROUP_RESOURCE, resourceName: groupId, configs }],
      });
      const { errorCode, errorMessage } = firstEntry(response.responses, 'IncrementalAlterConfigs');
      return { error: errorName(errorCode), message: errorMessage, value: null };
    });
  }

  /** Creates a topic with replication factor 1. */
  async createTopic(name: string, partitions: number): Promise<void> {
    const { brokers, controllerId } = await this.#metadata([]);
    const controller = brokers.find(({ nodeId }) => nodeId === controllerId);
    const connection =
      controller === undefined ? this.#bootstrap : await this.#connectionTo(controller);
    await this.#withRetries(`create topic "${name}"`, async () => {
      const response = await connection.request('CreateTopics', {
        topics: [{ name, numPartitions: partitions, replicationFactor: 1 }],
        timeoutMs: CREATE_TIMEOUT_MS,
      });
      const { errorCode, errorMessage } = firstEntry(response.topics, 'CreateTopics');
      return { error: errorName(errorCode), message: errorMessage, value: null };
    });
  }

  async #nodes(): Promise<readonly Node[]> {
    return (await this.#metadata([])).brokers;
  }

  #metadata(topics: readonly string[]): Promise<Metadata> {
    return this.#bootstrap.request('Metadata', {
      topics: topics.map((name) => ({ name })),
      allowAutoTopicCreation: false,
    });
  }

  #connectionTo(node: BrokerAddress): Promise<ClientConnection> {
    const key = `${node.host}:${node.port}`;
    const existing = this.#connections.get(key);
    if (existing !== undefined) return existing;
    const opening = ClientConnection.open(node, this.#options);
    this.#connections.set(key, opening);
    // Drop a failed attempt, so that the next request reconnects.
    opening.catch(() => this.#connections.delete(key));
    return opening;
  }

  #withCoordinator<T>(
    groupId: string,
    action: string,
    send: (connection: ClientConnection, coordinator: Node) => Promise<Outcome<T>>,
  ): Promise<T> {
    return this.#withRetries(`${action} group "${groupId}"`, async () => {
      const lookup = await this.#findCoordinator(groupId);
      const { error, message, value: coordinator } = lookup;
      if (error !== 'NONE' || coordinator === undefined) {
        return { error, message, broker: this.#bootstrap.address, value: undefined };
      }
      const outcome = await send(await this.#connectionTo(coordinator), coordinator);
      return { ...outcome, broker: coordinator };
    });
  }

  async #findCoordinator(groupId: string): Promise<Outcome<Node>> {
    const version = this.#bootstrap.version('FindCoordinator');
    const body =
      version >= BATCHED_FIND_SINCE
        ? { keyType: GROUP_KEY_TYPE, coordinatorKeys: [groupId] }
        : { keyType: GROUP_KEY_TYPE, key: groupId };
    const response = await this.#bootstrap.request('FindCoordinator', body, { version });
    const { errorCode, errorMessage, nodeId, host, port } =
      version >= BATCHED_FIND_SINCE
        ? firstEntry(response.coordinators, 'FindCoordinator')
        : response;
    return { error: errorName(errorCode), message: errorMessage, value: { nodeId, host, port } };
  }

  async #listOffsets(
    partitions: readonly TopicPartition[],
    timestamp: bigint,
    metadata: Metadata,
  ): Promise<ReadonlyMap<string, bigint>> {
    const byLeader = groupBy(partitions, (partition) => leaderOf(partition, metadata));
    const offsets = new Map<string, bigint>();
    for (const [leader, leaderPartitions] of byLeader) {
      if (leader === undefined) continue;
      const connection = await this.#connectionTo(leader);
      const byTopic = groupBy(leaderPartitions, ({ topic }) => topic);
      const topics = [...byTopic].map(([name, topicPartitions]) => ({
        name,
        partitions: topicPartitions.map(({ partition }) => ({
          partitionIndex: partition,
          timestamp,
        })),
      }));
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

  async #withRetries<T>(action: string, send: () => Promise<Outcome<T>>): Promise<T> {
    const { retryForMs = RETRY_FOR_MS, wait = sleep } = this.#options;
    let waitedMs = 0;
    for (let waitMs = RETRY_FIRST_MS; ; waitMs = Math.min(2 * waitMs, RETRY_MAX_MS)) {
      const outcome = await send();
      if (outcome.error === 'NONE' && outcome.value !== undefined) return outcome.value;
      const isExhausted = waitedMs + waitMs > retryForMs;
      if (isExhausted || !RETRIABLE_ERRORS.includes(outcome.error)) {
        const reason = outcome.message ?? 'the broker sent no error message';
        const location = outcome.broker === undefined ? '' : ` at ${formatAddress(outcome.broker)}`;
        throw new ClientError(
          'rejected',
          `Cannot ${action}${location}: ${outcome.error}: ${reason}`,
          {
            error: outcome.error,
          },
        );
      }
      await wait(waitMs);
      waitedMs += waitMs;
    }
  }
}

function sleep(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}

type Outcome<T> = {
  readonly error: WireErrorName;
  readonly message?: string | null | undefined;
  /** The responding broker, if the error message should name it. */
  readonly broker?: BrokerAddress;
  /** Defined if `error` is NONE. */
  readonly value: T | undefined;
};

function firstEntry<T>(entries: readonly T[], api: string): T {
  const [first] = entries;
  if (first === undefined) {
    throw new ClientError('protocol', `Invalid ${api} response: it contains no results`);
  }
  return first;
}

function groupBy<T, K>(items: readonly T[], keyOf: (item: T) => K): ReadonlyMap<K, readonly T[]> {
  const groups = new Map<K, T[]>();
  for (const item of items) {
    const key = keyOf(item);
    groups.set(key, [...(groups.get(key) ?? []), item]);
  }
  return groups;
}

function partitionKey({ topic, partition }: TopicPartition): string {
  return `${topic}:${partition}`;
}

function leaderOf({ topic, partition }: TopicPartition, { topics, brokers }: Metadata) {
  const leaderId = topics
    .find(({ name }) => name === topic)
    ?.partitions.find(({ partitionIndex }) => partitionIndex === partition)?.leaderId;
  return brokers.find(({ nodeId }) => nodeId === leaderId);
}
