import { readFile } from 'node:fs/promises';
import { setTimeout } from 'node:timers/promises';

const POLL_INTERVAL_MS = 20;
const TIMEOUT_MS = 15_000;

/** Looks again and again until it finds something; fails when it takes longer than 15 s. */
export async function waitFor<T>(
  description: string,
  poll: () => Promise<T | undefined>,
): Promise<T> {
  for (const startedMs = performance.now(); performance.now() - startedMs < TIMEOUT_MS; ) {
    const value = await poll();
    if (value !== undefined) return value;
    await setTimeout(POLL_INTERVAL_MS);
  }
  throw new Error(`Waited ${TIMEOUT_MS} ms for ${description}`);
}

/** Resolves when there is no such process any more; fails when that takes longer than 15 s. */
export function waitForExit(pid: number): Promise<true> {
  return waitFor(`process ${pid} to be gone`, async () =>
    (await hasExited(pid)) ? true : undefined,
  );
}

/** One that has ended keeps its number until its parent asks: with the system's first process that can take seconds. */
async function hasExited(pid: number): Promise<boolean> {
  try {
    process.kill(pid, 0);
  } catch {
    return true;
  }
  const status = await readFile(`/proc/${pid}/stat`, 'utf8').catch(() => '');
  return /^.*\) [ZX] /.test(status);
}
