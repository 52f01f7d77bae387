/**
 * FIFO mutexes identified by group id and key.
 *
 * A call queues for all its keys in one step, so calls cannot deadlock. A key uses no memory once
 * its last holder has released it.
 */
export class KeyedLocks {
  /** The completion of the last queued call, by group id and key. */
  private readonly tails = new Map<string, Map<string, Promise<void>>>();

  /** Returns the group's keys that are held or waited for. */
  lockedKeys(groupId: string): ReadonlySet<string> {
    return new Set(this.tails.get(groupId)?.keys());
  }

  /** Runs `work` after all earlier work on these keys has succeeded or failed. */
  async run<T>(groupId: string, keys: readonly string[], work: () => Promise<T>): Promise<T> {
    const tails = this.tails.getOrInsertComputed(groupId, () => new Map());
    const predecessors = keys.flatMap((key) => tails.get(key) ?? []);
    const { promise: done, resolve: release } = Promise.withResolvers<void>();
    for (const key of keys) tails.set(key, done);
    try {
      if (predecessors.length > 0) await Promise.all(predecessors);
      return await work();
    } finally {
      for (const key of keys) if (tails.get(key) === done) tails.delete(key);
      if (tails.size === 0 && this.tails.get(groupId) === tails) this.tails.delete(groupId);
      release();
    }
  }
}
