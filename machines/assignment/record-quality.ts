import type { PendingExplanation, QualityMetrics } from '../model/assignment-analysis.ts';
import type { GroupEntry } from '../model/group.ts';
import type { GroupTransientState } from '../model/transient-state.ts';

/** The figures of a target that was installed a moment ago. */
export type QualityUpdate = Pick<PendingExplanation, 'incarnation' | 'group'> & {
  readonly figures: QualityMetrics;
};

/**
 * Keeps the figures of the target in force.
 *
 * @returns the transient state with them; undefined when the target is another one by now. The time of a target tells it from
 *   others: its epoch moves on with warm-ups.
 */
export function recordQuality(
  entry: GroupEntry | undefined,
  { incarnation, group, figures }: QualityUpdate,
): GroupTransientState | undefined {
  if (entry?.group === undefined || entry.transient.incarnation !== incarnation) return undefined;
  if (entry.group.assignmentTimestampMs !== group.assignmentTimestampMs) return undefined;
  return { ...entry.transient, targetQuality: figures };
}
