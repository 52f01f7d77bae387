/** A signal that follows the first one within this time belongs to the same request to stop. */
const DUPLICATE_WITHIN_MS = 500;

/**
 * Calls the listener for each request to stop: SIGINT, SIGTERM or SIGHUP.
 *
 * Under npm, one Ctrl-C arrives twice, because the terminal signals the whole process group and npm
 * forwards its own signal. The duplicate is dropped, so that it does not cut a graceful shutdown short.
 */
export function onStopSignal(listener: () => void): void {
  let firstAtMs: number | undefined;
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) {
    process.on(signal, () => {
      if (firstAtMs !== undefined && performance.now() - firstAtMs < DUPLICATE_WITHIN_MS) return;
      listener();
      firstAtMs ??= performance.now();
    });
  }
}
