import type { Socket } from 'node:net';
import { errorMessage } from '../../machines/lib/error-message.ts';
import { formatHostPort, type HostPort } from '../lib/host-port.ts';
import {
  type ClientSecurity,
  PLAINTEXT,
  type SaslLogin,
} from '../security/client/client-security.ts';
import { diagnoseTlsError, firstRequestHint, handshakeHint } from '../security/client/diagnose.ts';
import { SecurityError, TlsError } from '../security/client/errors.ts';
import { openSocket } from '../security/client/open-socket.ts';
import { SaslSession } from '../security/client/sasl-session.ts';
import { type ApiName, apis, type RequestInput, type ResponseOf } from '../wire/apis.ts';
import { ERROR_CODES, errorName } from '../wire/errors.ts';
import { lengthPrefix } from '../wire/frame.ts';
import { decodeResponseFrame, encodeRequestFrame } from '../wire/headers.ts';
import { BatchWriter } from '../wire/socket/batch-writer.ts';
import { type Delivery, FrameReader } from '../wire/socket/frame-reader.ts';
import { readInPlace } from '../wire/socket/read-in-place.ts';
import type { ClientFailure } from './client-error.ts';

/** The client software reported in ApiVersions, which brokers expose in metrics (KIP-511). */
export type Software = { readonly name: string; readonly version: string };

