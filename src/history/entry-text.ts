/** Renders journal entries as plain text. Callers escape it for their output format. */

import type { JournalEntry } from '../../actors/ports.ts';
import type { EventOf, Handover, JournalEvent, Rebalance } from '../../machines/explain/events.ts';
import { formatTaskKeys } from '../../machines/model/task-list.ts';
import { formatRebalanceDuration, hostAddress } from '../lib/format.ts';
import { withNames } from './member-names.ts';
import { pauseText } from './pause-text.ts';

const TASKS_PER_LINE = 20;

/** Marks a statement that was deduced rather than observed. */
export const INFERRED = '(inferred)';

const STATE_TEXT = {
  standby: 'the new owner had a standby or warm-up',
  disk: 'the new owner had local state',
  none: 'the new owner reported no stored data',
  stateless: `there is no state to restore ${INFERRED}`,
};

/** Returns an entry's explanation, with names in place of member ids, plus lines for its events. */
export function entryLines({ because, events = [], names, processNames }: JournalEntry): string[] {
  const cause = events.find((event) => event.type === 'targetPlanned')?.cause;
  return [
    ...(cause ? [targetText(cause)] : []),
    ...because.map((line) => withNames(line, names, processNames)),
    ...events.flatMap(eventLines),
  ];
}

function eventLines(event: JournalEvent): string[] {
  switch (event.type) {
    case 'memberJoined':
    case 'memberRemoved': {
      const { name, memberId, clientHost, processId } = event.member;
      const id = name === memberId ? '' : `member id ${memberId}, `;
      return [`${name}: ${id}host ${hostAddress(clientHost)}, process ${processId}`];
    }
    case 'stateChanged': {
      const { from, to, trigger } = event;
      const change = from === null ? `was created as ${to}` : `changed from ${from} to ${to}`;
      return trigger === undefined ? [] : [`The group ${change} because ${trigger.text}`];
    }
    case 'drainUnfinished':
      return [event.text];
    case 'tasksMoved':
      return [moveText(event)];
    case 'tasksReturned':
      return [returnText(event)];
    case 'rebalanceEnded': {
      const { outcome, pause } = event.rebalance;
      const completion = outcome === 'completed' ? [completionText(event.rebalance)] : [];
      return pause === undefined ? completion : [...completion, pauseText(pause)];
    }
    case 'pauseMeasured': {
      const { of, pause } = event;
      const scope = of ? ` in the rebalance from epoch ${of.firstEpoch}` : ' without a rebalance';
      return [pauseText(pause, scope)];
    }
    default:
      return [];
  }
}

export function targetText(cause: string): string {
  return `A new target assignment was computed because ${cause}`;
}

export function moveText({ tasks, from, to, cause, handover }: EventOf<'tasksMoved'>): string {
  const text = `${taskSubject(tasks)} moved from ${from.name} to ${to.name}${cause === null ? '' : ` because ${cause}`}`;
  return handover ? `${text}; ${STATE_TEXT[handover.state]}; ${unownedText(handover)}` : text;
}

export function returnText({ tasks, member, handover }: EventOf<'tasksReturned'>): string {
  return `${taskSubject(tasks)} returned to ${member.name}; ${unownedText(handover)}`;
}

/** @param tasks The listed ones among `count` paused tasks. */
export function stillPausedText(tasks: readonly string[], count: number): string {
  return `Not yet seen running: ${formatTaskKeys(listedTasks(tasks), count)}`;
}

/** Returns the tasks that {@link listTasks} names. It only counts the others. */
export function listedTasks(tasks: readonly string[]): readonly string[] {
  return tasks.slice(0, TASKS_PER_LINE);
}

export function listTasks(tasks: readonly string[]): string {
  return formatTaskKeys(listedTasks(tasks), tasks.length);
}

function taskSubject(tasks: readonly string[]): string {
  return `${tasks.length === 1 ? 'Task' : 'Tasks'} ${listTasks(tasks)}`;
}

function unownedText({ unownedMs, isTimeInferred }: Omit<Handover, 'state'>): string {
  if (unownedMs === null) return 'the time without an owner is unknown';
  return `no owner for ${formatDuration(unownedMs)}${isTimeInferred ? ` ${INFERRED}` : ''}`;
}

function completionText({ durationMs, movedTasks }: Rebalance): string {
  const tasks = movedTasks === 1 ? '1 active task' : `${movedTasks} active tasks`;
  return `The rebalance completed in ${formatRebalanceDuration(durationMs)}: ${tasks} moved`;
}

/** Journals store this wording, so it does not follow the formats in `lib/format.ts`. */
export function formatDuration(ms: number): string {
  return ms < 1000 ? `${ms} ms` : `${Number((ms / 1000).toFixed(1))} s`;
}
