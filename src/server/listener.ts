import type { AddressInfo, Server, Socket } from 'node:net';
import { createServer } from 'node:net';
import type { Clock, Log } from '../../actors/ports.ts';
import type { HostPort } from '../lib/host-port.ts';
import type { SecurityRecorder } from '../security/security-recorder.ts';
import type { Session } from '../security/session.ts';
import { Capacity } from './capacity.ts';
import type { ConnectionLimits } from './connection.ts';
import { Connection } from './connection.ts';
import type { Dispatch, ListenerInfo } from './dispatch.ts';
import type { ServerMetrics } from './ports.ts';
import type { AuthenticationGate } from './security/listener/authentication-gate.ts';
import type { TlsAcceptor } from './security/listener/tls-acceptor.ts';

export type ListenerLimits = ConnectionLimits & {
  /**
   * Connections beyond this limit are closed immediately. The limit applies to the total of all
   * listeners that share a {@link Capacity}.
   */
  readonly connectionsMax: number;
};

export type ListenerOptions = {
  readonly host: string;
  /** 0 selects a free port. */
  readonly port: number;
  /** The flag or setting that configures the address, for error messages. */
  readonly setBy?: string;
  /** Returns the advertised address, given the bound one. */
  readonly info: (bound: HostPort) => ListenerInfo;
  readonly dispatch: Dispatch;
  readonly limits: ListenerLimits;
  /** The capacity to share with other listeners. By default, the listener has its own. */
  readonly capacity?: Capacity;
  readonly tls?: TlsAcceptor | undefined;
  /** The gate that guards the handlers of `dispatch`, if clients must use SASL. */
  readonly gate?: AuthenticationGate | undefined;
  readonly recorder?: SecurityRecorder | undefined;
  readonly clock: Clock;
  readonly log: Log;
  readonly metrics?: ServerMetrics;
};

export interface Listener {
  /** The bound address. */
  readonly host: string;
  readonly port: number;
  readonly info: ListenerInfo;
  /** The number of open connections. */
  readonly connections: number;
  /**
   * Stops accepting connections and closes each one after its pending responses. Connections still
   * open after `graceMs` are destroyed. May be called again with a shorter grace period.
   */
  stop(graceMs: number): Promise<void>;
}

/** A failure to bind a listener. The message is one line, suitable for showing to the operator. */
export class ListenError extends Error {
  override readonly name = 'ListenError';
  /** The Node.js error code, such as EADDRINUSE. */
  readonly code: string;
  constructor(code: string, message: string, options: { cause: unknown }) {
    super(message, options);
    this.code = code;
  }
}

const BACKLOG = 4096;
/** The idle time after which TCP probes for a client that vanished without closing its socket. */
const KEEP_ALIVE_DELAY_MS = 15_000;
/** Timeouts are checked at a quarter of the shortest timeout, clamped to this range. */
const SWEEP_MIN_MS = 5;
const SWEEP_MAX_MS = 5_000;

/** Opens a TCP listener for Kafka clients. Rejects with {@link ListenError} if binding fails. */
export async function openListener(options: ListenerOptions): Promise<Listener> {
  const server = createServer({
    noDelay: true,
    allowHalfOpen: true,
    keepAlive: true,
    keepAliveInitialDelay: KEEP_ALIVE_DELAY_MS,
  });
  const bound = await listen(server, options);
  return new OpenListener(server, bound, options);
}

type BindOptions = Pick<ListenerOptions, 'host' | 'port' | 'setBy'>;

/** Binds a server. Rejects with {@link ListenError}. */
export function listen(server: Server, options: BindOptions): Promise<AddressInfo> {
  const { host, port } = options;
  return new Promise((resolve, reject) => {
    server.once('error', (error: NodeJS.ErrnoException) => reject(listenError(error, options)));
    server.listen({ host, port, backlog: BACKLOG }, () => {
      server.removeAllListeners('error');
      resolve(server.address() as AddressInfo);
    });
  });
}

function listenError(
  error: NodeJS.ErrnoException,
  { host, port, setBy }: BindOptions,
): ListenError {
  const code = error.code ?? 'UNKNOWN';
  const reasons: Record<string, string> = {
    EADDRINUSE: 'the port is in use',
    EACCES: 'permission denied',
    EADDRNOTAVAIL: 'the address does not belong to this machine',
    ENOTFOUND: 'the host name cannot be resolved',
  };
  const reason = reasons[code] ?? error.message;
  const hint = setBy === undefined ? '' : ` (${setBy})`;
  const text = `Cannot listen on ${host}:${port}: ${reason}${hint}`;
  return new ListenError(code, text, { cause: error });
}

