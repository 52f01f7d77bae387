/**
 * Reads what all rows of a timeline share from a group's journal: its pauses, marks and names.
 *
 * The journal says who owned a task, and the pause tracker says when the task stood still. Neither
 * is complete, so a timeline combines both, and draws as unknown what neither can tell.
 *
 * - The *survey* is the result of this one pass over the journal.
 * - A *span* is a time in which a task had one owner, no owner, or a warm-up on one member.
 * - A *vacancy* is a span without a running owner: the task had none, or its static member was away.
 * - A *stop* is an unbroken run of vacancies and measured pauses. It is drawn as one pause.
 * - A *gap* is the reason why a measured pause can be longer than its figure.
 * - A *hole* is a time whose journal entries were lost.
 * - A *downtime* lasts from a group's last entry before a load until its members are heard again.
 * - A *cover* is a pause or an unknown time, which is cut out of the bars of the task's owners.
 *
 * For example, `a` crashes at 0 s and is removed at 45 s, and `b` gets its task at 46 s and restores
 * it until 60 s. The task has three spans, of which that from 45 to 46 s is a vacancy. The measured
 * pause lasts from 0 to 60 s. Both make one stop, which covers the end of the bar of `a` and the start
 * of the bar of `b`.
 */

import type { JournalEntry } from '../../../actors/ports.ts';
import type { TaskPause } from '../../../machines/explain/events.ts';
import type { Group } from '../../../machines/model/group.ts';
import { mapInSteps, type Work } from '../../lib/time-slicer.ts';
import { type Holder, liveHolders, undoableEntries } from '../assignment-at.ts';
import { LOAD_TEXT } from '../load-tracker.ts';
import { type MemberMark, marksOf, mergeMarks, temporaryLeaveText } from './marks.ts';
import { MeasuredPauses } from './measured-pauses.ts';
import { TimelineNames } from './timeline-names.ts';
import type { Period, TimelineMark } from './types.ts';

export type TimelineSource = {
  readonly group: Group;
  /** The latest entries, oldest first. */
  readonly entries: readonly JournalEntry[];
  /** Entries up to this time may be missing. */
  readonly incompleteUntilMs: number | null;
  /** The pauses whose final list the entries may lack. */
  readonly unrecorded: readonly TaskPause[];
  /** The silence of each member that keeps its tasks but may no longer run, by member id. */
  readonly silentMs: ReadonlyMap<string, number>;
  readonly sessionTimeoutMs: number;
  /** When this instance loaded the group, unless the group was created since. */
  readonly loadedAtMs: number | undefined;
  readonly nowMs: number;
};

export type Survey = TimelineSource & {
  /** The start of the time that `entries` cover. */
  readonly sinceMs: number;
  /** The periods whose entries were lost, as in a crash of Headgate. */
  readonly holes: readonly Period[];
  readonly holders: readonly Holder[];
  /** The measured pauses, by task and start. */
  readonly pauses: ReadonlyMap<string, ReadonlyMap<number, TaskPause>>;
  readonly marks: readonly TimelineMark[];
  /** The temporary leaves of static members, by member id. */
  readonly absences: ReadonlyMap<string | null, readonly Absence[]>;
  readonly names: TimelineNames;
  /** Returns the time around each known load of the group in which the journal cannot tell whether a task ran. */
  downtimesOf(task: string): readonly Period[];
};

/** `rejoin` is absent unless the member returned under the same id. */
type Absence = { readonly leave: JournalEntry; rejoin?: JournalEntry };

/** `openUntilMs` has the progress of the pauses that were open at the load. */
type Downtime = Period & { readonly openUntilMs: ReadonlyMap<string, number> };

/** `heardAtMs` is when the members had been heard again. Releases up to 0.10.0 did not record that. */
type Load = { readonly atMs: number; heardAtMs: number };

