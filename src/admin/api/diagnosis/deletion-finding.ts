import { describeDeletions } from '../../../lag/deletion-text.ts';
import type { LagSample } from '../../../lag/types.ts';
import { type Draft, duration } from './finding.ts';

const PARTITIONS_LISTED_MAX = 2;

export function deletedRecords(
  lag: Pick<LagSample, 'deletions'> | undefined,
  nowMs: number,
): Draft | undefined {
  const deletions = lag?.deletions;
  if (deletions === undefined) return undefined;
  return {
    kind: 'deletedRecords',
    severity: 'warning',
    text: `${describeDeletions(deletions, PARTITIONS_LISTED_MAX)}; noticed ${duration(nowMs - deletions.atMs)} ago`,
    advice:
      "If a backlog remains, raise the topic's retention.ms and retention.bytes. Check the output before you produce these records again, because the application may have processed some of them. With auto.offset.reset=latest, it also skips the rest of the backlog.",
    tasks: deletions.ranges.flatMap(({ task }) => task ?? []),
  };
}
