import type { Clock } from '../../actors/ports.ts';
import type { ApiName, RequestInput, ResponseInput, ResponseOf } from '../wire/apis.ts';
import { collectErrorCodes } from '../wire/collect-error-codes.ts';
import { ERROR_CODES } from '../wire/errors.ts';
import { findCoordinators, lookupAdvice } from '../wire/find-coordinators.ts';
import { highestCommonVersion } from './broker-versions.ts';
import type { ClusterMap } from './cluster-map.ts';
import type { RequestOptions, UpstreamConnection } from './connection.ts';
import { LookupCache } from './lookup-cache.ts';
import type { MetadataResult, UpstreamPool } from './pool.ts';
import { formatErrorCode, UpstreamError } from './upstream-error.ts';

export type UpstreamClientDependencies = {
  readonly pool: UpstreamPool;
  readonly clusterMap: ClusterMap;
  readonly clock: Clock;
};

/** Sends requests to one broker. */
export type BrokerRequester = Pick<UpstreamConnection, 'request' | 'versions'>;

export type TopicPartition = { readonly topic: string; readonly partition: number };

/** Retriable errors: the upstream coordinator has moved or is not ready. */
export const COORDINATOR_ERRORS: readonly number[] = [
  ERROR_CODES.COORDINATOR_LOAD_IN_PROGRESS,
  ERROR_CODES.COORDINATOR_NOT_AVAILABLE,
  ERROR_CODES.NOT_COORDINATOR,
];

/**
 * Routes Headgate's own requests to the right upstream broker.
 *
 * Coordinators and leaders are cached, and any failure drops the entry that was used. Responses are
 * returned with their error codes. All methods reject with {@link UpstreamError}.
 */
export class UpstreamClient {
  readonly #pool: UpstreamPool;
  readonly #clusterMap: ClusterMap;
  readonly #coordinators: LookupCache<number>;
  /** The leader of each partition, by topic. */
  readonly #leaders: LookupCache<ReadonlyMap<number, number>>;

  constructor({ pool, clusterMap, clock }: UpstreamClientDependencies) {
    this.#pool = pool;
    this.#clusterMap = clusterMap;
    this.#coordinators = new LookupCache(clock);
    this.#leaders = new LookupCache(clock);
  }

  /** Sends a read-only request to any broker, and to another if that one fails or is slow. */
  requestAny<N extends ApiName>(name: N, body: RequestInput<N>): Promise<ResponseOf<N>> {
    return this.#pool.withAny((connection) => connection.request(name, body));
  }

  /** See {@link UpstreamPool.metadata}. */
  metadata(topics: readonly string[] | null, avoid?: string): Promise<MetadataResult> {
    return this.#pool.metadata(topics, avoid);
  }

  /** Sends an idempotent request to a group's coordinator. See {@link withCoordinator}. */
  requestCoordinator<N extends ApiName>(
    groupId: string,
    name: N,
    body: RequestInput<N>,
  ): Promise<ResponseOf<N>> {
    return this.withCoordinator(groupId, (coordinator) => coordinator.request(name, body));
  }

  /**
   * Runs idempotent `work` against a group's coordinator. After a failure or a coordinator error,
   * `work` is retried once if the coordinator has moved.
   *
   * @param options.dedicated Use a separate connection. A broker handles a connection's requests
   *   one at a time, so a slow request such as JoinGroup would block the shared connection.
   * @throws UpstreamError (`forbidden` if Headgate may not describe the group).
   */
  async withCoordinator<T>(
    groupId: string,
    work: (coordinator: BrokerRequester) => Promise<T>,
    { dedicated = false }: { readonly dedicated?: boolean } = {},
  ): Promise<T> {
    let isStale = false;
    const invalidate = (): void => {
      isStale = true;
      this.#coordinators.delete(groupId);
    };
    const runOn = (nodeId: number): Promise<T> =>
      this.#withBroker(nodeId, dedicated, (connection) =>
        work(watchForCoordinatorErrors(connection, invalidate)),
      ).catch((error: unknown) => {
        invalidate();
        throw error;
      });

