/** Words the pause of a rebalance, for the console and the command line. */

import type { Pause, PauseGap } from '../../machines/explain/events.ts';
import { formatCount, formatNumber } from '../lib/format.ts';

const GAP_TEXT: Readonly<Record<PauseGap, string>> = {
  unreported: 'a new owner does not report its restoration',
  rareReports: 'members report too rarely to show a restoration',
  classic: 'part of it passed under the classic protocol',
  unobserved: 'part of it was not observed, usually because Headgate restarted or failed over',
  stopped: 'the group stopped before its tasks ran again',
  handover: 'the time that live members take to close and open a task is not observed',
};
const RESOLUTION_MS = 100;

/** Says what a pause lacks. A later release may have written a gap that this one does not know. */
export function gapText(gap: PauseGap): string {
  return Object.hasOwn(GAP_TEXT, gap) ? GAP_TEXT[gap] : 'part of it is unknown';
}

/** Returns the figure, such as "at least 12.5 task-seconds", or undefined if it is unknown. */
function pauseFigure(
  { taskMs, openTasks, gaps }: Pause,
  unit = 'task-seconds',
): string | undefined {
  const isExact = gaps.length === 0 && openTasks === 0;
  if (taskMs < RESOLUTION_MS) {
    if (openTasks > 0 || gaps.some((gap) => gap !== 'handover')) return undefined;
    return `under ${seconds(RESOLUTION_MS)} ${isExact ? '' : 'observed '}${unit}`;
  }
  return `${isExact ? '' : 'at least '}${seconds(taskMs)} ${unit}`;
}

/** Whether it is certain that no running task has stopped. */
function isUninterrupted({ tasks, gaps }: Pause): boolean {
  return tasks === 0 && gaps.length === 0;
}

/** Returns clauses that say what the figure contains and what it lacks. */
function pauseNotes({ restorationMs, openTasks, gaps }: Pause): string[] {
  return [
    ...(restorationMs < RESOLUTION_MS
      ? []
      : [`restoration took ${seconds(restorationMs)} of them`]),
    ...(openTasks === 0 ? [] : [`${formatCount(openTasks, 'task')} not yet seen running`]),
    ...gaps.map(gapText),
  ];
}

/**
 * Words a pause for a table cell.
 *
 * @param earlierPause Present if tasks of an earlier rebalance had yet to run when this one began.
 */
export function pauseLabel(
  pause: Pause,
  earlierPause?: 'lasting' | 'ended',
): { figure: string; notes: string[] } {
  if (isUninterrupted(pause) && earlierPause !== undefined && !pause.isStart)
    return earlierPause === 'lasting'
      ? { figure: 'Still paused', notes: ['counted in an earlier rebalance'] }
      : { figure: 'No further pause', notes: ['tasks were paused by an earlier rebalance'] };
  if (isUninterrupted(pause))
    return pause.isStart
      ? { figure: '–', notes: ['no task was running'] }
      : { figure: 'None', notes: [] };
  const unknown = pause.openTasks > 0 ? 'Not known yet' : 'Unknown';
  return { figure: pauseFigure(pause, 'task-s') ?? unknown, notes: pauseNotes(pause) };
}

/** @param scope Names the rebalance, if the text does not directly follow it. */
export function pauseText(pause: Pause, scope = ''): string {
  if (isUninterrupted(pause))
    return pause.isStart
      ? 'No task was running before this rebalance'
      : 'This rebalance paused no running task';
  const figure = pauseFigure(pause);
  const unknown = pause.openTasks > 0 ? 'not known yet' : 'unknown';
  const summary =
    figure === undefined
      ? `The pause${scope} is ${unknown}`
      : `${formatCount(pause.tasks, 'task')} paused for ${figure}${scope}`;
  return [summary, ...pauseNotes(pause)].join('; ');
}

function seconds(ms: number): string {
  return formatNumber(Number((ms / 1000).toFixed(ms < 100_000 ? 1 : 0)));
}
