import type { QualityMetrics } from '../../../machines/model/assignment-analysis.ts';
import { escapeLine } from '../../lib/escape.ts';
import { formatCount } from '../../lib/format.ts';

/** Summarizes the quality metrics of an assignment in one line, omitting any that do not apply. */
export function formatQuality(metrics: QualityMetrics): string {
  const phrases = [formatMoves(metrics), formatReplicas(metrics), formatSpread(metrics)];
  if (metrics.unassigned > 0) phrases.push(`${formatCount(metrics.unassigned, 'task')} unassigned`);
  return phrases.filter((phrase) => phrase !== '').join('; ');
}

function formatMoves(metrics: QualityMetrics): string {
  const { tasks, held, moved, leastMoved, statefulHeld, statefulMoved, leastStatefulMoved } =
    metrics;
  if (held === 0) return `${formatCount(tasks, 'active task')} without a current owner`;
  // The assignor sees no owner for a task that is being revoked or whose process is draining.
  const counted =
    tasks > held
      ? `${formatCount(tasks - held, 'active task')} to place (unowned, in transit or being drained); ${moved} of the other ${held}`
      : `${moved} of ${formatCount(held, 'active task')}`;
  const phrases = [`${counted} planned to move (minimum for balance: ${leastMoved})`];
  if (statefulHeld > 0 && statefulHeld < held) {
    phrases.push(`${statefulMoved} of ${statefulHeld} stateful (minimum: ${leastStatefulMoved})`);
  }
  return phrases.join(', ');
}

function formatReplicas(metrics: QualityMetrics): string {
  const { statefulTasks, copiesBuilt, copiesHeld, copiesKept, statesOnDisk, statesReused } =
    metrics;
  if (statefulTasks === 0) return '';
  const phrases = [`${formatCount(copiesBuilt, 'replica')} to build`];
  if (copiesHeld > 0) phrases.push(`${copiesKept} of ${copiesHeld} kept`);
  if (statesOnDisk > 0)
    phrases.push(`${statesReused} of ${formatCount(statesOnDisk, 'on-disk state')} reused`);
  return phrases.join(', ');
}

function formatSpread(metrics: QualityMetrics): string {
  const { statefulTasks, activeSpread, statefulSpread, loadSpread, tagDiversity } = metrics;
  const phrases = [`active tasks ${activeSpread}`];
  if (statefulTasks > 0)
    phrases.push(`stateful ${statefulSpread}`, `process load ${formatDecimal(loadSpread)}`);
  const tags = tagDiversity.flatMap(({ tag, diversity }) =>
    diversity === null ? [] : [`${escapeLine(tag)} ${formatDecimal(diversity)}`],
  );
  const spread = `spread: ${phrases.join(', ')}`;
  return tags.length === 0 ? spread : `${spread}; replica diversity: ${tags.join(', ')}`;
}

function formatDecimal(value: number): string {
  return Number.isInteger(value) ? String(value) : value.toFixed(2);
}
