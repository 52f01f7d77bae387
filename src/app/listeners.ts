import type { Log } from '../../actors/ports.ts';
import type { Config } from '../config/config.ts';
import { formatHostPort, type HostPort } from '../config/host-port.ts';
import { systemClock } from '../lib/clock.ts';
import type { Metrics } from '../observe/metrics.ts';
import type { Dispatch, ListenerInfo } from '../server/dispatch.ts';
import { ListenError, type Listener, openListener } from '../server/listener.ts';

/** The server stops reading from a client that has this many response bytes pending. */
const UNSENT_BYTES_MAX = 8 * 1024 * 1024;
const FRAME_COMPLETION_MS = 30_000;

/** The Kafka listeners: one for bootstrapping and, in gateway mode, one per upstream broker. */
export class Listeners {
  readonly #dependencies: { config: Config; dispatch: () => Dispatch; metrics: Metrics; log: Log };
  readonly #listeners: Listener[] = [];
  #isStopped = false;

  constructor(dependencies: {
    config: Config;
    dispatch: () => Dispatch;
    metrics: Metrics;
    log: Log;
  }) {
    this.#dependencies = dependencies;
  }

  /** Rejects with `ListenError` if the address cannot be bound or shutdown has begun. */
  async open(listen: HostPort, nodeId: ListenerInfo['nodeId']): Promise<Listener> {
    this.#throwIfStopped(listen);
    const { config, dispatch, metrics, log } = this.#dependencies;
    const { advertised, server } = config;
    const isFirst = this.#listeners.length === 0;
    const listener = await openListener({
      host: listen.host,
      port: listen.port,
      setBy: isFirst ? '--port' : 'gateway.addresses',
      info: (bound) => ({
        nodeId,
        host: advertised.host ?? bound.host,
        port: (isFirst ? advertised.port : undefined) ?? bound.port,
      }),
      dispatch: { handle: (frame, connection) => dispatch().handle(frame, connection) },
      limits: {
        connectionsMax: server.connectionsMax,
        requestsInFlightMax: server.requestsInFlightMax,
        requestBytesMax: server.requestBytesMax,
        unsentBytesMax: UNSENT_BYTES_MAX,
        idleMs: server.connectionIdleMs,
        frameCompletionMs: FRAME_COMPLETION_MS,
      },
      clock: systemClock,
      log,
      metrics: metrics.server,
    });
    if (this.#isStopped) await listener.stop(0);
    this.#throwIfStopped(listen);
    this.#listeners.push(listener);
    return listener;
  }

  /** The gateway can discover a new upstream broker at any time, even during shutdown. */
  #throwIfStopped(listen: HostPort): void {
    if (!this.#isStopped) return;
    const text = `Cannot listen on ${formatHostPort(listen)}: the server is shutting down`;
    throw new ListenError('ECANCELED', text, { cause: undefined });
  }

  /** Returns all advertised addresses, starting with the bootstrap address. */
  addresses(): readonly HostPort[] {
    return this.#listeners.map(({ info: { host, port } }) => ({ host, port }));
  }

  /** Returns the address for each upstream broker discovered so far, by node id. */
  nodeAddresses(): ReadonlyMap<number, HostPort> {
    const addresses = new Map<number, HostPort>();
    for (const { info } of this.#listeners.slice(1)) {
      if (info.nodeId !== 'bootstrap')
        addresses.set(info.nodeId, { host: info.host, port: info.port });
    }
    return addresses;
  }

  /** Stops all listeners and prevents new ones from opening. */
  async stop(graceMs: number): Promise<void> {
    this.#isStopped = true;
    await Promise.all(this.#listeners.map((listener) => listener.stop(graceMs)));
  }
}
