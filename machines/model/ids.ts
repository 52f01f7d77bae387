/** Reserved epoch values, and Kafka-compatible hashing and ordering of ids. */

/** Member epochs that a heartbeat uses to join, to leave, or to leave temporarily. */
export const JOIN_EPOCH = 0;
export const LEAVE_EPOCH = -1;
export const STATIC_LEAVE_EPOCH = -2;

/** The group epoch and assignment epoch of a new group. */
export const FIRST_GROUP_EPOCH = 1;
/** The value of `validatedTopologyEpoch` while the topology is not ready. */
export const NOT_VALIDATED = -1;
/** Epochs are int32 values and must not overflow. */
export const MAX_EPOCH = 2 ** 31 - 1;

/** Computes Java's `String.hashCode`. */
export function javaHashCode(text: string): number {
  let hash = 0;
  for (let i = 0; i < text.length; i++) hash = (Math.imul(hash, 31) + text.charCodeAt(i)) | 0;
  return hash;
}

/** Returns a group's shard, using Kafka's formula for its `__consumer_offsets` partition. */
export function shardOf(groupId: string, shardCount: number): number {
  const hash = javaHashCode(groupId);
  return (hash === -(2 ** 31) ? 0 : Math.abs(hash)) % shardCount;
}

/** Compares strings by UTF-16 code units, as Java does, regardless of locale. */
export function byCodeUnits(a: string, b: string): number {
  return a < b ? -1 : a > b ? 1 : 0;
}
