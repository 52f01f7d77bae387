import { connect, type Socket } from 'node:net';
import { errorMessage } from '../../machines/lib/error-message.ts';
import { VERSION } from '../lib/version.ts';
import {
  type ApiName,
  apis,
  decodeResponse,
  type RequestInput,
  type ResponseOf,
} from '../wire/apis.ts';
import { ERROR_CODES, errorName } from '../wire/errors.ts';
import { FrameSplitter } from '../wire/frame.ts';
import { decodeResponseHeader, encodeRequestFrame } from '../wire/headers.ts';
import { Reader } from '../wire/reader.ts';
import { ClientError, type ClientFailure } from './client-error.ts';

export type BrokerAddress = { readonly host: string; readonly port: number };

export type ConnectionOptions = {
  readonly clientId: string;
  /** Applies separately to connecting and to each handshake request. */
  readonly connectTimeoutMs?: number;
  /** The default timeout of a request. */
  readonly requestTimeoutMs?: number;
};

export type RequestOptions = {
  /** Defaults to the highest common version. */
  readonly version?: number;
  readonly timeoutMs?: number;
};

type Range = { readonly minVersion: number; readonly maxVersion: number };
type PendingRequest = {
  readonly correlationId: number;
  readonly settle: (outcome: Buffer | ClientError) => void;
};

const CONNECT_TIMEOUT_MS = 5_000;
const REQUEST_TIMEOUT_MS = 30_000;
/** Requests beyond this in-flight limit are rejected. */
const PENDING_MAX = 1_000;
const RESPONSE_BYTES_MAX = 100 * 1_024 * 1_024;
const CORRELATION_MASK = 0x7fff_ffff;
/** Version 5 adds a check of cluster and node ids (KIP-1242), which this client does not use. */
const API_VERSIONS_VERSION = 4;
const SOFTWARE = { clientSoftwareName: 'headgate', clientSoftwareVersion: VERSION };

/** A pipelined client connection to one broker. Closing it rejects all in-flight requests. */
export class ClientConnection {
  readonly address: BrokerAddress;
  readonly #options: ConnectionOptions;
  readonly #socket: Socket;
  readonly #splitter = new FrameSplitter(RESPONSE_BYTES_MAX);
  #pending: PendingRequest[] = [];
  #nextCorrelationId = 0;
  #versions: ReadonlyMap<number, Range> = new Map();
  #closeError: ClientError | undefined;

