import type { Clock } from '../../actors/ports.ts';

type Timer = { readonly atMs: number; readonly order: number; readonly callback: () => void };

/** A clock that the test advances. Timers fire by deadline, then in the order they were set. */
export class ManualClock implements Clock {
  #nowMs: number;
  #order = 0;
  #timers: Timer[] = [];
  #soon: (() => void)[] = [];

  constructor(startMs = 1_000_000) {
    this.#nowMs = startMs;
  }

  nowMs(): number {
    return this.#nowMs;
  }

  monotonicMs(): number {
    return this.#nowMs;
  }

  after(delayMs: number, callback: () => void): () => void {
    const scheduled = { atMs: this.#nowMs + Math.max(0, delayMs), order: this.#order++, callback };
    this.#timers.push(scheduled);
    return () => {
      this.#timers = this.#timers.filter((timer) => timer !== scheduled);
    };
  }

  soon(callback: () => void): void {
    this.#soon.push(callback);
  }

  /** Runs `soon` callbacks and pending promises until three consecutive ticks are idle. */
  async settle(): Promise<void> {
    for (let idleTicks = 0; idleTicks < 3;) {
      const callbacks = this.#soon.splice(0);
      idleTicks = callbacks.length === 0 ? idleTicks + 1 : 0;
      for (const callback of callbacks) callback();
      await new Promise((resolve) => setImmediate(resolve));
    }
  }

  /** Lets time pass without firing timers, as in a process that is stopped. */
  pause(ms: number): void {
    this.#nowMs += ms;
  }

  /** Advances time, firing each due timer at its deadline and settling after it. */
  async advance(ms: number): Promise<void> {
    const endMs = this.#nowMs + ms;
    await this.settle();
    for (;;) {
      const next = this.#timers
        .filter((timer) => timer.atMs <= endMs)
        .sort((a, b) => a.atMs - b.atMs || a.order - b.order)[0];
      if (next === undefined) break;
      this.#timers = this.#timers.filter((timer) => timer !== next);
      this.#nowMs = Math.max(this.#nowMs, next.atMs);
      next.callback();
      await this.settle();
    }
    this.#nowMs = endMs;
    await this.settle();
  }
}
