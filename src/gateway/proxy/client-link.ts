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

/** A connection that closes after this long without use is assumed to have hit an idle timeout. */
const IDLE_MS = 60_000;
/** The connection is closed if its write buffer does not drain within this time. */
const WRITE_TIMEOUT_MS = 120_000;
/** Applies to requests that the gateway builds on a client's behalf. */
const REQUEST_TIMEOUT_MS = 30_000;

/**
 * The upstream connection of one client connection, opened on first use. It goes to the listener's
 * broker, or to any broker for the bootstrap listener. Requests are sent in call order, and
 * backpressure applies in both directions.
 *
 * If the upstream connection closes, the client gets the responses already received and is then
 * disconnected. An idle connection is reopened on demand instead, because the client may still be
 * sending heartbeats that are handled locally.
 *
 * If the client disconnects, its in-flight requests complete before the link closes.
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
   * Forwards a request unchanged and returns the response frame without its length prefix.
   *
   * @throws UpstreamError
   */
  async forward(request: IncomingRequest, timeoutMs?: number): Promise<Buffer> {
    const upstream = this.touch() ?? (await this.open());
    const response = upstream.forward(request.frame, timeoutMs);
    this.pauseClientIfCongested(upstream);
    return this.pauseUpstreamIfCongested(upstream, await response);
  }

  /** Forwards a request that has no response. */
  async forwardOneWay(request: IncomingRequest): Promise<void> {
    const upstream = this.touch() ?? (await this.open());
    upstream.forwardOneWay(request.frame);
    this.pauseClientIfCongested(upstream);
  }

  /**
   * Sends a request on the client's behalf, by default in the highest common version.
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

  /** Returns the broker's API versions. @throws UpstreamError */
  async versions(): Promise<BrokerVersions> {
    return (this.touch() ?? (await this.open())).versions;
  }

  /** Resets the idle time and returns the connection, if there is one. */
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

  /** Defers the close so that requests that were waiting for the connection are sent first. */
  private scheduleEnd(): void {
    setImmediate(() => this.upstream?.end());
  }

  private handleUpstreamClose(upstream: UpstreamConnection): void {
    // Requests in flight need no handling here: their failure closes the client's connection.
    const idleMs = this.clock.monotonicMs() - this.lastUsedMs;
    if (idleMs < IDLE_MS) this.client.closeSoon('The upstream connection was closed');
    else if (this.upstream === upstream) {
      this.upstream = undefined;
      this.opening = undefined;
    }
  }

  private pauseClientIfCongested(upstream: UpstreamConnection): void {
    if (upstream.isCongested) this.client.holdUntil(upstream.writable(WRITE_TIMEOUT_MS));
  }

  /** Stops reading from the broker until the client catches up. Returns `response` unchanged. */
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

  logFailure(request: IncomingRequest, error: unknown): void {
    const { apiKey, connection } = request;
    const { nodeId } = connection.listener;
    const fields = { apiKey, connection: connection.id, nodeId, reason: errorMessage(error) };
    this.log.debug(fields, 'Upstream request failed');
  }
}
