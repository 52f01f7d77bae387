/**
 * A first-in, first-out semaphore for a pool's threads. Piscina does not report when a job starts,
 * so jobs wait here, where time in the queue can be told from time on a thread.
 */
export class ThreadSlots {
  #free: number;
  readonly #waiters = new Set<() => void>();

  constructor(threads: number) {
    this.#free = threads;
  }

  /** Resolves to false if no slot became free in time. Otherwise the caller must release it. */
  async acquire(timeoutMs: number): Promise<boolean> {
    if (this.#free > 0) {
      this.#free -= 1;
      return true;
    }
    return new Promise((resolve) => {
      const finish = (isAcquired = true) => {
        clearTimeout(timer);
        this.#waiters.delete(finish);
        resolve(isAcquired);
      };
      const timer = setTimeout(finish, timeoutMs, false);
      this.#waiters.add(finish);
    });
  }

  release(): void {
    const [next] = this.#waiters;
    if (next === undefined) this.#free += 1;
    else next();
  }
}
