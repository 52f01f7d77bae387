import type { Log } from '../../actors/ports.ts';
import type { Config } from '../config/config.ts';
import { systemClock } from '../lib/clock.ts';
import { formatHostPort, type HostPort } from '../lib/host-port.ts';
import type { Metrics } from '../observe/metrics.ts';
import { Capacity } from '../server/capacity.ts';
import type { Dispatch, ListenerInfo } from '../server/dispatch.ts';
import { ListenError, type Listener, openListener } from '../server/listener.ts';
import type { ListenerSecurity } from './listener-security.ts';

/** The server stops reading from a client that has this many response bytes pending. */
const UNSENT_BYTES_MAX = 8 * 1024 * 1024;
/** How long a client may take to send the rest of a request that it has started. */
const FRAME_COMPLETION_MS = 30_000;
const PORT_MAX = 65_535;
const WILDCARD_HOSTS: readonly string[] = ['0.0.0.0', '::'];
const USE_ANOTHER_ADDRESS = 'Give the broker a free address in gateway.addresses.';

type Dependencies = {
  readonly config: Config;
  readonly dispatch: () => Dispatch;
  readonly security?: ListenerSecurity;
  readonly metrics: Metrics;
  readonly log: Log;
};

/** The Kafka listeners: one for bootstrapping and, in gateway mode, one per upstream broker. */
export class Listeners {
  readonly #dependencies: Dependencies;
  readonly #listeners: Listener[] = [];
  readonly #capacity: Capacity;
  #isStopped = false;

  constructor(dependencies: Dependencies) {
    this.#dependencies = dependencies;
    const { config, log } = dependencies;
    this.#capacity = new Capacity(systemClock, log, config.limits.bufferBytesMax);
  }

  /** Rejects with `ListenError` if the address cannot be bound or shutdown has begun. */
  async open(listen: HostPort, nodeId: ListenerInfo['nodeId']): Promise<Listener> {
    this.#throwIfStopped(listen);
    const { config, dispatch, security, metrics, log } = this.#dependencies;
    const { server } = config;
    const brokerId = config.upstream === undefined || nodeId === 'bootstrap' ? undefined : nodeId;
    if (brokerId !== undefined) checkBrokerAddress(config, listen, brokerId);
    const listener = await openListener({
      host: listen.host,
      port: listen.port,
      ...(brokerId === undefined && { setBy: '--port' }),
      info: (bound) => ({ nodeId, ...advertisedAddress(config, bound, brokerId) }),
      dispatch: { handle: (frame, connection) => dispatch().handle(frame, connection) },
      limits: {
        connectionsMax: server.connectionsMax,
        requestsInFlightMax: server.requestsInFlightMax,
        requestBytesMax: server.requestBytesMax,
        unsentBytesMax: UNSENT_BYTES_MAX,
        idleMs: server.connectionIdleMs,
        frameCompletionMs: FRAME_COMPLETION_MS,
      },
      tls: security?.tlsAcceptor,
      gate: security?.gate,
      recorder: security?.recorder,
      capacity: this.#capacity,
      clock: systemClock,
      log,
      metrics: metrics.server,
    }).catch((error: unknown) => {
      if (brokerId === undefined || !(error instanceof ListenError)) throw error;
      throw new ListenError(error.code, `${error.message}. ${USE_ANOTHER_ADDRESS}`, {
        cause: error,
      });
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

/**
 * Returns the address that clients are told to use for a listener.
 *
 * @param brokerId The upstream broker that the listener represents, if any.
 */
function advertisedAddress(
  { listen, advertised, upstream }: Config,
  bound: HostPort,
  brokerId: number | undefined,
): HostPort {
  const host = advertised.host ?? bound.host;
  if (brokerId === undefined) return { host, port: advertised.port ?? bound.port };
  const configured = upstream?.advertisedAddresses.get(brokerId);
  if (configured !== undefined) return configured;
  // If `advertised.port` differs from `port`, as behind a container's port mapping, shift the
  // broker ports by the same amount. Ephemeral and individually configured ports are not shifted.
  const isInRange = listen.port !== 0 && !upstream?.gatewayAddresses.has(brokerId);
  const shift = isInRange && advertised.port !== undefined ? advertised.port - listen.port : 0;
  return { host, port: bound.port + shift };
}

function checkBrokerAddress(config: Config, listen: HostPort, brokerId: number): void {
  if (config.upstream?.portBase !== undefined) checkNodeId(config, brokerId);
  if (listen.port === 0) return;
  checkPort(
    listen.port,
    'listen on',
    'gateway.first.node.id, gateway.port.base or gateway.addresses',
  );
  const { port } = advertisedAddress(config, listen, brokerId);
  checkPort(port, 'advertise', 'advertised.port or gateway.advertised.addresses');
  checkNotReserved(config, listen);
}

/**
 * During startup, a broker can be discovered before Headgate has bound its other ports. If the
 * broker took one of them, the instance could not start.
 */
function checkNotReserved({ admin, metrics, values }: Config, listen: HostPort): void {
  const peer = { host: values['ha.peer.host'] ?? values.host, port: values['ha.peer.port'] };
  const reserved = {
    'admin.port': admin,
    'metrics.port': metrics.listen,
    'ha.peer.port': values.store === 'kafka' ? peer : undefined,
  };
  for (const [setting, address] of Object.entries(reserved)) {
    if (address?.port !== listen.port || !overlap(address.host, listen.host)) continue;
    const text = `Cannot listen on ${formatHostPort(listen)}: ${setting} has the same port. ${USE_ANOTHER_ADDRESS}`;
    throw new ListenError('EADDRINUSE', text, { cause: undefined });
  }
}

function overlap(...hosts: readonly [string, string]): boolean {
  const [a, b] = hosts.map((host) => (host === 'localhost' ? '127.0.0.1' : host));
  return a === b || hosts.some((host) => WILDCARD_HOSTS.includes(host));
}

/** A broker below `gateway.first.node.id` would get the bootstrap port or one before it. */
function checkNodeId({ values }: Config, nodeId: number): void {
  const first = values['gateway.first.node.id'] ?? 0;
  const hasOwnPort =
    values['gateway.port.base'] !== undefined || values['gateway.addresses']?.has(nodeId);
  if (nodeId >= first || hasOwnPort) return;
  const text = `Node id ${nodeId} is below gateway.first.node.id (${first}). Lower that setting, or list the broker in gateway.addresses.`;
  throw new ListenError('ERANGE', text, { cause: undefined });
}

function checkPort(port: number, action: string, settings: string): void {
  if (port >= 1 && port <= PORT_MAX) return;
  const text = `Cannot ${action} port ${port}: expected 1 to ${PORT_MAX}. Change ${settings}.`;
  throw new ListenError('ERANGE', text, { cause: undefined });
}
