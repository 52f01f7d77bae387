import type { Clock, Log } from '../../../actors/ports.ts';
import type { FindClientKey } from '../../security/client-keys/client-keys.ts';
import type { IncomingConnection, IncomingRequest } from '../../server/dispatch.ts';
import type { BrokerVersions } from '../../upstream/broker-versions.ts';
import type { UpstreamConnection } from '../../upstream/connection.ts';
import type { UpstreamPool } from '../../upstream/pool.ts';
import { UpstreamError } from '../../upstream/upstream-error.ts';
import { type ApiName, apis, type RequestInput, type ResponseOf } from '../../wire/apis.ts';
import { versionForBroker } from '../broker-support.ts';

export type RawRequest = Pick<IncomingRequest, 'frame' | 'apiKey' | 'apiVersion'>;

/**
 * Sends requests on a client's own upstream connection, and therefore with the client's rights.
 * Requests are sent in call order. Every method rejects with an {@link UpstreamError}.
 */
export interface ClientLink {
  /** Forwards a request and returns the response frame without its length prefix. */
  forward(request: RawRequest): Promise<Buffer>;
  /**
   * Sends a request that the gateway has rebuilt on the client's behalf. The fault is `unsupported`
   * if the broker lacks the version.
   */
  request<N extends ApiName>(
    name: N,
    body: RequestInput<N>,
    version: number,
    clientId: string,
  ): Promise<ResponseOf<N>>;
  /** Returns the broker's API versions. */
  versions(): Promise<BrokerVersions>;
}

/** An upstream connection that carries only a SASL exchange until it is released. */
export type ReservedConnection = {
  readonly upstream: UpstreamConnection;
  readonly release: () => void;
};

export type ClientLinkDependencies = {
  readonly pool: UpstreamPool;
  readonly findClientKey?: FindClientKey | undefined;
  readonly clock: Clock;
  readonly log: Log;
};

/** `commit` is a commit that is forwarded unchanged. `rebuilt` includes probes and other commits. */
type RequestKind = 'forwarded' | 'commit' | 'rebuilt';

/** A connection that closes after this long without use is assumed to have hit an idle timeout. */
const IDLE_MS = 60_000;
/** The connection is closed if its write buffer does not drain within this time. */
const WRITE_TIMEOUT_MS = 120_000;
/** Applies to requests that the gateway builds on a client's behalf. */
const REQUEST_TIMEOUT_MS = 30_000;
/** How long forwarded requests may stay in flight after the client has disconnected. */
const LINGER_MS = 5_000;
/** The client is paused at this count, which is below the upstream connection's hard limit. */
const PAUSE_AT_IN_FLIGHT = 5_000;
const API_VERSION_OFFSET = 2;
const COMMIT_KEYS: readonly number[] = [apis.OffsetCommit.key, apis.TxnOffsetCommit.key];

/**
 * The upstream connection of one client connection, opened on first use. It goes to the listener's
 * broker, or to any broker for the bootstrap listener. Requests are sent in call order, and
 * backpressure applies in both directions.
 *
 * If the upstream connection closes, the client gets the responses already received and is then
 * disconnected. An idle connection is reopened on demand instead, because the client may still be
 * sending heartbeats that are handled locally. That is impossible after a SASL login, which the
 * gateway cannot repeat.
 *
 * If the client disconnects, its in-flight requests get a short time to complete.
 */
export class DirectLink implements ClientLink {
  private readonly client: IncomingConnection;
  private readonly pool: UpstreamPool;
  private readonly findClientKey: FindClientKey | undefined;
  private readonly clock: Clock;
  private lastUsedMs = 0;
  private upstream: UpstreamConnection | undefined;
  private opening: Promise<UpstreamConnection> | undefined;
  private reservation:
    | { readonly released: Promise<void>; readonly release: () => void }
    | undefined;
  private isUpstreamPaused = false;
  private isAwaitingClient = false;
  private readonly inFlight: Record<RequestKind, number> = { forwarded: 0, commit: 0, rebuilt: 0 };

  constructor(client: IncomingConnection, deps: ClientLinkDependencies) {
    this.client = client;
    this.pool = deps.pool;
    this.findClientKey = deps.findClientKey;
    this.clock = deps.clock;
    client.onClose(() => this.scheduleEnd());
  }

