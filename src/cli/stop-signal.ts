import type { CommandIo } from './command-io.ts';

/** The conventional exit code after SIGINT: 128 plus the signal number. */
const EXIT_INTERRUPTED = 130;

/** Returns a signal that aborts on the first request to stop. A second one exits the process. */
export function stopSignal({ onStop, exit }: Pick<CommandIo, 'onStop' | 'exit'>): AbortSignal {
  const controller = new AbortController();
  onStop(() => {
    if (controller.signal.aborted) exit(EXIT_INTERRUPTED);
    else controller.abort();
  });
  return controller.signal;
}

/** Ends a command that only prints, and could do so forever, once its reader has gone. */
export function exitWhenOutputCloses({ outputClosed, exit }: CommandIo): void {
  outputClosed?.addEventListener('abort', () => exit(0));
}

export function waitForAbort(signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    if (signal.aborted) resolve();
    else signal.addEventListener('abort', () => resolve());
  });
}
