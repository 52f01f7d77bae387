import { errorMessage } from '../../machines/lib/error-message.ts';
import type { ClientFailure } from '../client/client-error.ts';
import {
  REQUEST_CORRELATION_OFFSET,
  Transport,
  type TransportOptions,
} from '../client/transport.ts';
import { formatHostPort, type HostPort } from '../lib/host-port.ts';
import { SecurityError } from '../security/client/errors.ts';
import type { ApiName, RequestInput, ResponseOf } from '../wire/apis.ts';
import { lengthPrefix } from '../wire/frame.ts';
import type { BrokerVersions } from './broker-versions.ts';
import { brokerVersions, highestCommonVersion, NO_VERSIONS } from './broker-versions.ts';
import { decodeUpstreamResponse } from './decode-response.ts';
import { UpstreamError, type UpstreamFault } from './upstream-error.ts';

export type ConnectionOptions = Omit<TransportOptions, 'responseBytesMax'> & {
  /** Applies to the gateway's own requests. Forwarded requests have no timeout by default. */
  readonly requestTimeoutMs: number;
  /**
   * Whether to delay requests by the throttle time of the last response (KIP-219). This is off for
   * forwarded traffic, because the client receives the throttle time and waits by itself.
   */
  readonly waitsWhenThrottled?: boolean;
  /** Set if the broker's cluster id is still unchecked. It throws for another cluster's id. */
  readonly checkClusterId?: ((clusterId: string | null) => void) | undefined;
};

export type RequestOptions = {
  /** The highest version to use. */
  readonly cap?: number;
  readonly timeoutMs?: number;
  readonly clientId?: string;
};

type Throttle = { readonly waiters: (() => void)[]; readonly cancelTimer: () => void };

/** Responses can have any size. The buffer grows only as bytes arrive. */
const RESPONSE_BYTES_MAX = 0x7fff_ffff;
const FAULTS: Readonly<Record<ClientFailure, UpstreamFault>> = {
  unreachable: 'unreachable',
  timeout: 'timeout',
  lost: 'lost',
  protocol: 'lost',
  rejected: 'full',
};

/** A connection to an upstream broker. Its methods fail with {@link UpstreamError}. */
export class UpstreamConnection extends Transport {
  readonly #options: ConnectionOptions;
  #versions: BrokerVersions = NO_VERSIONS;
  #throttle: Throttle | undefined;

  private constructor(address: HostPort, options: ConnectionOptions) {
    super(address, { ...options, responseBytesMax: RESPONSE_BYTES_MAX });
    this.#options = options;
    this.onClose(() => this.#endThrottle());
  }

  /**
   * Connects and negotiates API versions.
   *
   * @throws UpstreamError (`unreachable`) if either step fails, times out or is aborted.
   */
  static async open(address: HostPort, options: ConnectionOptions): Promise<UpstreamConnection> {
    try {
      const connection = new UpstreamConnection(address, options);
      connection.#versions = brokerVersions(await connection.establish());
      return connection;
    } catch (cause) {
      throw new UpstreamError('unreachable', errorMessage(cause), { cause });
    }
  }

  /** The versions and features that the broker last advertised. */
  get versions(): BrokerVersions {
    return this.#versions;
  }

  /** Repeats ApiVersions, because feature levels can change while the broker runs. */
  async refreshVersions(): Promise<void> {
    if (this.#throttle !== undefined) await this.#waitFor(this.#throttle);
    this.#versions = brokerVersions(await this.negotiate(this.#options.requestTimeoutMs));
  }

  /** Checks the cluster id if that is still due. A client's login must have just succeeded. */
  async verifyCluster(): Promise<void> {
    const { checkClusterId, connectTimeoutMs: timeoutMs } = this.#options;
    if (checkClusterId === undefined) return;
    checkClusterId((await this.request('Metadata', { topics: [] }, { timeoutMs })).clusterId);
  }

  /** Sends a request in the highest common version. */
  async request<N extends ApiName>(
    name: N,
    body: RequestInput<N>,
    { cap, timeoutMs, clientId }: RequestOptions = {},
  ): Promise<ResponseOf<N>> {
    const version = highestCommonVersion(this.#versions, name, cap);
    return this.requestWithVersion(name, version, body, timeoutMs, clientId);
  }

  async requestWithVersion<N extends ApiName>(
    name: N,
    version: number,
    body: RequestInput<N>,
    timeoutMs: number = this.#options.requestTimeoutMs,
    clientId?: string,
  ): Promise<ResponseOf<N>> {
    if (this.#throttle !== undefined) await this.#waitFor(this.#throttle);
    const frame = await this.send(name, version, body, timeoutMs, clientId);
    const response = decodeUpstreamResponse(name, version, frame);
    const { throttleTimeMs = 0 } = response as { readonly throttleTimeMs?: number };
    if (throttleTimeMs > 0) this.#startThrottle(throttleTimeMs);
    return response;
  }

  /**
   * Forwards a client's request and returns the response with the client's correlation id. Neither
   * frame has a length prefix. `frame` is modified and must not be reused.
   *
   * @param timeoutMs If omitted, waits until the connection closes.
   */
  async forward(frame: Buffer, timeoutMs?: number): Promise<Buffer> {
    const correlationId = frame.readInt32BE(REQUEST_CORRELATION_OFFSET);
    const response = await this.exchange(frame, timeoutMs);
    response.writeInt32BE(correlationId, 0);
    return response;
  }

  /** Like {@link forward}, but passes the response and its length prefix to `write` in parts. */
  async forwardStreaming(frame: Buffer, write: (part: Buffer) => void): Promise<void> {
    const correlationId = frame.readInt32BE(REQUEST_CORRELATION_OFFSET);
    let isFirst = true;
    await this.exchange(frame, undefined, undefined, (segment, frameBytes) => {
      if (isFirst) {
        isFirst = false;
        segment.writeInt32BE(correlationId, 0);
        write(lengthPrefix(frameBytes));
      }
      write(segment);
    });
  }

  /** Forwards a request that has no response: Produce with `acks=0`. */
  forwardOneWay(frame: Buffer): void {
    this.write(frame);
  }

  /** Rejects new requests, and closes after the last response or the request timeout. */
  end(): void {
    this.closeWhenIdle(this.#options.requestTimeoutMs);
  }

  protected override createError(failure: ClientFailure, message: string, cause?: unknown): Error {
    const isLoginRejected = failure === 'rejected' && cause instanceof SecurityError;
    return new UpstreamError(isLoginRejected ? 'unreachable' : FAULTS[failure], message, { cause });
  }

  #startThrottle(throttleTimeMs: number): void {
    const { clock, requestTimeoutMs, waitsWhenThrottled } = this.#options;
    if (!waitsWhenThrottled || !this.isOpen || this.#throttle !== undefined) return;
    const delayMs = Math.min(throttleTimeMs, requestTimeoutMs);
    this.#throttle = { waiters: [], cancelTimer: clock.after(delayMs, () => this.#endThrottle()) };
  }

  #waitFor({ waiters }: Throttle): Promise<void> {
    if (waiters.length >= this.#options.inFlightMax) {
      const message = `Upstream ${formatHostPort(this.address)} is throttling Headgate, and ${waiters.length} requests are already waiting`;
      throw new UpstreamError('full', message);
    }
    return new Promise((resolve) => waiters.push(resolve));
  }

  #endThrottle(): void {
    this.#throttle?.cancelTimer();
    for (const resolve of this.#throttle?.waiters ?? []) resolve();
    this.#throttle = undefined;
  }
}
