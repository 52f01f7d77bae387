/**
 * Records in the journal what each rebalance waits for. Most waits change with a decision, whose entry
 * then carries them. A heartbeat that only meets a hold or reaches the new epoch has no entry, so it gets
 * one if it changes the waits. Other waits change with time alone, as when a member falls silent. A poll
 * of the groups that are rebalancing finds those. It predicts no hold: it reads those that heartbeats met.
 *
 * Finding the waits takes time in proportion to the group. For each of a large group's decisions that
 * would be quadratic, so such a group is only *sampled*, by the poll and in time slices.
 */

import type { GroupView } from '../../actors/group-coordinator.ts';
import type { Clock, GroupChange, JournalDraft, Log, UnwordedEntry } from '../../actors/ports.ts';
import type { EventOf, Wait } from '../../machines/explain/events.ts';
import { runToCompletion } from '../../machines/lib/run-to-completion.ts';
import type { Group, GroupState } from '../../machines/model/group.ts';
import { TimeSlicer, type Work } from '../lib/time-slicer.ts';
import type { MemberNames } from './member-names.ts';

const POLL_INTERVAL_MS = 500;
const EXACT_MEMBERS_MAX = 32;
const EXACT_TASKS_MAX = 512;
/** A large group is sampled once a second, or as often as this many milliseconds per task or member allow. */
const SAMPLE_INTERVAL_MS = 1_000;
const SAMPLE_MS_PER_ITEM = 0.2;
/** After this many entries of its own in a row, the tracker samples the group, so that it cannot fill the journal. */
const OWN_ENTRIES_MAX = 20;
const FAILURE = 'Failed to find the waits of a rebalance';

export type WaitSource = {
  readonly clock: Pick<Clock, 'nowMs' | 'monotonicMs' | 'after' | 'soon'>;
  view(groupId: string): Pick<GroupView, 'group' | 'transient'> | undefined;
  find(
    state: Pick<GroupView, 'group' | 'transient'>,
    names: MemberNames,
    atMs: number,
  ): Work<Wait[]>;
};

type Header = Pick<UnwordedEntry, 'groupEpoch' | 'assignmentEpoch' | 'state'>;

type Tracked = {
  /** The latest decision, whose entry can be behind the live group. */
  decision: Header & { readonly atMs: number };
  names: MemberNames;
  /** The JSON of each wait in the latest event. */
  recorded?: readonly string[];
  /** Whether one of those waits names the members whose next heartbeat it awaits. */
  awaitsHeartbeat?: boolean;
  isSampled?: boolean;
  isLarge?: boolean;
  /** The entries that the tracker has written since the latest decision's. */
  ownEntries: number;
  nextPollAtMs: number;
};

export class WaitTracker {
  readonly #source: WaitSource;
  readonly #write: (entry: UnwordedEntry) => void;
  readonly #log: Pick<Log, 'warn'>;
  readonly #slicer: TimeSlicer;
  /** The groups that are rebalancing. */
  readonly #groups = new Map<string, Tracked>();
  /** Set from the scheduling of a poll until its end. */
  #cancelPoll: (() => void) | undefined;
  #isClosed = false;

  constructor(source: WaitSource, write: (entry: UnwordedEntry) => void, log: Pick<Log, 'warn'>) {
    this.#source = source;
    this.#write = write;
    this.#log = log;
    this.#slicer = new TimeSlicer(source.clock);
  }

