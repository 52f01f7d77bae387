import type { GroupView } from '../../actors/group-coordinator.ts';
import type {
  Clock,
  GroupChange,
  JournalDraft,
  JournalPort,
  Log,
  SettingsPort,
  UnwordedEntry,
} from '../../actors/ports.ts';
import type { JournalEvent, TaskPause } from '../../machines/explain/events.ts';
import { NOTE } from '../../machines/model/line-facts.ts';
import type { Member } from '../../machines/model/member.ts';
import { isClosedByClient } from '../../machines/model/presence.ts';
import type { MemberTransientState } from '../../machines/model/transient-state.ts';
import type { Work } from '../lib/time-slicer.ts';
import { listedTasks, stillPausedText } from './entry-text.ts';
import { GroupHistory, withoutChange } from './group-history.ts';
import type { InstanceFailures } from './instance-failures.ts';
import { LoadTracker } from './load-tracker.ts';
import type { MeasuredPause, PauseTotals } from './pause-tracker.ts';
import { RejoinTracker } from './rejoin-tracker.ts';
import { readRestorations } from './restoration-report.ts';
import { type WaitSource, WaitTracker } from './wait-tracker.ts';

export type HistoryListener = (event: JournalEvent, entry: UnwordedEntry) => void;

/** The live state of the groups, which shows what heartbeats without a journal entry have reported. */
export type LiveGroups = {
  readonly clock: Pick<Clock, 'nowMs' | 'after'>;
  readonly tracksLag: boolean;
  view(groupId: string): GroupView | undefined;
  /** Returns the time since the member's last heartbeat. */
  silenceMs(groupId: string, memberId: string): number | undefined;
};

/** Shorter than the interval at which a restoring member reports. */
const POLL_INTERVAL_MS = 500;
/** Half of the journal's write buffer, because a dropped entry would hide its group's earlier times. */
const STOPPED_GROUPS_MAX = 5_000;
/** A member that has been silent for more heartbeat intervals than this may have stopped. */
const SILENT_INTERVALS_MAX = 2;

type Dependencies = {
  readonly journal: { write(entry: UnwordedEntry): void };
  readonly settings: SettingsPort;
  readonly log: Pick<Log, 'warn'>;
  readonly onChange?: (groupId: string, change: GroupChange) => void;
};

/**
 * Adds events and member names to journal entries, and publishes the events. Shards write an entry
 * only after its decision is committed, and write none for an idle heartbeat.
 */
export class HistoryRecorder implements JournalPort {
  readonly rejoins: RejoinTracker;
  readonly #dependencies: Dependencies;
  readonly #groups = new Map<string, GroupHistory>();
  readonly #listeners: HistoryListener[] = [];
  /** The groups that have a task which is assigned but not yet seen running. No other group is read. */
  readonly #restoring = new Set<string>();
  readonly #loadedAtMs = new Map<string, number>();
  readonly #loads = new LoadTracker((entry) => this.write(entry));
  #live: LiveGroups | undefined;
  #waits: WaitTracker | undefined;
  #cancelPoll: (() => void) | undefined;

  constructor(dependencies: Dependencies) {
    this.#dependencies = dependencies;
    this.rejoins = new RejoinTracker(dependencies.log);
  }

  /** Calls the listener for every event, even if the journal has to drop its entry. */
  subscribe(listener: HistoryListener): void {
    this.#listeners.push(listener);
  }

  /** Lets pauses include restoration. Call this before the first entry. */
  follow(live: LiveGroups): void {
    this.#live = live;
  }

