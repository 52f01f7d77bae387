import type { CommandIo } from './command-io.ts';

/** The conventional exit code after SIGINT: 128 plus the signal number. */
const CUT_OFF = 130;

/** Returns a signal that aborts on the first SIGINT or SIGTERM. A second one exits the process. */
export function stopSignal({ onStop, exit }: Pick<CommandIo, 'onStop' | 'exit'>): AbortSignal {
  const stopping = new AbortController();
  onStop(() => {
    if (stopping.signal.aborted) exit(CUT_OFF);
    else stopping.abort();
  });
  return stopping.signal;
}

export function aborted(signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    if (signal.aborted) resolve();
    else signal.addEventListener('abort', () => resolve());
  });
}
