import { readFile } from 'node:fs/promises';
import { setImmediate, setTimeout as sleep } from 'node:timers/promises';

const POLL_INTERVAL_MS = 20;
/** Polling in every turn of the event loop takes a whole core, so a long wait slows down. */
const BUSY_POLL_MS = 250;
const SLOW_POLL_INTERVAL_MS = 2;
/** Shorter than Mocha's timeout, so that the failure names the wait. */
const TIMEOUT_MS = 15_000;
/** CI lengthens the waits of a job that it runs with low priority. */
export const TIMEOUT_FACTOR = Number(process.env['TEST_TIMEOUT_FACTOR'] ?? 1);

type Pending = undefined | false;

export type WaitOptions = {
  /** In real time, even if `pause` advances a fake clock. */
  readonly timeoutMs?: number;
  /**
   * Runs between polls. By default, a synchronous poll repeats in every turn of the event loop at
   * first, and an asynchronous one, which usually sends a request, every 20 ms.
   */
  readonly pause?: () => Promise<unknown>;
  /** Returns text to add to the timeout's message, such as a log. */
  readonly details?: () => string;
};

/**
 * Calls `poll` until it returns a value other than undefined or false. At the deadline it stops
 * polling and rejects, even if a poll or a pause has not finished.
 *
 * @param description Completes the sentence "Timed out waiting for".
 */
export async function waitFor<T>(
  description: string,
  poll: () => T | Pending | Promise<T | Pending>,
  { timeoutMs: limitMs = TIMEOUT_MS, pause, details }: WaitOptions = {},
): Promise<T> {
  const timeoutMs = limitMs * TIMEOUT_FACTOR;
  const startMs = performance.now();
  const deadlineMs = startMs + timeoutMs;
  let isOver = false;
  async function repeat(): Promise<T | undefined> {
    // The timer alone is not enough, because a pause need not return to the event loop.
    while (!isOver && performance.now() < deadlineMs) {
      const polled = poll();
      const value = await polled;
      if (value !== undefined && value !== false) return value;
      if (pause !== undefined) await pause();
      else if (polled instanceof Promise) await sleep(POLL_INTERVAL_MS);
      else if (performance.now() - startMs < BUSY_POLL_MS) await setImmediate();
      else await sleep(SLOW_POLL_INTERVAL_MS);
    }
    return undefined;
  }
  let timer: NodeJS.Timeout | undefined;
  const deadline = new Promise<undefined>((resolve) => {
    timer = setTimeout(() => resolve(undefined), timeoutMs);
  });
  try {
    const value = await Promise.race([repeat(), deadline]);
    if (value !== undefined) return value;
  } finally {
    isOver = true;
    clearTimeout(timer);
  }
  const suffix = details === undefined ? '' : `:\n${details()}`;
  throw new Error(`Timed out after ${timeoutMs} ms waiting for ${description}${suffix}`);
}

/** For a poll that advances a fake clock itself. The pause only lets sockets deliver their data. */
export const SHORT_PAUSE: WaitOptions = { pause: () => sleep(1) };

/** Advances a fake clock between polls, for code that alternates between sockets and timers. */
export function advancing(
  clock: { advance(ms: number): Promise<unknown> },
  stepMs: number,
): WaitOptions {
  return { pause: () => clock.advance(stepMs) };
}

/** Resolves when the process has exited. Rejects after 15 s. */
export function waitForExit(pid: number): Promise<true> {
  return waitFor(`process ${pid} to exit`, () => hasExited(pid));
}

/** A zombie counts as exited, because init can take seconds to reap an orphan. */
async function hasExited(pid: number): Promise<boolean> {
  try {
    process.kill(pid, 0);
  } catch {
    return true;
  }
  const status = await readFile(`/proc/${pid}/stat`, 'utf8').catch(() => '');
  return /^.*\) [ZX] /.test(status);
}
