import type { Clock, Log } from '../../actors/ports.ts';
import { errorMessage } from '../../machines/lib/error-message.ts';
import type { Software } from '../client/transport.ts';
import { formatHostPort, type HostPort } from '../lib/host-port.ts';
import { withTimeout } from '../lib/with-timeout.ts';
import { type ClientSecurity, PLAINTEXT } from '../security/client/client-security.ts';
import { findSecurityError } from '../security/client/errors.ts';
import type { ClientKey } from '../security/client-keys/key-table.ts';
import type { ResponseOf } from '../wire/apis.ts';
import type { BrokerVersions } from './broker-versions.ts';
import type { ClusterMap } from './cluster-map.ts';
import type { UpstreamConnection } from './connection.ts';
import { Endpoint } from './endpoint.ts';
import { HEDGE_DELAY_MS, hedge } from './hedge.ts';
import { UpstreamError } from './upstream-error.ts';

export type PoolDependencies = {
  readonly bootstrap: readonly HostPort[];
  /** Defaults to PLAINTEXT. */
  readonly security?: ClientSecurity | undefined;
  readonly clusterMap: ClusterMap;
  readonly clock: Clock;
  readonly log: Log;
};

/** A cluster's id and its brokers' addresses. */
export type KnownCluster = { readonly clusterId: string; readonly brokers: readonly HostPort[] };

export type MetadataResult = {
  readonly response: ResponseOf<'Metadata'>;
  /** The `host:port` of the broker that responded. */
  readonly source: string;
};

const REPORTED_FAILURES_MAX = 3;
/** The interval at which the broker list is refreshed while a broker may be about to leave. */
const DEPARTURE_CHECK_MS = 500;
/** How long a new connection waits to learn whether its broker has left. One broker may be slow. */
const CONFIRMATION_TIMEOUT_MS = HEDGE_DELAY_MS + 500;
const closeConnection = (connection: UpstreamConnection): void => connection.close();

/**
 * Selects upstream brokers and provides connections to them. Methods reject with
 * {@link UpstreamError}.
 *
 * If any broker can serve a request, the pool tries the live brokers in round-robin order, and then
 * the bootstrap and stored addresses. An address that recently failed or was slow is marked as
 * suspect and is tried last.
 *
 * A frozen broker closes no connection, so a request to it would wait for up to 30 s, although the
 * cluster replaces its leaders after about 9 s. The pool therefore refreshes the broker list often
 * while a broker is suspect. Once that broker has left, as {@link ClusterMap} defines it, the pool
 * closes its connections and refuses new ones, so that callers look up its successor. A broker that
 * has left but still responds, as in a controlled shutdown, keeps its open connections.
 */
export class UpstreamPool {
  readonly #deps: PoolDependencies;
  readonly #endpoints = new Map<string, Endpoint>();
  readonly #versionsById = new Map<number, BrokerVersions>();
  readonly #closing = new AbortController();
  #stored: KnownCluster | undefined;
  #refreshing: Promise<unknown> | undefined;
  /** Set while a departure check is scheduled or running. */
  #cancelDepartureCheck: (() => void) | undefined;
  /** The addresses of departed brokers for which a probe is in flight. */
  readonly #probing = new Set<Endpoint>();
  #rotation = 0;
  #loginFailures = 0;

