import { setMaxListeners } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { backOffMs } from '../../machines/lib/back-off.ts';
import { formatHostPort, type HostPort } from '../lib/host-port.ts';
import { findSecurityError } from '../security/client/errors.ts';
import type { ApiName, RequestInput, ResponseOf } from '../wire/apis.ts';
import { findCoordinators } from '../wire/find-coordinators.ts';
import { ClientError, firstEntry, isRetriable, throwIfError } from './client-error.ts';
import { ClientConnection, type ConnectionOptions } from './connection.ts';

export type ClusterOptions = Omit<ConnectionOptions, 'signal'> & {
  /** How long a request is retried, measured from the start of its first attempt. */
  readonly retryForMs?: number;
  /** By default, only errors that a broker returns are retried. */
  readonly retryConnectionFailures?: boolean;
  /** Replaces the timer that waits between attempts. */
  readonly wait?: (ms: number) => Promise<void>;
};

export type BrokerNode = HostPort & { readonly nodeId: number };

/** `action` completes the error message "Cannot ..." and names the group and the broker. */
export type CoordinatorRequest<T> = (
  connection: ClientConnection,
  action: string,
  coordinator: BrokerNode,
) => Promise<T>;

const RETRY_FOR_MS = 15_000;
const BACK_OFF = { firstMs: 100, maxMs: 1_000 };

/** Routes and retries requests. Connections are opened on demand and replaced when they close. */
export class ClusterClient {
  readonly #bootstrap: readonly HostPort[];
  readonly #options: ClusterOptions;
  readonly #connections = new Map<string, Promise<ClientConnection>>();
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
    opening.then((connection) => connection.onClose(forget), forget);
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
      throw error;
    }
  }

  /** Repeats `attempt` with exponential back-off while it fails with a retriable error. */
  async withRetries<T>(attempt: () => Promise<T>): Promise<T> {
    const { retryForMs = RETRY_FOR_MS, retryConnectionFailures = false, wait } = this.#options;
    const { signal } = this.#closing;
    const startedMs = performance.now();
    let waitedMs = 0;
    for (let failures = 0; ; failures++) {
      const waitMs = backOffMs(BACK_OFF, failures);
      try {
        return await attempt();
      } catch (error) {
        const elapsedMs = wait === undefined ? performance.now() - startedMs : waitedMs;
        if (!(error instanceof ClientError) || !isRetriable(error)) throw error;
        if (error.error === undefined && !retryConnectionFailures) throw error;
        if (elapsedMs + waitMs > retryForMs) throw error;
      }
      await (wait?.(waitMs) ??
        sleep(waitMs, undefined, { signal }).catch(() => signal.throwIfAborted()));
      waitedMs += waitMs;
    }
  }

  async #findCoordinator(groupId: string, action: string): Promise<BrokerNode> {
    const connection = await this.anyBroker();
    const version = connection.version('FindCoordinator');
    const results = await findCoordinators('group', [groupId], version, (body) =>
      connection.request('FindCoordinator', body),
    );
    const coordinator = firstEntry(results, 'FindCoordinator');
    throwIfError(coordinator, `${action} at ${formatHostPort(connection.address)}`);
    return { nodeId: coordinator.nodeId, host: coordinator.host, port: coordinator.port };
  }
}
