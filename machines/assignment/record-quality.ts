import type { PendingExplanation, QualityMetrics } from '../model/assignment-analysis.ts';
import { copyTransient } from '../model/copy.ts';
import type { GroupEntry } from '../model/group.ts';
import type { GroupTransientState } from '../model/transient-state.ts';

/** The quality metrics of a target, which arrive shortly after it is installed. */
export type QualityUpdate = Pick<PendingExplanation, 'incarnation' | 'group'> & {
  readonly quality: QualityMetrics;
};

/**
 * Stores the quality metrics of a target assignment in the group's transient state. The target is
 * identified by its timestamp, because the assignment epoch also advances as warm-ups progress.
 *
 * @returns Undefined if the target has been replaced in the meantime.
 */
export function recordQuality(
  entry: GroupEntry | undefined,
  { incarnation, group, quality }: QualityUpdate,
): GroupTransientState | undefined {
  if (entry?.group === undefined || entry.transient.incarnation !== incarnation) return undefined;
  if (entry.group.assignmentTimestampMs !== group.assignmentTimestampMs) return undefined;
  return copyTransient(entry.transient, { targetQuality: quality });
}
