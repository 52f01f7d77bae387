/** Chooses the period and the page of a group's timeline. */

import { rebalanceTimeline } from '../../../history/rebalances.ts';
import { replayOwnership } from '../../../history/timeline/ownership.ts';
import { partsOf } from '../../../history/timeline/parts.ts';
import {
  overlaps,
  type Survey,
  surveyJournal,
  type TimelineSource,
} from '../../../history/timeline/survey.ts';
import type { Period, Timeline, TimelineRow } from '../../../history/timeline/types.ts';
import type { Work } from '../../../lib/time-slicer.ts';
import { HttpError } from '../../http-error.ts';
import { integer, type Parameter, type QueryValues, text, withDefault } from '../../parameters.ts';
import { sortNaturally } from './members.ts';

/** The console's pager has the same size. */
const PAGE_SIZE = 50;
const MARKS_MAX = 200;
const MARGIN_MS_MIN = 5_000;
const NO_JOURNAL =
  'The journal has no entries for this period. They were pruned or never kept, or the streams group did not exist yet.';

const time = (description: string): Parameter<number | undefined> =>
  integer(description, 'a time in Unix milliseconds', { minimum: 0, maximum: 9_999_999_999_999 });
const count = (description: string, defaultValue: number): Parameter<number> =>
  withDefault(
    integer(description, 'an integer from 1 to 1000000', { minimum: 1, maximum: 1_000_000 }),
    defaultValue,
  );

export const TIMELINE_QUERY = {
  from: time('The start of the period'),
  to: time('The end of the period; the present by default'),
  minutes: count('The length of the period, unless `from` is given', 15),
  rebalance: time('The `startedAtMs` of a rebalance, whose period replaces the other parameters'),
  page: count(`The page of ${PAGE_SIZE} tasks`, 1),
  task: text('A task whose row is added if it is on another page'),
};

export type TimelineQuery = QueryValues<typeof TIMELINE_QUERY>;

export function* timelineView(source: TimelineSource, query: TimelineQuery): Work<Timeline> {
  const survey = yield* surveyJournal(source);
  const period =
    query.rebalance === undefined
      ? periodOf(query, survey)
      : yield* rebalancePeriod(query.rebalance, survey);
  const empty = { ...period, taskCount: 0, rows: [], marks: [], markCount: 0 };
  const isPruned = (survey.entries.at(-1)?.atMs ?? 0) <= (source.incompleteUntilMs ?? 0);
  if (isPruned || period.endMs < survey.sinceMs) return { ...empty, notice: NO_JOURNAL };
  const tasks = yield* rankTasks(survey, period);
  if (tasks.length === 0) return { ...empty, notice: 'The journal shows no task of this group.' };
  const first = (Math.min(query.page, Math.ceil(tasks.length / PAGE_SIZE)) - 1) * PAGE_SIZE;
  const shown = new Set(tasks.slice(first, first + PAGE_SIZE));
  if (query.task !== undefined && tasks.includes(query.task)) shown.add(query.task);
  const rows: TimelineRow[] = [];
  for (const [task, spans] of yield* replayOwnership(survey, [...shown]))
    rows.push({ task, parts: yield* partsOf(task, spans, survey, period) });
  const marks = survey.marks.filter(({ atMs }) => atMs >= period.startMs && atMs <= period.endMs);
  return {
    ...period,
    taskCount: tasks.length,
    rows,
    marks: marks.slice(-MARKS_MAX),
    markCount: marks.length,
  };
}

/** A period without a fixed start begins no earlier than the group, so that a new group fills the chart. */
function periodOf({ from, to, minutes }: TimelineQuery, survey: Survey): Period {
  const endMs = Math.min(to ?? Infinity, survey.nowMs);
  if (from !== undefined && from >= endMs)
    throw new HttpError(
      400,
      `Invalid from "${from}": expected a time before ${endMs === to ? '"to"' : 'the present'} (${endMs})`,
    );
  const earliestMs =
    survey.incompleteUntilMs === null && survey.sinceMs < endMs ? survey.sinceMs : 0;
  return { startMs: from ?? Math.max(earliestMs, endMs - minutes * 60_000), endMs };
}

/** Includes the rebalance's pauses, which begin before it after a crash, and often outlast it. */
function* rebalancePeriod(
  startedAtMs: number,
  { entries, pauses, sinceMs, nowMs }: Survey,
): Work<Period> {
  if (startedAtMs < sinceMs) return { startMs: startedAtMs, endMs: startedAtMs };
  const rebalances = yield* rebalanceTimeline(entries, nowMs);
  const found = rebalances.find((each) => each.startedAtMs === startedAtMs);
  if (found === undefined)
    throw new HttpError(
      400,
      `Invalid rebalance "${startedAtMs}": expected the start of one of the group's rebalances`,
    );
  const rebalance = { startMs: startedAtMs, endMs: startedAtMs + found.durationMs };
  let { startMs, endMs } = rebalance;
  for (const byStart of pauses.values()) {
    for (const pause of byStart.values()) {
      if (!overlaps(pause, rebalance)) continue;
      startMs = Math.min(startMs, pause.startMs);
      endMs = Math.max(endMs, pause.endMs);
    }
    yield;
  }
  const marginMs = Math.max(MARGIN_MS_MIN, Math.round((endMs - startMs) / 10));
  return { startMs: startMs - marginMs, endMs: Math.min(endMs + marginMs, Math.max(endMs, nowMs)) };
}

/**
 * Orders the tasks by id. If they need several pages, those with the longest pauses come first, and
 * then the others that lost an owner in the period.
 */
function* rankTasks({ entries, holders, pauses }: Survey, period: Period): Work<string[]> {
  const ranks = new Map<string, number>();
  const raise = (tasks: Iterable<string>, rank: number): void => {
    for (const task of tasks) if (rank > (ranks.get(task) ?? -Infinity)) ranks.set(task, rank);
  };
  for (const { active } of holders) yield raise(active, -1);
  for (const { atMs, events = [] } of entries) {
    const rank = atMs >= period.startMs && atMs <= period.endMs ? 0 : -1;
    for (const event of events)
      if (event.type === 'tasksChanged' && event.removed.active)
        yield raise(event.removed.active, rank);
  }
  for (const [task, byStart] of pauses) {
    for (const pause of byStart.values())
      if (overlaps(pause, period)) raise([task], pause.endMs - pause.startMs);
    yield;
  }
  const ranked = yield* sortNaturally(ranks, ([task]) => task);
  yield;
  if (ranked.length > PAGE_SIZE) ranked.sort((a, b) => b[1] - a[1]);
  return ranked.map(([task]) => task);
}
