import { setMaxListeners } from 'node:events';
import type { Clock, Log } from '../../actors/ports.ts';
import { errorMessage } from '../../machines/lib/error-message.ts';
import { VERSION } from '../lib/version.ts';
import type { ResponseOf } from '../wire/apis.ts';
import { ERROR_CODES } from '../wire/errors.ts';
import type { BrokerVersions } from './broker-versions.ts';
import { highestCommonVersion } from './broker-versions.ts';
import type { ClusterMap } from './cluster-map.ts';
import type { Address, ConnectionOptions, Software } from './connection.ts';
import { UpstreamConnection } from './connection.ts';
import { formatErrorCode, UpstreamError } from './upstream-error.ts';

export type PoolDependencies = {
  readonly bootstrap: readonly Address[];
  readonly clusterMap: ClusterMap;
  readonly clock: Clock;
  readonly log: Log;
};

const CLIENT_ID = 'headgate';
const SOFTWARE: Software = { name: 'headgate', version: VERSION };
const CONNECT_TIMEOUT_MS = 10_000;
const REQUEST_TIMEOUT_MS = 30_000;
/** The limit for each of the gateway's own connections. */
const IN_FLIGHT_MAX = 1_000;
/** The limit for a client link. `requests.in.flight.max` is expected to be lower. */
const CLIENT_IN_FLIGHT_MAX = 10_000;
const BACK_OFF_FIRST_MS = 100;
const BACK_OFF_MAX_MS = 5_000;
const COORDINATORS_MAX = 100_000;
const GROUP_KEY_TYPE = 0;
const COORDINATOR_KEYS_SINCE = 4;

/** The shared connection to one address and its reconnect back-off. */
type PoolEntry = {
  connection: UpstreamConnection | undefined;
  connecting: Promise<UpstreamConnection> | undefined;
  failures: number;
  /** On the monotonic clock. */
  retryAtMs: number;
  lastError: UpstreamError | undefined;
};

/**
 * Keeps one shared connection per broker for the gateway's own requests, and opens dedicated
 * connections for clients and placeholder joins.
 *
 * Shared connections reconnect with exponential back-off. During the back-off, callers immediately
 * get the last connection error.
 */
export class UpstreamPool {
  private readonly deps: PoolDependencies;
  private readonly entries = new Map<string, PoolEntry>();
  private readonly versionsById = new Map<number, BrokerVersions>();
  private readonly coordinators = new Map<string, number>();
  /** Connections returned by {@link open} that are still open. */
  private readonly dedicated = new Set<UpstreamConnection>();
  private refreshing: Promise<void> | undefined;
  private readonly closing = new AbortController();

  constructor(deps: PoolDependencies) {
    this.deps = deps;
    // Every connection attempt adds a listener, so disable Node's leak warning.
    setMaxListeners(0, this.closing.signal);
  }

  /** Returns the versions from the latest connection to a broker, if there was one. */
  versionsOf(nodeId: number): BrokerVersions | undefined {
    return this.versionsById.get(nodeId);
  }

  /** Returns the shared connection to a broker. @throws UpstreamError */
  async node(nodeId: number): Promise<UpstreamConnection> {
    const connection = await this.sharedConnection(this.addressOf(nodeId));
    this.versionsById.set(nodeId, connection.versions);
    return connection;
  }

  /** Returns the shared connection to the first reachable broker. @throws UpstreamError */
  async any(): Promise<UpstreamConnection> {
    return this.firstReachable((address) => this.sharedConnection(address));
  }

  async withAny<T>(work: (connection: UpstreamConnection) => Promise<T>): Promise<T> {
    return work(await this.any());
  }

  async metadata(names: readonly string[] | null, _avoid?: Address) {
    const connection = await this.any();
    const topics = names?.map((name) => ({ name })) ?? null;
    const response = await connection.request('Metadata', {
      topics,
      allowAutoTopicCreation: false,
    });
    await this.applyMetadata(response);
    return { response, source: connection.address };
  }

