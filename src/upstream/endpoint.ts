import { setMaxListeners } from 'node:events';
import type { Clock, Log } from '../../actors/ports.ts';
import { backOffMs } from '../../machines/lib/back-off.ts';
import { errorMessage } from '../../machines/lib/error-message.ts';
import type { Software } from '../client/transport.ts';
import { formatHostPort, type HostPort } from '../lib/host-port.ts';
import { rateLimitedWarnings } from '../lib/rate-limited-warnings.ts';
import { VERSION } from '../lib/version.ts';
import { withTimeout } from '../lib/with-timeout.ts';
import type { ClientSecurity } from '../security/client/client-security.ts';
import { findSecurityError, isLoginFailure, TlsError } from '../security/client/errors.ts';
import type { ClientKey } from '../security/client-keys/key-table.ts';
import { presentingKey } from '../security/client-keys/presenting-key.ts';
import { type ConnectionOptions, UpstreamConnection } from './connection.ts';
import { UpstreamError } from './upstream-error.ts';

export type EndpointDependencies = {
  readonly clock: Clock;
  readonly log: Log;
  readonly security: ClientSecurity;
  /** Aborted when the gateway closes. */
  readonly signal: AbortSignal;
  /** Returns the cluster id that the broker must report, or null to accept any. */
  readonly expectedClusterId: () => string | null;
  readonly onLoginFailure?: () => void;
  /** Called after `isSuspect` has changed, and after a new connection has failed. */
  readonly onHealthChange?: () => void;
};

type BackOff = { readonly failures: number; readonly retryAtMs: number; readonly error: unknown };

const OWN_OPTIONS = {
  clientId: 'headgate',
  software: { name: 'headgate', version: VERSION },
  connectTimeoutMs: 10_000,
  requestTimeoutMs: 30_000,
  inFlightMax: 1_000,
  waitsWhenThrottled: true,
};
/**
 * A safety limit for a client's upstream connection. `requests.in.flight.max` normally applies
 * first.
 */
const CLIENT_IN_FLIGHT_MAX = 10_000;
/** How long a client's connection waits for Headgate's own login. */
const LOGIN_WAIT_MS = 500;
const BACK_OFF = { firstMs: 100, maxMs: 5_000 };

/**
 * The connections to one upstream address, and that address's health.
 *
 * Headgate's own requests share one connection, which verifies the cluster id when it opens. Other
 * connections are opened only while the shared one is open. If a different broker takes over the
 * address, the shared connection breaks, so that broker is verified before it receives any traffic.
 *
 * A client that logs in by itself does not depend on Headgate's login. Without the shared
 * connection, the cluster id is verified on the client's connection once it has logged in.
 *
 * A failed connection with a client key does not count against the address. One wrong key would
 * otherwise make the broker count as unreachable, which suspends the takeovers of all groups.
 * Headgate then connects with its own certificate, and that attempt counts. If it succeeds, the key
 * backs off, because its client's retries could use up the broker's quota of new connections.
 */
export class Endpoint {
  readonly address: HostPort;
  /** Whether a broker has ever advertised this address. A bootstrap address may be an alias. */
  isAdvertised = false;
  /** Whether the broker responded to the latest attempt to connect, but the login failed. */
  isLoginFailing = false;
  /** Whether the latest new connection failed. Open ones outlive a certificate or a DNS entry. */
  isConnectFailing = false;
  readonly #deps: EndpointDependencies;
  #isSuspect = false;
  /** Aborts the connection attempts that have begun since the last release. */
  #attempts: AbortController = createAttemptController();
  #pendingAttempts = 0;
  #connectFailures = 0;
  #wereLatestRejected = false;
  readonly #warnings: Pick<Log, 'warn'>;
  readonly #keyWarnings: Pick<Log, 'warn'>;
  readonly #ownConnections = new Set<UpstreamConnection>();
  readonly #clientConnections = new Set<UpstreamConnection>();
  #shared: UpstreamConnection | undefined;
  #connecting: Promise<UpstreamConnection> | undefined;
  /** Resolves to whether Headgate can connect with its own certificate. Set while it tries. */
  #ownAttempt: Promise<boolean> | undefined;
  readonly #keyBackOffs = new WeakMap<ClientKey, BackOff>();
  #backOff: BackOff | undefined;
  /** The id that the broker last reported, if it is that of another cluster. */
  #foreignClusterId: string | undefined;