  forward(request: RawRequest): Promise<Buffer> {
    const kind = COMMIT_KEYS.includes(request.apiKey) ? 'commit' : 'forwarded';
    return this.send(kind, (upstream) => upstream.forward(frameFor(upstream, request)));
  }

  /** Forwards a request, and passes its response to `write` in parts as they arrive. */
  forwardStreaming(request: RawRequest, write: (part: Buffer) => void): Promise<void> {
    return this.send('forwarded', (upstream) =>
      upstream.forwardStreaming(frameFor(upstream, request), (part) => {
        write(part);
        this.updateUpstreamReading();
      }),
    );
  }

  /** Forwards a request that has no response. */
  async forwardOneWay(request: IncomingRequest): Promise<void> {
    const upstream = this.touch() ?? (await this.open());
    upstream.forwardOneWay(request.frame);
    this.pauseClientIfCongested(upstream);
  }

  request<N extends ApiName>(
    name: N,
    body: RequestInput<N>,
    version: number,
    clientId: string,
  ): Promise<ResponseOf<N>> {
    return this.send('rebuilt', (upstream) =>
      this.sendBody(upstream, name, body, version, clientId),
    );
  }

  /** Runs `exchange` once the connection can be used, and applies backpressure to both sides. */
  private send<T>(
    kind: RequestKind,
    exchange: (upstream: UpstreamConnection) => Promise<T>,
  ): Promise<T> {
    const { inFlight } = this;
    const run = async () => {
      inFlight[kind] += 1;
      try {
        const upstream = this.touch() ?? (await this.open());
        const response = exchange(upstream);
        this.pauseClientIfCongested(upstream);
        this.updateUpstreamReading();
        return await response;
      } finally {
        inFlight[kind] -= 1;
        this.updateUpstreamReading();
      }
    };
    const result = run();
    if (inFlight.forwarded + inFlight.commit + inFlight.rebuilt >= PAUSE_AT_IN_FLIGHT)
      this.client.holdUntil(result);
    return result;
  }

  private sendBody<N extends ApiName>(
    upstream: UpstreamConnection,
    name: N,
    body: RequestInput<N>,
    clientVersion: number,
    clientId: string,
  ): Promise<ResponseOf<N>> {
    // A broker would close the connection, although the client may still re-authenticate.
    if (this.clock.nowMs() >= (this.client.session.expiresAtMs ?? Number.POSITIVE_INFINITY)) {
      throw new UpstreamError('unreachable', "The client's SASL session has expired");
    }
    const { key } = apis[name];
    const version = versionForBroker(upstream.versions, key, clientVersion);
    const range = upstream.versions.ranges.get(key);
    if (range === undefined || version < range.min || version > range.max) {
      const supported = range === undefined ? 'none' : `${range.min} to ${range.max}`;
      throw new UpstreamError(
        'unsupported',
        `Cannot send ${name} version ${version} upstream: the broker supports ${supported}`,
      );
    }
    return upstream.requestWithVersion(name, version, body, REQUEST_TIMEOUT_MS, clientId);
  }

  async versions(): Promise<BrokerVersions> {
    return (this.touch() ?? (await this.open())).versions;
  }

  /**
   * Holds back all other requests, because a broker disconnects a client that sends one during a
   * SASL exchange. If the exchange fails, they fail when the connection closes.
   */
  async reserveForAuthentication(): Promise<ReservedConnection> {
    const upstream = this.touch() ?? (await this.open());
    let release = (): void => undefined;
    const released = new Promise<void>((resolve) => {
      release = () => {
        this.reservation = undefined;
        resolve();
      };
    });
    if (upstream.isOpen) this.reservation = { released, release };
    return { upstream, release };
  }

  /** Resets the idle time and returns the connection, if it can be used immediately. */
  private touch(): UpstreamConnection | undefined {
    this.lastUsedMs = this.clock.monotonicMs();
    return this.reservation === undefined ? this.upstream : undefined;
  }