  async openPreferring(nodeId: number): Promise<UpstreamConnection> {
    return this.open(nodeId).catch(() => this.openForClient(undefined, SOFTWARE));
  }

  /** Connects to the controller, or to any broker if it is unknown. @throws UpstreamError */
  async controller(): Promise<UpstreamConnection> {
    const { clusterMap } = this.deps;
    if (clusterMap.node(clusterMap.controllerId) === undefined) await this.refresh();
    const { controllerId } = clusterMap;
    return clusterMap.node(controllerId) === undefined ? this.any() : this.node(controllerId);
  }

  /**
   * Finds a group's upstream coordinator. The result is cached until {@link forgetCoordinator}.
   *
   * @throws UpstreamError (`rejected` if FindCoordinator returns an error).
   */
  async coordinatorId(groupId: string): Promise<number> {
    const cached = this.coordinators.get(groupId);
    if (cached !== undefined && this.deps.clusterMap.node(cached) !== undefined) return cached;
    const connection = await this.any();
    const batched =
      highestCommonVersion(connection.versions, 'FindCoordinator') >= COORDINATOR_KEYS_SINCE;
    const response = await connection.request('FindCoordinator', {
      keyType: GROUP_KEY_TYPE,
      ...(batched ? { coordinatorKeys: [groupId] } : { key: groupId }),
    });
    const coordinator = batched ? response.coordinators[0] : response;
    if (coordinator === undefined || coordinator.errorCode !== ERROR_CODES.NONE) {
      const code = coordinator?.errorCode ?? ERROR_CODES.UNKNOWN_SERVER_ERROR;
      throw new UpstreamError(
        'rejected',
        `Cannot find the upstream coordinator of group "${groupId}": ${formatErrorCode(code)}`,
      );
    }
    await this.deps.clusterMap.addNodes([coordinator]);
    // Clearing bounds the cache's size and costs only repeated lookups.
    if (this.coordinators.size >= COORDINATORS_MAX) this.coordinators.clear();
    this.coordinators.set(groupId, coordinator.nodeId);
    return coordinator.nodeId;
  }

  /** Drops the cached coordinator. Call this after a coordinator error or connection failure. */
  forgetCoordinator(groupId: string): void {
    this.coordinators.delete(groupId);
  }

  /** Refreshes the broker list. Concurrent calls share one request. @throws UpstreamError */
  async refresh(): Promise<void> {
    this.refreshing ??= this.fetchBrokers().finally(() => {
      this.refreshing = undefined;
    });
    await this.refreshing;
  }

  /** Updates the cluster map, which opens listeners for new brokers. @throws UpstreamError */
  async applyMetadata(response: ResponseOf<'Metadata'>): Promise<void> {
    await this.deps.clusterMap.update({
      nodes: response.brokers,
      controllerId: response.controllerId,
      clusterId: response.clusterId,
    });
  }

  /** Connects to every live broker to learn its versions. Failures are ignored. */
  async connectAll(): Promise<void> {
    await Promise.allSettled(this.deps.clusterMap.aliveIds.map((id) => this.node(id)));
  }

  /** Opens a dedicated connection, which the caller must close. @throws UpstreamError */
  async open(nodeId: number): Promise<UpstreamConnection> {
    const connection = await UpstreamConnection.open(
      this.addressOf(nodeId),
      this.connectionOptions(),
    );
    if (this.closing.signal.aborted) connection.close();
    this.dedicated.add(connection);
    connection.onClose(() => this.dedicated.delete(connection));
    return connection;
  }

  /**
   * Opens a connection for one client, to any reachable broker if `nodeId` is undefined. The caller
   * must close it.
   *
   * @throws UpstreamError
   */
  async openForClient(nodeId: number | undefined, software: Software): Promise<UpstreamConnection> {
    const options = {
      ...this.connectionOptions(),
      inFlightMax: CLIENT_IN_FLIGHT_MAX,
      software: software.name === '' ? SOFTWARE : software,
    };
    if (nodeId === undefined) {
      return this.firstReachable((address) => UpstreamConnection.open(address, options));
    }
    // After a restart, stored listeners accept clients before the broker list has been fetched.
    if (this.deps.clusterMap.node(nodeId) === undefined) await this.refresh();
    const connection = await UpstreamConnection.open(this.addressOf(nodeId), options);
    this.versionsById.set(nodeId, connection.versions);
    return connection;
  }

