import type { Clock, Log } from '../../actors/ports.ts';

const INTERVAL_MS = 10_000;

/** Returns a logger that writes one warning per interval, with a count of those it suppressed. */
export function rateLimitedWarnings(
  log: Pick<Log, 'warn'>,
  clock: Pick<Clock, 'monotonicMs'>,
): Pick<Log, 'warn'> {
  let nextMs = Number.NEGATIVE_INFINITY;
  let suppressed = 0;
  return {
    warn(fields, text) {
      const nowMs = clock.monotonicMs();
      if (nowMs < nextMs) {
        suppressed += 1;
        return;
      }
      log.warn(suppressed === 0 ? fields : { ...fields, suppressed }, text);
      nextMs = nowMs + INTERVAL_MS;
      suppressed = 0;
    },
  };
}
