import type { QualityMetrics } from '../../machines/model/assignment-analysis.ts';
import type { GroupStateResponse } from '../admin/views.ts';

/** Formats the quality line of `groups describe`. Empty if the group has no current target. */
export function qualityLine({
  groupId,
  state,
  targetFigures,
}: Pick<GroupStateResponse, 'groupId' | 'state' | 'targetFigures'>): string {
  if (targetFigures !== null) return `\nQuality: ${qualityText(targetFigures)}\n`;
  if (state !== 'Stable' && state !== 'Reconciling') return '';
  // Quality metrics are transient state, so after a restart only the journal has them.
  return `\nQuality: not available for a target assignment computed before the last restart. Try "headgate groups why ${groupId}".\n`;
}

/** Summarizes the quality metrics of an assignment in one line, omitting any that do not apply. */
export function qualityText(figures: QualityMetrics): string {
  const parts = [movesText(figures), copiesText(figures), spreadText(figures)];
  if (figures.unassigned > 0) parts.push(`${countOf(figures.unassigned, 'task')} unassigned`);
  return parts.filter((part) => part !== '').join('; ');
}

function movesText(figures: QualityMetrics): string {
  const { tasks, held, moved, leastMoved, statefulHeld, statefulMoved, leastStatefulMoved } =
    figures;
  if (held === 0) return `${countOf(tasks, 'active task')} without a previous owner`;
  const parts = [
    `${moved} of ${countOf(held, 'active task')} moved (minimum for balance: ${leastMoved})`,
  ];
  if (statefulHeld > 0 && statefulHeld < held) {
    parts.push(`${statefulMoved} of ${statefulHeld} stateful (minimum: ${leastStatefulMoved})`);
  }
  if (tasks > held) parts.push(`${tasks - held} without a previous owner`);
  return parts.join(', ');
}

function copiesText(figures: QualityMetrics): string {
  const { statefulTasks, copiesBuilt, copiesHeld, copiesKept, statesOnDisk, statesReused } =
    figures;
  if (statefulTasks === 0) return '';
  const parts = [`${countOf(copiesBuilt, 'replica')} to build`];
  if (copiesHeld > 0) parts.push(`${copiesKept} of ${copiesHeld} kept`);
  if (statesOnDisk > 0)
    parts.push(`${statesReused} of ${countOf(statesOnDisk, 'on-disk state')} reused`);
  return parts.join(', ');
}

function spreadText(figures: QualityMetrics): string {
  const { statefulTasks, activeSpread, statefulSpread, loadSpread, tagDiversity } = figures;
  const parts = [`active tasks ${activeSpread}`];
  if (statefulTasks > 0)
    parts.push(`stateful ${statefulSpread}`, `process load ${decimals(loadSpread)}`);
  const tags = tagDiversity.flatMap(({ tag, diversity }) =>
    diversity === null ? [] : [`${tag} ${decimals(diversity)}`],
  );
  const spread = `spread: ${parts.join(', ')}`;
  return tags.length === 0 ? spread : `${spread}; replica diversity: ${tags.join(', ')}`;
}

/** Formats a count with its noun, such as "1 task" or "2 tasks". */
export function countOf(number: number, one: string, many = `${one}s`): string {
  return `${number} ${number === 1 ? one : many}`;
}

function decimals(value: number): string {
  return Number.isInteger(value) ? String(value) : value.toFixed(2);
}