  private async open(): Promise<UpstreamConnection> {
    while (this.reservation !== undefined) await this.reservation.released;
    this.opening ??= this.connect().catch((error: unknown) => {
      this.opening = undefined;
      throw error;
    });
    return this.opening;
  }

  private async connect(): Promise<UpstreamConnection> {
    const { client, pool, findClientKey } = this;
    const nodeId = client.listener.nodeId === 'bootstrap' ? undefined : client.listener.nodeId;
    const upstream = await (findClientKey === undefined
      ? pool.openForClient(nodeId, client.software)
      : this.connectWithKey(nodeId, findClientKey));
    this.upstream = upstream;
    upstream.onClose(() => this.handleUpstreamClose(upstream));
    if (client.isClosed) this.scheduleEnd();
    return upstream;
  }

  /**
   * Looks the key up for each connection, because it may have been renewed or removed. A failure
   * disconnects the client, as a failed SASL login does. None of its requests can be authorized here,
   * and another broker or instance may accept it.
   */
  private async connectWithKey(
    nodeId: number | undefined,
    findClientKey: FindClientKey,
  ): Promise<UpstreamConnection> {
    const { client, pool } = this;
    try {
      const key = findClientKey(client.session, client.clientHost);
      if (key === undefined) throw new UpstreamError('unreachable', 'The client has no valid key');
      return await pool.openForClient(nodeId, client.software, key);
    } catch (error) {
      client.closeSoon('The upstream connection could not be opened with a client key');
      throw error;
    }
  }

  /** Defers the close so that requests that were waiting for the connection are sent first. */
  private scheduleEnd(): void {
    setImmediate(() => {
      const { upstream } = this;
      if (upstream === undefined) return;
      upstream.end();
      const cancel = this.clock.after(LINGER_MS, () => {
        // Let rebuilt requests, such as commits, run until their own deadline. Abandoning a commit
        // would unlock its partitions while the broker may still apply it.
        if (this.inFlight.rebuilt === 0) upstream.close();
      });
      upstream.onClose(cancel);
    });
  }

  private handleUpstreamClose(upstream: UpstreamConnection): void {
    // Requests in flight need no handling here: their failure closes the client's connection.
    const idleMs = this.clock.monotonicMs() - this.lastUsedMs;
    const closeClient = () => this.client.closeSoon('The upstream connection was closed');
    if (this.reservation !== undefined) {
      // A broker disconnects after a failed login. Give the authentication gate time to pass the error
      // on, because a client that only sees the disconnect keeps retrying its wrong password.
      this.reservation.release();
      this.client.onClose(this.clock.after(LINGER_MS, closeClient));
    } else if (this.client.session.generation > 0 || idleMs < IDLE_MS) closeClient();
    else if (this.upstream === upstream) {
      this.upstream = undefined;
      this.isUpstreamPaused = false;
      this.opening = undefined;
    }
  }

  private pauseClientIfCongested(upstream: UpstreamConnection): void {
    if (upstream.isCongested) this.client.holdUntil(upstream.writable(WRITE_TIMEOUT_MS));
  }

  /**
   * Stops reading from the broker while the client is not keeping up, unless a commit or a rebuilt
   * request is in flight. Such a request may hold a lock that other clients need, so the responses
   * ahead of it are buffered, within the budget of all connections.
   */
  private updateUpstreamReading(): void {
    const { client, inFlight, upstream } = this;
    const shouldPause = client.isCongested && inFlight.commit + inFlight.rebuilt === 0;
    if (upstream === undefined || shouldPause === this.isUpstreamPaused) return;
    this.isUpstreamPaused = shouldPause;
    if (!shouldPause) {
      upstream.resume();
      return;
    }
    upstream.pause();
    if (this.isAwaitingClient) return;
    this.isAwaitingClient = true;
    client.whenWritable(() => {
      this.isAwaitingClient = false;
      this.updateUpstreamReading();
    });
  }
}

/** Sets the frame's API version to the one that the broker should receive. */
function frameFor(
  { versions }: UpstreamConnection,
  { frame, apiKey, apiVersion }: RawRequest,
): Buffer {
  frame.writeInt16BE(versionForBroker(versions, apiKey, apiVersion), API_VERSION_OFFSET);
  return frame;
}
