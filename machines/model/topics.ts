/** A topic of the cluster as the coordinator sees it. */
export type TopicMetadata = {
  readonly name: string;
  /** URL-safe base64 of the 16 bytes, 22 characters. */
  readonly topicId: string;
  readonly partitionCount: number;
  /** The sorted, distinct replica racks of each partition. A list is empty if no rack is known. */
  readonly racks: readonly (readonly string[])[];
};

/** The zero UUID, which Kafka uses for an unknown topic id. */
export const UNKNOWN_TOPIC_ID = 'A'.repeat(22);

/** An immutable snapshot of the cluster's topic metadata. */
export interface TopicsView {
  topic(name: string): TopicMetadata | undefined;
  /**
   * Whether the brokers have confirmed that the topic no longer has this id. A single report is not
   * enough, because a broker's metadata can be stale. Absent in standalone mode.
   */
  isGone?(name: string, topicId: string): boolean;
  /** Whether the input with this id had never had a record when it was last measured. Absent in standalone mode. */
  isUnwritten?(topicId: string): boolean;
}
