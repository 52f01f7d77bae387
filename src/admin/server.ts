import { createServer, type Server, type ServerOptions } from 'node:http';
import { createServer as createHttpsServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { clientHost } from '../lib/client-host.ts';
import type { HostPort } from '../lib/host-port.ts';
import type { SecurityRecorder } from '../security/security-recorder.ts';
import type { TlsContext } from '../server/security/listener/tls-context.ts';
import { describeTlsFailure } from '../server/security/listener/tls-failure.ts';
import type { AdminDependencies } from './dependencies.ts';
import type { AdminRelay } from './relay/admin-relay.ts';
import { HEADER_BYTES_MAX } from './request-limits.ts';
import type { Route } from './route.ts';
import type { PortKind } from './routes.ts';
import type { AdminTokens } from './token-check.ts';

export type AdminOptions = AdminDependencies & {
  /** Port 0 selects a free port. */
  readonly listen: HostPort;
  /** If set, every route that is not public requires one of these bearer tokens. */
  readonly tokens?: AdminTokens | undefined;
  /** If set, the port serves HTTPS. */
  readonly tls?: TlsContext | undefined;
  readonly recorder?: SecurityRecorder;
  /** The default is `admin`. */
  readonly portKind?: PortKind;
  /** The routes under `/api/`. Unlike the others, they hold state, which the caller owns. */
  readonly apiRoutes?: readonly Route[];
  /** Undefined with a local store. */
  readonly relay?: Pick<AdminRelay, 'handle'> | undefined;
  /** Extra names to accept in the Host header. If there are none, only loopback ports check it. */
  readonly allowedHosts?: readonly string[];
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

const HEADERS_TIMEOUT_MS = 5_000;
const KEEP_ALIVE_MS = 5_000;
const CONNECTIONS_MAX = 100;
const CLOSE_GRACE_MS = 1_000;

/**
 * Starts the HTTP server for metrics, health checks, group state, the journal and charts.
 *
 * @throws {AdminListenError} If the address cannot be bound.
 */
export async function openAdminServer(options: AdminOptions): Promise<AdminServer> {
  const server = createWebServer(options, {
    maxHeaderSize: HEADER_BYTES_MAX,
    headersTimeout: HEADERS_TIMEOUT_MS,
    requestTimeout: HEADERS_TIMEOUT_MS,
    // Node checks these timeouts every 30 s by default, which would let incomplete requests
    // occupy every connection for that long.
    connectionsCheckingInterval: 1_000,
    keepAliveTimeout: KEEP_ALIVE_MS,
  });
  server.maxConnections = CONNECTIONS_MAX;
  // Fastify is slow to load, so only a process that opens an HTTP port imports it.
  const { attachApp } = await import('./http-app.ts');
  await attachApp(server, options);
  await listen(server, options.listen, options.portKind ?? 'admin');
  const { address, port } = server.address() as AddressInfo;
  return { address: { host: address, port }, close: () => close(server) };
}

function createWebServer({ tls, recorder }: AdminOptions, limits: ServerOptions): Server {
  if (tls === undefined) return createServer(limits);
  const server = createHttpsServer({
    ...limits,
    ...tls.current.options,
    handshakeTimeout: HEADERS_TIMEOUT_MS,
  });
  tls.onChange(({ options }) => server.setSecureContext(options));
  // This listener must run first, because the server's own one closes the socket.
  server.prependListener('tlsClientError', (error, socket) => {
    const detail = describeTlsFailure(error, socket);
    if (detail === undefined) return;
    const client = clientHost(socket.remoteAddress);
    recorder?.authenticationFailed({ port: 'admin', reason: 'tls', client, detail });
  });
  return server;
}

function listen(server: Server, { host, port }: HostPort, portKind: PortKind): Promise<void> {
  return new Promise((resolve, reject) => {
    server.once('error', (cause: NodeJS.ErrnoException) => {
      const reason = cause.code === 'EADDRINUSE' ? 'the port is in use' : cause.message;
      const setting = portKind === 'admin' ? '--admin-port' : 'metrics.port';
      const message = `Cannot listen on ${host}:${port} for the ${portKind} server: ${reason} (${setting})`;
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
