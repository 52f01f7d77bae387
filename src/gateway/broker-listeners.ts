import type { Log } from '../../actors/ports.ts';
import { errorMessage } from '../../machines/lib/error-message.ts';
import type { UpstreamConfig } from '../config/config.ts';
import type { HostPort } from '../lib/host-port.ts';
import type { StoredAddress } from '../store/stored-addresses.ts';
import type { GatewayListeners, ListenFailure } from '../upstream/cluster-monitor.ts';
import { UpstreamError } from '../upstream/upstream-error.ts';

/** Persists listener ports across restarts, because clients reconnect to cached addresses. */
export interface AddressBook {
  load(): Promise<readonly StoredAddress[]>;
  /** Adds or replaces a node's entry, and resolves once it is durable. */
  save(address: StoredAddress): Promise<void>;
}

/**
 * Opens the gateway's listener for a broker, or rejects if the port cannot be bound. Port 0 selects
 * an ephemeral port.
 *
 * @returns The address to advertise. If `boundPort` is omitted, it equals the advertised port.
 */
export type OpenListener = (options: {
  readonly nodeId: number;
  /** Defaults to the host of the bootstrap listener. */
  readonly host: string | undefined;
  readonly port: number;
}) => Promise<HostPort & { readonly boundPort?: number }>;

/** Returns the address to advertise for a broker, or undefined for this gateway's own listener. */
export type ChooseAddress = (nodeId: number, aliveIds: readonly number[]) => HostPort | undefined;

export type BrokerListenersDependencies = {
  /** Returns the ids of the live brokers, in ascending order. */
  readonly aliveIds: () => readonly number[];
  readonly upstreamConfig: Pick<UpstreamConfig, 'gatewayAddresses' | 'portBase'>;
  /** The configured bootstrap port. If it is 0, broker listeners also use ephemeral ports. */
  readonly bootstrapPort: number;
  readonly addressBook: AddressBook;
  readonly openListener: OpenListener;
  readonly log: Log;
};

/** Limits the number of ports that upstream metadata can make the gateway open. */
const NODES_MAX = 1_000;
const NEW_PORT_WARNING =
  'Opened a listener for a new upstream broker. Make sure that clients can reach its port through any load balancer, firewall or container port mapping.';

/**
 * The gateway's listener for each upstream broker. A listener is opened before its address is
 * advertised, and stays open even if the broker disappears. A broker whose listener cannot be opened
 * has no gateway address, which affects no other broker.
 *
 * A listener uses the first of these ports that applies:
 * 1. The port configured for the broker in `gateway.addresses`.
 * 2. `portBase + nodeId`, if `portBase` is set.
 * 3. `bootstrapPort + 1 + index`, where new brokers get the next indexes in order of node id.
 *
 * Indexes and ports are persisted in the {@link AddressBook}.
 */
export class BrokerListeners implements GatewayListeners {
  private readonly deps: BrokerListenersDependencies;
  private readonly gatewayAddresses = new Map<number, HostPort>();
  private readonly opening = new Map<number, Promise<void>>();
  private readonly listenErrors = new Map<number, UpstreamError>();
  private readonly stored = new Map<number, StoredAddress>();
  /** Indexes of new brokers, which are stored only once their listener is open. */
  private readonly reservedIndexes = new Map<number, number>();
  private loading: Promise<void> | undefined;
  private chooseAddress: ChooseAddress | undefined;
  /** Whether the gateway has started with a set of ports, in this run or an earlier one. */
  private hasStarted = false;

  constructor(deps: BrokerListenersDependencies) {
    this.deps = deps;
  }

  /** The lowest id of the live brokers that clients are told about. */
  get firstAdvertisedId(): number | undefined {
    return this.deps.aliveIds().find((nodeId) => this.gatewayAddress(nodeId) !== undefined);
  }

  /** Returns the address advertised for a node, or undefined if no instance listens for it. */
  gatewayAddress(nodeId: number): HostPort | undefined {
    return this.chooseAddress?.(nodeId, this.deps.aliveIds()) ?? this.gatewayAddresses.get(nodeId);
  }

  /** Returns why this instance has no listener for a broker, if the latest attempt failed. */
  listenError(nodeId: number): UpstreamError | undefined {
    return this.listenErrors.get(nodeId);
  }

  /** Tries again to open the listeners of live brokers. Requests never cause or await a retry. */
  async retryFailed(): Promise<void> {
    const failed = this.deps.aliveIds().filter((nodeId) => this.listenErrors.has(nodeId));
    await Promise.all(failed.map((nodeId) => this.open(nodeId)));
  }

  /** Lets brokers be advertised at the addresses of other instances. */
  advertiseWith(chooseAddress: ChooseAddress): void {
    this.chooseAddress = chooseAddress;
  }

