import type { Log } from '../../actors/ports.ts';
import type { JoinEvidence } from '../../machines/model/known-topics.ts';
import { systemClock } from '../lib/clock.ts';
import { rateLimitedWarnings } from '../lib/rate-limited-warnings.ts';
import type { Session } from '../security/session.ts';
import type { ApiName } from '../wire/apis.ts';
import { decodeRequestHeader } from '../wire/headers.ts';
import type { VersionRange } from '../wire/versions.ts';
import { rejectRequest } from './reject-request.ts';
import { DEFAULT_REQUEST_LIMITS, RequestLimitError, type RequestLimits } from './request-limits.ts';

/** The advertised address of a listener and the node that it represents. */
export type ListenerInfo = {
  /** `bootstrap` marks a gateway's bootstrap listener, which represents no particular broker. */
  readonly nodeId: number | 'bootstrap';
  readonly host: string;
  readonly port: number;
};

/** The view of a client connection that handlers use. */
export interface IncomingConnection {
  /** Unique within this process. */
  readonly id: number;
  /** The remote address in Java's format, such as `/127.0.0.1`. */
  readonly clientHost: string;
  /** The principal of `session`. */
  readonly principal: string;
  /** The authentication gate replaces it after every SASL exchange. */
  session: Session;
  /** True for a relayed client that the cluster identifies differently from this instance's own. */
  readonly hasOtherIdentity?: boolean;
  readonly listener: ListenerInfo;
  /** The client software reported in ApiVersions. Both strings are empty until then. */
  software: { readonly name: string; readonly version: string };
  readonly isClosed: boolean;
  /** True if the client's side closed or reset the connection before Headgate began to close it. */
  readonly isClosedByClient?: boolean;
  /** The monotonic time of the last read or write. A request may have waited since then. */
  readonly lastActivityMs?: number;
  /** True while the client is not reading its responses as fast as they are written. */
  readonly isCongested: boolean;
  /** Calls back once the connection is uncongested or closed, immediately if it already is. */
  whenWritable(callback: () => void): void;
  /** Calls back once the connection is closed, immediately if it already is. */
  onClose(callback: () => void): void;
  /**
   * Suspends dispatch until the promise settles. A handler that must wait before it submits its
   * request uses this to stop later requests from overtaking it. The caller must bound the wait.
   */
  holdUntil(settled: Promise<unknown>): void;
  /** Reserves heap for the request being dispatched, until it completes. Ignored at other times. */
  reportHeapUse(bytes: number): void;
  /**
   * Returns a function that sends the response to the request being dispatched in parts. The handler
   * then resolves to `none`, or to `close` if the response is incomplete. Only a handler that
   * dispatch has called synchronously may use this.
   */
  streamResponse?(): ((part: Buffer) => void) | undefined;
  /** Stops dispatching, flushes the write buffer and closes. Queued responses are dropped. */
  closeSoon(reason: string): void;
}

/** A request with a decoded header and an undecoded body. */
export type IncomingRequest = {
  readonly apiKey: number;
  readonly apiVersion: number;
  readonly correlationId: number;
  /** A null client id is converted to the empty string. */
  readonly clientId: string;
  /**
   * The complete frame, excluding the length prefix. The memory of a Produce frame is reused once it
   * has been forwarded.
   */
  readonly frame: Buffer;
  readonly bodyOffset: number;
  readonly connection: IncomingConnection;
  readonly errorCounter: ErrorCounter;
  /** The fields that the gateway adds to a streams group join. */
  readonly joinFields?: {
    /** How long the gateway took to join the upstream group (see docs/internals/gateway.md#placeholders). */
    readonly waitedMs: number;
    readonly disconnectedMemberIds: readonly string[];
    readonly evidence: JoinEvidence;
  };
  /**
   * Present on a join. Tells the operator why it is being refused, where the response cannot. A
   * retriable error with such a reason counts as a refusal at once.
   */
  readonly explainRefusal?: (reason: string) => void;
  /** Present on a commit without a member epoch. The relay calls it if the owner reports a reset. */
  readonly onRelayedReset?: () => void;
  readonly limits: RequestLimits;
  /** Set by the first gateway layer that reads these fields from `frame`. */
  memberFields?: MemberFields;
};

/** The leading fields of a StreamsGroupHeartbeat request. */
export type MemberFields = {
  readonly groupId: string;
  readonly memberId: string;
  readonly memberEpoch: number;
};

/** Counts the error codes in responses that Headgate produces. */
export interface ErrorCounter {
  /** Called once for each distinct error code in a response. Must be cheap and must not throw. */
  recordError(api: ApiName, code: number): void;
}

