import type { Socket } from 'node:net';
import { connect } from 'node:net';
import type { Clock } from '../../actors/ports.ts';
import { errorMessage } from '../../machines/lib/error-message.ts';
import type { ApiName, RequestInput, ResponseOf } from '../wire/apis.ts';
import { apis, decodeResponse } from '../wire/apis.ts';
import { ERROR_CODES } from '../wire/errors.ts';
import { FrameSplitter } from '../wire/frame.ts';
import { encodeRequestFrame } from '../wire/headers.ts';
import { Reader } from '../wire/reader.ts';
import type { BrokerVersions } from './broker-versions.ts';
import { brokerVersions, highestCommonVersion, NO_VERSIONS } from './broker-versions.ts';
import { decodeResponseFrame } from './decode-response.ts';
import { formatErrorCode, UpstreamError } from './upstream-error.ts';

export type Address = { readonly host: string; readonly port: number };

/** The client software reported in ApiVersions, which brokers expose in metrics (KIP-511). */
export type Software = { readonly name: string; readonly version: string };

export type ConnectionOptions = {
  readonly clock: Clock;
  readonly connectTimeoutMs: number;
  /** Applies to the gateway's own requests. Forwarded requests have no timeout by default. */
  readonly requestTimeoutMs: number;
  /** Requests beyond this limit are rejected. */
  readonly inFlightMax: number;
  readonly clientId: string;
  readonly software: Software;
  /** Defaults to 0. */
  readonly firstCorrelationId?: number;
  /** Aborts the connection attempt. It has no effect on an established connection. */
  readonly signal?: AbortSignal;
};

export type RequestOptions = {
  /** The highest version to use. */
  readonly cap?: number;
  readonly timeoutMs?: number;
  readonly clientId?: string;
};

type PendingRequest = {
  readonly correlationId: number;
  readonly resolve: (frame: Buffer) => void;
  readonly reject: (error: UpstreamError) => void;
  readonly stopDeadline: () => void;
};

/** Version 5 adds a check of cluster and node ids (KIP-1242), which is not used upstream. */
const API_VERSIONS_MAX = 4;
/** Responses can have any size. The buffer grows only as bytes arrive. */
const RESPONSE_BYTES_MAX = 0x7fff_ffff;
const CORRELATION_OFFSET_REQUEST = 4;
const LENGTH_BYTES = 4;
const noDeadline = (): void => undefined;

/**
 * A pipelined connection to one upstream broker.
 *
 * The connection assigns its own correlation ids. It overwrites the id of a forwarded request and
 * restores it in the response.
 *
 * An out-of-order response, an invalid frame or a timeout closes the connection. All in-flight
 * requests are then rejected, although the broker may have executed them.
 */
export class UpstreamConnection {
  readonly address: Address;
  private readonly options: ConnectionOptions;
  private readonly socket: Socket;
  private readonly splitter = new FrameSplitter(RESPONSE_BYTES_MAX);
  private readonly pending: PendingRequest[] = [];
  private readonly closeListeners: (() => void)[] = [];
  private readonly drainWaiters: (() => void)[] = [];
  private nextCorrelationId: number;
  private isCorked = false;
  private isEnding = false;
  private failure: UpstreamError | undefined;
  private negotiatedVersions: BrokerVersions = NO_VERSIONS;

  private constructor(address: Address, socket: Socket, options: ConnectionOptions) {
    this.address = address;
    this.socket = socket;
    this.options = options;
    this.nextCorrelationId = options.firstCorrelationId ?? 0;
    socket.setNoDelay(true);
    socket.on('data', (chunk: Buffer) => this.handleData(chunk));
    socket.on('drain', () => this.notifyDrained());
    socket.on('error', (error) => {
      this.destroy(
        'lost',
        `Connection to upstream ${this.hostPort} failed: ${error.message}`,
        error,
      );
    });
    socket.on('end', () => {
      this.destroy('lost', `Connection to upstream ${this.hostPort} was closed by the broker`);
    });
    socket.on('close', () => this.finish());
  }

  /**
   * Connects and negotiates API versions.
   *
   * @throws UpstreamError (`unreachable`) if either step fails, times out or is aborted.
   */
  static async open(address: Address, options: ConnectionOptions): Promise<UpstreamConnection> {
    const socket = await openSocket(address, options);
    const connection = new UpstreamConnection(address, socket, options);
    const stopWatching = whenAborted(options.signal, () => connection.close());
    try {
      connection.negotiatedVersions = await connection.negotiate();
      return connection;
    } catch (error) {
      const reason = errorMessage(error);
      connection.destroy(
        'unreachable',
        `Kafka handshake with ${connection.hostPort} failed: ${reason}`,
      );
      throw new UpstreamError(
        'unreachable',
        `Kafka handshake with ${connection.hostPort} failed: ${reason}`,
        {
          cause: error,
        },
      );
    } finally {
      stopWatching();
    }
  }

