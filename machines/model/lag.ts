/** Computes changelog lag from the task offsets that members report in heartbeats. */

import { taskKey } from './task-list.ts';
import type { TaskOffset } from './tasks.ts';

/**
 * Java's `Long.MAX_VALUE`, which stands for an unknown offset. A client reports it as a replica's end
 * offset until the replica has applied a record from each of its changelogs.
 */
export const NOT_STARTED = 2n ** 63n - 1n;

/**
 * How far a current copy can be from an end offset. Transaction markers take offsets but are never
 * applied, and clients report the next offset to read but the offset of the last record as the end.
 */
export const OFFSET_SLACK = 100n;

/**
 * Returns how far a task's state is behind its changelog, or undefined if either offset is unknown.
 * A fully restored task can have lag -1, because clients report the offset of the last record as
 * the end offset.
 */
export function lagBetween(
  offset: bigint | undefined,
  end: bigint | undefined,
): bigint | undefined {
  if (offset === undefined || end === undefined) return undefined;
  return offset === NOT_STARTED || end === NOT_STARTED ? undefined : end - offset;
}

/** Whether the lag is known and at most `acceptableRecoveryLag`. */
export function isLagAcceptable(lag: bigint | undefined, acceptableRecoveryLag: bigint): boolean {
  return lag !== undefined && lag <= acceptableRecoveryLag;
}

/** Indexes the selected offsets by task key, so that two lists can be joined in linear time. */
export function offsetsByTask(
  reports: readonly TaskOffset[],
  include: (subtopologyId: string, partition: number) => boolean,
): ReadonlyMap<string, bigint> {
  let offsets: Map<string, bigint> | undefined;
  for (const { subtopologyId, partition, offset } of reports) {
    if (!include(subtopologyId, partition)) continue;
    offsets ??= new Map();
    offsets.set(taskKey(subtopologyId, partition), offset);
  }
  return offsets ?? NO_OFFSETS;
}

const NO_OFFSETS: ReadonlyMap<string, bigint> = new Map();

const offsetCache = new WeakMap<readonly TaskOffset[], ReadonlyMap<string, bigint>>();

/** Indexes a whole list by task key. The index is kept for as long as the list exists. */
export function indexedOffsets(reports: readonly TaskOffset[]): ReadonlyMap<string, bigint> {
  const offsets = offsetCache.get(reports) ?? offsetsByTask(reports, () => true);
  offsetCache.set(reports, offsets);
  return offsets;
}
