import { closeSync, existsSync, openSync, readSync } from 'node:fs';
import { monitorEventLoopDelay, performance } from 'node:perf_hooks';
import { setTimeout as sleep } from 'node:timers/promises';
import { quantile } from './quantile.ts';

/** How late timers fired, in milliseconds, because the event loop was busy or had no CPU. */
export type LoopDelay = { readonly p99: number; readonly max: number };

/** The finest sampling interval that Node.js supports. Every raw sample includes one interval. */
const RESOLUTION_MS = 1;
const MARGIN_MS = 3 * RESOLUTION_MS;
const SCHEDSTAT = '/proc/thread-self/schedstat';

/** Measures the event loop delay of this thread. An idle loop shows 0.1 to 0.2 ms. */
export class LoopDelayMeter {
  readonly #delays = monitorEventLoopDelay({ resolution: RESOLUTION_MS });

  /** Discards earlier samples and starts measuring. */
  start(): void {
    this.#delays.reset();
    this.#delays.enable();
  }

  stop(): LoopDelay {
    this.#delays.disable();
    return {
      p99: toDelayMs(this.#delays.percentile(99)),
      max: toDelayMs(this.#delays.max),
    };
  }
}

/**
 * The distribution of the longest event loop delay per repetition, in milliseconds.
 *
 * The names are public JSON keys. The `own` values exclude time spent waiting for a CPU. The `idle`
 * values measure an idle loop for the same duration, which gives the noise floor.
 */
export type LoopBlocking = {
  readonly p50: number;
  readonly p95: number;
  readonly ownP95: number;
  readonly ownMax: number;
  readonly idleP50: number;
  readonly idleP95: number;
};

/** Measures how long `work` blocks the event loop. `before` precedes each run and is not timed. */
export async function measureLoopBlocking(
  repetitions: number,
  { before, work }: { readonly before: () => Promise<void>; readonly work: () => Promise<void> },
): Promise<LoopBlocking> {
  const meter = new LoopDelayMeter();
  const ownMeter = new OwnDelayMeter();
  const measureLongestDelay = async (
    action: () => Promise<unknown>,
  ): Promise<{ all: number; own: number }> => {
    meter.start();
    ownMeter.start();
    // A delay is recorded only if a sample precedes it and another follows it.
    await sleep(MARGIN_MS);
    await action();
    await sleep(MARGIN_MS);
    return { all: meter.stop().max, own: ownMeter.stop() };
  };
  const total: number[] = [];
  const own: number[] = [];
  const idle: number[] = [];
  try {
    for (let repetition = 0; repetition < repetitions; repetition++) {
      await before();
      const startedMs = performance.now();
      const delay = await measureLongestDelay(work);
      total.push(delay.all);
      own.push(delay.own);
      const elapsedMs = performance.now() - startedMs;
      idle.push(
        (await measureLongestDelay(() => sleep(Math.max(1, elapsedMs - 2 * MARGIN_MS)))).all,
      );
    }
  } finally {
    ownMeter.close();
  }
  return {
    p50: quantile(total, 0.5),
    p95: quantile(total, 0.95),
    ownP95: quantile(own, 0.95),
    ownMax: quantile(own, 1),
    idleP50: quantile(idle, 0.5),
    idleP95: quantile(idle, 0.95),
  };
}

/**
 * Measures the longest event loop delay, excluding the time that the thread waited for a CPU. Only
 * Linux reports that time; on other systems nothing is excluded.
 */
class OwnDelayMeter {
  readonly #runQueue = new RunQueueClock();
  #timer: NodeJS.Timeout | undefined;
  #longestMs = 0;

  start(): void {
    this.#longestMs = 0;
    let lastMs = performance.now();
    let lastWaitMs = this.#runQueue.waitedMs();
    this.#timer = setInterval(() => {
      const nowMs = performance.now();
      const waitMs = this.#runQueue.waitedMs();
      const ownMs = nowMs - lastMs - RESOLUTION_MS - (waitMs - lastWaitMs);
      this.#longestMs = Math.max(this.#longestMs, ownMs);
      [lastMs, lastWaitMs] = [nowMs, waitMs];
    }, RESOLUTION_MS);
  }

  /** Returns the longest delay in milliseconds. */
  stop(): number {
    clearInterval(this.#timer);
    return Number(this.#longestMs.toFixed(2));
  }

  close(): void {
    clearInterval(this.#timer);
    this.#runQueue.close();
  }
}

/** Reads the total time that the current thread has spent runnable but waiting for a CPU. */
class RunQueueClock {
  /** The file has three fields: CPU time (ns), run queue time (ns) and the time slice count. */
  readonly #file = existsSync(SCHEDSTAT) ? openSync(SCHEDSTAT, 'r') : -1;
  readonly #buffer = Buffer.alloc(128);

  waitedMs(): number {
    if (this.#file === -1) return 0;
    const length = readSync(this.#file, this.#buffer, 0, this.#buffer.length, 0);
    return Number(this.#buffer.toString('latin1', 0, length).split(' ')[1]) / 1e6;
  }

  close(): void {
    if (this.#file !== -1) closeSync(this.#file);
  }
}

function toDelayMs(ns: number): number {
  return Math.max(0, Number((ns / 1e6 - RESOLUTION_MS).toFixed(2)));
}