  private constructor(address: BrokerAddress, socket: Socket, options: ConnectionOptions) {
    this.address = address;
    this.#socket = socket;
    this.#options = options;
    socket.setNoDelay(true);
    socket.on('data', (chunk: Buffer) => this.#handleData(chunk));
    socket.on('error', (cause) => this.#end('lost', `was lost: ${cause.message}`, cause));
    socket.on('close', () => this.#end('lost', 'was closed by the peer'));
  }

  /**
   * Connects and negotiates API versions.
   *
   * @throws {ClientError} `unreachable`, or `protocol` if the handshake fails.
   */
  static async open(address: BrokerAddress, options: ConnectionOptions): Promise<ClientConnection> {
    const timeoutMs = options.connectTimeoutMs ?? CONNECT_TIMEOUT_MS;
    const socket = await openSocket(address, timeoutMs);
    const connection = new ClientConnection(address, socket, options);
    try {
      connection.#versions = await connection.#handshake(timeoutMs);
      return connection;
    } catch (cause) {
      connection.close();
      const reason = errorMessage(cause);
      const message = `Kafka handshake with ${formatAddress(address)} failed: ${reason}`;
      throw new ClientError('protocol', message, { cause });
    }
  }

  /**
   * Returns the highest version of an API, up to `cap`, that both sides support.
   *
   * @throws {ClientError} `protocol` if there is none.
   */
  version(name: ApiName, cap = Number.MAX_SAFE_INTEGER): number {
    const brokerRange = this.#versions.get(apis[name].key);
    const { minVersion, maxVersion } = apis[name];
    const version = Math.min(brokerRange?.maxVersion ?? -1, maxVersion, cap);
    if (brokerRange === undefined || version < Math.max(brokerRange.minVersion, minVersion)) {
      const supported =
        brokerRange === undefined
          ? 'none'
          : `${brokerRange.minVersion} to ${brokerRange.maxVersion}`;
      throw new ClientError(
        'protocol',
        `Cannot send ${name} to ${formatAddress(this.address)}: no common version (broker: ${supported}; client: ${minVersion} to ${Math.min(maxVersion, cap)})`,
      );
    }
    return version;
  }

  /** Returns the response without checking its error codes. Rejects with {@link ClientError}. */
  async request<N extends ApiName>(
    name: N,
    body: RequestInput<N>,
    options: RequestOptions = {},
  ): Promise<ResponseOf<N>> {
    const version = options.version ?? this.version(name);
    const timeoutMs = options.timeoutMs ?? this.#options.requestTimeoutMs ?? REQUEST_TIMEOUT_MS;
    const frame = await this.#roundTrip(name, version, body, timeoutMs);
    return this.#decode(name, version, frame);
  }

  /** Closes immediately and rejects in-flight requests. */
  close(): void {
    this.#end('lost', 'was closed');
  }

  async #handshake(timeoutMs: number): Promise<ReadonlyMap<number, Range>> {
    const send = (version: number) => this.request('ApiVersions', SOFTWARE, { version, timeoutMs });
    let response = await send(API_VERSIONS_VERSION);
    if (response.errorCode === ERROR_CODES.UNSUPPORTED_VERSION) {
      // Every broker supports version 0.
      response = await send(0);
    }
    if (response.errorCode !== ERROR_CODES.NONE) {
      throw new Error(`ApiVersions: ${errorName(response.errorCode)}`);
    }
    return new Map(response.apiKeys.map((range) => [range.apiKey, range]));
  }

  #roundTrip<N extends ApiName>(
    name: N,
    version: number,
    body: RequestInput<N>,
    timeoutMs: number,
  ): Promise<Buffer> {
    if (this.#closeError !== undefined) return Promise.reject(this.#closeError);
    if (this.#pending.length >= PENDING_MAX) {
      const message = `Cannot send ${name} to ${formatAddress(this.address)}: ${PENDING_MAX} requests are already in flight`;
      return Promise.reject(new ClientError('rejected', message));
    }
    const correlationId = this.#nextCorrelationId;
    this.#nextCorrelationId = (correlationId + 1) & CORRELATION_MASK;
    const header = { correlationId, clientId: this.#options.clientId };
    const frame = encodeRequestFrame(name, version, header, body);
    return new Promise((resolve, reject) => {
      const timer = setTimeout(() => {
        // Responses arrive in order, so a missing response blocks all later ones.
        this.#end('timeout', `timed out after ${timeoutMs} ms waiting for the ${name} response`);
      }, timeoutMs);
      const settle = (outcome: Buffer | ClientError) => {
        clearTimeout(timer);
        if (outcome instanceof ClientError) reject(outcome);
        else resolve(outcome);
      };
      this.#pending.push({ correlationId, settle });
      this.#socket.write(frame);
    });
  }

  #handleData(chunk: Buffer): void {
    try {
      for (const frame of this.#splitter.push(chunk)) {
        const [next] = this.#pending;
        const correlationId = frame.readInt32BE(0);
        if (correlationId !== next?.correlationId) {
          throw new Error(
            `correlation id ${correlationId}, expected ${next?.correlationId ?? 'none'}`,
          );
        }
        this.#pending.shift();
        next.settle(frame);
      }
    } catch (cause) {
      const reason = errorMessage(cause);
      this.#end('protocol', `received an invalid response: ${reason}`, cause);
    }
  }

  #decode<N extends ApiName>(name: N, version: number, frame: Buffer): ResponseOf<N> {
    try {
      // An ApiVersions response with UNSUPPORTED_VERSION always uses version 0 (KIP-511).
      const isUnsupported =
        name === 'ApiVersions' && frame.readInt16BE(4) === ERROR_CODES.UNSUPPORTED_VERSION;
      const responseVersion = isUnsupported ? 0 : version;
      const { bodyOffset } = decodeResponseHeader(frame, apis[name].key, responseVersion);
      return decodeResponse(name, responseVersion, new Reader(frame, bodyOffset));
    } catch (cause) {
      const reason = errorMessage(cause);
      const message = `Cannot decode the ${name} response from ${formatAddress(this.address)}: ${reason}`;
      throw new ClientError('protocol', message, { cause });
    }
  }

  #end(failure: ClientFailure, description: string, cause?: unknown): void {
    if (this.#closeError !== undefined) return;
    this.#closeError = new ClientError(
      failure,
      `The connection to ${formatAddress(this.address)} ${description}`,
      {
        cause,
      },
    );
    const pending = this.#pending;
    this.#pending = [];
    for (const { settle } of pending) settle(this.#closeError);
    this.#socket.destroy();
  }
}

function openSocket(address: BrokerAddress, timeoutMs: number): Promise<Socket> {
  return new Promise((resolve, reject) => {
    const socket = connect(address);
    const fail = (reason: string, cause?: unknown) => {
      socket.destroy();
      const message = `Cannot connect to ${formatAddress(address)}: ${reason}`;
      reject(new ClientError('unreachable', message, { cause }));
    };
    const timer = setTimeout(() => fail(`timed out after ${timeoutMs} ms`), timeoutMs);
    const onError = (cause: NodeJS.ErrnoException) => {
      clearTimeout(timer);
      fail(cause.code === 'ECONNREFUSED' ? 'connection refused' : cause.message, cause);
    };
    socket.once('error', onError);
    socket.once('connect', () => {
      clearTimeout(timer);
      socket.off('error', onError);
      resolve(socket);
    });
  });
}

/** Formats an address as `host:port`, with brackets around an IPv6 host. */
export function formatAddress({ host, port }: BrokerAddress): string {
  return host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`;
}
