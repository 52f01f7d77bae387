import { reconstructAssignment, retainedEpochs } from '../../../history/assignment-at.ts';
import { classicTimeline } from '../../../history/classic/timeline.ts';
import { otherPauses, rebalanceTimeline } from '../../../history/rebalances.ts';
import { narrowToTask, taskHistory } from '../../../history/task-history.ts';
import { findTaskMoves } from '../../../history/task-moves.ts';
import type { Timeline } from '../../../history/timeline/types.ts';
import { mapInSteps, type RequestSlicer } from '../../../lib/time-slicer.ts';
import { unlessAborted } from '../../../lib/unless-aborted.ts';
import type { SequencedEntry } from '../../../store/journal/journal-reader.ts';
import { SerialQueue } from '../../../store/serial-queue.ts';
import type { AdminDependencies } from '../../dependencies.ts';
import { HttpError } from '../../http-error.ts';
import { requireGroup } from '../../route.ts';
import { RecentCache } from '../recent-cache.ts';
import type {
  AssignmentResponse,
  ClassicRebalancesResponse,
  MachineEventsResponse,
  RebalancesResponse,
  TaskHistoryResponse,
} from '../types.ts';
import { absentMembers } from './absence.ts';
import { type MachineEventsQuery, machineEventsView } from './machine-events.ts';
import { withPauseLabels } from './pause-labels.ts';
import { type TimelineQuery, timelineView } from './timeline.ts';

const ENTRIES_MAX = 10_000;
const REREADS_MAX = 2;
const CACHED_GROUPS_MAX = 8;
const CACHE_IDLE_MS = 60_000;

type Dependencies = Pick<
  AdminDependencies,
  'journal' | 'coordinator' | 'classic' | 'clock' | 'history' | 'shards' | 'settings' | 'outage'
>;

/** Builds views from a group's latest journal entries. A refresh reads only the new entries. */
export class HistoryViews {
  readonly #dependencies: Dependencies;
  readonly #slicer: RequestSlicer;
  readonly #cache = new RecentCache<readonly SequencedEntry[]>(CACHED_GROUPS_MAX);
  readonly #timelines = new SerialQueue();
  #cancelExpiry: (() => void) | undefined;

  /** @param slicer Runs a view for which the caller passes no slicer of its own. */
  constructor(dependencies: Dependencies, slicer: RequestSlicer) {
    this.#dependencies = dependencies;
    this.#slicer = slicer;
  }

