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
import type { Work } from '../lib/time-slicer.ts';
import { GroupHistory, withoutChange } from './group-history.ts';
import type { InstanceFailures } from './instance-failures.ts';
import type { MeasuredPause, PauseTotals } from './pause-tracker.ts';
import { RejoinTracker } from './rejoin-tracker.ts';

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
  /** The latest entry of each group that has a task which is assigned but not yet seen running. */
  readonly #restoring = new Map<string, UnwordedEntry>();
  #live: LiveGroups | undefined;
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

  close(): void {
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

  shardUnloaded(_shard: number, groupIds: readonly string[]): void {
    for (const groupId of groupIds) {
      this.#groups.delete(groupId);
      this.#restoring.delete(groupId);
      this.rejoins.forget(groupId);
    }
  }

  /** Writes an entry. Never throws, because the shard calls this before it responds to clients. */
  write(draft: JournalDraft): void {
    const { journal, settings, log, onChange } = this.#dependencies;
    const { groupId, change } = draft;
    let entry = change === undefined ? draft : withoutChange(draft);
    try {
      if (change !== undefined) {
        const history =
          this.#groups.get(groupId) ?? new GroupHistory(settings, this.#live?.tracksLag);
        if (change.after === undefined) this.#groups.delete(groupId);
        else this.#groups.set(groupId, history);
        entry = history.record(draft, change);
        this.rejoins.record(entry, change);
        if (history.pauses.awaitsReports) this.#restoring.set(groupId, entry);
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

  #schedulePoll(): void {
    const live = this.#live;
    if (live === undefined || this.#restoring.size === 0) return;
    this.#cancelPoll ??= live.clock.after(POLL_INTERVAL_MS, () => {
      this.#cancelPoll = undefined;
      for (const latest of this.#restoring.values()) {
        try {
          this.#poll(latest, live);
        } catch (err) {
          this.#dependencies.log.warn(
            { err, groupId: latest.groupId },
            'Failed to measure a pause',
          );
        }
      }
      this.#schedulePoll();
    });
  }

  /** A new entry repeats the state of the latest one, because the live group can be ahead of it. */
  #poll({ groupId, groupEpoch, assignmentEpoch, state }: UnwordedEntry, live: LiveGroups): void {
    const pauses = this.#groups.get(groupId)?.pauses;
    const transient = live.view(groupId)?.transient;
    if (pauses === undefined || transient === undefined) return;
    const atMs = live.clock.nowMs();
    const settings = this.#dependencies.settings.group(groupId);
    pauses.poll(transient, (memberId) => live.silenceMs(groupId, memberId), atMs, settings);
    if (!pauses.awaitsReports) this.#restoring.delete(groupId);
    const measured = pauses.takeMeasured();
    if (measured.length === 0) return;
    this.write({
      groupId,
      atMs,
      groupEpoch,
      assignmentEpoch,
      state,
      cause: 'tasks resumed',
      memberId: null,
      because: [],
      lines: [],
      events: measured.map((each) => ({ type: 'pauseMeasured', ...each })),
    });
  }
}
