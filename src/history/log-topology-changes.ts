import type { Clock, GroupChange, Log } from '../../actors/ports.ts';
import { rateLimitedWarnings } from '../lib/rate-limited-warnings.ts';

const LINES_PER_INTERVAL = 100;
const RETURN_REASON = 'The group returned from topology epoch';

/** Logs returns to an earlier topology. */
export function logTopologyChanges(
  log: Pick<Log, 'warn'>,
  clock: Pick<Clock, 'monotonicMs'>,
): (groupId: string, change: GroupChange) => void {
  const warnings = rateLimitedWarnings(log, clock, LINES_PER_INTERVAL);
  return (groupId, { epochReasons }) => {
    // The epoch need not fall, because the join that causes a return can also bring an update.
    const reason = epochReasons?.find((text) => text.startsWith(RETURN_REASON));
    if (reason !== undefined) warnings.warn({ groupId, reason }, 'Topology update withdrawn');
  };
}
