/**
 * Types for measuring changelog topics. A task with little state can skip its warm-up, and an end
 * offset gives the current lag of a copy.
 */

/** The result of a {@link ChangelogQuery}. */
export type ChangelogSizes = {
  /** Wall-clock time at which the measurement began. */
  readonly measuredAtMs: number;
  /**
   * The end offset minus the start offset, by topic and partition. This is an upper bound on the
   * number of records. Every queried partition has an entry, unless it is only sampled.
   */
  readonly byTopic: ReadonlyMap<string, ReadonlyMap<number, bigint | 'unknown'>>;
  /**
   * The end offsets, by topic and partition, of the partitions whose size is known. The end is as far
   * as a replica may read: the last stable offset, or the group's committed offset in a source topic.
   */
  readonly endOffsets?: ReadonlyMap<string, ReadonlyMap<number, bigint>>;
  /** Like `endOffsets`, but an open transaction does not hold these back, so they show every write. */
  readonly highWatermarks?: ReadonlyMap<string, ReadonlyMap<number, bigint | 'unknown'>>;
  readonly openTransactions?: readonly OpenTransaction[];
  /** Set while the brokers have not said whose transactions are open. The list is then the previous one. */
  readonly areTransactionsPending?: true;
};

/** A transaction in a changelog that is not known to be the holder's, and would block a restoration. */
export type OpenTransaction = {
  readonly topic: string;
  readonly partition: number;
  /** Its first offset. */
  readonly offset: bigint;
  readonly highWatermark: bigint;
  /** Undefined if the partition's producers cannot be described. */
  readonly producerId: bigint | undefined;
  /** Wall-clock time at which it was first found. */
  readonly sinceMs: number;
};

export const NOT_MEASURED: ChangelogSizes = { measuredAtMs: 0, byTopic: new Map() };

export type ChangelogPartition = {
  readonly topic: string;
  readonly partition: number;
  /** Present if the task also reads the topic as its input. */
  readonly isSource?: true;
  /** Set if only the high watermark is needed, and neither the size nor a search for transactions. */
  readonly isOnlySampled?: boolean;
  /** The transactional id that the task's holder has under exactly-once, if it is known. */
  readonly writer?: string;
};

/** Asks for the changelog sizes of a group's moving tasks. */
export type ChangelogQuery = {
  readonly partitions: readonly ChangelogPartition[];
  /** After this time, the sizes are reported as unknown. */
  readonly timeoutMs: number;
  /** How long the result stays available. */
  readonly ttlMs: number;
  /**
   * Set if the query may share its requests with those of other groups. One failure or overload makes
   * processes overdue in many groups at once, and requests for each group would deepen the overload.
   */
  readonly isBatched?: boolean;
};

/**
 * A task is `small` if a recent measurement shows that the total size of its changelogs is at most
 * the acceptable recovery lag. A task whose measurement failed counts as `large`.
 */
export type TaskSize = 'small' | 'large' | 'unmeasured';

export type TaskSizeLookup = (subtopologyId: string, partition: number) => TaskSize;

/** The measurement of all changelogs of one task. */
export type TaskEnd = Pick<ChangelogSizes, 'measuredAtMs'> & {
  /** The sum of the end offsets. */
  readonly end: bigint;
  /** The sum of the sizes. */
  readonly size: bigint;
  /** The end offsets of the changelogs that had records and may have none left. */
  readonly emptiedEnds: readonly bigint[];
};

/** Returns `unknown` if the request failed, and `unmeasured` if there is no recent result. */
export type TaskEndLookup = (
  subtopologyId: string,
  partition: number,
) => TaskEnd | 'unknown' | 'unmeasured';

/** Returns `unmeasured` if none was found, but there is no recent result. */
export type TransactionLookup = (
  subtopologyId: string,
  partition: number,
) => OpenTransaction | 'unmeasured' | undefined;
