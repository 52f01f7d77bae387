import { Fifo } from '../../actors/runtime/fifo.ts';

/** This many idle heartbeats should fit in `TICK_BUDGET_MS.short`, or the mailboxes fill up. */
export const HEARTBEATS_PER_TURN = 128;

/**
 * Limits how many connections dispatch a heartbeat in one turn of the event loop, so that a backlog
 * waits as undecoded frames. A dispatched heartbeat holds about 2 KiB of heap. Thousands of them
 * would reach the old generation, and collecting them would slow a server that is already behind.
 */
export class HeartbeatPacer {
  /** Holds at most one entry per connection. */
  readonly #waiters = new Fifo<() => void>();
  #admitted = 0;

  /** Returns true if a heartbeat may be dispatched now. Otherwise, calls `retry` in a later turn. */
  admit(retry: () => void): boolean {
    if (this.#admitted === HEARTBEATS_PER_TURN) {
      this.#waiters.push(retry);
      return false;
    }
    this.#admitted += 1;
    if (this.#admitted === HEARTBEATS_PER_TURN) setImmediate(() => this.#startTurn());
    return true;
  }

  #startTurn(): void {
    this.#admitted = 0;
    while (this.#admitted < HEARTBEATS_PER_TURN && this.#waiters.size > 0) this.#waiters.take()?.();
  }
}