  /** An instance without a listener for any broker could serve no client, so it must not start. */
  async findStartupFailure(): Promise<ListenFailure | undefined> {
    await this.retryFailed();
    const errors = this.deps.aliveIds().map((nodeId) => this.listenError(nodeId));
    if (!errors.every((error) => error !== undefined)) {
      this.hasStarted = true;
      return undefined;
    }
    const error = errors.find((candidate) => !isPortOutOfRange(candidate)) ?? errors[0];
    return error && { error, isPermanent: isPortOutOfRange(error) };
  }

  /** Reopens the listeners in the address book. The cluster does not have to be reachable. */
  async openStored(): Promise<void> {
    await this.load();
    await this.openAll([...this.stored.keys()]);
  }

  /** Opens the listeners of those brokers that have neither a listener nor a failed attempt. */
  async openAll(nodeIds: readonly number[]): Promise<void> {
    const missing = nodeIds.filter(
      (nodeId) => !this.gatewayAddresses.has(nodeId) && !this.listenErrors.has(nodeId),
    );
    if (missing.length === 0) return;
    await this.load();
    // Port numbers must not depend on the order of brokers in a response. Configured addresses come
    // first, so that an unlisted broker cannot take one of them after a restart.
    const rank = (nodeId: number) => Number(!this.deps.upstreamConfig.gatewayAddresses.has(nodeId));
    for (const nodeId of missing.sort((a, b) => rank(a) - rank(b) || a - b)) {
      await this.open(nodeId);
    }
  }

  /** Never rejects: a failure is kept for {@link listenError}. */
  private async open(nodeId: number): Promise<void> {
    if (this.gatewayAddresses.has(nodeId)) return;
    const opening =
      this.opening.get(nodeId) ??
      this.openAndRegister(nodeId).finally(() => this.opening.delete(nodeId));
    this.opening.set(nodeId, opening);
    await opening;
  }

  private async openAndRegister(nodeId: number): Promise<void> {
    const { upstreamConfig, log } = this.deps;
    const isNewPort =
      this.hasStarted && !this.stored.has(nodeId) && !upstreamConfig.gatewayAddresses.has(nodeId);
    try {
      const { host, port } = await this.listen(nodeId);
      this.gatewayAddresses.set(nodeId, { host, port });
      this.listenErrors.delete(nodeId);
      if (isNewPort) log.warn({ nodeId, host, port }, NEW_PORT_WARNING);
      else log.info({ nodeId, host, port }, 'Opened a listener for an upstream broker');
    } catch (cause) {
      const message = `Cannot open a listener for upstream broker ${nodeId}: ${errorMessage(cause)}`;
      this.listenErrors.set(nodeId, new UpstreamError('rejected', message, { cause }));
    }
  }

  private async listen(nodeId: number): Promise<HostPort> {
    const { upstreamConfig, addressBook, bootstrapPort, openListener, log } = this.deps;
    const { gatewayAddresses: addresses, portBase } = upstreamConfig;
    if (this.gatewayAddresses.size + this.opening.size >= NODES_MAX) {
      throw new Error(`The limit is ${NODES_MAX} listeners, including those of removed brokers.`);
    }
    const configured = addresses.get(nodeId);
    if (configured !== undefined) return openListener({ nodeId, ...configured });
    const stored = this.stored.get(nodeId);
    const index = stored?.index ?? this.reserveIndex(nodeId);
    const isEphemeral = bootstrapPort === 0 && portBase === undefined;
    const fixedPort = portBase === undefined ? bootstrapPort + 1 + index : portBase + nodeId;
    const port = isEphemeral ? (stored?.port ?? 0) : fixedPort;
    const address = await openListener({ nodeId, host: undefined, port }).catch(
      async (error: unknown) => {
        if (!isEphemeral || port === 0) throw error;
        log.warn(
          { nodeId, port, reason: errorMessage(error) },
          'The stored port is unavailable; using another port',
        );
        return openListener({ nodeId, host: undefined, port: 0 });
      },
    );
    const { boundPort = address.port } = address;
    if (stored?.port !== boundPort) {
      const entry = { nodeId, index, port: boundPort };
      this.stored.set(nodeId, entry);
      await addressBook.save(entry).catch((error: unknown) => {
        log.warn(
          { nodeId, port: boundPort, reason: errorMessage(error) },
          "Cannot store a broker's port, which may change at the next restart",
        );
      });
    }
    return address;
  }

  private reserveIndex(nodeId: number): number {
    const { stored, reservedIndexes } = this;
    const used = [...stored.values()].map(({ index }) => index);
    const index =
      reservedIndexes.get(nodeId) ?? Math.max(-1, ...used, ...reservedIndexes.values()) + 1;
    reservedIndexes.set(nodeId, index);
    return index;
  }

  private async load(): Promise<void> {
    this.loading ??= this.deps.addressBook.load().then((entries) => {
      for (const entry of entries) this.stored.set(entry.nodeId, entry);
      this.hasStarted ||= entries.length > 0;
    });
    await this.loading;
  }
}

/** A port that is in use can become free, but only a change of settings corrects an invalid one. */
function isPortOutOfRange({ cause }: UpstreamError): boolean {
  return cause instanceof Error && 'code' in cause && cause.code === 'ERANGE';
}