  constructor(address: HostPort, deps: EndpointDependencies) {
    this.address = { host: address.host, port: address.port };
    this.#deps = deps;
    this.#warnings = rateLimitedWarnings(deps.log, deps.clock);
    this.#keyWarnings = rateLimitedWarnings(deps.log, deps.clock);
  }

  /** Whether the latest attempt to use this address failed or was slow. */
  get isSuspect(): boolean {
    return this.#isSuspect;
  }

  set isSuspect(isSuspect: boolean) {
    if (isSuspect === this.#isSuspect) return;
    this.#isSuspect = isSuspect;
    this.#deps.onHealthChange?.();
  }

  get isIdle(): boolean {
    return (
      this.#connecting === undefined &&
      this.#pendingAttempts + this.#ownConnections.size + this.#clientConnections.size === 0
    );
  }

  /** Returns the shared connection. During a back-off, rejects at once with the last error. */
  async shared(): Promise<UpstreamConnection> {
    const backOff = this.#backOff;
    // A failing token endpoint can hang, so only the caller that repeats the login waits for it.
    const isRetryingLogin = this.isLoginFailing && this.#connecting !== undefined;
    if (backOff && (isRetryingLogin || this.#deps.clock.monotonicMs() < backOff.retryAtMs)) {
      throw backOff.error;
    }
    return this.#ensureShared();
  }

  /** Opens a separate connection for Headgate's own requests. The caller must close it. */
  async openDedicated(): Promise<UpstreamConnection> {
    await this.shared();
    return this.#openOwn();
  }

  /** Opens a connection for a client, even during the address's back-off: clients pace their own retries. */
  async openForClient(software: Software, key?: ClientKey): Promise<UpstreamConnection> {
    const backOff = key && this.#keyBackOffs.get(key);
    if (backOff && this.#deps.clock.monotonicMs() < backOff.retryAtMs) throw backOff.error;
    const { signal } = this.#attempts;
    const isVerified = await this.#verifyForClient();
    signal.throwIfAborted();
    const { security } = this.#deps;
    const options: Partial<ConnectionOptions> = {
      inFlightMax: CLIENT_IN_FLIGHT_MAX,
      software: software.name === '' ? OWN_OPTIONS.software : software,
      waitsWhenThrottled: false,
      checkClusterId: isVerified ? undefined : (clusterId) => this.checkClusterId(clusterId),
      // The client logs in by itself. With Headgate's login, it would have Headgate's rights.
      security: key === undefined ? { ...security, sasl: undefined } : presentingKey(security, key),
    };
    const connection = await this.#open(this.#clientConnections, options, key);
    if (key !== undefined) this.#keyBackOffs.delete(key);
    return connection;
  }

  /** Closes all connections and throws if the broker has reported another cluster's id. */
  checkClusterId(clusterId: string | null): void {
    if (clusterId === null) return;
    const expected = this.#deps.expectedClusterId() ?? clusterId;
    const isRepeated = clusterId === this.#foreignClusterId;
    this.#foreignClusterId = clusterId === expected ? undefined : clusterId;
    if (clusterId === expected) return;
    const message = `The broker at ${formatHostPort(this.address)} belongs to cluster ${clusterId}, but Headgate serves cluster ${expected} and does not forward to others. To change clusters, restart with a different --data-dir`;
    if (!isRepeated) this.#deps.log.error({ ...this.address, clusterId, expected }, message);
    this.closeAllConnections();
    throw new UpstreamError('unreachable', message);
  }

  /**
   * Ends every wait for a broker that has left. Connection attempts fail as `unreachable`. Requests
   * in flight fail as `lost`, because the broker may have executed them. No back-off remains, so
   * the address can be used as soon as the broker returns.
   */
  release(): void {
    this.#backOff = undefined;
    if (this.isIdle) return;
    const message = `The broker at ${formatHostPort(this.address)} has left the cluster`;
    this.#deps.log.info(this.address, `${message} and does not respond; closing its connections`);
    this.#attempts.abort(new UpstreamError('unreachable', message));
    this.#attempts = createAttemptController();
    this.closeAllConnections();
  }

  /** Aborts connection attempts and closes all connections except those opened for clients. */
  close(): void {
    this.#attempts.abort(new UpstreamError('unreachable', 'The gateway is shutting down'));
    for (const connection of this.#ownConnections) connection.close();
  }

  closeAllConnections(): void {
    for (const connection of this.#ownConnections) connection.close();
    for (const connection of this.#clientConnections) connection.close();
  }

  /** Returns whether the shared connection is open, and rejects if a client must not proceed. */
  async #verifyForClient(): Promise<boolean> {
    const { security, clock } = this.#deps;
    if (security.sasl === undefined || this.#foreignClusterId !== undefined) {
      await this.#ensureShared();
    } else if (!this.#shared?.isOpen && !this.isLoginFailing) {
      const attempt = this.#ensureShared().catch((error: unknown) => {
        if (this.#foreignClusterId !== undefined) throw error;
      });
      await withTimeout(clock, LOGIN_WAIT_MS, attempt);
    }
    return security.sasl === undefined || this.#shared?.isOpen === true;
  }

  async #ensureShared(): Promise<UpstreamConnection> {
    if (this.#deps.signal.aborted) throw new UpstreamError('lost', 'The gateway is shutting down');
    if (this.#shared?.isOpen) return this.#shared;
    this.#connecting ??= this.#connectShared().finally(() => {
      this.#connecting = undefined;
    });
    return this.#connecting;
  }

  async #connectShared(): Promise<UpstreamConnection> {
    const { signal } = this.#attempts;
    let connection: UpstreamConnection | undefined;
    try {
      connection = await this.#openOwn();
      const timeoutMs = OWN_OPTIONS.connectTimeoutMs;
      const { clusterId } = await connection.request('Metadata', { topics: [] }, { timeoutMs });
      this.checkClusterId(clusterId);
      this.#shared = connection;
      this.#backOff = undefined;
      return connection;
    } catch (cause) {
      connection?.close();
      const error = new UpstreamError('unreachable', errorMessage(cause), { cause });
      if (!signal.aborted) this.#startBackOff(error);
      throw error;
    }
  }

  #startBackOff(error: UpstreamError): void {
    const { clock, log } = this.#deps;
    const failures = this.#backOff?.failures ?? 0;
    const delayMs = backOffMs(BACK_OFF, failures);
    this.#backOff = { failures: failures + 1, retryAtMs: clock.monotonicMs() + delayMs, error };
    this.isSuspect = true;
    log.debug(
      { ...this.address, reason: error.message, backOffMs: delayMs },
      'Upstream connection attempt failed',
    );
  }

  async #openOwn(): Promise<UpstreamConnection> {
    try {
      const connection = await this.#openWithLatestCredentials().catch((error: unknown) =>
        this.#openWithPreviousCredentials(error),
      );
      this.isLoginFailing = false;
      return connection;
    } catch (error) {
      this.isLoginFailing = isLoginFailure(error);
      if (this.isAdvertised && this.isLoginFailing)
        this.#warnings.warn(this.address, errorMessage(error));
      throw error;
    }
  }

  async #openWithLatestCredentials(): Promise<UpstreamConnection> {
    const connection = await this.#open(this.#ownConnections);
    if (this.#wereLatestRejected)
      this.#deps.log.info(this.address, 'The latest upstream credentials work');
    this.#wereLatestRejected = false;
    return connection;
  }

  /** Lets a new password reach Headgate before it reaches the cluster. Rethrows `error` otherwise. */
  async #openWithPreviousCredentials(error: unknown): Promise<UpstreamConnection> {
    const { security, onLoginFailure } = this.#deps;
    if (!isLoginFailure(error)) throw error;
    this.#wereLatestRejected = true;
    onLoginFailure?.();
    const sasl = security.sasl?.fallback?.();
    if (sasl === undefined) throw error;
    const connection = await this.#open(this.#ownConnections, {
      security: { ...security, sasl },
    }).catch(() => Promise.reject(error));
    this.#warnings.warn(
      { ...this.address, reason: errorMessage(error) },
      'The new upstream credentials do not work; the previous ones stay in use until they do',
    );
    return connection;
  }

  async #open(
    registry: Set<UpstreamConnection>,
    overrides: Partial<ConnectionOptions> = {},
    key?: ClientKey,
  ): Promise<UpstreamConnection> {
    const { clock, security, onHealthChange } = this.#deps;
    const { signal } = this.#deps.signal.aborted ? this.#deps : this.#attempts;
    const warn = (message: string) => this.#warnings.warn(this.address, message);
    const options = { ...OWN_OPTIONS, clock, signal, security, warn, ...overrides };
    const failuresBefore = this.#connectFailures;
    // A connection that began before a failure does not show that the broker has recovered.
    const markReached = (): void => {
      if (this.#connectFailures === failuresBefore) this.isConnectFailing = false;
    };
    this.#pendingAttempts += 1;
    const connection = await UpstreamConnection.open(this.address, options).catch(
      (error: unknown) => {
        this.#pendingAttempts -= 1;
        // An aborted attempt says nothing about the broker or the credentials.
        if (signal.aborted) throw new UpstreamError('unreachable', errorMessage(signal.reason));
        if (key !== undefined) {
          void this.#blameKeyOrBroker(key, error);
          throw error;
        }
        if (isLoginFailure(error)) markReached();
        else {
          this.#connectFailures += 1;
          this.isConnectFailing = true;
          onHealthChange?.();
        }
        if (this.isAdvertised && findSecurityError(error) instanceof TlsError)
          warn(errorMessage(error));
        throw error;
      },
    );
    this.#pendingAttempts -= 1;
    markReached();
    if (signal.aborted) connection.close();
    registry.add(connection);
    connection.onClose(() => registry.delete(connection));
    return connection;
  }

  async #blameKeyOrBroker(key: ClientKey, error: unknown): Promise<void> {
    this.#ownAttempt ??= this.#openOwn()
      .then((connection) => connection.close())
      .then(
        () => true,
        () => false,
      )
      .finally(() => {
        this.#ownAttempt = undefined;
      });
    if (!(await this.#ownAttempt)) return;
    const nowMs = this.#deps.clock.monotonicMs();
    const { failures = 0, retryAtMs = nowMs } = this.#keyBackOffs.get(key) ?? {};
    // Attempts that fail together count once.
    if (nowMs < retryAtMs) return;
    const delayMs = backOffMs(BACK_OFF, failures);
    this.#keyBackOffs.set(key, { failures: failures + 1, retryAtMs: nowMs + delayMs, error });
    this.#keyWarnings.warn(
      { ...this.address, subject: key.names, file: key.file, reason: errorMessage(error) },
      "Cannot connect with a client key, although Headgate's own certificate works. If this repeats, check that the broker trusts the key's issuer.",
    );
  }
}

function createAttemptController(): AbortController {
  const controller = new AbortController();
  // Every connection attempt adds a listener, so disable Node's leak warning.
  setMaxListeners(0, controller.signal);
  return controller;
}
