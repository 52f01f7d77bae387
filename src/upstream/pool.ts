import { setMaxListeners } from 'node:events';
import type { Clock, Log } from '../../actors/ports.ts';
import { errorMessage } from '../../machines/lib/error-message.ts';
import { VERSION } from '../lib/version.ts';
import type { ResponseOf } from '../wire/apis.ts';
import type { BrokerVersions } from './broker-versions.ts';
import { highestCommonVersion } from './broker-versions.ts';
import type { ClusterMap } from './cluster-map.ts';
import type { Address, ConnectionOptions, Software } from './connection.ts';
import { UpstreamConnection } from './connection.ts';
import { UpstreamError } from './upstream-error.ts';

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
/** Of the gateway itself on one connection. */
const IN_FLIGHT_MAX = 1_000;
/** The server takes no more than this from one client (requests.in.flight.max is at most as high). */
const CLIENT_IN_FLIGHT_MAX = 10_000;
const BACK_OFF_FIRST_MS = 100;
const BACK_OFF_MAX_MS = 5_000;
const COORDINATORS_MAX = 100_000;
const GROUP_KEY_TYPE = 0;

/** A place that is being connected to, is connected, or must not be tried again yet. */
type PoolEntry = {
  connection: UpstreamConnection | undefined;
  connecting: Promise<UpstreamConnection> | undefined;
  failures: number;
  /** On the monotonic clock. */
  retryAtMs: number;
  lastError: UpstreamError | undefined;
};

/**
 * The gateway's own connections, one for each broker, shared by all its questions; and the making of others.
 *
 * A broker that cannot be reached is left alone for a while (100 ms, doubled up to 5 s); until then asking for it
 * fails at once with what went wrong last.
 *
 * Source: wire.md 4.1, 4.6.
 */
export class UpstreamPool {
  private readonly deps: PoolDependencies;
  private readonly entries = new Map<string, PoolEntry>();
  private readonly versionsById = new Map<number, BrokerVersions>();
  private readonly coordinators = new Map<string, number>();
  /** Given out by {@link open} and not closed yet. */
  private readonly dedicated = new Set<UpstreamConnection>();
  private refreshing: Promise<void> | undefined;
  private readonly closing = new AbortController();

  constructor(deps: PoolDependencies) {
    this.deps = deps;
    // One listener for each connection being made, which is no leak.
    setMaxListeners(0, this.closing.signal);
  }

  /** What a broker offered when it was last connected to; undefined before that. */
  versionsOf(nodeId: number): BrokerVersions | undefined {
    return this.versionsById.get(nodeId);
  }

  /** The gateway's connection to a broker. @throws UpstreamError */
  async node(nodeId: number): Promise<UpstreamConnection> {
    const connection = await this.sharedConnection(this.addressOf(nodeId));
    this.versionsById.set(nodeId, connection.versions);
    return connection;
  }

  /** A connection to any broker that answers: known brokers first, then the bootstrap addresses. @throws UpstreamError */
  async any(): Promise<UpstreamConnection> {
    return this.firstReachable((address) => this.sharedConnection(address));
  }

  /** A connection to the controller, or to whom stands for it. @throws UpstreamError */
  async controller(): Promise<UpstreamConnection> {
    const { clusterMap } = this.deps;
    if (clusterMap.node(clusterMap.controllerId) === undefined) await this.refresh();
    const { controllerId } = clusterMap;
    return clusterMap.node(controllerId) === undefined ? this.any() : this.node(controllerId);
  }

  /**
   * Which broker coordinates a group upstream; asked once and kept until {@link forgetCoordinator}.
   *
   * @throws UpstreamError (`refused` when upstream has no coordinator for it now).
   */
  async coordinatorId(groupId: string): Promise<number> {
    const cached = this.coordinators.get(groupId);
    if (cached !== undefined && this.deps.clusterMap.node(cached) !== undefined) return cached;
    const connection = await this.any();
    const batched = highestCommonVersion(connection.versions, 'FindCoordinator') >= 4;
    const response = await connection.request('FindCoordinator', {
      keyType: GROUP_KEY_TYPE,
      ...(batched ? { coordinatorKeys: [groupId] } : { key: groupId }),
    });
    const coordinator = batched ? response.coordinators[0] : response;
    if (coordinator === undefined || coordinator.errorCode !== 0) {
      const code = coordinator?.errorCode ?? -1;
      throw new UpstreamError('refused', `No coordinator upstream for "${groupId}": error ${code}`);
    }
    await this.deps.clusterMap.addNodes([coordinator]);
    // A bound on memory; what is lost is asked again.
    if (this.coordinators.size >= COORDINATORS_MAX) this.coordinators.clear();
    this.coordinators.set(groupId, coordinator.nodeId);
    return coordinator.nodeId;
  }

  /** After 15, 16 or a lost connection: the next look-up asks again. */
  forgetCoordinator(groupId: string): void {
    this.coordinators.delete(groupId);
  }

  /** Asks for the list of brokers; one question at a time. @throws UpstreamError */
  async refresh(): Promise<void> {
    this.refreshing ??= this.fetchBrokers().finally(() => {
      this.refreshing = undefined;
    });
    await this.refreshing;
  }

  /** Takes in the brokers of a Metadata answer, opening addresses as needed. @throws UpstreamError */
  async applyMetadata(response: ResponseOf<'Metadata'>): Promise<void> {
    await this.deps.clusterMap.update({
      nodes: response.brokers,
      controllerId: response.controllerId,
      clusterId: response.clusterId,
    });
  }

  /** Keeps a connection to every live broker, and so knows its versions; one that cannot be reached is passed over. */
  async connectAll(): Promise<void> {
    await Promise.allSettled(this.deps.clusterMap.aliveIds.map((id) => this.node(id)));
  }

  /** A connection of its own to one broker; the caller closes it. @throws UpstreamError */
  async open(nodeId: number): Promise<UpstreamConnection> {
    const connection = await UpstreamConnection.open(this.addressOf(nodeId), this.connectionOptions());
    if (this.closing.signal.aborted) connection.close();
    this.dedicated.add(connection);
    connection.onClose(() => this.dedicated.delete(connection));
    return connection;
  }

  /**
   * A connection for one client, to the broker it wants or (undefined) to any that answers; the caller closes it.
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
    // A restarted gateway knows the addresses it gave out before it knows the brokers behind them.
    if (this.deps.clusterMap.node(nodeId) === undefined) await this.refresh();
    const connection = await UpstreamConnection.open(this.addressOf(nodeId), options);
    this.versionsById.set(nodeId, connection.versions);
    return connection;
  }

  /** Closes all connections but those of clients, also those being made; what is outstanding is rejected. */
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
    const message = `No broker upstream can be reached: ${errorMessage(lastError)}`;
    throw new UpstreamError('unreachable', message, { cause: lastError });
  }

  private async sharedConnection(address: Address): Promise<UpstreamConnection> {
    if (this.closing.signal.aborted) {
      throw new UpstreamError('lost', 'The gateway is being closed');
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
        'Upstream not reached',
      );
      throw entry.lastError;
    }
  }
}
