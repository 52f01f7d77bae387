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
  unconfirmed: 'The task has yet to be seen running',
};
const UNMEASURED =
  'Only the time without an owner is known. The whole pause was not recorded, or was not among the longest of its rebalance';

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
  const gaps = all.filter(({ kind }) => kind === 'unowned');
  const pauses = yield* mapInSteps(shown(measured), (pause) => pausePart(pause, true, all, survey));
  for (const gap of shown(gaps)) {
    if (pauses.some((pause) => overlaps(pause, gap))) continue;
    const earlier = measured.find((pause) => overlaps(pause, gap));
    pauses.push(pausePart(earlier ?? { task, ...gap }, earlier !== undefined, all, survey));
    yield;
  }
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

function pausePart(
  pause: TaskPause,
  isMeasured: boolean,
  spans: readonly Span[],
  survey: Survey,
): TimelinePart {
  const { task, startMs, gap } = pause;
  const gaps = spans.filter((span) => span.kind === 'unowned' && overlaps(span, pause));
  const [first, last] = [gaps[0], gaps.at(-1)];
  // A static member keeps its tasks when it shuts down, so its pause begins without a gap.
  const owner =
    spans.find((span) => span.kind === 'active' && overlaps(span, pause))?.member?.memberId ?? null;
  const leave = survey.leaves.get(`${owner} ${startMs}`);
  const release = leave ?? first?.causes[0];
  const move = first?.endedBy?.events?.find(
    (event) => event.type === 'tasksMoved' && event.tasks.includes(task),
  );
  const cause =
    (release && departureText(release, owner)) ?? (move?.type === 'tasksMoved' ? move.cause : null);
  const lasts = isOpen(pause, survey) || (last !== undefined && last.endedBy === undefined);
  const endMs = Math.max(pause.endMs, last?.endMs ?? 0);
  const restorationMs = endMs - (last?.endMs ?? endMs);
  const isPartial = !isMeasured || gap !== undefined;
  const estimate = pause.isEstimate ? 'estimate' : undefined;
  const reasons = [
    cause ?? (release ? 'The task was revoked' : 'The journal does not show the cause'),
    ...(startMs < (release?.atMs ?? 0)
      ? ["The pause counts from the owner's last sign of life"]
      : []),
    ...taskHistory(
      gaps.slice(-MOVES_MAX).flatMap(({ endedBy }) => endedBy ?? []),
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
