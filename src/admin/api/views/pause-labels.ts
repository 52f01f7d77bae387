import type { UnwordedEntry } from '../../../../actors/ports.ts';
import type { Rebalance } from '../../../../machines/explain/events.ts';
import { pauseLabel } from '../../../history/pause-text.ts';
import { mapInSteps, type Work } from '../../../lib/time-slicer.ts';
import type { RebalancesResponse } from '../types.ts';

/** A task's whole pause counts in the rebalance that stopped it, so each label depends on those before. */
export function* withPauseLabels(
  timeline: readonly Rebalance[],
  entries: readonly UnwordedEntry[],
): Work<RebalancesResponse['rebalances']> {
  const measuredAtMsByStart = new Map<number, number>();
  for (const { events = [], atMs } of entries) {
    for (const event of events)
      if (event.type === 'pauseMeasured' && event.of)
        measuredAtMsByStart.set(event.of.startedAtMs, atMs);
    yield;
  }
  let pausedUntilMs = 0;
  return yield* mapInSteps(timeline, (rebalance) => {
    const { pause, startedAtMs, durationMs } = rebalance;
    if (pause === undefined) return rebalance;
    const label = pauseLabel(pause, startedAtMs < pausedUntilMs);
    // The end of a pause can be noticed late, but no task stood still for longer than all together.
    const endMs = Math.min(
      measuredAtMsByStart.get(startedAtMs) ?? 0,
      startedAtMs + durationMs + pause.taskMs,
    );
    pausedUntilMs = pause.openTasks > 0 ? Infinity : Math.max(pausedUntilMs, endMs);
    return { ...rebalance, pauseLabel: label };
  });
}
