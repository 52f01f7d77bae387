import { closeSync, existsSync, openSync, readSync } from 'node:fs';
import { monitorEventLoopDelay, performance } from 'node:perf_hooks';
import { setTimeout as sleep } from 'node:timers/promises';
import type { FullCollections } from './full-collections.ts';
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

/** The cumulative times of a thread. */
export type TimeSource = { read(): Hold; close(): void };

/** Measures how long `work` blocks the event loop. `before` precedes each run and is not timed. */
export async function measureLoopBlocking(
  repetitions: number,
  { before, work }: { readonly before: () => Promise<void>; readonly work: () => Promise<void> },
  times: TimeSource = new ThreadClock(),
): Promise<LoopBlocking> {
  const meter = new LoopDelayMeter();
  const ownMeter = new HoldMeter(undefined, times);
  const measureLongestDelay = async (
    action: () => Promise<unknown>,
  ): Promise<{ all: number; own: number }> => {
    meter.start();
    ownMeter.start();
    // A delay is recorded only if a sample precedes it and another follows it.
    await sleep(MARGIN_MS);
    await action();
    await sleep(MARGIN_MS);
    return { all: meter.stop().max, own: ownMeter.stop().ownMs };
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

/** The longest time between two turns of the event loop, by three measures. */
export type Hold = {
  readonly wallMs: number;
  /** The wall time less the time that the thread waited for a CPU. */
  readonly ownMs: number;
  /** The thread's CPU time. It also excludes waits for the collector's helper threads. */
  readonly cpuMs: number;
};

/** `ordinaryCpuMs` covers only the turns that did not overlap a full garbage collection. */
export type MeasuredHold = Hold & { readonly ordinaryCpuMs: number };

const NO_HOLD: Hold = { wallMs: 0, ownMs: 0, cpuMs: 0 };
/** Shorter turns are not kept for `ordinaryCpuMs`. */
const NOTABLE_MS = 5;

export function longerHold(a: Hold, b: Hold = NO_HOLD): Hold {
  return {
    wallMs: Math.max(a.wallMs, b.wallMs),
    ownMs: Math.max(a.ownMs, b.ownMs),
    cpuMs: Math.max(a.cpuMs, b.cpuMs),
  };
}

/** Only Linux reports a thread's times. On other systems, every measure is the wall time. */
export class HoldMeter {
  readonly #clock: TimeSource;
  #timer: NodeJS.Timeout | undefined;
  #longest = NO_HOLD;
  #turns: { readonly startMs: number; readonly endMs: number; readonly cpuMs: number }[] = [];
  readonly #collections: FullCollections | undefined;

  constructor(collections?: FullCollections, clock: TimeSource = new ThreadClock()) {
    this.#clock = clock;
    this.#collections = collections;
  }

  start(): void {
    this.#longest = NO_HOLD;
    this.#turns = [];
    let last = this.#clock.read();
    this.#timer = setInterval(() => {
      const now = this.#clock.read();
      const cpuMs = now.cpuMs - last.cpuMs;
      if (cpuMs > NOTABLE_MS) this.#turns.push({ startMs: last.wallMs, endMs: now.wallMs, cpuMs });
      this.#longest = longerHold(this.#longest, {
        wallMs: now.wallMs - last.wallMs - RESOLUTION_MS,
        ownMs: now.ownMs - last.ownMs - RESOLUTION_MS,
        cpuMs,
      });
      last = now;
    }, RESOLUTION_MS);
  }

  stop(): MeasuredHold {
    clearInterval(this.#timer);
    const { wallMs, ownMs, cpuMs } = this.#longest;
    const round = (ms: number) => Number(ms.toFixed(2));
    const ordinaryCpuMs = this.#turns
      .filter(({ startMs, endMs }) => this.#collections?.overlap(startMs, endMs) !== true)
      .reduce((longestMs, turn) => Math.max(longestMs, turn.cpuMs), Math.min(cpuMs, NOTABLE_MS));
    return {
      wallMs: round(wallMs),
      ownMs: round(ownMs),
      cpuMs: round(cpuMs),
      ordinaryCpuMs: round(ordinaryCpuMs),
    };
  }

  close(): void {
    clearInterval(this.#timer);
    this.#clock.close();
  }
}

/** Reads the total times of the current thread. */
class ThreadClock {
  readonly #file = existsSync(SCHEDSTAT) ? openSync(SCHEDSTAT, 'r') : -1;
  readonly #buffer = Buffer.alloc(128);

  read(): Hold {
    const wallMs = performance.now();
    if (this.#file === -1) return { wallMs, ownMs: wallMs, cpuMs: wallMs };
    const length = readSync(this.#file, this.#buffer, 0, this.#buffer.length, 0);
    return parseSchedstat(this.#buffer.toString('latin1', 0, length), wallMs);
  }

  close(): void {
    if (this.#file !== -1) closeSync(this.#file);
  }
}

/** The text has three fields: CPU time (ns), run queue time (ns) and the time slice count. */
export function parseSchedstat(text: string, wallMs: number): Hold {
  const [cpuNs, waitedNs] = text.split(' ');
  return { wallMs, ownMs: wallMs - Number(waitedNs) / 1e6, cpuMs: Number(cpuNs) / 1e6 };
}

function toDelayMs(ns: number): number {
  return Math.max(0, Number((ns / 1e6 - RESOLUTION_MS).toFixed(2)));
}