  constructor(deps: PoolDependencies) {
    this.#deps = deps;
    // A response that is forwarded to a client can also omit a broker, or list a suspect one again.
    deps.clusterMap.onUpdate(() => this.#scheduleDepartureCheck());
  }

  /** Sets the addresses to try after the bootstrap addresses. */
  useStoredBrokers(cluster: KnownCluster | undefined): void {
    this.#stored = cluster;
  }

  /** Returns the versions that a broker last advertised, if it has ever been reached. */
  versionsOf(nodeId: number): BrokerVersions | undefined {
    return this.#versionsById.get(nodeId);
  }

  /** Returns the shared connection to a broker. */
  async node(nodeId: number): Promise<UpstreamConnection> {
    await this.#rejectIfLeft(nodeId);
    const endpoint = this.#endpointOf(nodeId);
    const connection = await endpoint.shared().catch(async (error: unknown) => {
      // Clients need the versions of a new broker, which reports them without a login.
      if (endpoint.isLoginFailing && !this.#versionsById.has(nodeId))
        closeConnection(await this.openForClient(nodeId, { name: '', version: '' }));
      throw error;
    });
    this.#versionsById.set(nodeId, connection.versions);
    return connection;
  }

  /** Runs read-only `work` on any broker. If that broker is slow, `work` also starts on another. */
  withAny<T>(work: (connection: UpstreamConnection) => Promise<T>): Promise<T> {
    return this.#firstToSucceed(this.#candidates(), async (endpoint) =>
      work(await endpoint.shared()),
    );
  }

  /**
   * Fetches topic metadata from any broker without creating topics, and updates the cluster map.
   *
   * @param names The topics to fetch, or null for all topics.
   * @param avoid The `host:port` of a broker to use only if no other broker responds.
   */
  async metadata(names: readonly string[] | null, avoid?: string): Promise<MetadataResult> {
    const topics = names?.map((name) => ({ name })) ?? null;
    // Allow auto-creation if the topic list is empty, where it has no effect. Metadata versions
    // before 4 cannot disable auto-creation, and the first request to such an old broker must
    // succeed so that startup can report the broker as unsupported.
    const body = { topics, allowAutoTopicCreation: topics?.length === 0 };
    const candidates = this.#candidates(avoid);
    const result = await this.#firstToSucceed(candidates, async (endpoint) => {
      const source = formatHostPort(endpoint.address);
      const response = await (await endpoint.shared()).request('Metadata', body);
      endpoint.checkClusterId(response.clusterId);
      if (response.brokers.length > 0) return { response, source };
      // A broker that is starting knows no brokers, and reports every topic as unknown.
      throw new UpstreamError('rejected', `The broker at ${source} has no cluster metadata yet`);
    });
    const { brokers: nodes, controllerId, clusterId } = result.response;
    await this.#deps.clusterMap.update({ nodes, controllerId, clusterId, source: result.source });
    this.#releaseDepartedBrokers();
    return result;
  }

  /** Refreshes the broker list. Concurrent calls share one request. */
  async refresh(): Promise<void> {
    this.#refreshing ??= this.metadata([]).finally(() => {
      this.#refreshing = undefined;
    });
    await this.#refreshing;
  }

  /** Connects to every live broker to learn its versions. Never rejects. */
  connectAll(): Promise<void> {
    return this.#forEachBroker((nodeId) => this.node(nodeId));
  }

  /** Updates the versions, feature levels and health of every live broker. Never rejects. */
  probeAll(): Promise<void> {
    this.#forgetUnusedAddresses();
    return this.#forEachBroker(async (nodeId, endpoint) => {
      const connection = await endpoint.shared();
      await connection.refreshVersions();
      this.#versionsById.set(nodeId, connection.versions);
      if (endpoint.isConnectFailing) closeConnection(await endpoint.openDedicated());
      endpoint.isSuspect = false;
      // Only a new connection shows that the login works again.
      if (endpoint.isLoginFailing) void endpoint.openDedicated().then(closeConnection, () => {});
    });
  }

  /** Whether the latest request or new connection to a known broker failed, or the request was slow. */
  isSuspect(nodeId: number): boolean {
    const endpoint = this.#endpointOf(nodeId);
    return endpoint.isSuspect || endpoint.isConnectFailing;
  }

  /** Counts the brokers in the latest metadata by the outcome of their latest request. */
  brokerHealth(): { readonly healthy: number; readonly suspect: number } {
    const endpoints = this.#liveEndpoints();
    const suspect = endpoints.filter(({ isSuspect }) => isSuspect).length;
    return { healthy: endpoints.length - suspect, suspect };
  }

  /** Reports whether Headgate's login to any broker is failing, and how often it has failed. */
  logins(): { readonly isFailing: boolean; readonly failures: number } {
    const live = this.#liveEndpoints();
    const endpoints = live.length > 0 ? live : this.#fallbackEndpoints();
    const isFailing = endpoints.some(({ isLoginFailing }) => isLoginFailing);
    return { isFailing, failures: this.#loginFailures };
  }

  /** Opens a dedicated connection, which the caller must close. */
  async open(nodeId: number): Promise<UpstreamConnection> {
    await this.#rejectIfLeft(nodeId);
    return this.#endpointOf(nodeId).openDedicated();
  }

  /** Like {@link open}, but uses another broker if this one is unknown, unreachable or slow. */
  openPreferring(nodeId: number): Promise<UpstreamConnection> {
    const node = this.#deps.clusterMap.node(nodeId);
    const preferred = node && this.#endpointAt(node);
    const candidates = moveToEnd(this.#candidates(), (endpoint) => endpoint !== preferred);
    return this.#firstToSucceed(
      candidates,
      (endpoint) => endpoint.openDedicated(),
      closeConnection,
    );
  }

  /**
   * Opens a connection for one client, to any broker if `nodeId` is undefined. The caller must close
   * it.
   *
   * @param key Replaces Headgate's own certificate. A broker may reject the key, and may delay its
   * rejection, so such an attempt does not make the broker suspect.
   */
  async openForClient(
    nodeId: number | undefined,
    software: Software,
    key?: ClientKey,
  ): Promise<UpstreamConnection> {
    const open = (endpoint: Endpoint) => endpoint.openForClient(software, key);
    if (nodeId === undefined)
      return this.#firstToSucceed(this.#candidates(), open, closeConnection, key === undefined);
    // After a restart, stored listeners accept clients before the broker list has been fetched.
    if (this.#deps.clusterMap.node(nodeId) === undefined) await this.refresh();
    await this.#rejectIfLeft(nodeId);
    const connection = await open(this.#endpointOf(nodeId));
    this.#versionsById.set(nodeId, connection.versions);
    return connection;
  }

  /** Aborts connection attempts and closes all connections except those opened for clients. */
  close(): void {
    this.#closing.abort();
    this.#cancelDepartureCheck?.();
    for (const endpoint of this.#endpoints.values()) endpoint.close();
  }

  #endpointOf(nodeId: number): Endpoint {
    const node = this.#deps.clusterMap.node(nodeId);
    if (node === undefined) {
      throw new UpstreamError('unreachable', `Upstream broker ${nodeId} is not known`);
    }
    const endpoint = this.#endpointAt(node);
    endpoint.isAdvertised = true;
    return endpoint;
  }

  #endpointAt(address: HostPort): Endpoint {
    const key = formatHostPort(address);
    const existing = this.#endpoints.get(key);
    if (existing !== undefined) return existing;
    const { bootstrap, clusterMap, clock, log } = this.#deps;
    // Accept any cluster id from a bootstrap address at startup. If the address leads to a
    // different cluster, saving that cluster's id fails the startup with a clear error. Rejecting
    // the id here would only skip the misconfigured address.
    const isConfigured = bootstrap.some((configured) => formatHostPort(configured) === key);
    const endpoint = new Endpoint(address, {
      clock,
      log,
      security: this.#deps.security ?? PLAINTEXT,
      signal: this.#closing.signal,
      onLoginFailure: () => {
        this.#loginFailures += 1;
      },
      onHealthChange: () => this.#scheduleDepartureCheck(),
      expectedClusterId: () =>
        clusterMap.clusterId ?? (isConfigured ? null : (this.#stored?.clusterId ?? null)),
    });
    this.#endpoints.set(key, endpoint);
    return endpoint;
  }

  #liveEndpoints(): readonly Endpoint[] {
    return this.#deps.clusterMap.aliveIds.map((nodeId) => this.#endpointOf(nodeId));
  }

  #fallbackEndpoints(): readonly Endpoint[] {
    const addresses = [...this.#deps.bootstrap, ...(this.#stored?.brokers ?? [])];
    return addresses.map((address) => this.#endpointAt(address));
  }

  /** Returns the advertised addresses whose broker has left, or has moved to another address. */
  #departedEndpoints(): readonly Endpoint[] {
    const remaining = new Set(this.#deps.clusterMap.remainingNodes().map(formatHostPort));
    return [...this.#endpoints].flatMap(([key, endpoint]) =>
      endpoint.isAdvertised && !remaining.has(key) ? [endpoint] : [],
    );
  }

  #candidates(avoid?: string): readonly Endpoint[] {
    const { clusterMap } = this.#deps;
    const live = clusterMap.aliveIds;
    const first = live.length === 0 ? 0 : this.#rotation++ % live.length;
    // Only another broker can confirm an omission, so the broker that reported it is asked later.
    const sourceIds = clusterMap.unconfirmedSourceIds();
    const rotated = [...live.slice(first), ...live.slice(0, first)];
    const all = new Set([
      ...moveToEnd(rotated, (id) => sourceIds.includes(id)).map((id) => this.#endpointOf(id)),
      ...this.#fallbackEndpoints(),
    ]);
    const byHealth = moveToEnd([...all], ({ isSuspect }) => isSuspect);
    const preferred = moveToEnd(byHealth, ({ address }) => formatHostPort(address) === avoid);
    // A departed broker stays a last resort, because it may be the first to return after an outage.
    const departed = this.#departedEndpoints();
    return moveToEnd(preferred, (endpoint) => departed.includes(endpoint));
  }

  async #firstToSucceed<T>(
    candidates: readonly Endpoint[],
    work: (endpoint: Endpoint) => Promise<T>,
    discard?: (result: T) => void,
    blamesBroker = true,
  ): Promise<T> {
    const suspect = (endpoint: Endpoint): void => {
      if (blamesBroker) endpoint.isSuspect = true;
    };
    const attempt = async (endpoint: Endpoint): Promise<T> => {
      try {
        const result = await work(endpoint);
        endpoint.isSuspect = false;
        return result;
      } catch (error) {
        suspect(endpoint);
        throw error;
      }
    };
    return hedge(candidates, { clock: this.#deps.clock, attempt, onSlow: suspect, discard }).catch(
      (cause: AggregateError) => {
        // A security failure usually repeats at every broker, and matters more than the others.
        const securityFailure = cause.errors.find(findSecurityError);
        const reported = securityFailure
          ? [securityFailure]
          : cause.errors.slice(0, REPORTED_FAILURES_MAX);
        const reasons = reported.map(errorMessage).join('; ');
        throw new UpstreamError('unreachable', `No upstream broker is reachable: ${reasons}`, {
          cause,
        });
      },
    );
  }

  /** Starts `work` for every live broker, and waits briefly for those that are not suspect. */
  async #forEachBroker(
    work: (nodeId: number, endpoint: Endpoint) => Promise<unknown>,
  ): Promise<void> {
    const { clusterMap, clock } = this.#deps;
    const run = async (nodeId: number): Promise<void> => {
      const endpoint = this.#endpointOf(nodeId);
      const succeeded = work(nodeId, endpoint).then(
        () => true,
        () => false,
      );
      if (endpoint.isSuspect) return;
      if (!(await withTimeout(clock, HEDGE_DELAY_MS, succeeded))) endpoint.isSuspect = true;
    };
    await Promise.all(clusterMap.aliveIds.map(run));
  }

  /**
   * Rejects if a refresh confirms that the broker has left. An earlier result is not enough, because
   * the broker may just have returned. If the refresh fails or is slow, the caller may connect.
   */
  async #rejectIfLeft(nodeId: number): Promise<void> {
    const { clusterMap, clock } = this.#deps;
    if (!clusterMap.isOmitted(nodeId)) return;
    const isCurrent = await withTimeout(clock, CONFIRMATION_TIMEOUT_MS, this.#checkDepartures());
    if (isCurrent && clusterMap.hasLeft(nodeId))
      throw new UpstreamError('unreachable', `Upstream broker ${nodeId} has left the cluster`);
  }

  /** Refreshes the broker list, and again to confirm an omission. Returns false after a failure. */
  async #checkDepartures(): Promise<boolean> {
    try {
      await this.refresh();
      if (this.#deps.clusterMap.unconfirmedSourceIds().length > 0) await this.refresh();
      return true;
    } catch {
      // The monitor's poll reports an unreachable cluster.
      return false;
    }
  }

  #scheduleDepartureCheck(): void {
    if (this.#cancelDepartureCheck !== undefined || !this.#expectsDeparture()) return;
    const check = async (): Promise<void> => {
      if (this.#expectsDeparture()) await this.#checkDepartures();
      this.#cancelDepartureCheck = undefined;
      this.#scheduleDepartureCheck();
    };
    this.#cancelDepartureCheck = this.#deps.clock.after(DEPARTURE_CHECK_MS, () => void check());
  }

  /**
   * Whether a listed broker is suspect, or a known broker is unlisted but has not left yet. While
   * all listed brokers are suspect, there is no broker to ask, and only the regular polls continue.
   */
  #expectsDeparture(): boolean {
    const { clusterMap } = this.#deps;
    if (this.#closing.signal.aborted || this.brokerHealth().healthy === 0) return false;
    const listed = new Set(clusterMap.aliveIds);
    return clusterMap
      .remainingNodes()
      .some(({ nodeId }) => !listed.has(nodeId) || this.isSuspect(nodeId));
  }

  /** Releases the unresponsive brokers that have left, so that pending requests can be retried. */
  #releaseDepartedBrokers(): void {
    for (const endpoint of this.#departedEndpoints()) {
      if (endpoint.isSuspect || endpoint.isIdle) endpoint.release();
      else if (!this.#probing.has(endpoint)) void this.#probeDeparted(endpoint);
    }
  }

  /** Checks that a departed broker still responds. It may have frozen since it was last used. */
  async #probeDeparted(endpoint: Endpoint): Promise<void> {
    this.#probing.add(endpoint);
    const probe = endpoint.shared().then(async (connection) => {
      await connection.refreshVersions();
      return true;
    });
    const responds = await withTimeout(this.#deps.clock, HEDGE_DELAY_MS, probe).catch(() => false);
    this.#probing.delete(endpoint);
    if (responds || this.#closing.signal.aborted) return;
    endpoint.isSuspect = true;
    if (this.#departedEndpoints().includes(endpoint)) endpoint.release();
  }

  #forgetUnusedAddresses(): void {
    const needed = new Set([...this.#liveEndpoints(), ...this.#fallbackEndpoints()]);
    for (const [key, endpoint] of this.#endpoints) {
      if (endpoint.isIdle && !needed.has(endpoint)) this.#endpoints.delete(key);
    }
  }
}

function moveToEnd<T>(items: readonly T[], isLast: (item: T) => boolean): readonly T[] {
  return [...items.filter((item) => !isLast(item)), ...items.filter(isLast)];
}
