import type { UnwordedEntry } from '../../../../actors/ports.ts';
import type { Pause, Rebalance } from '../../../../machines/explain/events.ts';
import { pauseLabel } from '../../../history/pause-text.ts';
import { mapInSteps, type Work } from '../../../lib/time-slicer.ts';
import type { RebalancesResponse } from '../types.ts';

/** A planned move that pauses each task for less than this has restored no state to speak of. */
const RESTORATION_MS_MIN = 3_000;

/** A task's whole pause counts in the rebalance that stopped it, so each label depends on those before. */
export function* withPauseLabels(
  timeline: readonly Rebalance[],
  entries: readonly UnwordedEntry[],
): Work<RebalancesResponse['rebalances']> {
  const endMsByStart = new Map<number, number>();
  const longestMsByStart = new Map<number, number>();
  for (const { events = [], atMs } of entries) {
    for (const event of events) {
      if (!('of' in event) || !event.of) continue;
      const [longest] = event.longestPauses ?? [];
      if (longest) longestMsByStart.set(event.of.startedAtMs, longest.endMs - longest.startMs);
      if (event.type !== 'pauseMeasured') continue;
      // The entry is written seconds after the end. Only those of earlier releases lack the list.
      const endsMs = event.longestPauses?.map(({ endMs }) => endMs) ?? [atMs];
      endMsByStart.set(event.of.startedAtMs, Math.max(...endsMs));
    }
    yield;
  }
  let pausedUntilMs = 0;
  return yield* mapInSteps(timeline, (rebalance) => {
    const { pause, startedAtMs, durationMs } = rebalance;
    if (pause === undefined) return rebalance;
    const earlierPause = pausedUntilMs === Infinity ? 'lasting' : 'ended';
    const label = pauseLabel(pause, startedAtMs < pausedUntilMs ? earlierPause : undefined);
    // The end of a pause can be noticed late, but no task stood still for longer than all together.
    const endMs = Math.min(
      endMsByStart.get(startedAtMs) ?? 0,
      startedAtMs + durationMs + pause.taskMs,
    );
    if (!hasOnlyHandovers(pause, longestMsByStart.get(startedAtMs)))
      pausedUntilMs = pause.openTasks > 0 ? Infinity : Math.max(pausedUntilMs, endMs);
    return { ...rebalance, pauseLabel: label };
  });
}

/** @param longestMs The longest pause of one task. The average stands in until the journal has it. */
function hasOnlyHandovers({ gaps, restorationMs, tasks }: Pause, longestMs?: number): boolean {
  const restoredMs = Math.min(restorationMs, Math.max(longestMs ?? 0, restorationMs / tasks));
  return gaps.includes('handover') && restoredMs < RESTORATION_MS_MIN;
}
