import { readFile } from 'node:fs/promises';
import { setTimeout } from 'node:timers/promises';

const POLL_INTERVAL_MS = 20;
const TIMEOUT_MS = 15_000;

/** Calls `poll` until it returns a value other than undefined. Rejects after the timeout. */
export async function waitFor<T>(
  description: string,
  poll: () => Promise<T | undefined>,
  timeoutMs = TIMEOUT_MS,
): Promise<T> {
  for (const startedMs = performance.now(); performance.now() - startedMs < timeoutMs; ) {
    const value = await poll();
    if (value !== undefined) return value;
    await setTimeout(POLL_INTERVAL_MS);
  }
  throw new Error(`Timed out after ${timeoutMs} ms waiting for ${description}`);
}

/** Resolves when the process has exited. Rejects after 15 s. */
export function waitForExit(pid: number): Promise<true> {
  return waitFor(`process ${pid} to exit`, async () => ((await hasExited(pid)) ? true : undefined));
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
