/**
 * Follows a stream thread through repeated failures, and decides whether they are still recurring.
 *
 * No id identifies a thread across its failures. Its member id changes when it restarts, its client id
 * changes when it is replaced, and instances may share a client id. Nor does a client report that it
 * has recovered, so a warning has to end when the next failure is overdue.
 *
 * - A *failure* is what the caller counts: a rejoin without a commit (`rejoin-tracker.ts`), or a
 *   rebalance that the thread has caused (`classic/rebalance-storm.ts`).
 * - A *successor* is a new member that is taken to continue a departed one. It inherits the count.
 * - The *period* is the time between the last two failures.
 *
 * For example, a thread fails at 0 s, its successor at 40 s, and the next successor at 90 s. The count
 * is then 3 and the period 50 s. The failures are recurring for two more periods, which is until 190 s.
 *
 * `instance-failures.ts` follows whole instances instead of threads, and ends its warning by the same rule.
 */

const QUIET_MIN_MS = 60_000;

type Timing = {
  /** The time of the latest failure. */
  readonly atMs: number;
  readonly periodMs: number;
};

/** The failures of one thread. The ids and the name are those of its member at the latest failure. */
export type ThreadFailures = Timing & {
  readonly memberId: string;
  readonly clientId: string;
  readonly name: string;
  readonly count: number;
};

type Joiner = readonly [key: string, member: { readonly clientId: string }];

/** Whether the latest failure was within the last two periods, or within the last minute. */
export function isRecurring({ atMs, periodMs }: Timing, nowMs: number): boolean {
  return nowMs - atMs <= Math.max(QUIET_MIN_MS, 2 * periodMs);
}

/** The threads of one group that have departed or failed, each under the key of its latest member. */
export class RepeatedFailures<Thread extends ThreadFailures> {
  readonly #sizeMax: number;
  /** The thread that was recorded most recently is last. */
  #threads = new Map<string, Thread>();

  constructor(sizeMax: number) {
    this.#sizeMax = sizeMax;
  }

  get threads(): ReadonlyMap<string, Thread> {
    return this.#threads;
  }

  record(key: string, thread: Thread): void {
    this.#threads.delete(key);
    this.#threads.set(key, thread);
    if (this.#threads.size <= this.#sizeMax) return;
    // Evict a thread without a counted failure first, because it has most likely stopped for good.
    const all = [...this.#threads];
    const dropped = all.find(([, { count }]) => count === 0) ?? all[0];
    if (dropped !== undefined) this.forget(dropped[0]);
  }

  forget(key: string): void {
    this.#threads.delete(key);
  }

  /**
   * Moves departed threads to the keys of their successors. The first round matches threads to
   * joining members with the same client id, and the second round matches the rest. In both rounds,
   * the most recently recorded thread comes first.
   */
  succeed(joiners: readonly Joiner[], hasDeparted: (thread: Thread, key: string) => boolean): void {
    const unmatched = joiners.filter(([key]) => !this.#threads.has(key));
    const all = [...this.#threads];
    const departed = all.filter(([key, thread]) => hasDeparted(thread, key)).reverse();
    const successors = new Map<string, string>();
    for (const needsSameId of [true, false]) {
      for (const [key, { clientId }] of departed.filter(([key]) => !successors.has(key))) {
        const index = unmatched.findIndex(([, next]) => !needsSameId || next.clientId === clientId);
        const [joiner] = index < 0 ? [] : unmatched.splice(index, 1);
        if (joiner !== undefined) successors.set(key, joiner[0]);
      }
    }
    if (successors.size > 0)
      this.#threads = new Map(all.map(([key, thread]) => [successors.get(key) ?? key, thread]));
  }

  /**
   * Returns the threads that have failed at least `countMin` times and are still failing. The most
   * recently recorded thread is last.
   */
  recurring(countMin: number, nowMs: number): readonly Thread[] {
    return [...this.#threads.values()].filter(
      (thread) => thread.count >= countMin && isRecurring(thread, nowMs),
    );
  }
}
