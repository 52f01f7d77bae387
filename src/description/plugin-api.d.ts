/** The types of `headgate/description`. See docs/reference/topology-descriptions.md. */

/** The processor graph of a Kafka Streams application (KIP-1331), in the client's order. */
export type TopologyDescription = {
  readonly subtopologies: readonly SubtopologyDescription[];
  readonly globalStores: readonly GlobalStoreDescription[];
};

export type SubtopologyDescription = {
  readonly id: string;
  readonly nodes: readonly TopologyNode[];
};

export type GlobalStoreDescription = {
  readonly source: SourceNode;
  readonly processor: ProcessorNode;
};

/** Names come from the client. They may repeat, and a successor may name a missing node. */
export type TopologyNode = SourceNode | ProcessorNode | SinkNode;

export type SourceNode = {
  readonly type: 'source';
  readonly name: string;
  readonly topics: readonly string[];
  readonly successors: readonly string[];
};

export type ProcessorNode = {
  readonly type: 'processor';
  readonly name: string;
  readonly stores: readonly string[];
  readonly successors: readonly string[];
};

export type SinkNode = {
  readonly type: 'sink';
  readonly name: string;
  /** Null if the topic is chosen for each record. */
  readonly topic: string | null;
  readonly successors: readonly string[];
};

/** One entry in a group's history. Several versions can have the same topology epoch. */
export type TopologyVersion = {
  /** Starts at 1 and increases with each different description. */
  readonly version: number;
  readonly topologyEpoch: number;
  /** Null if the store does not record the time. */
  readonly storedAtMs: number | null;
  readonly description: TopologyDescription;
};

/** The default export of a plugin module. Its methods must not block the event loop. */
export interface TopologyDescriptionPlugin {
  /** Receives the coordinator's settings once, at startup. */
  configure?(settings: Readonly<Record<string, string | null>>): void | Promise<void>;
  /**
   * Stores a description. It replaces one with the same epoch, but never one with a higher epoch.
   * A failure is retried, unless the error has the property `permanent: true`.
   */
  setTopology(
    groupId: string,
    topologyEpoch: number,
    description: TopologyDescription,
  ): Promise<void>;
  /** Resolves to null if nothing is stored for this epoch. */
  getTopology(groupId: string, topologyEpoch: number): Promise<TopologyDescription | null>;
  /** Deletes all of the group's descriptions. It must succeed if there are none. */
  deleteTopology(groupId: string): Promise<void>;
  close?(): void | Promise<void>;
}
