import type { TimelineMark, TimelinePart } from '../../../history/timeline/types.ts';
import { formatDuration } from '../../lib/format.ts';

/** Most of a shorter pause is the client's own work, which Headgate does not see. */
const NOTABLE_PAUSE_MS = 1_000;
const QUALIFIERS = { estimate: 'about ', lowerBound: 'at least ', open: 'at least ' };

export const MARK_SYMBOLS: Readonly<Record<TimelineMark['kind'], string>> = {
  join: '▲',
  drain: '◆',
  removal: '▼',
};

/** Identifies a part within its row. */
export const idOf = ({ kind, startMs }: TimelinePart): string => `${kind}-${startMs}`;

export const durationOf = ({ startMs, endMs }: TimelinePart): number => endMs - startMs;

export const isNotablePause = (part: TimelinePart): boolean =>
  part.kind === 'pause' && durationOf(part) >= NOTABLE_PAUSE_MS;

export function durationText(part: TimelinePart): string {
  return `${part.accuracy ? QUALIFIERS[part.accuracy] : ''}${formatDuration(durationOf(part))}`;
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