  /** Aborts connection attempts and closes all connections except those opened for clients. */
  close(): void {
    this.closing.abort();
    for (const { connection } of this.entries.values()) connection?.close();
    for (const connection of this.dedicated) connection.close();
  }

  private connectionOptions(): ConnectionOptions {
    return {
      clock: this.deps.clock,
      connectTimeoutMs: CONNECT_TIMEOUT_MS,
      requestTimeoutMs: REQUEST_TIMEOUT_MS,
      inFlightMax: IN_FLIGHT_MAX,
      clientId: CLIENT_ID,
      software: SOFTWARE,
      signal: this.closing.signal,
    };
  }

  private addressOf(nodeId: number): Address {
    const node = this.deps.clusterMap.node(nodeId);
    if (node !== undefined) return node;
    throw new UpstreamError('unreachable', `Upstream broker ${nodeId} is not known`);
  }

  private async fetchBrokers(): Promise<void> {
    const connection = await this.any();
    await this.applyMetadata(await connection.request('Metadata', { topics: [] }));
  }

  /** Tries the known brokers that are alive, then the bootstrap addresses. */
  private async firstReachable(
    connect: (address: Address) => Promise<UpstreamConnection>,
  ): Promise<UpstreamConnection> {
    const { clusterMap, bootstrap } = this.deps;
    const alive = clusterMap.aliveIds.map((id) => this.addressOf(id));
    let lastError: unknown;
    for (const address of [...alive, ...bootstrap]) {
      try {
        return await connect(address);
      } catch (error) {
        lastError = error;
      }
    }
    const message = `No upstream broker is reachable: ${errorMessage(lastError)}`;
    throw new UpstreamError('unreachable', message, { cause: lastError });
  }

  private async sharedConnection(address: Address): Promise<UpstreamConnection> {
    if (this.closing.signal.aborted) {
      throw new UpstreamError('lost', 'The gateway is shutting down');
    }
    const entry = this.getOrCreateEntry(`${address.host}:${address.port}`);
    if (entry.connection?.isOpen) return entry.connection;
    if (entry.connecting !== undefined) return entry.connecting;
    if (entry.lastError !== undefined && this.deps.clock.monotonicMs() < entry.retryAtMs) {
      throw entry.lastError;
    }
    entry.connecting = this.connect(entry, address).finally(() => {
      entry.connecting = undefined;
    });
    return entry.connecting;
  }

  private getOrCreateEntry(hostPort: string): PoolEntry {
    const cached = this.entries.get(hostPort);
    if (cached !== undefined) return cached;
    const entry: PoolEntry = {
      connection: undefined,
      connecting: undefined,
      failures: 0,
      retryAtMs: 0,
      lastError: undefined,
    };
    this.entries.set(hostPort, entry);
    return entry;
  }

  private async connect(entry: PoolEntry, address: Address): Promise<UpstreamConnection> {
    try {
      const connection = await UpstreamConnection.open(address, this.connectionOptions());
      if (this.closing.signal.aborted) connection.close();
      entry.connection = connection;
      entry.failures = 0;
      entry.lastError = undefined;
      return connection;
    } catch (error) {
      const backOffMs = Math.min(BACK_OFF_FIRST_MS * 2 ** entry.failures, BACK_OFF_MAX_MS);
      entry.failures = Math.min(entry.failures + 1, 16);
      entry.retryAtMs = this.deps.clock.monotonicMs() + backOffMs;
      entry.lastError = new UpstreamError('unreachable', errorMessage(error), { cause: error });
      this.deps.log.debug(
        { ...address, reason: errorMessage(error), backOffMs },
        'Upstream connection attempt failed',
      );
      throw entry.lastError;
    }
  }
}
