import type { Clock, Log } from '../../actors/ports.ts';
import type { JournalEvent } from '../../machines/explain/events.ts';
import type { HistoryListener } from './recorder.ts';

const WINDOW_MS = 10_000;
const LINES_PER_WINDOW = 100;

/**
 * Logs joins, removals and completed rebalances. Each kind of message has its own rate limit, so
 * that a burst of joins cannot hide a removal. The number of suppressed lines is reported in the
 * next line of that kind.
 */
export function logEvents(
  log: Pick<Log, 'info'>,
  clock: Pick<Clock, 'monotonicMs'>,
): HistoryListener {
  const windows = new Map<string, { readonly endMs: number; count: number }>();
  return (event, { groupId, groupEpoch }) => {
    const line = toLogLine(event);
    if (line === undefined) return;
    const [text, fields] = line;
    const nowMs = clock.monotonicMs();
    let window = windows.get(text);
    let suppressed = 0;
    if (window === undefined || nowMs >= window.endMs) {
      suppressed = (window?.count ?? 0) - LINES_PER_WINDOW;
      window = { endMs: nowMs + WINDOW_MS, count: 0 };
      windows.set(text, window);
    }
    if (++window.count > LINES_PER_WINDOW) return;
    log.info({ groupId, groupEpoch, ...fields, ...(suppressed > 0 && { suppressed }) }, text);
  };
}

function toLogLine(event: JournalEvent): readonly [text: string, fields: object] | undefined {
  if (event.type === 'memberJoined' || event.type === 'memberRemoved') {
    const { name: member, ...ids } = event.member;
    return event.type === 'memberJoined'
      ? ['Member joined', { member, ...ids }]
      : ['Member removed', { member, reason: event.reason, detail: event.text, ...ids }];
  }
  if (event.type !== 'rebalanceEnded' || event.rebalance.outcome !== 'completed') return undefined;
  const { triggers, durationMs, assignmentMs, revocationMs, warmupMs, movedTasks } =
    event.rebalance;
  const durations = { durationMs, assignmentMs, revocationMs, warmupMs };
  return ['Rebalance completed', { trigger: triggers[0]?.text, movedTasks, ...durations }];
}