  private get hostPort(): string {
    return `${this.address.host}:${this.address.port}`;
  }

  /** The versions that the broker advertised during the handshake. */
  get versions(): BrokerVersions {
    return this.negotiatedVersions;
  }

  get isOpen(): boolean {
    return this.failure === undefined && !this.isEnding;
  }

  get inFlight(): number {
    return this.pending.length;
  }

  /** Calls `listener` once when the connection closes, or immediately if it is already closed. */
  onClose(listener: () => void): void {
    if (this.failure !== undefined) listener();
    else this.closeListeners.push(listener);
  }

  /**
   * Sends a request in the highest common version.
   *
   * @throws UpstreamError
   */
  async request<N extends ApiName>(
    name: N,
    body: RequestInput<N>,
    { cap, timeoutMs, clientId }: RequestOptions = {},
  ): Promise<ResponseOf<N>> {
    const version = highestCommonVersion(this.negotiatedVersions, name, cap);
    return this.requestWithVersion(name, version, body, timeoutMs, clientId);
  }

  async requestWithVersion<N extends ApiName>(
    name: N,
    version: number,
    body: RequestInput<N>,
    timeoutMs: number = this.options.requestTimeoutMs,
    clientId: string = this.options.clientId,
  ): Promise<ResponseOf<N>> {
    const framed = encodeRequestFrame(name, version, { correlationId: 0, clientId }, body);
    const response = await this.exchange(framed.subarray(LENGTH_BYTES), timeoutMs);
    return decodeResponseFrame(name, version, response).body;
  }

  /**
   * Forwards a client's request and returns the response with the client's correlation id. Neither
   * frame has a length prefix. `frame` is modified and must not be reused.
   *
   * @param timeoutMs If omitted, waits until the connection closes.
   */
  async forward(frame: Buffer, timeoutMs?: number): Promise<Buffer> {
    const correlationId = frame.readInt32BE(CORRELATION_OFFSET_REQUEST);
    const response = await this.exchange(frame, timeoutMs);
    response.writeInt32BE(correlationId, 0);
    return response;
  }

  /** Forwards a request that has no response: Produce with `acks=0`. */
  forwardOneWay(frame: Buffer): void {
    this.throwIfClosed();
    this.write(frame);
  }

  /** Whether the socket's write buffer is full. */
  get isCongested(): boolean {
    return this.failure === undefined && this.socket.writableNeedDrain;
  }

  /** Resolves when the write buffer drains or the connection closes. A timeout closes it. */
  async writable(timeoutMs: number): Promise<void> {
    if (!this.isCongested) return;
    const stop = this.startDeadline(timeoutMs);
    await new Promise<void>((resolve) => {
      this.drainWaiters.push(resolve);
    });
    stop();
  }

  /** Stops reading responses, to pass a slow client's backpressure on to the broker. */
  pause(): void {
    this.socket.pause();
  }
  resume(): void {
    this.socket.resume();
  }

  /** Rejects new requests, and closes after the last response or the request timeout. */
  end(): void {
    if (this.isEnding) return;
    this.isEnding = true;
    if (this.pending.length === 0) this.close();
    else {
      const stop = this.options.clock.after(this.options.requestTimeoutMs, () => this.close());
      this.onClose(stop);
    }
  }

  /** Closes immediately. In-flight requests are rejected as `lost`. */
  close(): void {
    this.destroy('lost', `Connection to upstream ${this.hostPort} was closed by the gateway`);
  }

  private async exchange(frame: Buffer, timeoutMs: number | undefined): Promise<Buffer> {
    this.throwIfClosed();
    if (this.pending.length >= this.options.inFlightMax) {
      throw new UpstreamError('full', `Too many in-flight requests to upstream ${this.hostPort}`);
    }
    const correlationId = this.nextCorrelationId;
    // The id wraps around as an int32. Brokers accept negative ids.
    this.nextCorrelationId = (correlationId + 1) | 0;
    frame.writeInt32BE(correlationId, CORRELATION_OFFSET_REQUEST);
    return new Promise<Buffer>((resolve, reject) => {
      const stopDeadline = timeoutMs === undefined ? noDeadline : this.startDeadline(timeoutMs);
      this.pending.push({ correlationId, resolve, reject, stopDeadline });
      this.write(frame);
    });
  }

  private startDeadline(timeoutMs: number): () => void {
    return this.options.clock.after(timeoutMs, () => {
      this.destroy('timeout', `Upstream ${this.hostPort} timed out after ${timeoutMs} ms`);
    });
  }

  private throwIfClosed(): void {
    if (this.failure !== undefined) throw this.failure;
    if (this.isEnding) {
      throw new UpstreamError('lost', `Connection to upstream ${this.hostPort} is being closed`);
    }
  }

