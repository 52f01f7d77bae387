/** Formats journal entries and task moves for a terminal. */

import type { JournalResponse, JournalStep } from '../../admin/views.ts';
import { entryLines } from '../../history/entry-text.ts';
import { taskHistory } from '../../history/task-history.ts';
import type { TaskMove, TaskMoves } from '../../history/task-moves.ts';
import { escapeLine } from '../../lib/escape.ts';
import { formatQuality } from './quality.ts';

/** Formats a task's last move, followed by one line for each earlier move, newest first. */
export function formatMoves({ moves, laterStep }: TaskMoves): string {
  const [last, ...earlier] = moves.toReversed();
  if (last === undefined) return '';
  const timing = (move: TaskMove) => (move.timing === null ? '' : `; ${move.timing}`);
  return [
    last.text,
    `    At ${formatTime(last.atMs)}${timing(last)}`,
    ...(laterStep ? [`    Since then, at ${formatTime(laterStep.atMs)}: ${laterStep.text}`] : []),
    ...(earlier.length > 0 ? ['', 'Earlier moves:'] : []),
    ...earlier.map((move) => `${formatTime(move.atMs)}  ${move.text}${timing(move)}`),
  ]
    .map((line) => `${escapeLine(line)}\n`)
    .join('');
}

/** Formats each entry as a heading followed by its indented waits and explanation. */
export function formatJournal(entries: readonly JournalStep[], task?: string): string {
  return entries.map((entry) => formatEntry(entry, task)).join('');
}

/** Describes the event that caused an entry. */
function formatCause(cause: string, member: string | null): string {
  if (member === null) return cause === 'target ready' ? 'target assignment ready' : cause;
  if (cause === 'target ready') return `target assignment ready (triggered by ${member})`;
  if (cause === 'migration') return `removal of ${member} during a migration`;
  if (cause === 'session expired') return `session timeout of ${member}`;
  if (cause === 'process restarted') return `restart of ${member}`;
  if (cause === 'rebalance timed out') return `rebalance timeout of ${member}`;
  if (cause === 'join' || cause === 'leave') return `${cause} request from ${member}`;
  return `${cause} from ${member}`;
}

function formatEntry(entry: JournalStep, task: string | undefined): string {
  const { atMs, cause, memberId, state, groupEpoch, assignmentEpoch, names, report } = entry;
  const member = names?.find((named) => named.memberId === memberId)?.name ?? memberId;
  const time = formatTime(atMs);
  const target = assignmentEpoch === groupEpoch ? '' : `, assignment epoch ${assignmentEpoch}`;
  const epochs =
    entry.protocol === 'classic'
      ? `classic generation ${groupEpoch}`
      : `group epoch ${groupEpoch}${target}`;
  const heading = `${time}  ${escapeLine(formatCause(cause, member))}: state ${state}, ${epochs}\n`;
  const quality =
    task === undefined && report !== undefined ? [`Quality: ${formatQuality(report.figures)}`] : [];
  const lines =
    task === undefined ? entryLines(entry) : taskHistory([entry], task).map(({ text }) => text);
  const waits = (entry.waits ?? []).map((sentence) => `> ${sentence}`);
  return (
    heading + [...waits, ...lines, ...quality].map((line) => `    ${escapeLine(line)}\n`).join('')
  );
}

export function formatPruned({
  count,
  latestAtMs,
}: NonNullable<JournalResponse['pruned']>): string {
  const entries = count === 1 ? '1 entry was' : `${count} entries were`;
  return `The history up to ${formatTime(latestAtMs)} is incomplete: ${entries} pruned (journal.retention.ms, journal.max.bytes) or dropped under load.\n`;
}

export function formatTime(atMs: number): string {
  return new Date(atMs).toISOString().replace('T', ' ').replace('Z', ' UTC');
}