  /**
   * Records that Headgate is stopping, in each group whose tasks all run. A timeline shows the time
   * from a group's last entry until its next load as unknown, and a stable group writes no other
   * entry for days. Call this while members are still served.
   */
  recordStop(): void {
    const live = this.#live;
    if (live === undefined) return;
    let groups = 0;
    for (const groupId of new Set([...this.#groups.keys(), ...this.#loadedAtMs.keys()])) {
      const view = live.view(groupId);
      if (view === undefined || !this.#runsAllTasks(view, live)) continue;
      if (++groups > STOPPED_GROUPS_MAX) return;
      const loadedAtMs = this.#loadedAtMs.get(groupId);
      this.write({
        ...this.#headerOf(view, live.clock.nowMs()),
        cause: 'coordinator stopped',
        because: ['The Headgate instance that coordinated the group was stopped'],
        lines: [NOTE],
        events: [{ type: 'coordinatorStopped', ...(loadedAtMs !== undefined && { loadedAtMs }) }],
      });
    }
  }

  /** Lets the journal record what rebalances wait for. Call this before the first entry. */
  followWaits(source: WaitSource): void {
    this.#waits = new WaitTracker(source, (entry) => this.write(entry), this.#dependencies.log);
  }

  checkWaits(draft: JournalDraft): void {
    this.#waits?.check(draft);
  }

  close(): void {
    this.#waits?.close();
    this.#cancelPoll?.();
    this.#live = undefined;
  }

  /** Returns a group's pauses that are in progress or have just ended. */
  recentPauses(groupId: string, nowMs: number): readonly MeasuredPause[] {
    return this.#groups.get(groupId)?.pauses.recent(nowMs) ?? [];
  }

  /** Returns the pauses of single tasks whose final list the journal does not have yet. */
  *unrecordedPauses(groupId: string, nowMs: number): Work<TaskPause[]> {
    const pauses = this.#groups.get(groupId)?.pauses;
    return pauses === undefined ? [] : yield* pauses.unrecorded(nowMs);
  }

  failures(groupId: string): Pick<InstanceFailures, 'find'> | undefined {
    return this.#groups.get(groupId)?.failures;
  }

  pauseTotals(groupId: string): Readonly<PauseTotals> {
    return { taskMs: 0, incomplete: 0, ...this.#groups.get(groupId)?.pauses.totals };
  }

  /** Returns when this instance loaded a group, unless the group was created since. */
  loadedAtMs(groupId: string): number | undefined {
    return this.#loadedAtMs.get(groupId);
  }

  shardLoaded(_shard: number, groupIds: readonly string[]): void {
    const live = this.#live;
    if (live === undefined) return;
    const nowMs = live.clock.nowMs();
    for (const groupId of groupIds) {
      this.#loadedAtMs.set(groupId, nowMs);
      const view = live.view(groupId);
      // A group without members runs no task, so a timeline cannot mistake its downtime.
      if (view === undefined || view.group.members.size === 0) continue;
      const header = this.#headerOf(view, nowMs);
      this.#historyOf(groupId).latest = header;
      this.#loads.loaded(header);
    }
    this.#schedulePoll();
  }

  shardUnloaded(_shard: number, groupIds: readonly string[]): void {
    for (const groupId of groupIds) {
      this.#groups.delete(groupId);
      this.#restoring.delete(groupId);
      this.#loadedAtMs.delete(groupId);
      this.#loads.forget(groupId);
      this.rejoins.forget(groupId);
      this.#waits?.forget(groupId);
    }
  }

  reported(groupId: string, member: Member, state: MemberTransientState): void {
    const live = this.#live;
    if (live === undefined || readRestorations(state, member).size === 0) return;
    this.#historyOf(groupId).pauses.reported(
      member.memberId,
      state.reportedAtMs ?? live.clock.nowMs(),
    );
    this.#restoring.add(groupId);
    this.#schedulePoll();
  }

  /** Writes an entry. Never throws, because the shard calls this before it responds to clients. */
  write(draft: JournalDraft): void {
    const { journal, log, onChange } = this.#dependencies;
    const { groupId, change } = draft;
    this.#loads.flush(groupId);
    let entry = change === undefined ? draft : withoutChange(draft);
    try {
      if (change !== undefined) {
        const history = this.#historyOf(groupId);
        if (change.after === undefined) {
          this.#groups.delete(groupId);
          this.#loadedAtMs.delete(groupId);
          this.#loads.forget(groupId);
        }
        entry = history.record(draft, change, this.#waits);
        this.rejoins.record(entry, change);
        if (history.pauses.awaitsReports) this.#restoring.add(groupId);
        else this.#restoring.delete(groupId);
        this.#schedulePoll();
        onChange?.(groupId, change);
      }
      for (const event of entry.events ?? []) {
        for (const listener of this.#listeners) listener(event, entry);
      }
    } catch (cause) {
      log.warn({ err: cause, groupId }, 'Failed to process the events of a journal entry');
    }
    journal.write(entry);
  }

  #historyOf(groupId: string): GroupHistory {
    let history = this.#groups.get(groupId);
    if (history === undefined) {
      const { settings } = this.#dependencies;
      history = new GroupHistory(settings, this.#live?.tracksLag, this.#loadedAtMs.get(groupId));
      this.#groups.set(groupId, history);
    }
    return history;
  }

  #runsAllTasks({ group, transient }: GroupView, live: LiveGroups): boolean {
    const { groupId, members } = group;
    if (members.size === 0 || this.#groups.get(groupId)?.pauses.hasOpenPauses) return false;
    const { heartbeatIntervalMs } = this.#dependencies.settings.group(groupId);
    for (const { memberId } of members.values()) {
      const silenceMs = live.silenceMs(groupId, memberId) ?? Number.POSITIVE_INFINITY;
      if (silenceMs > SILENT_INTERVALS_MAX * heartbeatIntervalMs) return false;
      // A load restarts every session, so it hides the silence of a member that has not been heard since.
      const state = transient.members.get(memberId);
      if (state?.heartbeatVersion === undefined || isClosedByClient(state)) return false;
    }
    return true;
  }

  /** A new entry repeats the state of the latest one, because the live group can be ahead of it. */
  #headerOf({ group }: GroupView, atMs: number) {
    const { groupId } = group;
    const { groupEpoch, assignmentEpoch, state } = this.#groups.get(groupId)?.latest ?? group;
    return { groupId, atMs, groupEpoch, assignmentEpoch, state, memberId: null };
  }

  #schedulePoll(): void {
    const live = this.#live;
    if (live === undefined || (this.#restoring.size === 0 && !this.#loads.needsPoll)) return;
    this.#cancelPoll ??= live.clock.after(POLL_INTERVAL_MS, () => {
      this.#cancelPoll = undefined;
      this.#loads.poll(
        (groupId) => live.view(groupId),
        (view) => this.#headerOf(view, live.clock.nowMs()),
      );
      for (const groupId of this.#restoring) {
        try {
          this.#poll(groupId, live);
        } catch (err) {
          this.#dependencies.log.warn({ err, groupId }, 'Failed to measure a pause');
        }
      }
      this.#schedulePoll();
    });
  }

  #poll(groupId: string, live: LiveGroups): void {
    const history = this.#groups.get(groupId);
    const view = live.view(groupId);
    if (history === undefined) this.#restoring.delete(groupId);
    if (history === undefined || view === undefined) return;
    const { pauses } = history;
    const atMs = live.clock.nowMs();
    const context = history.pauseContext(groupId, view.group);
    pauses.adopt(view, atMs, context);
    pauses.poll(
      view.transient,
      (memberId) => live.silenceMs(groupId, memberId),
      atMs,
      context.settings,
    );
    if (!pauses.awaitsReports) this.#restoring.delete(groupId);
    const header = this.#headerOf(view, atMs);
    for (const each of pauses.takeProgress(atMs)) {
      const tasks = (each.longestPauses ?? [])
        .filter(({ isOpen }) => isOpen)
        .map(({ task }) => task);
      this.write({
        ...header,
        cause: 'tasks paused',
        because: [stillPausedText(tasks, each.pause.openTasks)],
        lines: [{ kind: 'note', tasks: listedTasks(tasks) }],
        events: [{ type: 'pauseContinued', ...each }],
      });
    }
    const measured = pauses.takeMeasured();
    if (measured.length === 0) return;
    this.write({
      ...header,
      cause: 'tasks resumed',
      because: [],
      lines: [],
      events: measured.map((each) => ({ type: 'pauseMeasured', ...each })),
    });
  }
}
