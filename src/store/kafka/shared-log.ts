import type { RecordLog } from '../../../actors/ports.ts';

/**
 * A record log that several instances share. Each shard has one writer at a time, whose right to
 * write is called its claim.
 *
 * `load` acquires a shard: it fences the previous writer, commits a claim record and replays the
 * shard's records. A failed write may have been committed, so it ends the claim, and all later
 * writes fail until the shard is loaded again. The log never acquires a shard by itself.
 */
export interface SharedLog extends RecordLog {
  /**
   * Reads a shard without affecting its owner, so that a `load` within the next minute reads only
   * the later records. Another call continues the read. A failure does not affect the `load`.
   */
  readAhead(shard: number, signal: AbortSignal): Promise<void>;
  /**
   * Commits the claim again. Success proves that no other instance had acquired the shard at the
   * time of the call. Concurrent calls share a transaction.
   */
  confirm(shard: number): Promise<void>;
  /** Gives up a shard, which fails its pending writes and cancels its load. It is idempotent. */
  release(shard: number): void;
  /**
   * Reports the loss of a loaded shard, before its pending writes are rejected. A call to `release`
   * or a failed load is not reported.
   */
  onLost(listener: (shard: number, cause: Error) => void): void;
}
