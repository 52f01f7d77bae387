import type { Registry } from 'prom-client';
import type { GroupView } from '../../actors/group-coordinator.ts';
import type { Clock, GroupWatcher } from '../../actors/ports.ts';
import type { GroupState } from '../../machines/model/group.ts';
import type { WarmupStatus } from '../../machines/model/refinement.ts';
import { latestRefinement } from '../../machines/warmup/cached-refinement.ts';
import type { Work } from '../lib/time-slicer.ts';
import { addGauge, addLabelledGauge } from './gauges.ts';

export type GroupLookup = (groupId: string) => GroupView | undefined;

type TimedState = {
  readonly state: GroupState;
  readonly sinceMs: number;
  /** Unlike `sinceMs`, this is kept while the group alternates between Assigning and Reconciling. */
  readonly rebalancingSinceMs: number | undefined;
};

type Figures = {
  readonly maxSecondsByState: Partial<Record<GroupState, number>>;
  maxRebalancingSeconds: number;
  readonly warmups: Partial<Record<WarmupStatus, number>>;
};

const LIVE_STATES: readonly GroupState[] = [
  'Empty',
  'NotReady',
  'Assigning',
  'Reconciling',
  'Stable',
];
const WARMUP_STATUSES: readonly WarmupStatus[] = [
  'warmup',
  'standby',
  'noRoom',
  'deferred',
  'measuring',
  'unheard',
  'ownerGone',
  'handover',
  'replanning',
  'sameThread',
];

/** Gauges that reveal stuck groups. They aggregate over groups to bound label cardinality. */
export class GroupMetrics implements GroupWatcher {
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  readonly #lookUp: GroupLookup;
  readonly #states = new Map<string, TimedState>();
  #figures = noFigures();

  constructor(registry: Registry, clock: Pick<Clock, 'monotonicMs'>, lookUp: GroupLookup) {
    this.#clock = clock;
    this.#lookUp = lookUp;
    addLabelledGauge(
      registry,
      {
        name: 'headgate_group_state_max_seconds',
        help: 'Longest time that a streams group has been in its current state, by state',
        label: 'state',
        values: LIVE_STATES,
      },
      () => this.#figures.maxSecondsByState,
    );
    addGauge(
      registry,
      {
        name: 'headgate_group_rebalancing_max_seconds',
        help: 'Longest time that a streams group has been continuously Assigning or Reconciling',
      },
      () => this.#figures.maxRebalancingSeconds,
    );
    addLabelledGauge(
      registry,
      {
        name: 'headgate_warmup_tasks',
        help: 'Tasks whose move is waiting for a warm-up, by the status of the warm-up',
        label: 'status',
        values: WARMUP_STATUSES,
      },
      () => this.#figures.warmups,
    );
  }

  groupChanged(groupId: string, state: GroupState): void {
    if (state === 'Dead') {
      this.#states.delete(groupId);
      return;
    }
    const previous = this.#states.get(groupId);
    if (previous?.state === state) return;
    const sinceMs = this.#clock.monotonicMs();
    const isRebalancing = state === 'Assigning' || state === 'Reconciling';
    const rebalancingSinceMs = isRebalancing
      ? (previous?.rebalancingSinceMs ?? sinceMs)
      : undefined;
    this.#states.set(groupId, { state, sinceMs, rebalancingSinceMs });
  }

  shardUnloaded(_shard: number, groupIds: readonly string[]): void {
    for (const groupId of groupIds) this.#states.delete(groupId);
  }

  /** Run this before each scrape. It skips the groups of shards that are not loaded. */
  *refresh(): Work<void> {
    const nowMs = this.#clock.monotonicMs();
    const figures = noFigures();
    const { maxSecondsByState: seconds, warmups } = figures;
    for (const [groupId, { state, sinceMs, rebalancingSinceMs = nowMs }] of this.#states) {
      const view = this.#lookUp(groupId);
      if (view === undefined) continue;
      seconds[state] = Math.max(seconds[state] ?? 0, (nowMs - sinceMs) / 1_000);
      figures.maxRebalancingSeconds = Math.max(
        figures.maxRebalancingSeconds,
        (nowMs - rebalancingSinceMs) / 1_000,
      );
      // Only heartbeats update the warm-up plan, so an empty group may still have an outdated one.
      const moves = state === 'Empty' ? [] : latestRefinement(view.group, view.transient).moves;
      for (const move of moves) {
        if (move.kind === 'staged') warmups[move.warming] = (warmups[move.warming] ?? 0) + 1;
      }
      yield;
    }
    this.#figures = figures;
  }
}

function noFigures(): Figures {
  return { maxSecondsByState: {}, maxRebalancingSeconds: 0, warmups: {} };
}