class OpenListener implements Listener {
  readonly host: string;
  readonly port: number;
  readonly info: ListenerInfo;
  private readonly server: Server;
  private readonly options: ListenerOptions;
  private readonly openConnections = new Set<Connection>();
  private readonly handshakingSockets = new Set<Socket>();
  private readonly capacity: Capacity;
  private readonly sweepMs: number;
  private cancelSweep: () => void;
  private refusedCount = 0;
  private stopListeners: (() => void)[] = [];
  private isStopping = false;
  private isServerClosed = false;

  constructor(server: Server, bound: AddressInfo, options: ListenerOptions) {
    this.server = server;
    this.options = options;
    this.capacity = options.capacity ?? new Capacity(options.clock, options.log);
    this.host = bound.address;
    this.port = bound.port;
    this.info = options.info({ host: options.host, port: bound.port });
    const { idleMs, frameCompletionMs } = options.limits;
    const quarter = Math.min(idleMs, frameCompletionMs) / 4;
    this.sweepMs = Math.max(SWEEP_MIN_MS, Math.min(SWEEP_MAX_MS, quarter));
    this.cancelSweep = this.scheduleSweep();
    server.on('connection', (socket) => this.accept(socket));
    server.on('error', (error) =>
      options.log.warn({ err: error, port: this.port }, 'Accept failed'),
    );
  }

  get connections(): number {
    return this.openConnections.size;
  }

  stop(graceMs: number): Promise<void> {
    const cancel = this.options.clock.after(graceMs, () => {
      for (const connection of this.openConnections) connection.destroy();
    });
    const done = new Promise<void>((resolve) => {
      this.stopListeners.push(() => {
        cancel();
        resolve();
      });
    });
    if (!this.isStopping) {
      this.isStopping = true;
      this.server.close(() => {
        this.isServerClosed = true;
        this.maybeStopped();
      });
    }
    for (const socket of this.handshakingSockets) socket.destroy();
    for (const connection of this.openConnections) connection.finish();
    this.maybeStopped();
    return done;
  }

  private accept(socket: Socket): void {
    const { limits, tls, metrics } = this.options;
    const { capacity } = this;
    if (capacity.openConnections >= limits.connectionsMax) {
      this.refuse(socket);
      return;
    }
    capacity.openConnections += 1;
    metrics?.connectionOpened();
    socket.once('close', () => {
      this.handshakingSockets.delete(socket);
      capacity.openConnections -= 1;
      metrics?.connectionClosed();
    });
    if (tls === undefined) {
      this.serve(socket);
      return;
    }
    this.handshakingSockets.add(socket);
    tls.accept(socket, (secureSocket, session) => {
      this.handshakingSockets.delete(socket);
      this.serve(secureSocket, session);
    });
  }

  private serve(socket: Socket, session?: Session): void {
    const { dispatch, limits, gate, recorder, clock, log, metrics } = this.options;
    const connection = new Connection({
      capacity: this.capacity,
      socket,
      session,
      requiresSasl: gate !== undefined,
      recorder,
      listener: this.info,
      dispatch,
      limits,
      clock,
      log,
      metrics,
    });
    this.openConnections.add(connection);
    gate?.register(connection);
    connection.onClose(() => {
      this.openConnections.delete(connection);
      this.maybeStopped();
    });
    if (this.isStopping) connection.finish();
  }

  /** Logs only the first refusal of each sweep interval. The sweep logs a count of the rest. */
  private refuse(socket: Socket): void {
    socket.destroy();
    this.options.metrics?.connectionRefused();
    if (this.refusedCount === 0) this.logRefused(1);
    this.refusedCount += 1;
  }

  private logRefused(count: number): void {
    const { connectionsMax } = this.options.limits;
    this.options.log.warn({ port: this.port, connectionsMax, count }, 'Connections refused');
  }

  private scheduleSweep(): () => void {
    return this.options.clock.after(this.sweepMs, () => {
      this.sweep();
      this.cancelSweep = this.scheduleSweep();
    });
  }

  private sweep(): void {
    const nowMs = this.options.clock.monotonicMs();
    for (const connection of this.openConnections) connection.checkTimeouts(nowMs);
    if (this.refusedCount > 1) this.logRefused(this.refusedCount - 1);
    this.refusedCount = 0;
  }

  private maybeStopped(): void {
    if (!this.isServerClosed || this.openConnections.size > 0) return;
    this.cancelSweep();
    const waiters = this.stopListeners;
    this.stopListeners = [];
    for (const done of waiters) done();
  }
}
