/**
 * Combines a task's owners with its measured pauses into the bars of its row.
 *
 * For example, an owner crashes at 0 s and is removed at 45 s. The task is assigned at 46 s, and
 * restored at 60 s. The measured pause, from 0 to 60 s, is cut out of both owners' bars. Without that
 * measurement, only the second without an owner is known, and is shown as a lower bound.
 */

import type { JournalEntry } from '../../../actors/ports.ts';
import type { TaskPause } from '../../../machines/explain/events.ts';
import { mapInSteps, type Work } from '../../lib/time-slicer.ts';
import { formatDuration } from '../entry-text.ts';
import { gapText } from '../pause-text.ts';
import { taskHistory } from '../task-history.ts';
import type { Span } from './ownership.ts';
import { departureText, overlaps, type Survey } from './survey.ts';
import type { Period, TimelinePart } from './types.ts';

const SPANS_MAX = 100;
/** A task can move again before it runs, so one pause can have several moves. */
const MOVES_MAX = 5;
const UNKNOWN = {
  before: 'The journal does not cover this time, or the streams group did not exist yet',
  lost: 'The journal lacks entries of this time, usually because Headgate crashed',
  crowded: 'The task changed too often to draw this time. Choose a shorter period',
  expired: 'The owner sent no heartbeat before its removal, so it may have stopped',
  unconfirmed: 'The task has yet to be seen running',
};
const NOT_READY = 'The group was NotReady, usually because of a missing or misconfigured topic';
const UNMEASURED =
  'Only the time without an owner is known. The whole pause was not recorded, or was not among the longest of its rebalance';

/** An unbroken time in which a task did not run. A gap is a time without a running owner. */
type Stop = { startMs: number; endMs: number; measured: TaskPause[]; gaps: Span[] };

export function* partsOf(
  task: string,
  all: readonly Span[],
  survey: Survey,
  period: Period,
): Work<TimelinePart[]> {
  const { nowMs, sinceMs } = survey;
  const inPeriod = <T extends Period>(periods: Iterable<T>): T[] =>
    [...periods].filter((each) => overlaps(each, period));
  const crowdedUntilMs = inPeriod(all).at(-SPANS_MAX - 1)?.endMs ?? 0;
  const shown = <T extends Period>(periods: readonly T[]): T[] =>
    inPeriod(periods)
      .filter(({ endMs }) => endMs > crowdedUntilMs)
      .slice(-SPANS_MAX);
  const spans = shown(all);
  const measured = [...(survey.pauses.get(task)?.values() ?? [])];
  const stops = shown(mergeStops([...measured, ...all.flatMap((span) => gapsOf(span, survey))]));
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
    ...stops
      .filter(
        (stop) =>
          stop.measured.length === 0 && stop.gaps[0]?.causes[0]?.cause === 'session expired',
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
      const part = { kind, startMs, endMs, process: survey.processOf(member), reasons };
      return subtract(part, kind === 'active' ? covers : []);
    },
  );
  return inPeriod([...covers, ...bars.flat()]).sort((a, b) => a.startMs - b.startMs);
}

/** Only the tracker knows that a pause still lasts. A stored list can predate a failover. */
function isOpen(pause: TaskPause, { unrecorded }: Survey): boolean {
  return pause.isOpen === true && unrecorded.includes(pause);
}

/** A static member keeps its tasks when it shuts down, so an active span can have gaps too. */
function gapsOf(span: Span, { absences }: Survey): Span[] {
  if (span.kind !== 'active') return span.kind === 'unowned' ? [span] : [];
  return (absences.get(span.member?.memberId ?? null) ?? [])
    .filter(({ leave }) => leave.atMs >= span.startMs && leave.atMs <= span.endMs)
    .map(({ leave, rejoin }) => ({
      ...span,
      startMs: leave.atMs,
      causes: [leave],
      ...(rejoin && rejoin.atMs < span.endMs && { endMs: rejoin.atMs, endedBy: rejoin }),
    }));
}

function mergeStops(periods: readonly (TaskPause | Span)[]): Stop[] {
  const stops: Stop[] = [];
  for (const period of periods.toSorted((a, b) => a.startMs - b.startMs)) {
    const { startMs, endMs } = period;
    if (startMs > (stops.at(-1)?.endMs ?? -Infinity))
      stops.push({ startMs, endMs: startMs, measured: [], gaps: [] });
    const stop = stops.at(-1) as Stop;
    stop.endMs = Math.max(stop.endMs, endMs);
    if ('task' in period) stop.measured.push(period);
    else stop.gaps.push(period);
  }
  return stops;
}

/** Says why a task stopped, and how a later owner left before the task ran again. */
function causeOf(task: string, gaps: readonly Span[]): string {
  const [first] = gaps;
  if (first === undefined) return 'The journal does not show the cause';
  const departureOf = ({ causes: [release], member }: Span): string | undefined =>
    release && departureText(release, member?.memberId ?? null);
  const move = first.endedBy?.events
    ?.filter((event) => event.type === 'tasksMoved')
    .find(({ tasks }) => tasks.includes(task));
  const revocation = first.causes[0]?.state === 'NotReady' ? NOT_READY : move?.cause;
  const cause = departureOf(first) ?? revocation ?? 'The task was revoked';
  // The removal of an absent static member is not a second departure.
  const later = gaps.find(
    (gap) => gap !== first && gap.causes[0] !== first.endedBy && departureOf(gap),
  );
  return later ? `${cause}, and then ${departureOf(later)}` : cause;
}

function pausePart(
  task: string,
  { startMs, endMs, measured, gaps }: Stop,
  survey: Survey,
): TimelinePart {
  const last = gaps.at(-1);
  const lasts =
    measured.some((pause) => isOpen(pause, survey)) ||
    (last !== undefined && last.endedBy === undefined);
  const restorationMs = endMs - Math.max(startMs, last?.endMs ?? endMs);
  const gap = measured.findLast((pause) => pause.gap)?.gap;
  const isMeasured = measured.length > 0;
  const isPartial = !isMeasured || gap !== undefined;
  const estimate = measured.some(({ isEstimate }) => isEstimate) ? 'estimate' : undefined;
  const reasons = [
    causeOf(task, gaps),
    ...(startMs < (gaps[0]?.startMs ?? 0)
      ? ["The pause counts from the owner's last sign of life"]
      : []),
    ...taskHistory(
      [...new Set(gaps.slice(-MOVES_MAX).flatMap(({ endedBy }) => endedBy ?? []))],
      task,
    )
      .filter(({ kind }) => kind === 'moved' || kind === 'assigned')
      .map(({ text }) => text),
    ...(restorationMs > 0
      ? [
          `Opening and restoring the task took ${lasts ? 'at least' : 'about'} ${formatDuration(restorationMs)}`,
        ]
      : []),
    ...(gap === undefined ? [] : [`The pause can be longer: ${gapText(gap)}`]),
    ...(isMeasured ? [] : [UNMEASURED]),
  ];
  const accuracy = lasts ? 'open' : isPartial ? 'lowerBound' : estimate;
  return { kind: 'pause', startMs, endMs, accuracy, reasons };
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
