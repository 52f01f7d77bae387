import type { Log } from '../../actors/ports.ts';
import { errorMessage } from '../../machines/lib/error-message.ts';
import type { HostPort } from '../lib/host-port.ts';
import { UpstreamError } from './upstream-error.ts';

/** A broker as reported in upstream metadata. */
export type UpstreamNode = HostPort & { readonly nodeId: number; readonly rack: string | null };

/** The stored form of a broker listener: its position in the port sequence and its bound port. */
export type StoredAddress = {
  readonly nodeId: number;
  readonly index: number;
  readonly port: number;
};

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

export type ClusterMapDependencies = {
  /** `gateway.addresses`, by node id. */
  readonly addresses: ReadonlyMap<number, HostPort>;
  /** The configured bootstrap port. If it is 0, broker listeners also use ephemeral ports. */
  readonly bootstrapPort: number;
  /** `gateway.port.base`. */
  readonly portBase?: number | undefined;
  readonly addressBook: AddressBook;
  readonly openListener: OpenListener;
  readonly log: Log;
};

/** Limits the number of ports that upstream metadata can make the gateway open. */
const NODES_MAX = 1_000;

/**
 * Tracks the upstream brokers and the gateway's listener for each. A listener is opened before its
 * address is advertised, and stays open even if the broker disappears. A broker whose listener
 * cannot be opened has no gateway address, which affects no other broker.
 *
 * A listener uses the first of these ports that applies:
 * 1. The port configured for the broker in `gateway.addresses`.
 * 2. `portBase + nodeId`, if `portBase` is set.
 * 3. `bootstrapPort + 1 + index`, where new brokers get the next indexes in order of node id.
 *
 * Indexes and ports are persisted in the {@link AddressBook}.
 */
export class ClusterMap {
  private readonly deps: ClusterMapDependencies;
  private nodesById: ReadonlyMap<number, UpstreamNode> = new Map();
  private alive: readonly number[] = [];
  private readonly racks = new Map<number, string | null>();
  private readonly gatewayAddresses = new Map<number, HostPort>();
  private readonly opening = new Map<number, Promise<void>>();
  private readonly listenErrors = new Map<number, UpstreamError>();
  private readonly stored = new Map<number, StoredAddress>();
  /** Indexes of new brokers, which are stored only once their listener is open. */
  private readonly reservedIndexes = new Map<number, number>();
  private loading: Promise<void> | undefined;
  private chooseAddress: ChooseAddress | undefined;
  private controller = -1;
  private cluster: string | null = null;

  constructor(deps: ClusterMapDependencies) {
    this.deps = deps;
  }

  /** The broker ids in the latest Metadata response, in ascending order. */
  get aliveIds(): readonly number[] {
    return this.alive;
  }
  /** The lowest id of the live brokers that clients are told about. */
  get firstAdvertisedId(): number | undefined {
    return this.alive.find((nodeId) => this.gatewayAddress(nodeId) !== undefined);
  }
  /** -1 if unknown. */
  get controllerId(): number {
    return this.controller;
  }
  /** Null if unknown. */
  get clusterId(): string | null {
    return this.cluster;
  }

  node(nodeId: number): UpstreamNode | undefined {
    return this.nodesById.get(nodeId);
  }

  /** Returns a broker's last known rack, even if the broker is offline. */
  rackOf(nodeId: number): string | undefined {
    return this.racks.get(nodeId) ?? undefined;
  }

  /** Returns the address advertised for a node, or undefined if no instance listens for it. */
  gatewayAddress(nodeId: number): HostPort | undefined {
    return this.chooseAddress?.(nodeId, this.alive) ?? this.gatewayAddresses.get(nodeId);
  }

  /** Returns why this instance has no listener for a broker, if the latest attempt failed. */
  listenError(nodeId: number): UpstreamError | undefined {
    return this.listenErrors.get(nodeId);
  }

