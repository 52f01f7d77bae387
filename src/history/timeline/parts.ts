/**
 * Combines a task's owners with its measured pauses into the bars of its row. A stop without a
 * measured pause is shown as a lower bound. `survey.ts` defines the terms.
 */

import type { JournalEntry } from '../../../actors/ports.ts';
import { mapInSteps, type Work } from '../../lib/time-slicer.ts';
import { taskHistory } from '../task-history.ts';
import type { Span } from './ownership.ts';
import { isOpen, mergeStops, pausePart, vacanciesOf } from './stops.ts';
import { overlaps, type Survey } from './survey.ts';
import type { Period, TimelinePart } from './types.ts';

const SPANS_MAX = 100;
const UNKNOWN = {
  before: 'The journal does not cover this time, or the streams group did not exist yet',
  lost: 'The journal lacks entries of this time, usually because Headgate crashed',
  unloaded:
    'Headgate stopped at some time in this period, and the journal cannot tell whether the task ran until the group was loaded and its members were heard again',
  crowded: 'The task changed too often to draw this time. Choose a shorter period',
  expired: 'The owner sent no heartbeat before its removal, so it may have stopped',
  unconfirmed: 'The task has yet to be seen running',
};

export function* partsOf(
  task: string,
  all: readonly Span[],
  survey: Survey,
  period: Period,
): Work<TimelinePart[]> {
  const { nowMs, sinceMs } = survey;
  const inPeriod = <T extends Period>(periods: Iterable<T>): T[] =>
    [...periods].filter((each) => overlaps(each, period));
  const measured = [...(survey.pauses.get(task)?.values() ?? [])];
  const allStops = mergeStops([...measured, ...all.flatMap((span) => vacanciesOf(span, survey))]);
  const downtimes = survey.downtimesOf(task);
  // A stop or an unknown time that was left out would be drawn as active.
  const crowdedUntilMs = Math.max(
    ...[all, allStops, downtimes, survey.holes].map(
      (periods) => inPeriod<Period>(periods).at(-SPANS_MAX - 1)?.endMs ?? 0,
    ),
  );
  const shown = <T extends Period>(periods: readonly T[]): T[] =>
    inPeriod(periods)
      .filter(({ endMs }) => endMs > crowdedUntilMs)
      .slice(-SPANS_MAX);
  const spans = shown(all);
  const stops = shown(allStops);
  const pauses = yield* mapInSteps(stops, (stop) => pausePart(task, stop, survey));
  const last = all.at(-1);
  const silentMs =
    last?.kind === 'active' ? survey.silentMs.get(last.member?.memberId ?? '') : undefined;
  const unknown = (startMs: number, endMs: number, reason: string): TimelinePart => ({
    kind: 'unknown',
    startMs,
    endMs,
    reasons: [reason],
  });
  const unknowns = [
    unknown(period.startMs, sinceMs, UNKNOWN.before),
    unknown(Math.max(period.startMs, sinceMs), crowdedUntilMs, UNKNOWN.crowded),
    ...[...shown(survey.holes), ...spans.filter(({ kind }) => kind === 'unknown')].map(
      ({ startMs, endMs }) => unknown(startMs, endMs, UNKNOWN.lost),
    ),
    ...shown(downtimes).map(({ startMs, endMs }) => unknown(startMs, endMs, UNKNOWN.unloaded)),
    ...stops
      .filter(
        (stop) =>
          stop.measured.length === 0 && stop.vacancies[0]?.causes[0]?.cause === 'session expired',
      )
      .map(({ startMs }) => unknown(startMs - survey.sessionTimeoutMs, startMs, UNKNOWN.expired)),
    ...measured
      .filter((pause) => isOpen(pause, survey))
      .map(({ endMs }) => unknown(endMs, nowMs, UNKNOWN.unconfirmed)),
    unknown(
      nowMs - Math.round(silentMs ?? 0),
      nowMs,
      `${last?.member?.name} has sent no heartbeat since this time, so it may have stopped`,
    ),
  ];
  const covers = [...pauses];
  for (const part of unknowns) yield void covers.push(...subtract(part, covers));
  const bars = yield* mapInSteps(
    spans,
    ({ kind, member, startMs, endMs, causes }): TimelinePart[] => {
      if ((kind !== 'active' && kind !== 'warmup') || member === undefined) return [];
      const reasons =
        causes.length > 0
          ? stepsOf(causes, task)
          : [`The journal does not show when ${member.name} got it`];
      const part = { kind, startMs, endMs, process: survey.names.processOf(member), reasons };
      return subtract(part, kind === 'active' ? covers : []);
    },
  );
  return inPeriod([...covers, ...bars.flat()]).sort((a, b) => a.startMs - b.startMs);
}

function stepsOf(entries: readonly JournalEntry[], task: string): string[] {
  return taskHistory([...new Set(entries)], task).map(({ text }) => text);
}

/** Returns the pieces of a part that lie outside the periods. */
function subtract(part: TimelinePart, periods: readonly Period[]): TimelinePart[] {
  let pieces = [part];
  for (const period of periods.filter((each) => overlaps(each, part))) {
    pieces = pieces.flatMap((piece) =>
      overlaps(piece, period)
        ? [
            { ...piece, endMs: period.startMs },
            { ...piece, startMs: period.endMs },
          ]
        : piece,
    );
  }
  return pieces.filter(({ startMs, endMs }) => startMs < endMs);
}
