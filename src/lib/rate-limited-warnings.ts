import type { Clock, Log } from '../../actors/ports.ts';

const INTERVAL_MS = 10_000;

/** Returns a logger that writes `linesMax` warnings per interval, and counts those it suppresses. */
export function rateLimitedWarnings(
  log: Pick<Log, 'warn'>,
  clock: Pick<Clock, 'monotonicMs'>,
  linesMax = 1,
): Pick<Log, 'warn'> {
  let nextMs = Number.NEGATIVE_INFINITY;
  let lines = 0;
  let suppressed = 0;
  return {
    warn(fields, text) {
      const nowMs = clock.monotonicMs();
      if (nowMs >= nextMs) {
        nextMs = nowMs + INTERVAL_MS;
        lines = 0;
      }
      if (lines >= linesMax) {
        suppressed += 1;
        return;
      }
      log.warn(suppressed === 0 ? fields : { ...fields, suppressed }, text);
      lines += 1;
      suppressed = 0;
    },
  };
}
