/** The interfaces through which the server reaches topics, configs and metrics. */

import type { WireErrorName } from '../wire/errors.ts';

/** A topic of the standalone catalogue. Every partition has one replica, on this node. */
export type CatalogueTopic = {
  readonly name: string;
  /** A non-zero UUID as 22 characters of URL-safe base64. Ids are never reused. */
  readonly topicId: string;
  readonly partitionCount: number;
  /** True for Kafka's internal topics, such as `__consumer_offsets`. */
  readonly internal: boolean;
};

/** A topic to create. A partition count or replication factor of -1 selects the default. */
export type NewTopic = {
  readonly name: string;
  readonly partitionCount: number;
  readonly replicationFactor: number;
  /** In request order. A null value selects the default. */
  readonly configs: ReadonlyMap<string, string | null>;
};

/** The result of a change. `message` is null when `error` is NONE. */
export type Outcome = { readonly error: WireErrorName; readonly message: string | null };

/** An {@link Outcome} with the resulting topic, which is hypothetical under `validateOnly`. */
export type TopicOutcome = Outcome & { readonly topic: CatalogueTopic | undefined };

/** With `validateOnly`, a change is validated but not applied. */
export type ChangeOptions = { readonly validateOnly: boolean };

/**
 * The topics of a standalone coordinator. Reads are cheap and return durable state. Changes resolve
 * once they are durable, and report failures in the outcome instead of rejecting.
 */
export interface TopicCatalogue {
  /** Returns the topics sorted by name. */
  list(): readonly CatalogueTopic[];
  byName(name: string): CatalogueTopic | undefined;
  byId(topicId: string): CatalogueTopic | undefined;
  /**
   * Creates the valid topics in a single write. Returns one outcome per topic, in order. A topic can
   * fail with INVALID_TOPIC_EXCEPTION, TOPIC_ALREADY_EXISTS, INVALID_PARTITIONS, INVALID_CONFIG,
   * POLICY_VIOLATION beyond a limit or, unless the factor is 1 or -1, INVALID_REPLICATION_FACTOR.
   */
  createAll(topics: readonly NewTopic[], options: ChangeOptions): Promise<readonly TopicOutcome[]>;
  /** Returns the deleted topic, or UNKNOWN_TOPIC_OR_PARTITION. */
  delete(name: string): Promise<TopicOutcome>;
  /**
   * Increases the partition count. Can fail with UNKNOWN_TOPIC_OR_PARTITION or, if the new count is
   * not higher, INVALID_PARTITIONS.
   */
  grow(name: string, partitionCount: number, options: ChangeOptions): Promise<TopicOutcome>;
}

/** The origin of a config value. The wire values are in `handlers/describe-configs.ts`. */
export type ConfigSource =
  | 'TOPIC_CONFIG'
  | 'DYNAMIC_BROKER_CONFIG'
  | 'DYNAMIC_DEFAULT_BROKER_CONFIG'
  | 'STATIC_BROKER_CONFIG'
  | 'DEFAULT_CONFIG'
  | 'GROUP_CONFIG';

export type ConfigType =
  'boolean' | 'string' | 'int' | 'short' | 'long' | 'double' | 'list' | 'class' | 'password';

export type ConfigSynonym = {
  readonly name: string;
  readonly value: string | null;
  readonly source: ConfigSource;
};

/** A config as reported by DescribeConfigs. */
export type ConfigEntry = {
  readonly name: string;
  readonly value: string | null;
  readonly source: ConfigSource;
  readonly type: ConfigType;
  readonly readOnly: boolean;
  /** If true, responses omit the value. */
  readonly sensitive: boolean;
  /** The value from each source, highest precedence first. */
  readonly synonyms: readonly ConfigSynonym[];
  readonly documentation: string | null;
};

/** The configs of one resource type: topic, broker or group. */
export interface ConfigResources {
  /** Returns all configs, or undefined for an unknown resource. Every group id counts as known. */
  describe(name: string): readonly ConfigEntry[] | undefined;
  /** Returns the values set directly on the resource. */
  overrides(name: string): ReadonlyMap<string, string>;
  /**
   * Applies changes atomically, after validating the resulting set of overrides. A null value
   * removes an override. Resolves once the change is durable and in effect, and never rejects.
   */
  alter(
    name: string,
    changes: ReadonlyMap<string, string | null>,
    options: ChangeOptions,
  ): Promise<Outcome>;
  /** Returns the sorted names of the resources that have overrides. */
  overridden(): readonly string[];
}

/** Durable config overrides of brokers and groups. The broker name '' means cluster-wide. */
export interface OverrideStore {
  /** Returns the overrides of a resource, or an empty map if it has none. */
  of(kind: 'broker' | 'group', name: string): ReadonlyMap<string, string>;
  /** Returns the sorted names of the resources that have overrides. */
  names(kind: 'broker' | 'group'): readonly string[];
  /**
   * Applies changes atomically. A null value removes an override.
   *
   * `validate` receives the complete resulting set. If it returns a value, nothing is changed and
   * the promise resolves to that value. The promise rejects if the write fails.
   */
  alter<TRejection>(
    kind: 'broker' | 'group',
    name: string,
    changes: ReadonlyMap<string, string | null>,
    options: {
      readonly validate: (proposed: ReadonlyMap<string, string>) => TRejection | undefined;
      readonly validateOnly: boolean;
    },
  ): Promise<TRejection | undefined>;
}

/** The configs that clients can describe and alter, by resource type. */
export type ConfigStore = {
  readonly topic: ConfigResources;
  /** The resource name is this node's id, or '' for the cluster-wide defaults. */
  readonly broker: ConfigResources;
  readonly group: ConfigResources;
};

export type ClusterIdentity = { readonly clusterId: string; readonly nodeId: number };

/** Implementations must be cheap and must not throw. */
export interface ServerMetrics {
  connectionOpened(): void;
  connectionClosed(): void;
  connectionRefused(): void;
  /** Records the time from receiving a complete request until its response is ready. */
  requestCompleted(apiKey: number, ms: number): void;
}
