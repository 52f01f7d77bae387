import type { Clock, GroupChange, Log } from '../../actors/ports.ts';
import { rateLimitedWarnings } from '../lib/rate-limited-warnings.ts';

const LINES_PER_INTERVAL = 100;
const RETURN_REASON = 'The group returned from topology epoch';

/** Logs returns to an earlier topology, and updates that may leave a store without its state. */
export function logTopologyChanges(
  log: Pick<Log, 'warn'>,
  clock: Pick<Clock, 'monotonicMs'>,
): (groupId: string, change: GroupChange) => void {
  const warnings = rateLimitedWarnings(log, clock, LINES_PER_INTERVAL);
  return (groupId, { epochReasons, transientBefore, transientAfter }) => {
    // The epoch need not fall, because the join that causes a return can also bring an update.
    const reason = epochReasons?.find((text) => text.startsWith(RETURN_REASON));
    if (reason !== undefined) warnings.warn({ groupId, reason }, 'Topology update withdrawn');
    const doubt = transientAfter?.updates.doubt;
    if (doubt === undefined || doubt === transientBefore?.updates.doubt) return;
    const fields = { groupId, topologyEpoch: doubt.topologyEpoch, reason: doubt.text };
    warnings.warn(fields, 'Topology update may lose state');
  };
}
