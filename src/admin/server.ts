import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { pipeline, type Readable } from 'node:stream';
import type { Log } from '../../actors/ports.ts';
import type { HostPort } from '../config/host-port.ts';
import { systemClock } from '../lib/clock.ts';
import { withTimeout } from '../lib/with-timeout.ts';
import { HttpError } from './http-error.ts';
import { HEADER_BYTES_MAX } from './request-limits.ts';
import { type AdminSources, type HttpResponse, handleAdminRequest } from './routes.ts';
import type { ErrorResponse } from './views.ts';

export type AdminOptions = AdminSources & {
  /** Port 0 selects a free port. */
  readonly listen: HostPort;
  readonly log: Log;
  /** A request that takes longer receives a 503 response. */
  readonly responseTimeoutMs?: number;
};

export interface AdminServer {
  readonly address: HostPort;
  /** Stops listening, gives in-flight requests a short grace period, then closes connections. */
  close(): Promise<void>;
}

/** The admin server could not bind its address. */
export class AdminListenError extends Error {
  override readonly name = 'AdminListenError';
}

const RESPONSE_TIMEOUT_MS = 10_000;
const STREAM_IDLE_TIMEOUT_MS = 30_000;
const STREAM_TIMEOUT_MS = 30 * 60_000;
const HEADERS_TIMEOUT_MS = 5_000;
const KEEP_ALIVE_MS = 5_000;
const CONNECTIONS_MAX = 100;
const CLOSE_GRACE_MS = 1_000;

/**
 * Starts the read-only HTTP server for metrics, health checks, group state, the journal and charts.
 * It accepts only GET requests without a body.
 *
 * @throws {AdminListenError} If the address cannot be bound.
 */
export async function openAdminServer(options: AdminOptions): Promise<AdminServer> {
  const server = createServer(
    {
      maxHeaderSize: HEADER_BYTES_MAX,
      headersTimeout: HEADERS_TIMEOUT_MS,
      requestTimeout: HEADERS_TIMEOUT_MS,
      // Node checks these timeouts every 30 s by default, which would let incomplete requests
      // occupy every connection for that long.
      connectionsCheckingInterval: 1_000,
      keepAliveTimeout: KEEP_ALIVE_MS,
    },
    (request, response) => {
      void handleRequest(request, options).then((result) =>
        write(request, response, result, options.log),
      );
    },
  );
  server.maxConnections = CONNECTIONS_MAX;
  await listen(server, options.listen);
  const { address, port } = server.address() as AddressInfo;
  return { address: { host: address, port }, close: () => close(server) };
}

function listen(server: Server, { host, port }: HostPort): Promise<void> {
  return new Promise((resolve, reject) => {
    server.once('error', (cause: NodeJS.ErrnoException) => {
      const reason = cause.code === 'EADDRINUSE' ? 'the port is in use' : cause.message;
      const message = `Cannot listen on ${host}:${port} for the admin server: ${reason} (--admin-port)`;
      reject(new AdminListenError(message, { cause }));
    });
    server.listen({ host, port }, () => {
      server.removeAllListeners('error');
      resolve();
    });
  });
}

function close(server: Server): Promise<void> {
  return new Promise((resolve) => {
    const graceTimer = setTimeout(() => server.closeAllConnections(), CLOSE_GRACE_MS);
    server.close(() => {
      clearTimeout(graceTimer);
      resolve();
    });
    server.closeIdleConnections();
  });
}

/** Never rejects: every failure becomes an error response. */
async function handleRequest(
  request: IncomingMessage,
  options: AdminOptions,
): Promise<HttpResponse> {
  try {
    validateRequest(request);
    const timeoutMs = options.responseTimeoutMs ?? RESPONSE_TIMEOUT_MS;
    const pending = handleAdminRequest(request.url ?? '/', options);
    const response = await withTimeout(systemClock, timeoutMs, pending);
    if (response !== undefined) return response;
    // A stream that becomes ready after the timeout has no reader to release it.
    pending.then(({ body }) => typeof body === 'string' || body.destroy()).catch(() => undefined);
    return errorResponse(503, `The request timed out after ${timeoutMs} ms`);
  } catch (error) {
    if (error instanceof HttpError) return errorResponse(error.status, error.message);
    options.log.error({ error, url: request.url }, 'Admin request failed');
    return errorResponse(500, 'Internal error; see the coordinator log');
  }
}

function validateRequest({ method, headers }: IncomingMessage): void {
  if (method !== 'GET') throw new HttpError(405, `Method ${method} is not allowed; use GET`);
  if (headers['transfer-encoding'] !== undefined || Number(headers['content-length'] ?? 0) > 0) {
    throw new HttpError(400, 'A GET request must not have a body');
  }
}

function errorResponse(status: number, error: string): HttpResponse {
  const body: ErrorResponse = { error };
  const contentType = 'application/json; charset=utf-8';
  return { status, contentType, body: `${JSON.stringify(body)}\n` };
}

function write(
  request: IncomingMessage,
  response: ServerResponse,
  { status, contentType, body }: HttpResponse,
  log: Log,
): void {
  // A rejected request may have an unread body, so its connection must not be reused.
  const shouldClose = status === 400 || status === 405;
  response.writeHead(status, {
    'content-type': contentType,
    ...(typeof body === 'string' ? { 'content-length': Buffer.byteLength(body) } : {}),
    'cache-control': 'no-store',
    'x-content-type-options': 'nosniff',
    ...(shouldClose ? { connection: 'close' } : {}),
    ...(status === 405 ? { allow: 'GET' } : {}),
  });
  if (typeof body !== 'string') {
    writeStream(response, body, log);
    return;
  }
  response.end(body, () => {
    if (shouldClose) request.destroy();
  });
}

/** A failure or timeout closes the connection, which tells the client that the body is partial. */
function writeStream(response: ServerResponse, body: Readable, log: Log): void {
  response.setTimeout(STREAM_IDLE_TIMEOUT_MS);
  const cancelDeadline = systemClock.after(STREAM_TIMEOUT_MS, () => body.destroy());
  pipeline(body, response, (err) => {
    cancelDeadline();
    if (err && err.code !== 'ERR_STREAM_PREMATURE_CLOSE')
      log.error({ err }, 'Admin response failed');
  });
}
