/**
 * A first-in, first-out semaphore with one slot per thread of a worker pool. Piscina does not
 * report when a queued job starts. Jobs therefore wait here instead, so that waiting and running
 * can have separate deadlines.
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
