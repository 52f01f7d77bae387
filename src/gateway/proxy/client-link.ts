import type { Clock, Log } from '../../../actors/ports.ts';
import { errorMessage } from '../../../machines/lib/error-message.ts';
import type { ClientConnection, IncomingRequest } from '../../server/dispatch.ts';
import type { BrokerVersions } from '../../upstream/broker-versions.ts';
import type { UpstreamConnection } from '../../upstream/connection.ts';
import type { UpstreamPool } from '../../upstream/pool.ts';
import type { ApiName, RequestInput, ResponseOf } from '../../wire/apis.ts';

export type ClientLinkDependencies = {
  readonly pool: UpstreamPool;
  readonly clock: Clock;
  readonly log: Log;
};

/** Unused for this long, a connection may have been ended for that alone; brokers wait much longer. */
const IDLE_MS = 60_000;
/** A broker that takes no byte of what a client sends for this long is given up. */
const WRITE_TIMEOUT_MS = 120_000;
/** Of requests of our own on a client's behalf. */
const REQUEST_TIMEOUT_MS = 30_000;

/**
 * The one connection upstream that belongs to one client connection: opened at the first request that is passed on,
 * closed after the client's. On a virtual broker it goes to that broker, on the bootstrap address to any.
 *
 * When it ends the client connection is ended too, after the answers that are there: what became of the others
 * nobody knows. One that a broker ends for want of use is opened again when needed: the client's own may be in use all
 * the while, for heartbeats that are answered here. When the client goes, what was passed on is still answered here, then it is closed. Each side is
 * read only while the other takes bytes.
 *
 * Source: wire.md 4.1, 4.5, 4.12.
 */
export class ClientLink {
  private readonly client: ClientConnection;
  private readonly pool: UpstreamPool;
  private readonly clock: Clock;
  private readonly log: Log;
  private lastUsedMs = 0;
  private upstream: UpstreamConnection | undefined;
  private opening: Promise<UpstreamConnection> | undefined;
  private isUpstreamPaused = false;

  constructor(client: ClientConnection, deps: ClientLinkDependencies) {
    this.client = client;
    this.pool = deps.pool;
    this.clock = deps.clock;
    this.log = deps.log;
    client.onClose(() => this.scheduleEnd());
  }

  /**
   * Passes the request on as it is, in the order of the calls, and gives the answer's frame without its length.
   *
   * @throws UpstreamError
   */
  async forward(request: IncomingRequest, timeoutMs?: number): Promise<Buffer> {
    const upstream = this.touch() ?? (await this.open());
    const response = upstream.forward(request.frame, timeoutMs);
    this.pauseClientIfCongested(upstream);
    return this.pauseUpstreamIfCongested(upstream, await response);
  }

  /** As {@link forward}, for a request that is never answered. */
  async forwardOneWay(request: IncomingRequest): Promise<void> {
    const upstream = this.touch() ?? (await this.open());
    upstream.forwardOneWay(request.frame);
    this.pauseClientIfCongested(upstream);
  }

  /**
   * Asks upstream in the client's place, in the order of the calls; without a version, the highest in common.
   *
   * @throws UpstreamError
   */
  async request<N extends ApiName>(
    name: N,
    body: RequestInput<N>,
    version?: number,
  ): Promise<ResponseOf<N>> {
    const upstream = this.touch() ?? (await this.open());
    const timeoutMs = REQUEST_TIMEOUT_MS;
    if (version === undefined) return upstream.request(name, body, { timeoutMs });
    return upstream.requestWithVersion(name, version, body, timeoutMs);
  }

  /** What its broker offers. @throws UpstreamError */
  async versions(): Promise<BrokerVersions> {
    return (this.touch() ?? (await this.open())).versions;
  }

  /** The connection, if there is one; it counts as used from now on. */
  private touch(): UpstreamConnection | undefined {
    this.lastUsedMs = this.clock.monotonicMs();
    return this.upstream;
  }

  private async open(): Promise<UpstreamConnection> {
    this.opening ??= this.connect().catch((error: unknown) => {
      this.opening = undefined;
      throw error;
    });
    return this.opening;
  }

  private async connect(): Promise<UpstreamConnection> {
    const { client, pool } = this;
    const { nodeId } = client.listener;
    const upstream = await pool.openForClient(
      nodeId === 'bootstrap' ? undefined : nodeId,
      client.software,
    );
    this.upstream = upstream;
    upstream.onClose(() => this.handleUpstreamClose(upstream));
    if (client.isClosed) this.scheduleEnd();
    return upstream;
  }

  /** After the requests that wait for the connection: they were read before the client went. */
  private scheduleEnd(): void {
    setImmediate(() => this.upstream?.end());
  }

  private handleUpstreamClose(upstream: UpstreamConnection): void {
    // What was outstanding has its client's connection closed by itself.
    const idleMs = this.clock.monotonicMs() - this.lastUsedMs;
    if (idleMs < IDLE_MS) this.client.closeSoon('The connection upstream has ended');
    else if (this.upstream === upstream) {
      this.upstream = undefined;
      this.opening = undefined;
    }
  }

  private pauseClientIfCongested(upstream: UpstreamConnection): void {
    if (upstream.isCongested) this.client.holdUntil(upstream.writable(WRITE_TIMEOUT_MS));
  }

  /** Takes no more answers from the broker while the client leaves those it has. */
  private pauseUpstreamIfCongested(upstream: UpstreamConnection, response: Buffer): Buffer {
    if (this.client.isCongested && !this.isUpstreamPaused) {
      this.isUpstreamPaused = true;
      upstream.pause();
      this.client.whenWritable(() => {
        this.isUpstreamPaused = false;
        upstream.resume();
      });
    }
    return response;
  }

  /** For the one log line of a request that could not be passed on. */
  logFailure(request: IncomingRequest, error: unknown): void {
    const { apiKey, connection } = request;
    const { nodeId } = connection.listener;
    const fields = { apiKey, connection: connection.id, nodeId, reason: errorMessage(error) };
    this.log.debug(fields, 'Request was not answered upstream');
  }
}
