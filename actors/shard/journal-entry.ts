import type { TargetReport } from '../../machines/model/assignment-analysis.ts';
import type { GroupEntry } from '../../machines/model/group.ts';
import type { JournalEntry } from '../ports.ts';

/** What the journal keeps of a decision: the group as it left it, and why. */
export function createJournalEntry(summary: {
  readonly groupId: string;
  /** Undefined: the decision removed all there was. */
  readonly entry: GroupEntry | undefined;
  readonly cause: string;
  readonly memberId: string | null;
  readonly because: readonly string[];
  readonly report: TargetReport | undefined;
  readonly nowMs: number;
}): JournalEntry {
  const { groupId, entry, cause, memberId, because, report, nowMs } = summary;
  return {
    groupId,
    atMs: nowMs,
    groupEpoch: entry?.group?.groupEpoch ?? 0,
    assignmentEpoch: entry?.group?.assignmentEpoch ?? 0,
    state: entry?.group?.state ?? 'Dead',
    cause,
    memberId,
    because,
    ...(report !== undefined && { report }),
  };
}