  /** Returns the event for a decision within a rebalance, if the decision has changed the waits. */
  record(
    { groupId, atMs, groupEpoch, assignmentEpoch, state }: UnwordedEntry,
    { after: group, transientAfter: transient }: GroupChange,
    names: MemberNames,
  ): EventOf<'waitsChanged'> | undefined {
    if (group === undefined || transient === undefined) return undefined;
    const decision = { atMs, groupEpoch, assignmentEpoch, state };
    const known = this.#groups.get(groupId);
    const isNewState = known?.decision.state !== state || known.isLarge !== isLarge(group);
    const tracked: Tracked = known ?? { decision, names, ownEntries: 0, nextPollAtMs: 0 };
    if (isNewState || isRestless(tracked)) tracked.nextPollAtMs = 0;
    tracked.decision = decision;
    tracked.isLarge = isLarge(group);
    tracked.ownEntries = 0;
    this.#groups.set(groupId, tracked);
    this.#schedulePoll();
    if (isLarge(group)) return isNewState ? update(tracked, [], true) : undefined;
    return update(tracked, this.#find({ group, transient }, names, atMs), false);
  }

  /** Writes an entry for a heartbeat that has none, if the heartbeat has changed the waits. */
  check({ groupId, atMs, change }: JournalDraft): void {
    const tracked = this.#groups.get(groupId);
    const { after: group, transientAfter: transient } = change ?? {};
    if (tracked === undefined || group === undefined || transient === undefined) return;
    if (isLarge(group) || isRestless(tracked) || !isSamePlan(group, tracked.decision)) return;
    // A member that only reaches the new epoch can end no other wait, and the poll finds who is left.
    if (change?.before !== group && !tracked.awaitsHeartbeat) return;
    // A new object tells a poll in progress that its view is out of date.
    tracked.decision = { ...tracked.decision };
    const waits = this.#find({ group, transient }, tracked.names, atMs);
    this.#writeChange(groupId, tracked, atMs, update(tracked, waits, false));
  }

  /** Stops following a group whose rebalance has ended, or that this instance no longer coordinates. */
  forget(groupId: string): void {
    this.#groups.delete(groupId);
  }

  /** Ends the poll. The decisions that the shards still commit keep getting their waits. */
  close(): void {
    this.#isClosed = true;
    this.#groups.clear();
    this.#cancelPoll?.();
  }

  #find(state: Pick<GroupView, 'group' | 'transient'>, names: MemberNames, atMs: number): Wait[] {
    try {
      return runToCompletion(this.#source.find(state, names, atMs));
    } catch (err) {
      // An entry must keep its other events, from which past assignments are reconstructed.
      this.#log.warn({ err, groupId: state.group.groupId }, FAILURE);
      return [];
    }
  }

  #schedulePoll(): void {
    if (this.#isClosed || this.#groups.size === 0) return;
    this.#cancelPoll ??= this.#source.clock.after(POLL_INTERVAL_MS, () => {
      void this.#slicer.run(this.#pollAll()).then(() => {
        this.#cancelPoll = undefined;
        this.#schedulePoll();
      });
    });
  }

  *#pollAll(): Work<void> {
    for (const [groupId, tracked] of [...this.#groups]) {
      try {
        yield* this.#poll(groupId, tracked);
      } catch (err) {
        this.#log.warn({ err, groupId }, FAILURE);
      }
      yield;
    }
  }

  *#poll(groupId: string, tracked: Tracked): Work<void> {
    const { clock } = this.#source;
    if (this.#groups.get(groupId) !== tracked) return;
    const view = this.#source.view(groupId);
    // A target's entry can be written after its shard has been unloaded.
    if (view === undefined) return this.forget(groupId);
    if (clock.monotonicMs() < tracked.nextPollAtMs) return;
    const { group } = view;
    const { decision } = tracked;
    if (!isSamePlan(group, decision)) return;
    const waits = yield* this.#source.find(view, tracked.names, clock.nowMs());
    const isOvertaken = isLarge(group)
      ? !isSamePlan(group, tracked.decision)
      : tracked.decision !== decision;
    if (isOvertaken || this.#groups.get(groupId) !== tracked) return;
    const atMs = clock.nowMs();
    const pauseMs = Math.max(
      isLarge(group) ? sampleIntervalMs(group) : 0,
      isRestless(tracked) ? (atMs - decision.atMs) / 10 : 0,
    );
    tracked.nextPollAtMs = clock.monotonicMs() + pauseMs;
    const event = update(tracked, waits, isLarge(group) || isRestless(tracked));
    this.#writeChange(groupId, tracked, atMs, event);
  }

  #writeChange(
    groupId: string,
    tracked: Tracked,
    atMs: number,
    event: EventOf<'waitsChanged'> | undefined,
  ): void {
    if (event === undefined) return;
    tracked.ownEntries++;
    const { groupEpoch, assignmentEpoch, state } = tracked.decision;
    const header = { groupId, atMs, groupEpoch, assignmentEpoch, state, memberId: null };
    this.#write({ ...header, cause: 'waits changed', because: [], lines: [], events: [event] });
  }
}

/** Returns the event for these waits, unless the journal already has them. */
function update(
  tracked: Tracked,
  found: readonly Wait[],
  isSampled: boolean,
): EventOf<'waitsChanged'> | undefined {
  const waits = found.length > 0 ? found : [waitOfState(tracked.decision.state)];
  const { recorded = [], isSampled: wasSampled } = tracked;
  const texts = waits.map((wait) => JSON.stringify(wait));
  if (texts.join() === recorded.join() && isSampled === wasSampled) return undefined;
  tracked.recorded = texts;
  tracked.awaitsHeartbeat = waits.some(({ reason }) => reason === 'heartbeat');
  tracked.isSampled = isSampled;
  // A sample repeats every wait, because a large group's previous one can be thousands of entries away.
  if (isSampled) return { type: 'waitsChanged', waits, isSampled };
  const isKept = (index: number) => recorded.includes(texts[index] as string);
  return { type: 'waitsChanged', waits: waits.map((wait, i) => (isKept(i) ? wait.reason : wait)) };
}

/** What a rebalance in this state waits for in any case. */
function waitOfState(state: GroupState): Wait {
  if (state === 'Assigning') return { reason: 'target' };
  return { reason: state === 'Reconciling' ? 'members' : 'plan' };
}

/** A target's entry, and those behind it, are written only after the target has been analysed. */
function isSamePlan(group: Group, { assignmentEpoch, state }: Header): boolean {
  return group.assignmentEpoch === assignmentEpoch && group.state === state;
}

function isRestless({ ownEntries }: Tracked): boolean {
  return ownEntries >= OWN_ENTRIES_MAX;
}

function isLarge({ members, targetTaskCount }: Group): boolean {
  return members.size > EXACT_MEMBERS_MAX || targetTaskCount > EXACT_TASKS_MAX;
}

function sampleIntervalMs({ members, targetTaskCount }: Group): number {
  return Math.max(SAMPLE_INTERVAL_MS, (members.size + targetTaskCount) * SAMPLE_MS_PER_ITEM);
}
