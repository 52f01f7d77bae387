/** Fetches, filters and formats the journal for `headgate groups why`. */

import type { MovedTasks } from '../../../machines/model/assignment-analysis.ts';
import { containsWord } from '../../admin/contains-word.ts';
import type { JournalResponse } from '../../admin/views.ts';
import type { HostPort } from '../../config/host-port.ts';
import { escapeLine } from '../../lib/escape.ts';
import { fetchAdmin } from '../fetch-admin.ts';
import { formatQuality } from '../output/quality.ts';

type JournalEntry = JournalResponse['entries'][number];

export type WhyOptions = {
  readonly admin: HostPort;
  /** Keeps only the lines that mention this task, such as `0_2`. */
  readonly task?: string | undefined;
  /** Keeps only the entries that this member caused or is mentioned in. */
  readonly member?: string | undefined;
  readonly limit: number;
};

/** Fetches a group's matching journal entries, oldest first. */
export async function fetchJournal(
  groupId: string,
  { admin, task, member, limit }: WhyOptions,
): Promise<JournalResponse> {
  const query = new URLSearchParams({ limit: String(limit) });
  // The server filters by one word only. Send the more selective one and apply the other here.
  const word = task ?? member;
  if (word !== undefined) query.set('word', word);
  const path = `/groups/${encodeURIComponent(groupId)}/journal?${query}`;
  const response = await fetchAdmin<JournalResponse>(admin, path);
  return {
    ...response,
    entries: response.entries.flatMap((entry) => filterEntry(entry, task, member)),
  };
}

/** Returns the entry reduced to the lines about `task`, or nothing if it fails either filter. */
function filterEntry(
  entry: JournalEntry,
  task: string | undefined,
  member: string | undefined,
): readonly JournalEntry[] {
  const matchesMember =
    member === undefined ||
    entry.memberId === member ||
    entry.because.some((line) => containsWord(line, member)) ||
    entry.report?.moves.some(({ said }) => containsWord(said, member)) === true;
  if (!matchesMember) return [];
  if (task === undefined) return [entry];
  const filtered = filterByTask(entry, task);
  return filtered.because.length > 0 ? [filtered] : [];
}

/**
 * Reduces an entry to one task. The explanation of a large assignment is truncated, so a line is
 * generated from the report for any move that the explanation omits.
 */
function filterByTask(entry: JournalEntry, task: string): JournalEntry {
  const because = entry.because.filter((line) => containsWord(line, task));
  const { report } = entry;
  if (report === undefined) return { ...entry, because };
  const moves = report.moves.filter(({ tasks }) => tasks.includes(task));
  const isExplained = ({ role }: MovedTasks): boolean =>
    because.some((line) => roleOf(line) === role);
  const lines = moves
    .filter((move) => !isExplained(move))
    .map(({ role, said }) => `${role === 'standby' ? 'standby of ' : ''}${task} ${said}`)
    .map((line) => `Target of epoch ${entry.assignmentEpoch}: ${line}`);
  return { ...entry, because: [...because, ...lines], report: { ...report, moves } };
}

/** Returns the role that a target assignment line describes, or undefined for any other line. */
function roleOf(line: string): MovedTasks['role'] | undefined {
  const [, text] = /^Target of epoch \d+: (.*)/s.exec(line) ?? [];
  if (text === undefined) return undefined;
  return /^standbys? of /.test(text) ? 'standby' : 'active';
}

/** Formats each entry as a heading followed by its indented explanation. */
export function formatJournal(
  entries: readonly JournalEntry[],
  { showQuality = true }: { readonly showQuality?: boolean } = {},
): string {
  return entries.map((entry) => formatEntry(entry, showQuality)).join('');
}

/** Describes the event that caused an entry. */
function formatCause(cause: string, memberId: string | null): string {
  if (memberId === null) return cause;
  if (cause === 'target ready') return `target assignment ready (triggered by ${memberId})`;
  if (cause === 'session expired') return `session timeout of ${memberId}`;
  if (cause === 'rebalance timed out') return `rebalance timeout of ${memberId}`;
  if (cause === 'join' || cause === 'leave') return `${cause} request from ${memberId}`;
  return `${cause} from ${memberId}`;
}

function formatEntry(entry: JournalEntry, showQuality: boolean): string {
  const { atMs, cause, memberId, state, groupEpoch, assignmentEpoch, because, report } = entry;
  const time = formatTime(atMs);
  const target = assignmentEpoch === groupEpoch ? '' : `, assignment epoch ${assignmentEpoch}`;
  const heading = `${time}  ${escapeLine(formatCause(cause, memberId))}: state ${state}, group epoch ${groupEpoch}${target}\n`;
  const quality =
    showQuality && report !== undefined ? [`Quality: ${formatQuality(report.figures)}`] : [];
  return heading + [...because, ...quality].map((line) => `    ${escapeLine(line)}\n`).join('');
}

export function formatPruned({
  count,
  latestAtMs,
}: NonNullable<JournalResponse['pruned']>): string {
  const entries = count === 1 ? '1 entry was' : `${count} entries were`;
  return `The history up to ${formatTime(latestAtMs)} is incomplete: ${entries} pruned (journal.retention.ms, journal.max.bytes) or dropped under load.\n`;
}

function formatTime(atMs: number): string {
  return new Date(atMs).toISOString().replace('T', ' ').replace('Z', '');
}
