/** Types for a topology, both as clients send it and after its partition counts are resolved. */

/**
 * An internal topic. If `partitions` is 0, the coordinator derives the count. If
 * `replicationFactor` is 0, the broker's default applies.
 */
export type TopicInfo = {
  readonly name: string;
  readonly partitions: number;
  readonly replicationFactor: number;
  readonly topicConfigs: readonly KeyValue[];
};

export type KeyValue = { readonly key: string; readonly value: string };

/**
 * Topics that must have the same partition count. Each field holds indexes into the subtopology's
 * array of the same name.
 */
export type CopartitionGroup = {
  readonly sourceTopics: readonly number[];
  readonly sourceTopicRegex: readonly number[];
  readonly repartitionSourceTopics: readonly number[];
};

export type Subtopology = {
  readonly subtopologyId: string;
  readonly sourceTopics: readonly string[];
  readonly sourceTopicRegex: readonly string[];
  readonly stateChangelogTopics: readonly TopicInfo[];
  readonly repartitionSinkTopics: readonly string[];
  readonly repartitionSourceTopics: readonly TopicInfo[];
  readonly copartitionGroups: readonly CopartitionGroup[];
};

/** A topology as the client sent it, in the same order. The topology record stores this value. */
export type Topology = {
  readonly epoch: number;
  readonly subtopologies: readonly Subtopology[];
};

/** Why a topology is not ready. The statuses are listed in order of precedence. */
export type TopologyProblem = {
  readonly status:
    | 'MISSING_SOURCE_TOPICS'
    | 'INCORRECTLY_PARTITIONED_TOPICS'
    | 'MISSING_INTERNAL_TOPICS';
  /** Sent as the status detail. */
  readonly detail: string;
  /** Set if the cause is a lost topic, for which the protocol has no status of its own. */
  readonly isLoss?: true;
};

/** An internal topic to create. A `replicationFactor` of -1 selects the broker's default. */
export type CreatableTopic = {
  readonly name: string;
  readonly partitions: number;
  readonly replicationFactor: number;
  readonly configs: readonly KeyValue[];
};

/** A subtopology with all partition counts resolved. */
export type ConfiguredSubtopology = {
  readonly subtopologyId: string;
  /** Tasks are 0 to `taskCount` - 1. */
  readonly taskCount: number;
  /** Whether the subtopology has a changelog topic. */
  readonly stateful: boolean;
  /** Sorted. */
  readonly sourceTopics: readonly string[];
  /** Sorted. */
  readonly repartitionSinkTopics: readonly string[];
  /** Sorted by name, with resolved partition counts. */
  readonly stateChangelogTopics: readonly TopicInfo[];
  readonly repartitionSourceTopics: readonly TopicInfo[];
};

/**
 * A topology resolved against the cluster's topics. It is transient and is rebuilt after a load.
 */
export type ConfiguredTopology = {
  readonly topologyEpoch: number;
  /** The hash of the topic metadata that the topology was resolved against. */
  readonly metadataHash: bigint;
  /** Undefined if the topology is ready. */
  readonly problem: TopologyProblem | undefined;
  /** Sorted by id. Empty if source topics are missing or topics are incorrectly partitioned. */
  readonly subtopologies: readonly ConfiguredSubtopology[];
  /** The topics to create. Empty unless the status is MISSING_INTERNAL_TOPICS. */
  readonly missingInternalTopics: readonly CreatableTopic[];
  /** The repartition topics for which Kafka's classic assignor may derive another count, if any. */
  readonly ambiguousTopics?: readonly string[];
  /** A violation of copartitioning in the existing topics with which Kafka also runs, if any. */
  readonly toleratedMismatch?: string;
};
