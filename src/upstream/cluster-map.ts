import type { Log } from '../../actors/ports.ts';
import { errorMessage } from '../../machines/lib/error-message.ts';
import type { Address } from './connection.ts';
import { UpstreamError } from './upstream-error.ts';

/** A broker as upstream tells of it. */
export type UpstreamNode = Address & { readonly nodeId: number; readonly rack: string | null };

/** What is kept of a gateway address: the place in the row of ports, and the port that was found. */
export type StoredAddress = {
  readonly nodeId: number;
  readonly index: number;
  readonly port: number;
};

/** Where gateway addresses are kept from one start to the next: clients come back to the ones they remember. */
export interface AddressBook {
  load(): Promise<readonly StoredAddress[]>;
  /** Keeps this one beside the others; resolves when it is durable. */
  save(address: StoredAddress): Promise<void>;
}

/**
 * Opens the listener of a virtual broker. `port` 0 = any.
 *
 * @returns the address that clients are told. Rejects when the port cannot be had.
 */
export type OpenListener = (options: {
  readonly nodeId: number;
  /** Undefined: where the bootstrap listener listens. */
  readonly host: string | undefined;
  readonly port: number;
}) => Promise<Address>;

export type ClusterMapDependencies = {
  /** Set by hand, by node id (`gateway.addresses`). */
  readonly addresses: ReadonlyMap<number, Address>;
  /** Of the bootstrap listener as configured; 0 = any, and so are those of the nodes. */
  readonly bootstrapPort: number;
  readonly addressBook: AddressBook;
  readonly openListener: OpenListener;
  readonly log: Log;
};

/** A cluster that claims more brokers than this is not believed: each costs a port. */
const NODES_MAX = 1_000;

/**
 * The brokers upstream and the gateway's address for each: one listener for each node id, opened before its address
 * is told to anyone, and kept while the process lives even if the broker goes.
 *
 * Without an address set by hand the port is the bootstrap port + 1 + the node's place in the row; places are kept
 * in the address book, new ids go to the end. With port 0 the ports found are kept.
 *
 * Source: wire.md 4.1, 4.2, 4.7; records-and-configs 7.2.
 */
export class ClusterMap {
  private readonly deps: ClusterMapDependencies;
  private nodesById: ReadonlyMap<number, UpstreamNode> = new Map();
  private alive: readonly number[] = [];
  private readonly racks = new Map<number, string | null>();
  private readonly gatewayAddresses = new Map<number, Address>();
  private readonly opening = new Map<number, Promise<Address>>();
  private readonly stored = new Map<number, StoredAddress>();
  private loading: Promise<void> | undefined;
  private controller = -1;
  private cluster: string | null = null;

  constructor(deps: ClusterMapDependencies) {
    this.deps = deps;
  }

  /** Brokers that the last whole list named, ascending. */
  get aliveIds(): readonly number[] {
    return this.alive;
  }
  /** -1 = not known. */
  get controllerId(): number {
    return this.controller;
  }
  /** Null = not known. */
  get clusterId(): string | null {
    return this.cluster;
  }

  node(nodeId: number): UpstreamNode | undefined {
    return this.nodesById.get(nodeId);
  }

  /** The rack a broker was last seen in, also of one that is away; undefined where none is known. */
  rackOf(nodeId: number): string | undefined {
    return this.racks.get(nodeId) ?? undefined;
  }

  /** The address clients are told for a node; undefined until {@link update} or {@link addressOf} opened it. */
  gatewayAddress(nodeId: number): Address | undefined {
    return this.gatewayAddresses.get(nodeId);
  }

  /**
   * Takes in a whole list of brokers, as Metadata gives it, and opens what listeners it asks for.
   *
   * @throws UpstreamError when a listener cannot be opened: the list must then not be passed on.
   */
  async update(metadata: {
    readonly nodes: readonly UpstreamNode[];
    readonly controllerId: number;
    readonly clusterId: string | null;
  }): Promise<void> {
    // A broker that has just started may not know the others yet.
    if (metadata.nodes.length === 0) return;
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

  /** Takes in brokers that an answer names in passing, such as a coordinator; otherwise as {@link update}. */
  async addNodes(nodes: readonly (Address & { readonly nodeId: number })[]): Promise<void> {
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

  /** Opens again the listeners of all nodes that are in the address book, before upstream was asked. */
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
    for (const nodeId of nodeIds) if (!this.gatewayAddresses.has(nodeId)) await this.open(nodeId);
  }

  private async open(nodeId: number): Promise<Address> {
    const pending = this.opening.get(nodeId);
    if (pending !== undefined) return pending;
    if (this.gatewayAddresses.size + this.opening.size >= NODES_MAX) {
      throw new UpstreamError('refused', `Cannot open one more address: ${NODES_MAX} are open`);
    }
    const opening = this.openAndRegister(nodeId).finally(() => this.opening.delete(nodeId));
    this.opening.set(nodeId, opening);
    return opening;
  }

  private async openAndRegister(nodeId: number): Promise<Address> {
    await this.load();
    const address = await this.listen(nodeId).catch((error: unknown) => {
      const message = `Cannot open an address for upstream broker ${nodeId}: ${errorMessage(error)}`;
      this.deps.log.error({ nodeId }, message);
      throw new UpstreamError('refused', message, { cause: error });
    });
    this.gatewayAddresses.set(nodeId, address);
    this.deps.log.info({ nodeId, ...address }, 'Address opened for an upstream broker');
    return address;
  }

  private async listen(nodeId: number): Promise<Address> {
    const { addresses, bootstrapPort, openListener, log } = this.deps;
    const configured = addresses.get(nodeId);
    if (configured !== undefined) return openListener({ nodeId, ...configured });
    const stored = this.stored.get(nodeId);
    const index = stored?.index ?? this.nextIndex();
    const port = bootstrapPort === 0 ? (stored?.port ?? 0) : bootstrapPort + 1 + index;
    // The place is taken before the port is open, so that two new nodes do not get the same one.
    this.stored.set(nodeId, { nodeId, index, port });
    const address = await openListener({ nodeId, host: undefined, port }).catch(
      async (error: unknown) => {
        if (bootstrapPort !== 0 || port === 0) throw error;
        log.warn(
          { nodeId, port, reason: errorMessage(error) },
          'Kept port is taken, another is used',
        );
        return openListener({ nodeId, host: undefined, port: 0 });
      },
    );
    if (stored === undefined || stored.port !== address.port) {
      const entry = { nodeId, index, port: address.port };
      this.stored.set(nodeId, entry);
      await this.deps.addressBook.save(entry);
    }
    return address;
  }

  private nextIndex(): number {
    return Math.max(-1, ...[...this.stored.values()].map((stored) => stored.index)) + 1;
  }

  private async load(): Promise<void> {
    this.loading ??= this.deps.addressBook.load().then((entries) => {
      for (const entry of entries) this.stored.set(entry.nodeId, entry);
    });
    await this.loading;
  }
}
