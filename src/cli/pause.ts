import type { CommandIo } from './command-io.ts';

/** Resolves after the delay, or earlier if the signal aborts. */
export function pause(ms: number, signal: AbortSignal, { after }: CommandIo): Promise<void> {
  return new Promise((resolve) => {
    if (signal.aborted) return resolve();
    const cancel = after(ms, () => end());
    const end = () => {
      cancel();
      signal.removeEventListener('abort', end);
      resolve();
    };
    signal.addEventListener('abort', end);
  });
}