/**
 * The result of handling a request:
 * - One or more buffers: a complete response frame, including the length prefix.
 * - `none`: the request has no response (Produce with acks=0), or the response was streamed.
 * - `close`: the connection is closed after the responses to all earlier requests.
 */
export type HandlerResult = Buffer | readonly Buffer[] | 'none' | 'close';

export type Handler = (request: IncomingRequest) => HandlerResult | Promise<HandlerResult>;

/** The advertised versions by API key. Requests outside this table are not served. */
export type VersionTable = ReadonlyMap<number, VersionRange>;

export interface Dispatch {
  /** Calls the frame's handler synchronously, which preserves request order. Never rejects. */
  handle(frame: Buffer, connection: IncomingConnection): HandlerResult | Promise<HandlerResult>;
}

export type DispatchDependencies = {
  /** Keyed by API key. */
  readonly handlers: Pick<ReadonlyMap<number, Handler>, 'get'>;
  readonly versions: (listener: ListenerInfo) => VersionTable;
  readonly log: Log;
  readonly errorCounter?: ErrorCounter;
  readonly limits?: RequestLimits;
};

/** Thrown when a client sends a request body that cannot be decoded. */
export class MalformedRequest extends Error {
  override readonly name = 'MalformedRequest';
}

const NOOP_ERROR_COUNTER: ErrorCounter = { recordError: () => undefined };
const API_VERSIONS_KEY = 18;
const KEY_AND_VERSION_BYTES = 4;

/**
 * Creates a dispatcher that routes each request to the handler for its API key.
 *
 * An unadvertised API key or version, a malformed request or a handler failure is logged and closes
 * the connection without a response. The key and version are checked before the rest of the header
 * is read. ApiVersions is dispatched in any version, because its handler negotiates.
 */
export function createDispatch(dependencies: DispatchDependencies): Dispatch {
  const { handlers, versions, log, errorCounter = NOOP_ERROR_COUNTER } = dependencies;
  const { limits = DEFAULT_REQUEST_LIMITS } = dependencies;
  const warnings = rateLimitedWarnings(log, systemClock);

  function close(connection: IncomingConnection, reason: string): 'close' {
    const fields = { connection: connection.id, client: connection.clientHost, reason };
    log.info(fields, 'Connection closed: bad request');
    return 'close';
  }

  function handleError(request: IncomingRequest, error: unknown): HandlerResult {
    const { apiKey, apiVersion, connection } = request;
    if (error instanceof RequestLimitError) {
      const fields = { apiKey, client: connection.clientHost, reason: error.message };
      warnings.warn(fields, 'Request rejected: limit exceeded');
      return rejectRequest(request, error.message);
    }
    if (error instanceof MalformedRequest) {
      return close(connection, `API key ${apiKey} version ${apiVersion}: ${error.message}`);
    }
    log.error({ err: error, apiKey, apiVersion, connection: connection.id }, 'Request failed');
    return 'close';
  }

  function handle(
    frame: Buffer,
    connection: IncomingConnection,
  ): HandlerResult | Promise<HandlerResult> {
    if (frame.length < KEY_AND_VERSION_BYTES) {
      return close(connection, `The request is too short for a header (${frame.length} bytes)`);
    }
    const apiKey = frame.readInt16BE(0);
    const apiVersion = frame.readInt16BE(2);
    const range = versions(connection.listener).get(apiKey);
    if (range === undefined) return close(connection, `API key ${apiKey} is not supported`);
    if (apiKey !== API_VERSIONS_KEY && (apiVersion < range.min || apiVersion > range.max)) {
      const supported = `${range.min} to ${range.max}`;
      return close(
        connection,
        `API key ${apiKey}: version ${apiVersion} is not supported, expected ${supported}`,
      );
    }
    const handler = handlers.get(apiKey);
    if (handler === undefined) return close(connection, `API key ${apiKey} has no handler`);
    let request: IncomingRequest;
    try {
      const { correlationId, clientId, bodyOffset } = decodeRequestHeader(frame);
      request = {
        apiKey,
        apiVersion,
        correlationId,
        clientId: clientId ?? '',
        frame,
        bodyOffset,
        connection,
        errorCounter,
        limits,
      };
    } catch (error) {
      return close(connection, `Invalid request header: ${String(error)}`);
    }
    try {
      const result = handler(request);
      return result instanceof Promise
        ? result.catch((error) => handleError(request, error))
        : result;
    } catch (error) {
      return handleError(request, error);
    }
  }

  return { handle };
}