  /** Tries again to open the listeners of live brokers. Requests never cause or await a retry. */
  async retryListeners(): Promise<void> {
    const failed = this.alive.filter((nodeId) => this.listenErrors.has(nodeId));
    await Promise.all(failed.map((nodeId) => this.open(nodeId)));
  }

  /** Lets brokers be advertised at the addresses of other instances. */
  advertiseWith(chooseAddress: ChooseAddress): void {
    this.chooseAddress = chooseAddress;
  }

  /**
   * Applies the full broker list of a Metadata response and opens any missing listeners.
   *
   * @throws UpstreamError if the cluster id has changed. The response must not reach the client.
   */
  async update(metadata: {
    readonly nodes: readonly UpstreamNode[];
    readonly controllerId: number;
    readonly clusterId: string | null;
  }): Promise<void> {
    // A broker that has just started may not know the others yet.
    if (metadata.nodes.length === 0) return;
    if (this.cluster !== null && (metadata.clusterId ?? this.cluster) !== this.cluster) {
      const message = `A broker reported cluster id ${metadata.clusterId}, expected ${this.cluster}`;
      throw new UpstreamError('rejected', message);
    }
    if (metadata.nodes.some((node) => this.isNewOrChanged(node))) {
      this.nodesById = new Map([
        ...this.nodesById,
        ...metadata.nodes.map((node) => [node.nodeId, node] as const),
      ]);
      for (const { nodeId, rack } of metadata.nodes) this.racks.set(nodeId, rack);
    }
    this.alive = metadata.nodes.map((node) => node.nodeId).sort((a, b) => a - b);
    this.controller = metadata.controllerId;
    this.cluster = metadata.clusterId ?? this.cluster;
    await this.openAll(metadata.nodes.map((node) => node.nodeId));
  }

  /** Like {@link update}, but for a partial list. Known brokers are left unchanged. */
  async addNodes(nodes: readonly (HostPort & { readonly nodeId: number })[]): Promise<void> {
    const unknown = nodes.filter((node) => !this.nodesById.has(node.nodeId));
    if (unknown.length > 0) {
      this.nodesById = new Map([
        ...this.nodesById,
        ...unknown.map(
          ({ nodeId, host, port }) => [nodeId, { nodeId, host, port, rack: null }] as const,
        ),
      ]);
    }
    await this.openAll(nodes.map((node) => node.nodeId));
  }

  /** Reopens the listeners in the address book. The cluster does not have to be reachable. */
  async openStoredListeners(): Promise<void> {
    await this.load();
    await this.openAll([...this.stored.keys()]);
  }

  private isNewOrChanged(node: UpstreamNode): boolean {
    const known = this.nodesById.get(node.nodeId);
    return (
      known === undefined ||
      known.host !== node.host ||
      known.port !== node.port ||
      known.rack !== node.rack
    );
  }

  private async openAll(nodeIds: readonly number[]): Promise<void> {
    const missing = nodeIds.filter(
      (nodeId) => !this.gatewayAddresses.has(nodeId) && !this.listenErrors.has(nodeId),
    );
    if (missing.length === 0) return;
    await this.load();
    // Port numbers must not depend on the order of brokers in a response. Configured addresses come
    // first, so that an unlisted broker cannot take one of them after a restart.
    const rank = (nodeId: number) => Number(!this.deps.addresses.has(nodeId));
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
    try {
      const { host, port } = await this.listen(nodeId);
      this.gatewayAddresses.set(nodeId, { host, port });
      this.listenErrors.delete(nodeId);
      this.deps.log.info({ nodeId, host, port }, 'Opened a listener for an upstream broker');
    } catch (cause) {
      const message = `Cannot open a listener for upstream broker ${nodeId}: ${errorMessage(cause)}`;
      this.listenErrors.set(nodeId, new UpstreamError('rejected', message, { cause }));
    }
  }

  private async listen(nodeId: number): Promise<HostPort> {
    const { addresses, addressBook, bootstrapPort, portBase, openListener, log } = this.deps;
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
    });
    await this.loading;
  }
}
