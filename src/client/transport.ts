import { connect, type Socket } from 'node:net';
import { errorMessage } from '../../machines/lib/error-message.ts';
import {
  type ApiName,
  apis,
  decodeResponse,
  type RequestInput,
  type ResponseOf,
} from '../wire/apis.ts';
import { ERROR_CODES, errorName } from '../wire/errors.ts';
import { FrameSplitter } from '../wire/frame.ts';
import { encodeRequestFrame } from '../wire/headers.ts';
import { Reader } from '../wire/reader.ts';
import type { ClientFailure } from './client-error.ts';

export type BrokerAddress = { readonly host: string; readonly port: number };

/** The client software reported in ApiVersions, which brokers expose in metrics (KIP-511). */
export type Software = { readonly name: string; readonly version: string };

export type TransportOptions = {
  readonly clock: { after(delayMs: number, callback: () => void): () => void };
  /** Applies separately to connecting and to each handshake request. */
  readonly connectTimeoutMs: number;
  /** Requests beyond this limit are rejected. */
  readonly inFlightMax: number;
  readonly responseBytesMax: number;
  readonly clientId: string;
  readonly software: Software;
  /** Defaults to 0. */
  readonly firstCorrelationId?: number;
  /** Aborts the connection attempt. It has no effect on an established connection. */
  readonly signal?: AbortSignal;
};

type PendingRequest = {
  readonly correlationId: number;
  readonly resolve: (frame: Buffer) => void;
  readonly reject: (error: Error) => void;
  readonly stopDeadline: (() => void) | undefined;
};

/** The position of the correlation id in a request frame without its length prefix. */
export const REQUEST_CORRELATION_OFFSET = 4;
/** ApiVersions v5 adds cluster and node ids (KIP-1242), which Headgate does not send. */
const API_VERSIONS_MAX = 4;
/**
 * The frame size limit during the handshake. The first bytes of a TLS or HTTP response exceed it
 * when read as a frame length, so a wrong protocol is detected immediately.
 */
const HANDSHAKE_BYTES_MAX = 1 << 20;
const KEEP_ALIVE_DELAY_MS = 30_000;
const INT32_BYTES = 4;
const TLS_HINT =
  'The listener may require TLS, which Headgate does not support; use a PLAINTEXT listener';

/**
 * The socket, handshake, framing and pipelining of every connection that Headgate makes to a broker.
 *
 * An out-of-order response, an invalid frame or a timeout closes the connection. All in-flight
 * requests are then rejected, although the broker may have executed them. Frames are passed without
 * their length prefix.
 */
export abstract class Transport {
  readonly address: BrokerAddress;
  readonly #options: TransportOptions;
  readonly #socket: Socket;
  readonly #pending: PendingRequest[] = [];
  readonly #closeListeners: (() => void)[] = [];
  readonly #drainWaiters: (() => void)[] = [];
  #splitter = new FrameSplitter(HANDSHAKE_BYTES_MAX);
  #nextCorrelationId: number;
  #isCorked = false;
  #isEnding = false;
  #isClosedByPeer = false;
  #failure: Error | undefined;

