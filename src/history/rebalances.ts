import type { UnwordedEntry } from '../../actors/ports.ts';
import type { Pause, Rebalance, RebalanceId } from '../../machines/explain/events.ts';
import type { GroupState } from '../../machines/model/group.ts';
import type { MeasuredPause } from './pause-tracker.ts';

/** A rebalance in progress, and the group's state, as of the latest journal entry. */
export type OpenRebalance = { readonly rebalance: Rebalance; readonly state: GroupState };

type MutableRebalance = { -readonly [Key in keyof Rebalance]: Rebalance[Key] };

const TRIGGERS_MAX = 10;
const UNFINISHED_DRAINS_MAX = 10;

/**
 * Lists the rebalances in a group's journal entries, oldest first. A rebalance in progress is
 * measured up to `nowMs`. If it began before the first entry, it is measured from the first epoch
 * bump in `entries`.
 *
 * @param recentPauses The pauses that the entries may not have yet.
 */
export function* rebalanceTimeline(
  entries: readonly UnwordedEntry[],
  nowMs: number,
  recentPauses: readonly MeasuredPause[] = [],
): Generator<void, Rebalance[]> {
  const timeline: Rebalance[] = [];
  /** The journal's latest figure for each rebalance, if that is not the one of its end. */
  const stored = new Map<string, Pause>();
  let open: OpenRebalance | undefined;
  for (const entry of entries) {
    const { events = [], state, cause } = entry;
    // The downtime of Headgate is no part of a rebalance that it has interrupted.
    if (cause === 'coordinator loaded' || cause === 'members heard') continue;
    for (const event of events) {
      if (event.type === 'rebalanceEnded') stored.delete(keyOf(event.rebalance));
      else if ('of' in event && event.of) stored.set(keyOf(event.of), event.pause);
    }
    const starts = events.some(({ type }) => type === 'rebalanceStarted');
    if (starts && open !== undefined) {
      timeline.push({ ...open.rebalance, outcome: 'interrupted' });
      open = undefined;
    }
    const continues =
      state !== 'Empty' &&
      state !== 'NotReady' &&
      events.some(({ type }) => type === 'epochBumped');
    const ended = events.find((event) => event.type === 'rebalanceEnded');
    if (ended !== undefined) {
      timeline.push(ended.rebalance);
      open = undefined;
    } else if (starts || continues || open !== undefined) open = advanceRebalance(open, entry);
    yield;
  }
  if (open !== undefined) timeline.push(extendTo(open, nowMs));
  const recent = new Map<string, Pause>();
  for (const { of, pause } of recentPauses) if (of) recent.set(keyOf(of), pause);
  return timeline.map((rebalance) => {
    const key = keyOf(rebalance);
    const pause = recent.get(key) ?? asFinal(stored.get(key) ?? rebalance.pause);
    return pause === rebalance.pause || pause === undefined ? rebalance : { ...rebalance, pause };
  });
}

/** A pause that belongs to no rebalance. `endedAtMs` is when its end was noticed, or null while it lasts. */
export type OtherPause = { readonly endedAtMs: number | null; readonly pause: Pause };

/** Lists the pauses that belong to no rebalance, oldest first. */
export function* otherPauses(
  entries: readonly UnwordedEntry[],
  recentPauses: readonly MeasuredPause[],
): Generator<void, OtherPause[]> {
  const others: OtherPause[] = [];
  for (const { atMs, events = [] } of entries) {
    for (const event of events)
      if (event.type === 'pauseMeasured' && event.of === null)
        others.push({ endedAtMs: atMs, pause: event.pause });
    yield;
  }
  for (const { of, pause } of recentPauses)
    if (of === null && pause.openTasks > 0) others.push({ endedAtMs: null, pause });
  return others;
}

function keyOf({ firstEpoch, startedAtMs }: RebalanceId): string {
  return `${firstEpoch} ${startedAtMs}`;
}

/** A stored pause that is open, and that the tracker does not know, was lost from sight. */
function asFinal(pause: Pause | undefined): Pause | undefined {
  if (pause === undefined || pause.openTasks === 0) return pause;
  return { ...pause, openTasks: 0, gaps: [...new Set([...pause.gaps, 'unobserved' as const])] };
}

/** Applies a journal entry to the open rebalance, or starts a rebalance if none is open. */
export function advanceRebalance(
  open: OpenRebalance | undefined,
  entry: UnwordedEntry,
): OpenRebalance {
  const rebalance = open === undefined ? startAt(entry) : extendTo(open, entry.atMs);
  for (const event of entry.events ?? []) {
    if (event.type === 'tasksMoved') rebalance.movedTasks += event.tasks.length;
    if (event.type === 'drainUnfinished') {
      const { unfinishedDrains = [] } = rebalance;
      rebalance.unfinishedDrains = [...unfinishedDrains, event.text].slice(
        0,
        UNFINISHED_DRAINS_MAX,
      );
    }
    if (event.type !== 'epochBumped') continue;
    // Warm-up steps continue a rebalance rather than cause it.
    if (event.trigger.kind === 'warmup' && rebalance.triggerCount > 0) continue;
    if (++rebalance.triggerCount <= TRIGGERS_MAX)
      rebalance.triggers = [...rebalance.triggers, event.trigger];
  }
  rebalance.lastEpoch = Math.max(rebalance.lastEpoch, entry.groupEpoch);
  return { rebalance, state: entry.state };
}

function startAt({ groupEpoch, atMs }: UnwordedEntry): MutableRebalance {
  return {
    firstEpoch: groupEpoch,
    lastEpoch: groupEpoch,
    startedAtMs: atMs,
    durationMs: 0,
    assignmentMs: 0,
    revocationMs: 0,
    warmupMs: 0,
    outcome: 'inProgress',
    triggers: [],
    triggerCount: 0,
    movedTasks: 0,
  };
}

/**
 * Adds the time up to `atMs` to the phase that corresponds to the group's state. A group that is
 * Stable during a rebalance is waiting for warm-ups.
 */
function extendTo({ rebalance, state }: OpenRebalance, atMs: number): MutableRebalance {
  // The wall clock can go backwards.
  const elapsedMs = Math.max(0, atMs - rebalance.startedAtMs - rebalance.durationMs);
  const phase =
    state === 'Stable' ? 'warmupMs' : state === 'Reconciling' ? 'revocationMs' : 'assignmentMs';
  // Every entry makes a copy, and a spread of a spread is slow (see machines/model/copy.ts).
  const extended: MutableRebalance = {
    firstEpoch: rebalance.firstEpoch,
    lastEpoch: rebalance.lastEpoch,
    startedAtMs: rebalance.startedAtMs,
    durationMs: rebalance.durationMs + elapsedMs,
    assignmentMs: rebalance.assignmentMs,
    revocationMs: rebalance.revocationMs,
    warmupMs: rebalance.warmupMs,
    outcome: rebalance.outcome,
    triggers: rebalance.triggers,
    triggerCount: rebalance.triggerCount,
    movedTasks: rebalance.movedTasks,
  };
  if (rebalance.unfinishedDrains) extended.unfinishedDrains = rebalance.unfinishedDrains;
  extended[phase] += elapsedMs;
  return extended;
}