  /** Returns a streams group's latest journal entries, which outlive the group. */
  async entries(groupId: string): Promise<readonly SequencedEntry[]> {
    const entries = await this.#read(groupId);
    return this.#requireKnown(
      groupId,
      entries.filter(({ protocol }) => protocol !== 'classic'),
    );
  }

  async classicRebalances(
    groupId: string,
    slicer = this.#slicer,
  ): Promise<ClassicRebalancesResponse> {
    const { classic, clock } = this.#dependencies;
    const isOpen = classic?.group(groupId)?.recorder.awaitsFollowUp;
    const entries = this.#requireKnown(groupId, await this.#read(groupId)).filter(
      ({ protocol }) => protocol === 'classic',
    );
    const nowMs = clock.nowMs();
    return {
      nowMs,
      rebalances: await slicer.run(classicTimeline(entries, isOpen ? nowMs : undefined)),
    };
  }

  async rebalances(groupId: string, slicer = this.#slicer): Promise<RebalancesResponse> {
    const entries = await this.entries(groupId);
    const nowMs = this.#dependencies.clock.nowMs();
    const pauses = this.#dependencies.history.recentPauses(groupId, nowMs);
    const timeline = await slicer.run(rebalanceTimeline(entries, nowMs, pauses));
    return {
      nowMs,
      rebalances: await slicer.run(withPauseLabels(timeline, entries)),
      otherPauses: await slicer.run(otherPauses(entries, pauses)),
      epochs: retainedEpochs(entries),
    };
  }

  async task(groupId: string, task: string, slicer = this.#slicer): Promise<TaskHistoryResponse> {
    const entries = this.#requireKnown(groupId, await this.#read(groupId));
    const narrowed = (
      await slicer.run(mapInSteps(entries, (entry) => narrowToTask(entry, task) ?? []))
    ).flat();
    const events = await slicer.run(mapInSteps(narrowed, (entry) => taskHistory([entry], task)));
    return {
      task,
      events: events.flat(),
      ...(await slicer.run(findTaskMoves(narrowed, task))),
    };
  }

  async assignment(
    groupId: string,
    epoch: number,
    slicer = this.#slicer,
  ): Promise<AssignmentResponse> {
    const entries = await this.entries(groupId);
    const group = this.#dependencies.coordinator.view(groupId)?.group;
    const assignment = await slicer.run(reconstructAssignment(entries, group, epoch));
    if (assignment !== undefined) return assignment;
    throw new HttpError(
      404,
      `Cannot find epoch ${epoch} in the recent journal of group "${groupId}"`,
    );
  }

  async machineEvents(
    groupId: string,
    query: MachineEventsQuery,
    slicer = this.#slicer,
  ): Promise<MachineEventsResponse> {
    const { coordinator, clock } = this.#dependencies;
    // The group is read first, because undoing an entry that it has yet to reflect changes nothing.
    const group = coordinator.view(groupId)?.group;
    const all = this.#requireKnown(groupId, await this.#read(groupId));
    const entries = all.filter(({ protocol }) => protocol !== 'classic');
    const incompleteUntilMs = await this.#incompleteUntilMs(groupId, all);
    return slicer.run(
      machineEventsView({ group, entries, incompleteUntilMs, nowMs: clock.nowMs() }, query),
    );
  }

  /** Builds one timeline at a time, because each holds tens of megabytes for 100,000 tasks. */
  timeline(groupId: string, query: TimelineQuery, slicer = this.#slicer): Promise<Timeline> {
    // A read of the journal cannot be stopped, so an abandoned build gives up its turn without waiting for it.
    const build = () => unlessAborted(this.#buildTimeline(groupId, query, slicer), slicer.signal);
    return unlessAborted(this.#timelines.run(build), slicer.signal);
  }

  close(): void {
    this.#cancelExpiry?.();
  }

  async #buildTimeline(
    groupId: string,
    query: TimelineQuery,
    slicer: RequestSlicer,
    rereads = REREADS_MAX,
  ): Promise<Timeline> {
    const { coordinator, history, settings, clock } = this.#dependencies;
    const before = coordinator.view(groupId)?.group;
    // The pauses are read first, so that one which ends meanwhile is in either source or in both.
    const unrecorded = await slicer.run(history.unrecordedPauses(groupId, clock.nowMs()));
    const entries = await this.#read(groupId);
    const view = requireGroup(groupId, this.#dependencies);
    // A change that the entries lack would look like a lost entry. A second read is much shorter.
    if (view.group !== before && rereads > 0)
      return this.#buildTimeline(groupId, query, slicer, rereads - 1);
    const { sessionTimeoutMs } = settings.group(groupId);
    const loadedAtMs = history.loadedAtMs(groupId);
    const nowMs = clock.nowMs();
    const silentMs = await slicer.run(absentMembers(view, this.#dependencies));
    const incompleteUntilMs = await this.#incompleteUntilMs(groupId, entries);
    const source = { group: view.group, entries, incompleteUntilMs, unrecorded, silentMs, nowMs };
    return slicer.run(timelineView({ ...source, sessionTimeoutMs, loadedAtMs }, query));
  }

  /** Returns the time up to which entries may be missing, or null if none is. */
  async #incompleteUntilMs(
    groupId: string,
    entries: readonly SequencedEntry[],
  ): Promise<number | null> {
    const gapsMs = [
      (await this.#dependencies.journal.pruned(groupId))?.latestAtMs,
      entries.length >= ENTRIES_MAX ? entries[0]?.atMs : undefined,
    ].filter((atMs) => atMs !== undefined);
    return gapsMs.length === 0 ? null : Math.max(...gapsMs);
  }

  #read(groupId: string): Promise<readonly SequencedEntry[]> {
    this.#cancelExpiry?.();
    this.#cancelExpiry = this.#dependencies.clock.after(CACHE_IDLE_MS, () => this.#cache.clear());
    return this.#cache.update(groupId, async (cached) =>
      this.#extend(groupId, (await cached) ?? []),
    );
  }

  #requireKnown(groupId: string, entries: readonly SequencedEntry[]): readonly SequencedEntry[] {
    if (entries.length > 0 || this.#dependencies.coordinator.view(groupId) !== undefined)
      return entries;
    throw new HttpError(404, `Cannot find group "${groupId}" or any journal entries for it`);
  }

  async #extend(
    groupId: string,
    known: readonly SequencedEntry[],
  ): Promise<readonly SequencedEntry[]> {
    const { journal } = this.#dependencies;
    const after = known.at(-1)?.sequence;
    if (after !== undefined) {
      const added = await journal.read(groupId, { limit: ENTRIES_MAX, after });
      if (added.length < ENTRIES_MAX) return known.concat(added).slice(-ENTRIES_MAX);
    }
    return journal.read(groupId, { limit: ENTRIES_MAX });
  }
}
