import { Counter, Histogram, type Registry } from 'prom-client';
import type { JournalEvent, RemovalReason } from '../../machines/explain/events.ts';

const REMOVAL_REASONS: readonly RemovalReason[] = [
  'left',
  'sessionTimeout',
  'rebalanceTimeout',
  'fenced',
  'replaced',
  'restarted',
  'disconnected',
  'silent',
];
const PHASES = ['assignment', 'revocation', 'warmup'] as const;
/**
 * The buckets of rebalance durations. They reach four hours, because large stores warm up slowly.
 */
const BOUNDS_SECONDS = [0.1, 0.5, 1, 2.5, 5, 10, 20, 30, 60, 120, 300, 600, 1_800, 3_600, 14_400];

/** Registers the metrics that are derived from committed journal events, and returns their recorder. */
export function eventMetrics(registry: Registry): (event: JournalEvent) => void {
  const registers = [registry];
  const removals = new Counter({
    name: 'headgate_member_removals_total',
    help: 'Members removed from streams groups, by reason',
    labelNames: ['reason'],
    registers,
  });
  const moves = new Counter({
    name: 'headgate_completed_task_moves_total',
    help: 'Active tasks that were handed to a new owner',
    registers,
  });
  const warmups = new Counter({
    name: 'headgate_warmups_started_total',
    help: 'Warm-up tasks assigned to members',
    registers,
  });
  const durations = new Histogram({
    name: 'headgate_rebalance_duration_seconds',
    help: 'Time from a group epoch bump until every member has its target, including warm-ups',
    buckets: BOUNDS_SECONDS,
    registers,
  });
  const phases = new Counter({
    name: 'headgate_rebalance_phase_seconds_total',
    help: 'Time that completed rebalances spent in each phase',
    labelNames: ['phase'],
    registers,
  });
  // Prometheus sees the first increase of a series only if the series starts at 0.
  for (const reason of REMOVAL_REASONS) removals.inc({ reason }, 0);
  for (const phase of PHASES) phases.inc({ phase }, 0);

  return (event) => {
    if (event.type === 'memberRemoved') removals.inc({ reason: event.reason });
    if (event.type === 'tasksMoved') moves.inc(event.tasks.length);
    if (event.type === 'tasksChanged') warmups.inc(event.added.warmup?.length ?? 0);
    if (event.type === 'rebalanceEnded' && event.rebalance.outcome === 'completed') {
      durations.observe(toSeconds(event.rebalance.durationMs));
      for (const phase of PHASES) phases.inc({ phase }, toSeconds(event.rebalance[`${phase}Ms`]));
    }
  };
}

/**
 * Clamps a negative duration to 0, because journal times use the wall clock, which can go
 * backwards.
 */
function toSeconds(ms: number): number {
  return Math.max(0, ms) / 1_000;
}
