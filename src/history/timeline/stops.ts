/** Merges a task's measured pauses with its times without an owner, and explains each result. */

import type { TaskPause } from '../../../machines/explain/events.ts';
import { formatDuration } from '../entry-text.ts';
import { gapText } from '../pause-text.ts';
import { taskHistory } from '../task-history.ts';
import { departureText } from './marks.ts';
import type { Span } from './ownership.ts';
import type { Survey } from './survey.ts';
import type { TimelinePart } from './types.ts';

/** A task can move again before it runs, so one pause can have several moves. */
const MOVES_MAX = 5;
/** A shorter figure is a lower bound, because a restoration that ends before the first report is not seen. */
const ESTIMATE_MS_MIN = 1_000;
const NOT_READY = 'The group was NotReady, usually because of a missing or misconfigured topic';
const RESTORATION = 'The state had to be restored';
const FOLLOWS_LOAD = 'The restoration may have begun before Headgate loaded the group';
const UNMEASURED =
  'Only the time without an owner is known. The whole pause was not recorded, or was not among the longest of its rebalance';

/** An unbroken time in which a task did not run. `survey.ts` defines the terms. */
type Stop = { startMs: number; endMs: number; measured: TaskPause[]; vacancies: Span[] };

/** Only the tracker knows that a pause still lasts. A stored list can predate a failover. */
export function isOpen(pause: TaskPause, { unrecorded }: Survey): boolean {
  return pause.isOpen === true && unrecorded.includes(pause);
}

/** A static member keeps its tasks when it shuts down, so an active span can have vacancies too. */
export function vacanciesOf(span: Span, { absences }: Survey): Span[] {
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

export function mergeStops(periods: readonly (TaskPause | Span)[]): Stop[] {
  const stops: Stop[] = [];
  for (const period of periods.toSorted((a, b) => a.startMs - b.startMs)) {
    const { startMs, endMs } = period;
    if (startMs > (stops.at(-1)?.endMs ?? -Infinity))
      stops.push({ startMs, endMs: startMs, measured: [], vacancies: [] });
    const stop = stops.at(-1) as Stop;
    stop.endMs = Math.max(stop.endMs, endMs);
    if ('task' in period) stop.measured.push(period);
    else stop.vacancies.push(period);
  }
  return stops;
}

/** Says why a task stopped, and how a later owner left before the task ran again. */
function causeOf(
  task: string,
  { measured, vacancies }: Pick<Stop, 'measured' | 'vacancies'>,
): string {
  const [first] = vacancies;
  const isRestoration = measured.some(({ isEstimate }) => isEstimate);
  if (first === undefined)
    return isRestoration ? RESTORATION : 'The journal does not show the cause';
  const departureOf = ({ causes: [release], member }: Span): string | undefined =>
    release && departureText(release, member?.memberId ?? null);
  const move = first.endedBy?.events
    ?.filter((event) => event.type === 'tasksMoved')
    .find(({ tasks }) => tasks.includes(task));
  const revocation = first.causes[0]?.state === 'NotReady' ? NOT_READY : move?.cause;
  const cause = departureOf(first) ?? revocation ?? 'The task was revoked';
  // The removal of an absent static member is not a second departure.
  const later = vacancies.find(
    (each) => each !== first && each.causes[0] !== first.endedBy && departureOf(each),
  );
  return later ? `${cause}, and then ${departureOf(later)}` : cause;
}

/** Words a cause for the whole process, so that the tasks of its threads share one sentence. */
function withoutThreads(cause: string, survey: Survey): string {
  const clauses = survey.names.withProcessNames(cause).split(' and ');
  return [...new Set(clauses)].join(' and ');
}

export function pausePart(
  task: string,
  { startMs, endMs, measured, vacancies }: Stop,
  survey: Survey,
): TimelinePart {
  const last = vacancies.at(-1);
  const lasts =
    measured.some((pause) => isOpen(pause, survey)) ||
    (last !== undefined && last.endedBy === undefined);
  const restorationMs = endMs - Math.max(startMs, last?.endMs ?? endMs);
  // The time for which the group was stopped is a vacancy, so nothing is missing if a measured pause follows.
  const hasMeasuredRestart = measured.at(-1)?.gap !== 'stopped' && restorationMs > 0;
  const gap = measured.findLast(
    (pause) => pause.gap && !(pause.gap === 'stopped' && hasMeasuredRestart),
  )?.gap;
  const isMeasured = measured.length > 0;
  const estimate = measured.some(({ isEstimate }) => isEstimate) ? 'estimate' : undefined;
  const reasons = [
    withoutThreads(causeOf(task, { measured, vacancies }), survey),
    ...(measured[0]?.followsLoad && vacancies.length === 0 ? [FOLLOWS_LOAD] : []),
    ...(startMs < (vacancies[0]?.startMs ?? 0)
      ? ["The pause counts from the owner's last sign of life"]
      : []),
    ...taskHistory(
      [...new Set(vacancies.slice(-MOVES_MAX).flatMap(({ endedBy }) => endedBy ?? []))],
      task,
    )
      .filter(({ kind }) => kind === 'moved' || kind === 'assigned')
      .map(({ text }) => text),
    ...(restorationMs > 0
      ? [
          `Opening and restoring the task took ${lasts || restorationMs < ESTIMATE_MS_MIN ? 'at least' : 'about'} ${formatDuration(restorationMs)}`,
        ]
      : []),
    ...(gap === undefined ? [] : [`The pause can be longer: ${gapText(gap)}`]),
    ...(isMeasured ? [] : [UNMEASURED]),
  ];
  const bound = gap === 'handover' ? 'lowerBound' : 'incomplete';
  const accuracy = lasts ? 'open' : isMeasured && gap === undefined ? estimate : bound;
  return { kind: 'pause', startMs, endMs, accuracy, reasons };
}
