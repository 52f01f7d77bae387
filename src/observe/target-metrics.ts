import { Counter, Histogram, type Registry } from 'prom-client';
import type { QualityMetrics } from '../../machines/model/assignment-analysis.ts';

/** The buckets for task spread. A spread of 1 is optimal when tasks do not divide evenly. */
const SPREAD_BOUNDS = [0, 1, 2, 5, 10, 20, 50, 100, 1_000];

/**
 * Registers the movement and balance metrics of target assignments, and returns their recorder.
 * They have no group label, because the set of group ids is unbounded.
 */
export function targetMetrics(registry: Registry): (quality: QualityMetrics) => void {
  const registers = [registry];
  const counter = (name: string, help: string) => new Counter({ name, help, registers });
  const moved = counter(
    'headgate_planned_task_moves_total',
    'Moves of active tasks planned by target assignments',
  );
  const excess = counter(
    'headgate_planned_excess_task_moves_total',
    'Planned moves beyond the minimum needed for balance',
  );
  const statefulMoved = counter(
    'headgate_planned_stateful_task_moves_total',
    'Moves of stateful active tasks planned by target assignments',
  );
  const newReplicas = counter(
    'headgate_planned_new_replicas_total',
    'Replicas of stateful tasks assigned to a process that had no replica of the task',
  );
  const histogram = (name: string, help: string) =>
    new Histogram({ name, help, buckets: SPREAD_BOUNDS, registers });
  const activeSpread = histogram(
    'headgate_active_task_spread',
    'Difference between the most and fewest active tasks per member, per target assignment',
  );
  const statefulSpread = histogram(
    'headgate_stateful_task_spread',
    'Difference between the most and fewest stateful active tasks per member, per target assignment',
  );
  return (quality) => {
    moved.inc(quality.moved);
    excess.inc(Math.max(0, quality.moved - quality.leastMoved));
    statefulMoved.inc(quality.statefulMoved);
    newReplicas.inc(quality.copiesBuilt);
    activeSpread.observe(quality.activeSpread);
    if (quality.statefulTasks > 0) statefulSpread.observe(quality.statefulSpread);
  };
}
