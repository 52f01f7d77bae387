/** What a group stores in order to notice that it has lost a topic. See `machines/topology/known-topics.ts`. */

/** A topic that the group's topology named when the group last became ready. */
export type KnownTopic = {
  readonly name: string;
  /** The zero UUID if the brokers report none, or if the group no longer needs that topic's records. */
  readonly topicId: string;
  /** Whether the loss of the topic has stopped the members or refused a join. */
  readonly isLost: boolean;
  /** The wall-clock time until which an operator has accepted one loss, or 0. */
  readonly acceptedUntilMs: number;
};

/** The offsets that a group has committed for one topic. Equal offsets have equal digests. */
export type OffsetsDigest = {
  readonly name: string;
  readonly topicId: string;
  readonly digest: bigint;
};

/** The digest of a topic whose committed offsets are all 0. */
export const UNREAD_DIGEST = 0n;

export type KnownTopics = {
  readonly topics: readonly KnownTopic[];
  /** The offsets with which the group became empty. Null while it has members, or if they are unknown. */
  readonly offsetsAtStop: readonly OffsetsDigest[] | null;
  /** Whether a client has set or deleted offsets through Headgate since the group became empty. */
  readonly isReset: boolean;
};

export const NO_KNOWN_TOPICS: KnownTopics = { topics: [], offsetsAtStop: null, isReset: false };

/** The limit for each list of {@link KnownTopics}, with which the longest names still fit in a record. */
export const KNOWN_TOPICS_MAX = 1_000;

/** What the gateway has read from the cluster for a join. A field is absent unless it was needed. */
export type JoinEvidence = {
  /** The offsets that the empty group has now. */
  readonly offsets?: readonly OffsetsDigest[] | undefined;
  /** Config values by changelog and config name. A topic whose configs could not be read is absent. */
  readonly changelogConfigs?: ReadonlyMap<string, ReadonlyMap<string, string>> | undefined;
};