  private write(frame: Buffer): void {
    if (!this.isCorked) {
      // Batch all writes of this tick.
      this.isCorked = true;
      this.socket.cork();
      process.nextTick(() => {
        this.isCorked = false;
        this.socket.uncork();
      });
    }
    const length = Buffer.allocUnsafe(LENGTH_BYTES);
    length.writeInt32BE(frame.length, 0);
    this.socket.write(length);
    this.socket.write(frame);
  }

  private handleData(chunk: Buffer): void {
    try {
      for (const frame of this.splitter.push(chunk)) this.handleResponse(frame);
    } catch (error) {
      const reason = errorMessage(error);
      this.destroy('lost', `Invalid frame from upstream ${this.hostPort}: ${reason}`, error);
    }
  }

  private handleResponse(frame: Buffer): void {
    const head = this.pending[0];
    const received = frame.length < LENGTH_BYTES ? undefined : frame.readInt32BE(0);
    if (head === undefined || received !== head.correlationId) {
      const expected = head === undefined ? 'none' : head.correlationId;
      this.destroy(
        'lost',
        `Upstream ${this.hostPort} sent correlation id ${received}, expected ${expected}`,
      );
      return;
    }
    this.pending.shift();
    head.stopDeadline();
    head.resolve(frame);
    if (this.isEnding && this.pending.length === 0) this.close();
  }

  private async negotiate(): Promise<BrokerVersions> {
    const { software, requestTimeoutMs, clientId } = this.options;
    const body = { clientSoftwareName: software.name, clientSoftwareVersion: software.version };
    for (let version = API_VERSIONS_MAX; ; ) {
      const framed = encodeRequestFrame(
        'ApiVersions',
        version,
        { correlationId: 0, clientId },
        body,
      );
      const response = await this.exchange(framed.subarray(LENGTH_BYTES), requestTimeoutMs);
      const reader = new Reader(response, LENGTH_BYTES);
      const error = new Reader(response, LENGTH_BYTES).i16();
      if (error === ERROR_CODES.UNSUPPORTED_VERSION && version > 0) {
        // An older broker responds in version 0 with the range that it supports (KIP-511).
        version = fallbackVersion(decodeResponse('ApiVersions', 0, reader), version);
        continue;
      }
      if (error !== ERROR_CODES.NONE) {
        throw new UpstreamError('unreachable', `ApiVersions returned ${formatErrorCode(error)}`);
      }
      return brokerVersions(decodeResponse('ApiVersions', version, reader));
    }
  }

  private notifyDrained(): void {
    for (const resolve of this.drainWaiters.splice(0)) resolve();
  }

  private destroy(
    fault: 'lost' | 'timeout' | 'unreachable',
    message: string,
    cause?: unknown,
  ): void {
    if (this.failure !== undefined) return;
    this.failure = new UpstreamError(fault, message, { cause });
    this.socket.destroy();
    this.finish();
  }

  private finish(): void {
    this.failure ??= new UpstreamError('lost', `Connection to upstream ${this.hostPort} has ended`);
    for (const { reject, stopDeadline } of this.pending.splice(0)) {
      stopDeadline();
      reject(this.failure);
    }
    this.notifyDrained();
    for (const listener of this.closeListeners.splice(0)) listener();
  }
}

function fallbackVersion(response: ResponseOf<'ApiVersions'>, rejectedVersion: number): number {
  const range = response.apiKeys.find((api) => api.apiKey === apis.ApiVersions.key);
  return range === undefined ? 0 : Math.min(range.maxVersion, rejectedVersion - 1);
}

async function openSocket(address: Address, options: ConnectionOptions): Promise<Socket> {
  const hostPort = `${address.host}:${address.port}`;
  return new Promise<Socket>((resolve, reject) => {
    const socket = connect({ host: address.host, port: address.port });
    const fail = (message: string, cause?: unknown): void => {
      cleanUp();
      socket.destroy();
      reject(new UpstreamError('unreachable', message, { cause }));
    };
    const stopDeadline = options.clock.after(options.connectTimeoutMs, () => {
      fail(
        `Cannot connect to upstream ${hostPort}: timed out after ${options.connectTimeoutMs} ms`,
      );
    });
    const stopWatching = whenAborted(options.signal, () => {
      fail(`Cannot connect to upstream ${hostPort}: aborted`);
    });
    const onError = (error: Error): void => {
      fail(`Cannot connect to upstream ${hostPort}: ${error.message}`, error);
    };
    const cleanUp = (): void => {
      stopDeadline();
      stopWatching();
    };
    socket.once('error', onError);
    socket.once('connect', () => {
      cleanUp();
      socket.off('error', onError);
      resolve(socket);
    });
  });
}

/** Calls back on abort, or on the next tick if already aborted. Returns an unsubscribe function. */
function whenAborted(signal: AbortSignal | undefined, callback: () => void): () => void {
  if (signal?.aborted) process.nextTick(callback);
  else signal?.addEventListener('abort', callback);
  return () => signal?.removeEventListener('abort', callback);
}
