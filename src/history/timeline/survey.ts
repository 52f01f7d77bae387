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
 * - A *cover* is a pause or an unknown time, which is cut out of the bars of the task's owners.
 *
 * For example, `a` crashes at 0 s and is removed at 45 s, and `b` gets its task at 46 s and restores
 * it until 60 s. The task has three spans, of which that from 45 to 46 s is a vacancy. The measured
 * pause lasts from 0 to 60 s. Both make one stop, which covers the end of the bar of `a` and the start
 * of the bar of `b`.
 */

import type { JournalEntry } from '../../../actors/ports.ts';
import type { MemberIdentity, MemberRef, TaskPause } from '../../../machines/explain/events.ts';
import type { Group } from '../../../machines/model/group.ts';
import type { Work } from '../../lib/time-slicer.ts';
import { type Holder, liveHolders, undoableEntries } from '../assignment-at.ts';
import { baseName } from '../member-names.ts';
import { ProcessNames } from '../process-names.ts';
import { type MemberMark, marksOf, mergeMarks, temporaryLeaveText } from './marks.ts';
import { MeasuredPauses } from './measured-pauses.ts';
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
  /** Returns the time before each known load of the group in which the journal cannot tell whether a task ran. */
  beforeLoads(task: string): readonly Period[];
  processOf(member: MemberRef): string;
  /** Replaces the names of threads in a sentence with those of their processes. */
  withProcessNames(text: string): string;
};

/** `rejoin` is absent unless the member returned under the same id. */
type Absence = { readonly leave: JournalEntry; rejoin?: JournalEntry };

/** The time from a group's last entry until its load, with the progress of the pauses that were open. */
type Downtime = Period & { readonly openUntilMs: ReadonlyMap<string, number> };

const LOAD_TEXT = 'Headgate loaded the group after a restart or failover';
/** The name of a thread ends with its number, and then with a suffix if names collide. */
const THREAD_NAME = /\S+-t?\d+(#[\w-]{6})?/g;

export function* surveyJournal(source: TimelineSource): Work<Survey> {
  const { group, incompleteUntilMs, loadedAtMs, nowMs } = source;
  const retained = source.entries.filter(({ atMs }) => atMs >= (incompleteUntilMs ?? 0));
  const entries = undoableEntries(
    retained.slice(retained.findLastIndex(({ protocol }) => protocol === 'classic') + 1),
  );
  const firstMs = entries[0]?.atMs ?? nowMs;
  const holders = [...(yield* liveHolders(group)).values()];
  const identities = new Map<string, MemberIdentity>(
    holders.map(({ identity }) => [identity.memberId, identity]),
  );
  const measured = new MeasuredPauses();
  const holes: Period[] = [];
  const absences = new Map<string | null, Absence[]>();
  const marks: MemberMark[] = [];
  const loadsMs = loadTimes(entries, loadedAtMs);
  const downtimes: Downtime[] = [];
  let nextLoad = 0;
  let knownUntilMs = firstMs;
  for (const [index, entry] of entries.entries()) {
    let formerEpoch = entry.groupEpoch;
    for (const event of entry.events ?? []) {
      if (event.type === 'epochBumped') formerEpoch--;
      if (event.type === 'memberRemoved') identities.set(event.member.memberId, event.member);
      measured.read(event);
    }
    // A change of waits is no sign that tasks ran. It often records that their owner is silent.
    if (entry.cause !== 'waits changed') knownUntilMs = entry.atMs;
    const nextMs = entries[index + 1]?.atMs ?? Number.POSITIVE_INFINITY;
    for (
      let endMs = loadsMs[nextLoad];
      endMs !== undefined && endMs < nextMs;
      endMs = loadsMs[++nextLoad]
    )
      if (endMs >= entry.atMs)
        downtimes.push({ startMs: knownUntilMs, endMs, openUntilMs: measured.openUntilMs() });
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
  for (const pause of source.unrecorded) yield measured.add(pause);
  for (const loadMs of loadsMs) {
    const mark = { atMs: loadMs, kind: 'load', memberId: null, text: LOAD_TEXT } as const;
    yield void marks.splice(marks.findLastIndex(({ atMs }) => atMs <= loadMs) + 1, 0, mark);
  }
  const names = new ProcessNames();
  const processIds = new Map<string, string>();
  for (const member of identities.values()) {
    processIds.set(member.name, member.processId);
    yield names.count(member.processId, member, baseName(member), 1);
  }
  return {
    ...source,
    entries,
    sinceMs: entries.length === retained.length ? (incompleteUntilMs ?? firstMs) : firstMs,
    holes,
    holders,
    absences,
    pauses: measured.byTask,
    marks: mergeMarks(marks, identities),
    beforeLoads: (task) =>
      downtimes.map(({ startMs, endMs, openUntilMs }) => ({
        startMs: openUntilMs.get(task) ?? startMs,
        endMs,
      })),
    withProcessNames: (text) =>
      text.replace(THREAD_NAME, (name) => {
        const processId = processIds.get(name);
        if (processId === undefined) return name;
        // Successive processes can have a thread of this name, so it does not tell which one is meant.
        return name.includes('#')
          ? names.nameOf(processId)
          : names.nameOf(processId).replace(/#[^#]*$/, '');
      }),
    processOf({ memberId, name }) {
      const member = identities.get(memberId);
      return member === undefined ? name : names.nameOf(member.processId);
    },
  };
}

/** Returns the latest load and those that orderly stops have recorded, oldest first. */
function loadTimes(entries: readonly JournalEntry[], latestMs: number | undefined): number[] {
  const recordedMs = entries.map(
    ({ events }) => events?.find((event) => event.type === 'coordinatorStopped')?.loadedAtMs,
  );
  return [...new Set([...recordedMs, latestMs])]
    .filter((atMs) => atMs !== undefined)
    .sort((a, b) => a - b);
}

export function overlaps(a: Period, b: Period): boolean {
  return a.startMs <= b.endMs && b.startMs <= a.endMs;
}
