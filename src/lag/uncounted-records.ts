import { truncateList } from '../../machines/lib/truncate-list.ts';
import { formatCount } from '../lib/format.ts';
import { deletedClause } from './deletion-text.ts';
import type { LagSample, UnreadPartition, Verdict } from './types.ts';

/** Adds the records that the lag of the tasks leaves out, because nobody reads them or they are gone. */
export function withUncountedRecords(
  verdict: Verdict,
  subject: string,
  tasks: ReadonlySet<string>,
  sample: Pick<LagSample, 'unread' | 'deletions'> | undefined,
): Verdict {
  const isSelected = ({ task }: Pick<UnreadPartition, 'task'>): boolean =>
    task === undefined || tasks.has(task);
  let { severity, text } = verdict;
  const unread = sample?.unread?.filter(isSelected) ?? [];
  if (unread.length > 0) {
    text = `${severity === 'ok' ? `${subject} is behind:` : `${text} Also,`} ${describeUnread(unread)}`;
    if (severity === 'ok') severity = 'info';
  }
  const deleted = sumRecords(sample?.deletions?.ranges.filter(isSelected) ?? []);
  if (deleted === 0) return { severity, text };
  return { severity: 'warning', text: `${text} However, ${deletedClause(deleted)}.` };
}

function describeUnread(unread: readonly UnreadPartition[]): string {
  const records = sumRecords(unread);
  const waiting = unread.some((each) => each.records === null)
    ? 'records may wait'
    : `${formatCount(records, 'record')} ${records === 1 ? 'waits' : 'wait'}`;
  return `${waiting} in ${formatCount(unread.length, 'partition')} of ${topicsOf(unread)} that nobody reads. ${unreadAdvice(unread)}`;
}

function unreadAdvice(unread: readonly UnreadPartition[]): string {
  const removed = unread.filter(({ isRemoved }) => isRemoved);
  if (removed.length > 0)
    return `Only the old version reads ${topicsOf(removed)}, so completing the rollout abandons its records.`;
  return unread.some(({ task }) => task !== undefined)
    ? 'Complete the rollout.'
    : 'Deploy the withdrawn version again to read them.';
}

function topicsOf(partitions: readonly UnreadPartition[]): string {
  return truncateList([...new Set(partitions.map(({ topic }) => topic))].sort());
}

function sumRecords(partitions: readonly Pick<UnreadPartition, 'records'>[]): number {
  return partitions.reduce((sum, { records }) => sum + (records ?? 0), 0);
}