    const firstId = this.#cachedCoordinator(groupId) ?? (await this.#findCoordinator(groupId));
    const first = runOn(firstId);
    await Promise.allSettled([first]);
    if (!isStale) return first;
    const secondId = await this.#findCoordinator(groupId).catch(() => firstId);
    if (secondId !== firstId) return runOn(secondId);
    // The lookup gave no new coordinator. The cluster may not have noticed the failure yet, so drop
    // the cached result and let the next call look it up again.
    invalidate();
    return first;
  }

  /** Returns the node id of a group's coordinator. */
  async coordinatorId(groupId: string): Promise<number> {
    return this.#cachedCoordinator(groupId) ?? this.#findCoordinator(groupId);
  }

  /**
   * Runs `work` once against the coordinator of a transactional id, which is looked up each time.
   *
   * @param options.dedicated Use a separate connection, on which no other request can be waiting.
   * @throws UpstreamError (`forbidden` if Headgate may not describe the id).
   */
  async withTransactionCoordinator<T>(
    transactionalId: string,
    work: (coordinator: BrokerRequester) => Promise<T>,
    { dedicated = false }: { readonly dedicated?: boolean } = {},
  ): Promise<T> {
    return this.#withBroker(await this.#lookUp('transaction', transactionalId), dedicated, work);
  }

  /**
   * Sends one request to each leader of the partitions and returns the responses. Partitions without
   * a reachable leader are left out. Rejects only if the leaders cannot be looked up.
   */
  async requestLeaders<N extends ApiName, P extends TopicPartition>(
    partitions: readonly P[],
    name: N,
    bodyFor: (partitions: readonly P[]) => RequestInput<N>,
    options?: RequestOptions,
  ): Promise<ResponseOf<N>[]> {
    const responses: ResponseOf<N>[] = [];
    const send = async ([leaderId, leaderPartitions]: [number, readonly P[]]): Promise<void> => {
      try {
        const connection = await this.#pool.node(leaderId);
        const response = await connection.request(name, bodyFor(leaderPartitions), options);
        responses.push(response);
        if (errorCodesOf(name, response).size === 0) return;
      } catch (error) {
        if (!(error instanceof UpstreamError)) throw error;
      }
      for (const { topic } of leaderPartitions) this.#leaders.delete(topic);
    };
    await Promise.all([...(await this.#groupByLeader(partitions))].map(send));
    return responses;
  }

  /**
   * Sends an idempotent request to the controller, and repeats it once after NOT_CONTROLLER. It uses
   * a separate connection, because such requests are slow and have a quota of their own.
   */
  async requestController<N extends ApiName>(
    name: N,
    body: RequestInput<N>,
  ): Promise<ResponseOf<N>> {
    const send = async (): Promise<ResponseOf<N>> => {
      // A KRaft cluster reports a random broker as the controller, so any broker is a valid
      // fallback.
      const connection = await this.#pool.openPreferring(this.#clusterMap.controllerId);
      return connection.request(name, body).finally(() => connection.close());
    };
    const response = await send();
    if (!errorCodesOf(name, response).has(ERROR_CODES.NOT_CONTROLLER)) return response;
    await this.#pool.refresh();
    return send();
  }

  async #withBroker<T>(
    nodeId: number,
    dedicated: boolean,
    work: (connection: UpstreamConnection) => Promise<T>,
  ): Promise<T> {
    const connection = await (dedicated ? this.#pool.open(nodeId) : this.#pool.node(nodeId));
    try {
      return await work(connection);
    } finally {
      if (dedicated) connection.close();
    }
  }

  #isAlive(nodeId: number | undefined): nodeId is number {
    return nodeId !== undefined && this.#clusterMap.aliveIds.includes(nodeId);
  }

  #cachedCoordinator(groupId: string): number | undefined {
    const nodeId = this.#coordinators.get(groupId);
    return this.#isAlive(nodeId) ? nodeId : undefined;
  }

  async #findCoordinator(groupId: string): Promise<number> {
    const nodeId = await this.#lookUp('group', groupId);
    this.#coordinators.set(groupId, nodeId);
    return nodeId;
  }

  async #lookUp(kind: 'group' | 'transaction', key: string): Promise<number> {
    const [coordinator] = await this.#pool.withAny((connection) => {
      const version = highestCommonVersion(connection.versions, 'FindCoordinator');
      return findCoordinators(kind, [key], version, (body) =>
        connection.request('FindCoordinator', body),
      );
    });
    if (coordinator === undefined || coordinator.errorCode !== ERROR_CODES.NONE) {
      const code = coordinator?.errorCode ?? ERROR_CODES.UNKNOWN_SERVER_ERROR;
      const isDenied =
        code === ERROR_CODES.GROUP_AUTHORIZATION_FAILED ||
        code === ERROR_CODES.TRANSACTIONAL_ID_AUTHORIZATION_FAILED;
      const advice = lookupAdvice(kind, code);
      throw new UpstreamError(
        isDenied ? 'forbidden' : 'rejected',
        `Cannot find the upstream coordinator of ${kind} "${key}": ${formatErrorCode(code)}${advice ? `. ${advice}` : ''}`,
      );
    }
    await this.#clusterMap.addNodes([coordinator]);
    return coordinator.nodeId;
  }

  async #groupByLeader<P extends TopicPartition>(
    partitions: readonly P[],
  ): Promise<ReadonlyMap<number, readonly P[]>> {
    const leaderOf = ({ topic, partition }: P) => this.#leaders.get(topic)?.get(partition);
    const unknown = partitions.filter((partition) => !this.#isAlive(leaderOf(partition)));
    // Another request's error can evict a leader during the lookup.
    const cached = partitions.map(leaderOf);
    if (unknown.length > 0) await this.#findLeaders(new Set(unknown.map(({ topic }) => topic)));
    const byLeader = new Map<number, P[]>();
    for (const [index, partition] of partitions.entries()) {
      const leaderId = leaderOf(partition) ?? cached[index];
      if (!this.#isAlive(leaderId)) continue;
      byLeader.getOrInsert(leaderId, []).push(partition);
    }
    return byLeader;
  }

  async #findLeaders(topics: ReadonlySet<string>): Promise<void> {
    const { response } = await this.metadata([...topics]);
    for (const { name, partitions } of response.topics) {
      const leaders = partitions.map((entry) => [entry.partitionIndex, entry.leaderId] as const);
      if (name !== null) this.#leaders.set(name, new Map(leaders));
    }
  }
}

/**
 * Wraps a connection so that `onError` is called whenever a request fails or returns a coordinator
 * error, even if the caller handles that error itself.
 */
function watchForCoordinatorErrors(
  connection: UpstreamConnection,
  onError: () => void,
): BrokerRequester {
  return {
    versions: connection.versions,
    async request(name, body, options) {
      try {
        const response = await connection.request(name, body, options);
        const codes = errorCodesOf(name, response);
        if (COORDINATOR_ERRORS.some((code) => codes.has(code))) onError();
        return response;
      } catch (error) {
        onError();
        throw error;
      }
    },
  };
}

function errorCodesOf<N extends ApiName>(name: N, response: ResponseOf<N>): ReadonlySet<number> {
  return collectErrorCodes(name, response as ResponseInput<N>);
}
