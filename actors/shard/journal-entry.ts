import type { TargetReport } from '../../machines/model/assignment-analysis.ts';
import type { GroupEntry } from '../../machines/model/group.ts';
import type { DecisionCause, JournalEntry } from '../ports.ts';

/** Builds the journal entry of a decision from its explanation and the resulting group. */
export function createJournalEntry(summary: {
  readonly groupId: string;
  /** Undefined if the decision deleted the group and its offsets. */
  readonly entry: GroupEntry | undefined;
  readonly cause: DecisionCause;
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
