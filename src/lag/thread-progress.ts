/**
 * Judges the tasks of a stream thread together. A consumer returns all that it has fetched for one
 * partition before it turns to the next, so the tasks of a thread with a backlog take turns, and a
 * healthy task can wait minutes for a commit.
 */

import { type Moment, stallLimitMs } from './partition-tracker.ts';
import type { TaskTracker } from './task-tracker.ts';
import { type Point, trendOf } from './trend.ts';

export type ThreadTask = {
  readonly tracker: TaskTracker;
  /** Whether the task reads what another of the application's tasks has written. */
  readonly isDownstream: boolean;
  readonly points: () => readonly Point[];
};

/** Revises the progress that the tasks have just derived from their own offsets. */
export function judgeThread(owned: readonly ThreadTask[], moment: Moment): void {
  let [committedAtMs, busyAtMs] = [Number.NEGATIVE_INFINITY, Number.NEGATIVE_INFINITY];
  for (const { tracker } of owned) {
    committedAtMs = Math.max(committedAtMs, tracker.commitSeenAtMs);
    busyAtMs = Math.max(busyAtMs, tracker.threadBusyAtMs);
  }
  for (const { tracker } of owned) tracker.followThread(committedAtMs, busyAtMs);
  const tasks = owned.filter(({ tracker }) => !tracker.isHeldBack);
  if (tasks.length < 2 || moment.nowMs - busyAtMs >= stallLimitMs(moment)) return;
  const behind = tasks.map(({ tracker }) => tracker).filter(({ isBehind }) => isBehind);
  const isFallingBehind = keepsGrowing(tasks);
  if (!isFallingBehind && behind.every(({ commitSeenAtMs }) => commitSeenAtMs >= busyAtMs)) return;
  for (const task of behind) task.revise(isFallingBehind ? 'fallingBehind' : 'catchingUp', moment);
}

/**
 * Records that move on to a repartition topic are no new input. A slow first stage shows in the
 * backlog of its own tasks, and a slow later stage in the total.
 */
function keepsGrowing(tasks: readonly ThreadTask[]): boolean {
  const wasGrowing = tasks.some(({ tracker }) => tracker.previousProgress === 'fallingBehind');
  const sources = tasks.filter(({ isDownstream }) => !isDownstream);
  const isMixed = sources.length > 0 && sources.length < tasks.length;
  const series = (task: ThreadTask): readonly Point[] =>
    isMixed && task.isDownstream ? withoutInput(task.points()) : task.points();
  return (isMixed ? [sources, tasks] : [tasks]).some((part) => {
    const points = sumOf(part.map(series));
    const now = points.at(-1);
    return now !== undefined && trendOf(points, now, wasGrowing).isFallingBehind;
  });
}

/** Counts the records that have arrived as if they had been waiting from the start. */
function withoutInput(points: readonly Point[]): readonly Point[] {
  const total = points.at(-1)?.input ?? 0;
  return points.map((point) => ({
    ...point,
    input: 0,
    backlog: point.backlog + total - point.input,
  }));
}

/** Adds up the points of the samples in which every task has a comparable backlog. */
function sumOf([first = [], ...others]: readonly (readonly Point[])[]): readonly Point[] {
  return first.flatMap((start) => {
    const { atMs } = start;
    let { input, backlog, hasCommitted } = start;
    for (const points of others) {
      const point = points.find((each) => each.atMs === atMs);
      if (point === undefined) return [];
      input += point.input;
      backlog += point.backlog;
      hasCommitted ||= point.hasCommitted;
    }
    return Number.isNaN(backlog) ? [] : { atMs, input, backlog, hasCommitted };
  });
}
