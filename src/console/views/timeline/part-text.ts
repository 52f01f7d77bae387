import type { OverviewResponse } from '../../../admin/api/types.ts';
import type { Timeline, TimelineMark, TimelinePart } from '../../../history/timeline/types.ts';
import { formatDuration, formatTime } from '../../lib/format.ts';

/** Most of a shorter pause is the client's own work, which Headgate does not see. */
export const NOTABLE_PAUSE_MS = 1_000;

export const MARK_SYMBOLS: Readonly<Record<TimelineMark['kind'], string>> = {
  join: '▲',
  drain: '◆',
  removal: '▼',
  load: '●',
};

/** Identifies a part within its row. */
export const idOf = ({ kind, startMs }: TimelinePart): string => `${kind}-${startMs}`;

/** Returns the start that a part's id contains, or NaN. */
export const startMsOf = (id: string): number => Number(id.split('-')[1]);

/** Finds a part by its id. Its start can have moved since, as that of an unknown part in a live period does. */
export function findPart(parts: readonly TimelinePart[], id: string): TimelinePart | undefined {
  const [kind] = id.split('-');
  const startMs = startMsOf(id);
  const hasMoved = (part: TimelinePart): boolean =>
    part.kind === kind && part.endMs > startMs && (kind === 'unknown' || part.startMs <= startMs);
  return parts.find((part) => idOf(part) === id) ?? parts.find(hasMoved);
}

export const durationOf = ({ startMs, endMs }: TimelinePart): number => endMs - startMs;

export const isNotablePause = (part: TimelinePart): boolean =>
  part.kind === 'pause' && durationOf(part) >= NOTABLE_PAUSE_MS;

export const isBriefPause = (part: TimelinePart): boolean =>
  part.kind === 'pause' && !isNotablePause(part);

/** A brief pause is a lower bound, because a restoration that ends before the first report is not seen. */
function qualifierOf(part: TimelinePart): '' | 'about ' | 'at least ' {
  if (isBriefPause(part)) return 'at least ';
  if (part.accuracy === undefined) return '';
  return part.accuracy === 'estimate' ? 'about ' : 'at least ';
}

export function durationText(part: TimelinePart): string {
  return `${qualifierOf(part)}${formatDuration(durationOf(part))}`;
}

/**
 * Words the durations of pauses that are sorted with the longest first, such as "about 8 s to 12 s".
 * The range ends with its vaguest qualifier, because a pause with a lower bound can be the longest.
 */
export function rangeText(parts: readonly TimelinePart[]): string {
  const [longest, shortest] = [parts[0], parts.at(-1)];
  if (longest === undefined || shortest === undefined) return '';
  const qualifiers = parts.map(qualifierOf);
  const vaguest =
    (['at least ', 'about '] as const).find((each) => qualifiers.includes(each)) ?? '';
  const figure = formatDuration(durationOf(longest));
  if (figure === formatDuration(durationOf(shortest))) return `${vaguest}${figure}`;
  return `${durationText(shortest)} to ${vaguest === qualifierOf(shortest) ? '' : vaguest}${figure}`;
}

/** Says that no pause was measured. Tasks can stand still in other ways, which the headline then names. */
export function noPauseText(
  { verdict, diagnosis }: Pick<OverviewResponse, 'verdict' | 'diagnosis'>,
  { startMs, endMs, rows, taskCount }: Omit<Timeline, 'marks' | 'markCount'>,
): string {
  if (rows.length < taskCount)
    return 'Headgate measured no pause of a second or more for the tasks on this page. The Lag tab shows tasks that stall.';
  const standsStill =
    verdict === 'Stalled' ||
    verdict === 'Stopped' ||
    verdict === 'Failing' ||
    diagnosis.findings.some(({ kind }) => kind === 'restoringTask');
  return standsStill
    ? 'The timeline has not measured the problem that the headline names. The Lag tab shows the tasks that stand still.'
    : `Headgate measured no change of owner or restoration that paused a task for a second or more between ${formatTime(startMs)} and ${formatTime(endMs)}. The Lag tab shows tasks that stall.`;
}

export function titleOf(part: TimelinePart): string {
  const subjects = {
    active: `Active on ${part.process}`,
    warmup: `Warm-up on ${part.process}`,
    pause: part.accuracy === 'open' ? 'Not yet seen running' : 'Paused',
    unknown: 'Unknown',
  };
  return `${subjects[part.kind]} for ${durationText(part)}`;
}
