import { formatHostPort, type HostPort } from '../lib/host-port.ts';
import { UpstreamError } from './upstream-error.ts';

/** A broker as reported in upstream metadata. */
export type UpstreamNode = HostPort & { readonly nodeId: number; readonly rack: string | null };

/** Receives the ids of the brokers in each response. The response waits until it resolves. */
export type OnBrokers = (nodeIds: readonly number[]) => Promise<void>;

/**
 * Tracks the upstream brokers, their controller and their cluster id.
 *
 * One broker's metadata can be stale, so one omission does not show that a broker is gone. A broker
 * has *left* once two other brokers omit it, or the only listed broker does, and until any Metadata
 * response lists it again.
 */
export class ClusterMap {
  private readonly onBrokers: OnBrokers | undefined;
  private nodesById: ReadonlyMap<number, UpstreamNode> = new Map();
  private alive: readonly number[] = [];
  private readonly racks = new Map<number, string | null>();
  /** For each omitted broker, the one broker that has omitted it so far, or `left` once confirmed. */
  private readonly omissions = new Map<number, number | 'left'>();
  private readonly updateListeners: (() => void)[] = [];
  private controller = -1;
  private cluster: string | null = null;

  constructor(onBrokers?: OnBrokers) {
    this.onBrokers = onBrokers;
  }

  /** The broker ids in the latest Metadata response, in ascending order. */
  get aliveIds(): readonly number[] {
    return this.alive;
  }
  /** -1 if unknown. */
  get controllerId(): number {
    return this.controller;
  }
  /** Null if unknown. */
  get clusterId(): string | null {
    return this.cluster;
  }

  /** Calls `listener` whenever a full broker list has been applied. */
  onUpdate(listener: () => void): void {
    this.updateListeners.push(listener);
  }

  node(nodeId: number): UpstreamNode | undefined {
    return this.nodesById.get(nodeId);
  }

  /** Returns the known brokers that have not left, even if the latest response omits them. */
  remainingNodes(): readonly UpstreamNode[] {
    return [...this.nodesById.values()].filter(({ nodeId }) => !this.hasLeft(nodeId));
  }

  /** Whether at least one broker has omitted this broker since a response last listed it. */
  isOmitted(nodeId: number): boolean {
    return this.omissions.has(nodeId);
  }

  hasLeft(nodeId: number): boolean {
    return this.omissions.get(nodeId) === 'left';
  }

  /** Returns the brokers that have reported an omission which no other broker has confirmed yet. */
  unconfirmedSourceIds(): readonly number[] {
    return [...this.omissions.values()].filter((sourceId) => sourceId !== 'left');
  }

  /** Returns a broker's last known rack, even if the broker is offline. */
  rackOf(nodeId: number): string | undefined {
    return this.racks.get(nodeId) ?? undefined;
  }

  /**
   * Applies the full broker list of a Metadata response.
   *
   * @throws UpstreamError if the cluster id has changed. The response must not reach the client.
   */
  async update(metadata: {
    readonly nodes: readonly UpstreamNode[];
    readonly controllerId: number;
    readonly clusterId: string | null;
    /** The `host:port` that responded. Omissions count only if it is a listed broker's address. */
    readonly source?: string;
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
    for (const nodeId of this.alive) this.omissions.delete(nodeId);
    const source = metadata.nodes.find((node) => formatHostPort(node) === metadata.source);
    if (source !== undefined) this.recordOmissions(source.nodeId);
    this.controller = metadata.controllerId;
    this.cluster = metadata.clusterId ?? this.cluster;
    for (const listener of this.updateListeners) listener();
    await this.onBrokers?.(metadata.nodes.map((node) => node.nodeId));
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
    await this.onBrokers?.(nodes.map((node) => node.nodeId));
  }

  private recordOmissions(sourceId: number): void {
    const listed = new Set(this.alive);
    for (const { nodeId } of this.remainingNodes()) {
      if (listed.has(nodeId)) continue;
      const firstSourceId = this.omissions.get(nodeId) ?? sourceId;
      const isConfirmed = firstSourceId !== sourceId || listed.size === 1;
      this.omissions.set(nodeId, isConfirmed ? 'left' : sourceId);
    }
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
}