export function* surveyJournal(source: TimelineSource): Work<Survey> {
  const { group, incompleteUntilMs, nowMs } = source;
  const retained = source.entries.filter(({ atMs }) => atMs >= (incompleteUntilMs ?? 0));
  const recorded = undoableEntries(
    retained.slice(retained.findLastIndex(({ protocol }) => protocol === 'classic') + 1),
  );
  const holders = [...(yield* liveHolders(group)).values()];
  const names = new TimelineNames();
  for (const { identity } of holders) yield names.add(identity);
  for (const { events = [] } of recorded)
    for (const event of events) if (event.type === 'memberRemoved') yield names.add(event.member);
  const entries = yield* mapInSteps(recorded, (entry) => names.rename(entry));
  const firstMs = entries[0]?.atMs ?? nowMs;
  const sinceMs = entries.length === retained.length ? (incompleteUntilMs ?? firstMs) : firstMs;
  const measured = new MeasuredPauses();
  const holes: Period[] = [];
  const absences = new Map<string | null, Absence[]>();
  const marks: MemberMark[] = [];
  const loads = loadsOf(entries, source);
  const downtimes: Downtime[] = [];
  let knownUntilMs = sinceMs;
  const passLoads = (untilMs: number): void => {
    while (loads[0] !== undefined && loads[0].atMs <= untilMs) {
      const { atMs, heardAtMs } = loads.shift() as Load;
      marks.push({ atMs, kind: 'load', memberId: null, text: LOAD_TEXT });
      const openUntilMs = measured.openUntilMs();
      downtimes.push({ startMs: Math.min(knownUntilMs, atMs), endMs: heardAtMs, openUntilMs });
    }
  };
  for (const [index, entry] of entries.entries()) {
    passLoads(entry.atMs);
    let formerEpoch = entry.groupEpoch;
    for (const event of entry.events ?? []) {
      if (event.type === 'epochBumped') formerEpoch--;
      measured.read(event);
    }
    // A change of waits is no sign that tasks ran. It often records that their owner is silent.
    if (entry.cause !== 'waits changed') knownUntilMs = entry.atMs;
    const previous = entries[index - 1] ?? entry;
    if (formerEpoch > previous.groupEpoch)
      holes.push({ startMs: previous.atMs, endMs: entry.atMs });
    const own = absences.get(entry.memberId) ?? [];
    if (entry.cause === 'join') for (const absence of own) absence.rejoin ??= entry;
    if (temporaryLeaveText(entry) !== undefined)
      absences.set(entry.memberId, [...own, { leave: entry }]);
    for (const mark of marksOf(entry)) marks.push(mark);
    yield;
  }
  passLoads(Number.POSITIVE_INFINITY);
  for (const pause of source.unrecorded) yield measured.add(pause);
  return {
    ...source,
    entries,
    sinceMs,
    holes,
    holders,
    absences,
    names,
    pauses: measured.byTask,
    marks: mergeMarks(marks, names.identities),
    downtimesOf: (task) =>
      downtimes.map(({ startMs, endMs, openUntilMs }) => ({
        startMs: openUntilMs.get(task) ?? startMs,
        endMs,
      })),
  };
}

/**
 * Returns the known loads of the group, oldest first. A load has no entry of its own if the group was
 * empty, or under a release up to 0.10.0. Then only the instance knows it, and records it in an orderly stop.
 */
function loadsOf(entries: readonly JournalEntry[], { loadedAtMs, nowMs }: TimelineSource): Load[] {
  const byTime = new Map<number, Load>();
  const add = (atMs: number): Load => byTime.getOrInsert(atMs, { atMs, heardAtMs: atMs });
  let latest: Load | undefined;
  for (const { atMs, events = [] } of entries) {
    for (const event of events) {
      if (event.type === 'coordinatorStopped' && event.loadedAtMs) add(event.loadedAtMs);
      if (event.type === 'membersHeard' && latest) latest.heardAtMs = atMs;
      if (event.type !== 'coordinatorLoaded') continue;
      latest = add(atMs);
      latest.heardAtMs = Number.POSITIVE_INFINITY;
    }
  }
  if (loadedAtMs !== undefined) add(loadedAtMs);
  const loads = [...byTime.values()].sort((a, b) => a.atMs - b.atMs);
  return loads.map(({ atMs, heardAtMs }, index) => ({
    atMs,
    heardAtMs: Math.min(heardAtMs, loads[index + 1]?.atMs ?? nowMs),
  }));
}

export function overlaps(a: Period, b: Period): boolean {
  return a.startMs <= b.endMs && b.startMs <= a.endMs;
}