  /** Starts to connect. The subclass must call {@link establish} in the same tick. */
  protected constructor(address: BrokerAddress, options: TransportOptions) {
    this.address = address;
    this.#options = options;
    this.#nextCorrelationId = options.firstCorrelationId ?? 0;
    this.#socket = connect({
      host: address.host,
      port: address.port,
      noDelay: true,
      keepAlive: true,
      keepAliveInitialDelay: KEEP_ALIVE_DELAY_MS,
    });
  }

  /** Creates the error type that the subclass's callers expect. */
  protected abstract createError(failure: ClientFailure, message: string, cause?: unknown): Error;

  get isOpen(): boolean {
    return this.#failure === undefined && !this.#isEnding;
  }

  get isClosedByPeer(): boolean {
    return this.#isClosedByPeer;
  }

  get inFlight(): number {
    return this.#pending.length;
  }

  /** Whether the socket's write buffer is full. */
  get isCongested(): boolean {
    return this.#failure === undefined && this.#socket.writableNeedDrain;
  }

  /** Calls `listener` once when the connection closes, or immediately if it is already closed. */
  onClose(listener: () => void): void {
    if (this.#failure !== undefined) listener();
    else this.#closeListeners.push(listener);
  }

  /** Resolves when the write buffer drains or the connection closes. A timeout closes it. */
  async writable(timeoutMs: number): Promise<void> {
    if (!this.isCongested) return;
    const stop = this.#startDeadline(timeoutMs, 'the broker to read');
    await new Promise<void>((resolve) => {
      this.#drainWaiters.push(resolve);
    });
    stop();
  }

  /** Stops reading responses, to pass backpressure on to the broker. */
  pause(): void {
    this.#socket.pause();
  }

  resume(): void {
    this.#socket.resume();
  }

  /** Closes immediately. In-flight requests are rejected as `lost`. */
  close(): void {
    this.#fail('lost', 'was closed');
  }

  /** Rejects new requests, and closes after the last response or after `timeoutMs`. */
  protected closeWhenIdle(timeoutMs: number): void {
    if (this.#isEnding) return;
    this.#isEnding = true;
    if (this.#pending.length === 0) this.close();
    else this.onClose(this.#options.clock.after(timeoutMs, () => this.close()));
  }

  /**
   * Completes the connection and the handshake, and returns the broker's API versions. Fails as
   * `unreachable`, or as `protocol` during the handshake.
   */
  protected async establish(): Promise<ResponseOf<'ApiVersions'>> {
    const { signal } = this.#options;
    const abort = (): void => this.close();
    const connected = this.#waitUntilConnected();
    if (signal?.aborted) abort();
    signal?.addEventListener('abort', abort);
    try {
      await connected;
      return await this.#handshake();
    } finally {
      signal?.removeEventListener('abort', abort);
    }
  }

  /** Sends ApiVersions in the highest version that the broker accepts. */
  protected async negotiate(timeoutMs: number): Promise<ResponseOf<'ApiVersions'>> {
    const { software } = this.#options;
    const body = { clientSoftwareName: software.name, clientSoftwareVersion: software.version };
    for (let version = API_VERSIONS_MAX; ; ) {
      const frame = await this.send('ApiVersions', version, body, timeoutMs);
      const reader = new Reader(frame, INT32_BYTES);
      const error = new Reader(frame, INT32_BYTES).i16();
      if (error === ERROR_CODES.NONE) return decodeResponse('ApiVersions', version, reader);
      if (error !== ERROR_CODES.UNSUPPORTED_VERSION || version <= 0) {
        throw this.createError('protocol', `ApiVersions returned ${errorName(error)}`);
      }
      // An older broker responds in version 0 with the range that it supports (KIP-511).
      const { apiKeys } = decodeResponse('ApiVersions', 0, reader);
      const range = apiKeys.find(({ apiKey }) => apiKey === apis.ApiVersions.key);
      version = Math.min(range?.maxVersion ?? 0, version - 1);
    }
  }

  /** Encodes and sends a request, and returns the response frame. */
  protected send<N extends ApiName>(
    name: N,
    version: number,
    body: RequestInput<N>,
    timeoutMs: number,
    clientId: string = this.#options.clientId,
  ): Promise<Buffer> {
    const framed = encodeRequestFrame(name, version, { correlationId: 0, clientId }, body);
    return this.exchange(framed.subarray(INT32_BYTES), timeoutMs, `the ${name} response`);
  }

  /** Overwrites the frame's correlation id, sends the frame and returns the response frame. */
  protected exchange(
    frame: Buffer,
    timeoutMs: number | undefined,
    awaited = 'a response',
  ): Promise<Buffer> {
    return new Promise<Buffer>((resolve, reject) => {
      const { inFlightMax } = this.#options;
      if (this.#pending.length >= inFlightMax) {
        throw this.#error('rejected', `already has ${inFlightMax} requests in flight`);
      }
      const correlationId = this.#nextCorrelationId;
      // The id wraps around as an int32. Brokers accept negative ids.
      this.#nextCorrelationId = (correlationId + 1) | 0;
      frame.writeInt32BE(correlationId, REQUEST_CORRELATION_OFFSET);
      this.write(frame);
      const stopDeadline =
        timeoutMs === undefined ? undefined : this.#startDeadline(timeoutMs, awaited);
      this.#pending.push({ correlationId, resolve, reject, stopDeadline });
    });
  }

  /** Sends a frame without expecting a response. Throws if the connection is not open. */
  protected write(frame: Buffer): void {
    if (!this.isOpen) throw this.#failure ?? this.#error('lost', 'is being closed');
    if (!this.#isCorked) {
      // Batch all writes of this tick.
      this.#isCorked = true;
      this.#socket.cork();
      process.nextTick(() => {
        this.#isCorked = false;
        this.#socket.uncork();
      });
    }
    const length = Buffer.allocUnsafe(INT32_BYTES);
    length.writeInt32BE(frame.length, 0);
    this.#socket.write(length);
    this.#socket.write(frame);
  }

  #waitUntilConnected(): Promise<void> {
    const { clock, connectTimeoutMs } = this.#options;
    const socket = this.#socket;
    const fail = (reason: string, cause?: unknown): void => {
      const message = `Cannot connect to ${formatAddress(this.address)}: ${reason}`;
      this.#destroy(this.createError('unreachable', message, cause));
    };
    const onError = (error: NodeJS.ErrnoException): void =>
      fail(error.code === 'ECONNREFUSED' ? 'connection refused' : error.message, error);
    const stopDeadline = clock.after(connectTimeoutMs, () =>
      fail(`timed out after ${connectTimeoutMs} ms`),
    );
    return new Promise<void>((resolve, reject) => {
      this.onClose(() => reject(this.#failure));
      socket.on('error', onError);
      socket.once('connect', () => {
        socket.off('error', onError);
        socket.on('error', (error) => this.#handleLoss(`was lost: ${error.message}`, error));
        socket.on('end', () => this.#handleLoss('was closed by the peer'));
        socket.on('data', (chunk: Buffer) => this.#handleData(chunk));
        socket.on('drain', () => this.#notifyDrained());
        resolve();
      });
    }).finally(stopDeadline);
  }

  async #handshake(): Promise<ResponseOf<'ApiVersions'>> {
    try {
      const versions = await this.negotiate(this.#options.connectTimeoutMs);
      this.#splitter = new FrameSplitter(this.#options.responseBytesMax);
      return versions;
    } catch (cause) {
      this.close();
      const hint = this.#isClosedByPeer ? `. ${TLS_HINT}` : '';
      const message = `Kafka handshake with ${formatAddress(this.address)} failed: ${errorMessage(cause)}${hint}`;
      throw this.createError('protocol', message, cause);
    }
  }

  /**
   * Starts a timer that closes the connection, and returns a function that cancels the timer.
   * Responses arrive in order, so a missing response blocks all later ones.
   */
  #startDeadline(timeoutMs: number, awaited: string): () => void {
    return this.#options.clock.after(timeoutMs, () => {
      this.#fail('timeout', `timed out after ${timeoutMs} ms waiting for ${awaited}`);
    });
  }

  #handleData(chunk: Buffer): void {
    try {
      for (const frame of this.#splitter.push(chunk)) this.#handleResponse(frame);
    } catch (cause) {
      this.#fail('protocol', `received an invalid response: ${errorMessage(cause)}`, cause);
    }
  }

  #handleResponse(frame: Buffer): void {
    const head = this.#pending[0];
    const received = new Reader(frame, 0).i32();
    if (received !== head?.correlationId) {
      throw new Error(`correlation id ${received}, expected ${head?.correlationId ?? 'none'}`);
    }
    this.#pending.shift();
    head.stopDeadline?.();
    head.resolve(frame);
    if (this.#isEnding && this.#pending.length === 0) this.close();
  }

  #handleLoss(description: string, cause?: unknown): void {
    if (this.#failure === undefined) this.#isClosedByPeer = true;
    this.#fail('lost', description, cause);
  }

  #notifyDrained(): void {
    for (const resolve of this.#drainWaiters.splice(0)) resolve();
  }

  #error(failure: ClientFailure, description: string, cause?: unknown): Error {
    const message = `The connection to ${formatAddress(this.address)} ${description}`;
    return this.createError(failure, message, cause);
  }

  #fail(failure: ClientFailure, description: string, cause?: unknown): void {
    this.#destroy(this.#error(failure, description, cause));
  }

  #destroy(error: Error): void {
    if (this.#failure !== undefined) return;
    this.#failure = error;
    this.#socket.destroy();
    for (const { reject, stopDeadline } of this.#pending.splice(0)) {
      stopDeadline?.();
      reject(error);
    }
    this.#notifyDrained();
    for (const listener of this.#closeListeners.splice(0)) listener();
  }
}

/** Formats an address as `host:port`, with brackets around an IPv6 host. */
export function formatAddress({ host, port }: BrokerAddress): string {
  return host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`;
}
