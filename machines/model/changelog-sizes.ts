/** Types for measuring changelog topics, so that tasks with little state can skip their warm-up. */

/** The result of a {@link ChangelogQuery}. */
export type ChangelogSizes = {
  /** Wall-clock time at which the measurement began. */
  readonly measuredAtMs: number;
  /**
   * The end offset minus the start offset, by topic and partition. This is an upper bound on the
   * number of records. Every queried partition has an entry.
   */
  readonly byTopic: ReadonlyMap<string, ReadonlyMap<number, bigint | 'unknown'>>;
};

export const NOT_MEASURED: ChangelogSizes = { measuredAtMs: 0, byTopic: new Map() };

/** Asks for the changelog sizes of a group's moving tasks. */
export type ChangelogQuery = {
  readonly partitions: readonly { readonly topic: string; readonly partition: number }[];
  /** After this time, the sizes are reported as unknown. */
  readonly timeoutMs: number;
  /** How long the result stays available. */
  readonly ttlMs: number;
};

/**
 * A task is `small` if a recent measurement shows that the total size of its changelogs is at most
 * the acceptable recovery lag. A task whose measurement failed counts as `large`.
 */
export type TaskSize = 'small' | 'large' | 'unmeasured';

export type TaskSizeLookup = (subtopologyId: string, partition: number) => TaskSize;
