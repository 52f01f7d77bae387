import { setMaxListeners } from 'node:events';
import { formatHostPort, type HostPort } from '../lib/host-port.ts';
import { findSecurityError } from '../security/client/errors.ts';
import type { ApiName, RequestInput, ResponseOf } from '../wire/apis.ts';
import { findCoordinators, lookupAdvice } from '../wire/find-coordinators.ts';
import { ClientError, firstEntry, throwIfError } from './client-error.ts';
import { ClientConnection, type ConnectionOptions } from './connection.ts';
import { type RetryOptions, retry } from './retry.ts';

/** Kafka's text for COORDINATOR_NOT_AVAILABLE, which only repeats the error's name. */
const GENERIC_LOOKUP_MESSAGE = 'The coordinator is not available.';

export type ClusterOptions = Omit<ConnectionOptions, 'signal'> & RetryOptions;

export type BrokerNode = HostPort & { readonly nodeId: number };

/** `action` completes the error message "Cannot ..." and names the group and the broker. */
export type CoordinatorRequest<T> = (
  connection: ClientConnection,
  action: string,
  coordinator: BrokerNode,
) => Promise<T>;

/** Routes and retries requests. Connections are opened on demand and replaced when they close. */
export class ClusterClient {
  readonly #bootstrap: readonly HostPort[];
  readonly #options: ClusterOptions;
  readonly #connections = new Map<string, Promise<ClientConnection>>();
  readonly #established = new Set<ClientConnection>();
  readonly #closing = new AbortController();
  #bootstrapConnection: ClientConnection | undefined;
  #nextBootstrapIndex = 0;
  #lastCoordinator: { readonly groupId: string; readonly node: BrokerNode } | undefined;

  constructor(bootstrap: readonly HostPort[], options: ClusterOptions) {
    this.#bootstrap = bootstrap;
    this.#options = options;
    // Every connection and every back-off listens to this signal.
    setMaxListeners(0, this.#closing.signal);
  }

  /** Rejects pending and future requests. */
  close(): void {
    this.#closing.abort(new ClientError('rejected', 'The client is closed'));
  }

  /** Connects to the next reachable bootstrap address, or rejects with the last error. */
  async anyBroker(): Promise<ClientConnection> {
    if (this.#bootstrapConnection?.isOpen) return this.#bootstrapConnection;
    let failure: unknown = new ClientError(
      'unreachable',
      'Cannot connect: no address was specified',
    );
    const start = this.#nextBootstrapIndex;
    for (const address of [...this.#bootstrap.slice(start), ...this.#bootstrap.slice(0, start)]) {
      try {
        this.#bootstrapConnection = await this.connectionTo(address);
        this.#nextBootstrapIndex = this.#bootstrap.indexOf(address) + 1;
        return this.#bootstrapConnection;
      } catch (error) {
        // A broker that is down must not hide a wrong password or certificate.
        if (findSecurityError(failure) === undefined) failure = error;
      }
    }
    throw failure;
  }

  async requestAny<N extends ApiName>(name: N, body: RequestInput<N>): Promise<ResponseOf<N>> {
    return (await this.anyBroker()).request(name, body);
  }

  async connectionTo(address: HostPort): Promise<ClientConnection> {
    const { signal } = this.#closing;
    signal.throwIfAborted();
    const key = formatHostPort(address);
    const existing = this.#connections.get(key);
    if (existing !== undefined) return existing;
    const opening = ClientConnection.open(address, { ...this.#options, signal });
    this.#connections.set(key, opening);
    const forget = () => this.#connections.delete(key);
    opening.then((connection) => {
      this.#established.add(connection);
      connection.onClose(() => this.#established.delete(connection));
      connection.onClose(forget);
    }, forget);
    return opening;
  }

  /**
   * Sends a request to a group's coordinator without retrying. A failure clears the cached
   * coordinator, so that the next call looks it up again.
   */
  async atCoordinator<T>(groupId: string, verb: string, send: CoordinatorRequest<T>): Promise<T> {
    const action = `${verb} group "${groupId}"`;
    try {
      const cached = this.#lastCoordinator;
      const node =
        cached?.groupId === groupId ? cached.node : await this.#findCoordinator(groupId, action);
      this.#lastCoordinator = { groupId, node };
      return await send(
        await this.connectionTo(node),
        `${action} at ${formatHostPort(node)}`,
        node,
      );
    } catch (error) {
      this.#lastCoordinator = undefined;
      this.#closeIdleAfterTimeout(error);
      throw error;
    }
  }

  /** Repeats `attempt` as {@link retry} does, until the client is closed. */
  withRetries<T>(attempt: () => Promise<T>): Promise<T> {
    const attemptOnce = () =>
      attempt().catch((error: unknown) => {
        this.#closeIdleAfterTimeout(error);
        throw error;
      });
    return retry(attemptOnce, this.#options, this.#closing.signal);
  }

  /**
   * A firewall or load balancer that has silently dropped one connection has usually dropped the
   * others too, and each of them would cost the next attempt another timeout.
   */
  #closeIdleAfterTimeout(error: unknown): void {
    if (!(error instanceof ClientError) || error.failure !== 'timeout') return;
    for (const connection of this.#established) if (connection.inFlight === 0) connection.close();
  }

  async #findCoordinator(groupId: string, action: string): Promise<BrokerNode> {
    const connection = await this.anyBroker();
    const version = connection.version('FindCoordinator');
    const results = await findCoordinators('group', [groupId], version, (body) =>
      connection.request('FindCoordinator', body),
    );
    const coordinator = firstEntry(results, 'FindCoordinator');
    const { errorCode, errorMessage } = coordinator;
    // A gateway that cannot offer the coordinator gives its own reason, which the advice must not hide.
    const hasReason = errorMessage && errorMessage !== GENERIC_LOOKUP_MESSAGE;
    const advice = hasReason ? undefined : lookupAdvice('group', errorCode);
    throwIfError(
      { errorCode, errorMessage: advice ?? errorMessage },
      `${action} at ${formatHostPort(connection.address)}`,
      { group: 'DESCRIBE' },
    );
    return { nodeId: coordinator.nodeId, host: coordinator.host, port: coordinator.port };
  }
}