export type TransportOptions = {
  readonly clock: {
    after(delayMs: number, callback: () => void): () => void;
    monotonicMs(): number;
  };
  /** Defaults to PLAINTEXT. */
  readonly security?: ClientSecurity | undefined;
  /** Reports a problem that does not prevent the connection. */
  readonly warn?: (message: string) => void;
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

/** Takes ownership of the next pooled segment of a response that has `frameBytes` in total. */
export type SegmentListener = (segment: Buffer, frameBytes: number) => void;

type PendingRequest = {
  readonly onSegment?: SegmentListener | undefined;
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
const INT32_BYTES = 4;
/** A batch of this size is written at once. The connection is congested if as much stays unsent. */
const UNSENT_BYTES_MAX = 128 * 1024;
const NO_BYTES = Buffer.alloc(0);
/** The first byte of the record with which a TLS listener rejects a plaintext request. */
const TLS_ALERT = 0x15;

/**
 * The socket, handshake, framing and pipelining of every connection that Headgate makes to a broker.
 *
 * An out-of-order response, an invalid frame or a timeout closes the connection. All in-flight
 * requests are then rejected, although the broker may have executed them. Frames are passed without
 * their length prefix.
 */
export abstract class Transport {
  readonly address: HostPort;
  readonly #options: TransportOptions;
  readonly #security: ClientSecurity;
  readonly #socket: Socket;
  /** The requests that wait for a re-authentication to end. */
  readonly #held: { readonly frame: Buffer; readonly request: PendingRequest }[] = [];
  readonly #pending: PendingRequest[] = [];
  readonly #closeListeners: (() => void)[] = [];
  readonly #drainWaiters: (() => void)[] = [];
  readonly #writer: BatchWriter;
  readonly #reader = new FrameReader(HANDSHAKE_BYTES_MAX, {
    begin: (correlationId, frameBytes) => this.#beginResponse(correlationId, frameBytes),
    receive: (bytes, endsFrame) => this.#receiveResponse(bytes, endsFrame),
  });
  /** The length of the response that is being received, once its correlation id has been checked. */
  #responseBytes: number | undefined;
  #firstByte: number | undefined;
  #nextCorrelationId: number;
  #session: SaslSession | undefined;
  /** The likely cause if the peer disconnects before its next response. */
  #disconnectHint: string | undefined;
  #isEnding = false;
  #isClosedByPeer = false;
  #failure: Error | undefined;

  /** Starts to connect. The subclass must call {@link establish} in the same tick. */
  protected constructor(address: HostPort, options: TransportOptions) {
    this.address = address;
    this.#options = options;
    this.#nextCorrelationId = options.firstCorrelationId ?? 0;
    this.#security = options.security ?? PLAINTEXT;
    this.#socket = openSocket(address, this.#security.tls, options.warn);
    this.#writer = new BatchWriter(this.#socket);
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
    return this.#pending.length + this.#held.length;
  }

  /** Whether the socket's write buffer is full. */
  get isCongested(): boolean {
    return this.#failure === undefined && this.#socket.writableLength >= UNSENT_BYTES_MAX;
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
    this.#closeIfIdle();
    this.onClose(this.#options.clock.after(timeoutMs, () => this.close()));
  }

  /**
   * Completes the connection and the handshake, and returns the broker's API versions. Fails as
   * `unreachable`, as `protocol` during the handshake, or as `rejected` if the login is rejected.
   */
  protected async establish(): Promise<ResponseOf<'ApiVersions'>> {
    const { signal } = this.#options;
    const abort = (): void => this.close();
    const connected = this.#waitUntilConnected();
    if (signal?.aborted) abort();
    signal?.addEventListener('abort', abort);
    try {
      await connected;
      const versions = await this.#handshake();
      if (this.#security.sasl !== undefined) await this.#logIn(this.#security.sasl, versions);
      if (this.#failure !== undefined) throw this.#failure;
      this.#reader.frameBytesMax = this.#options.responseBytesMax;
      this.#disconnectHint = firstRequestHint(this.#security);
      return versions;
    } finally {
      signal?.removeEventListener('abort', abort);
    }
  }

  /** Sends ApiVersions in the highest version that the broker accepts. */
  protected async negotiate(timeoutMs: number): Promise<ResponseOf<'ApiVersions'>> {
    const { software } = this.#options;
    const body = { clientSoftwareName: software.name, clientSoftwareVersion: software.version };
    for (let version = API_VERSIONS_MAX; ;) {
      const frame = await this.send('ApiVersions', version, body, timeoutMs);
      const response = decodeResponseFrame('ApiVersions', version, frame);
      const { errorCode: error, apiKeys } = response;
      if (error === ERROR_CODES.NONE) return response;
      if (error !== ERROR_CODES.UNSUPPORTED_VERSION || version <= 0) {
        throw this.createError('protocol', `ApiVersions returned ${errorName(error)}`);
      }
      // An older broker responds with the range that it supports (KIP-511).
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

  /**
   * Overwrites the frame's correlation id, sends the frame and returns the response frame.
   *
   * @param onSegment If given, it receives the response as it arrives, and the result is empty.
   */
  protected exchange(
    frame: Buffer,
    timeoutMs: number | undefined,
    awaited = 'a response',
    onSegment?: SegmentListener,
  ): Promise<Buffer> {
    return new Promise<Buffer>((resolve, reject) => {
      const { inFlightMax } = this.#options;
      if (this.inFlight >= inFlightMax) {
        throw this.#error('rejected', `already has ${inFlightMax} requests in flight`);
      }
      this.#requireOpen();
      const correlationId = this.#assignCorrelationId(frame);
      const stopDeadline =
        timeoutMs === undefined ? undefined : this.#startDeadline(timeoutMs, awaited);
      const request = { correlationId, resolve, reject, stopDeadline, onSegment };
      this.#session?.renewIfDue();
      if (this.#session?.isAuthenticating) this.#held.push({ frame, request });
      else this.#transmit(frame, request);
    });
  }

  /** Sends a frame without expecting a response. Throws if the connection is not open. */
  protected write(frame: Buffer): void {
    this.#requireOpen();
    this.#transmit(frame);
  }

  #requireOpen(): void {
    if (!this.isOpen) throw this.#failure ?? this.#error('lost', 'is being closed');
  }

  #assignCorrelationId(frame: Buffer): number {
    const correlationId = this.#nextCorrelationId;
    // The id wraps around as an int32. Brokers accept negative ids.
    this.#nextCorrelationId = (correlationId + 1) | 0;
    frame.writeInt32BE(correlationId, REQUEST_CORRELATION_OFFSET);
    return correlationId;
  }

  #transmit(frame: Buffer, request?: PendingRequest): void {
    if (request !== undefined) this.#pending.push(request);
    const writer = this.#writer;
    writer.add(lengthPrefix(frame.length));
    writer.add(frame);
    if (writer.unsentBytes >= UNSENT_BYTES_MAX) writer.flush();
    else writer.flushSoon();
  }

  #closeIfIdle(): void {
    if (this.inFlight > 0) return;
    // Requests that have no response may still be in the write buffer.
    this.#writer.flush();
    if (this.#writer.unsentBytes === 0) this.close();
    else this.#socket.end(() => this.close());
  }

  #waitUntilConnected(): Promise<void> {
    const { clock, connectTimeoutMs } = this.#options;
    const socket = this.#socket;
    const fail = (reason: string, cause?: unknown): void => {
      const message = `Cannot connect to ${formatHostPort(this.address)}: ${reason}`;
      this.#destroy(this.createError('unreachable', message, cause));
    };
    const onError = (cause: Error): void => {
      const diagnosis = diagnoseTlsError(cause, this.#security);
      if (diagnosis === undefined) fail(describeSocketError(cause), cause);
      else fail(diagnosis, new TlsError(diagnosis, { cause }));
    };
    const stopDeadline = clock.after(connectTimeoutMs, () =>
      fail(`timed out after ${connectTimeoutMs} ms`),
    );
    return new Promise<void>((resolve, reject) => {
      this.onClose(() => reject(this.#failure));
      socket.on('error', onError);
      socket.once(this.#security.tls === undefined ? 'connect' : 'secureConnect', () => {
        socket.off('error', onError);
        socket.on('error', (error) =>
          this.#handleLoss(`was lost: ${describeSocketError(error)}`, error),
        );
        socket.on('end', () => this.#handleLoss('was closed by the peer'));
        readInPlace(
          socket,
          () => this.#reader.nextBuffer(),
          (buffer, byteCount) => this.#handleRead(buffer, byteCount),
        );
        socket.on('drain', () => this.#notifyDrained());
        resolve();
      });
    }).finally(stopDeadline);
  }

  async #handshake(): Promise<ResponseOf<'ApiVersions'>> {
    try {
      return await this.negotiate(this.#options.connectTimeoutMs);
    } catch (cause) {
      this.close();
      const hint = this.#isClosedByPeer ? `. ${handshakeHint(this.#security)}` : '';
      const message = `Kafka handshake with ${formatHostPort(this.address)} failed: ${errorMessage(cause)}${hint}`;
      throw this.createError('protocol', message, cause);
    }
  }

  /** Resolves when the first login has succeeded or the connection has closed. */
  #logIn(login: SaslLogin, versions: ResponseOf<'ApiVersions'>): Promise<void> {
    const { clientId, clock, connectTimeoutMs } = this.#options;
    return new Promise((resolve) => {
      this.onClose(resolve);
      this.#session = new SaslSession(login, this.#security, {
        clientId,
        clock,
        exchange: (frame, timeoutMs) => this.#exchangeSasl(frame, timeoutMs),
        onAuthenticated: () => {
          for (const { frame, request } of this.#held.splice(0)) this.#transmit(frame, request);
          resolve();
        },
        onFailure: (cause) => this.#failLogin(login, cause),
      });
      this.#session.start(versions, connectTimeoutMs);
    });
  }

  #exchangeSasl(frame: Buffer, timeoutMs: number | undefined): Promise<Buffer> {
    return new Promise((resolve, reject) => {
      if (this.#failure !== undefined) throw this.#failure;
      const correlationId = this.#assignCorrelationId(frame);
      const stopDeadline =
        timeoutMs === undefined ? undefined : this.#startDeadline(timeoutMs, 'a SASL response');
      this.#transmit(frame, { correlationId, resolve, reject, stopDeadline });
    });
  }

  #failLogin({ mechanism }: SaslLogin, cause: unknown): void {
    const message = `Cannot log in to ${formatHostPort(this.address)} with ${mechanism}: ${errorMessage(cause)}`;
    const isRejected = cause instanceof SecurityError && cause.error !== undefined;
    // Requests that were sent before a re-authentication began may have been executed.
    const failure = this.#pending.length > 0 ? 'lost' : 'unreachable';
    this.#destroy(this.createError(isRejected ? 'rejected' : failure, message, cause));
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

  #handleRead(buffer: Buffer, byteCount: number): void {
    this.#firstByte ??= buffer[0];
    if (this.#firstByte === TLS_ALERT) this.#handleLoss('was refused by the peer');
    try {
      this.#reader.consume(buffer, byteCount);
    } catch (cause) {
      this.#fail('protocol', `received an invalid response: ${errorMessage(cause)}`, cause);
    }
  }

  #beginResponse(received: number, frameBytes: number): Delivery {
    const head = this.#pending[0];
    if (received !== head?.correlationId) {
      throw new Error(`correlation id ${received}, expected ${head?.correlationId ?? 'none'}`);
    }
    this.#responseBytes = frameBytes;
    return head.onSegment === undefined ? 'whole' : 'segments';
  }

  #receiveResponse(bytes: Buffer, endsFrame: boolean): void {
    const head = this.#pending[0];
    if (head === undefined || this.#responseBytes === undefined) {
      throw new Error(`${bytes.length} bytes are too few for a correlation id`);
    }
    head.onSegment?.(bytes, this.#responseBytes);
    if (!endsFrame) return;
    this.#responseBytes = undefined;
    this.#pending.shift();
    this.#disconnectHint = undefined;
    head.stopDeadline?.();
    head.resolve(head.onSegment === undefined ? bytes : NO_BYTES);
    if (this.#isEnding) this.#closeIfIdle();
  }

  #handleLoss(description: string, cause?: unknown): void {
    if (this.#failure === undefined) this.#isClosedByPeer = true;
    const hint = this.#pending.length > 0 ? this.#disconnectHint : undefined;
    this.#fail('lost', hint === undefined ? description : `${description}. ${hint}`, cause);
  }

  #notifyDrained(): void {
    for (const resolve of this.#drainWaiters.splice(0)) resolve();
  }

  #error(failure: ClientFailure, description: string, cause?: unknown): Error {
    const message = `The connection to ${formatHostPort(this.address)} ${description}`;
    return this.createError(failure, message, cause);
  }

  #fail(failure: ClientFailure, description: string, cause?: unknown): void {
    this.#destroy(this.#error(failure, description, cause));
  }

  #destroy(error: Error): void {
    if (this.#failure !== undefined) return;
    this.#failure = error;
    this.#socket.destroy();
    this.#reader.stop();
    const held = this.#held.splice(0).map(({ request }) => request);
    for (const { reject, stopDeadline } of [...this.#pending.splice(0), ...held]) {
      stopDeadline?.();
      reject(error);
    }
    this.#notifyDrained();
    for (const listener of this.#closeListeners.splice(0)) listener();
  }
}

/** OpenSSL's messages span lines and name its source files, so its short reason is preferred. */
function describeSocketError(error: NodeJS.ErrnoException & { readonly reason?: string }): string {
  if (error.code === 'ECONNREFUSED') return 'connection refused';
  return error.reason ?? error.message.trim();
}
