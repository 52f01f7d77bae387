import { readFileSync } from 'node:fs';

/** A process that only spins on a busy machine must still time out. */
const EXTENSIONS_MAX = 3;

/** Returns how long the main thread of a process has run and has waited for a CPU. Zero outside Linux. */
export function cpuTimesOf(pid: number): { runMs: number; waitMs: number } {
  try {
    const [runNs = 0, waitNs = 0] = readFileSync(`/proc/${pid}/schedstat`, 'utf8').split(' ');
    return { runMs: Number(runNs) / 1e6, waitMs: Number(waitNs) / 1e6 };
  } catch {
    return { runMs: 0, waitMs: 0 };
  }
}

/** Like `setTimeout`, but extended by the time by which `waitedMs` grows. Returns a function that cancels it. */
export function timeoutExcluding(
  waitedMs: () => number,
  timeoutMs: number,
  expire: () => void,
): () => void {
  let timer: NodeJS.Timeout | undefined;
  const arm = (delayMs: number, extensions: number): void => {
    const before = waitedMs();
    timer = setTimeout(() => {
      const lostMs = Math.min(delayMs, waitedMs() - before);
      if (lostMs < 1 || extensions === EXTENSIONS_MAX) expire();
      else arm(lostMs, extensions + 1);
    }, delayMs);
  };
  arm(timeoutMs, 0);
  return () => clearTimeout(timer);
}
