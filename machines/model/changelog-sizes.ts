/**
 * Types for measuring changelog topics. A task with little state can skip its warm-up, and an end
 * offset gives the lag of a copy for which the client reports none.
 */

/** The result of a {@link ChangelogQuery}. */
export type ChangelogSizes = {
  /** Wall-clock time at which the measurement began. */
  readonly measuredAtMs: number;
  /**
   * The end offset minus the start offset, by topic and partition. This is an upper bound on the
   * number of records. Every queried partition has an entry.
   */
  readonly byTopic: ReadonlyMap<string, ReadonlyMap<number, bigint | 'unknown'>>;
  /** The end offsets, by topic and partition, of the partitions whose size is known. */
  readonly endOffsets?: ReadonlyMap<string, ReadonlyMap<number, bigint>>;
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

/** Returns the sum of the end offsets of a task's changelogs, or `unknown` if the request failed. */
export type TaskEndLookup = (
  subtopologyId: string,
  partition: number,
) => bigint | 'unknown' | 'unmeasured';
