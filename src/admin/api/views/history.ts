import type { JournalEntry } from '../../../../actors/ports.ts';
import { reconstructAssignment, retainedEpochs } from '../../../history/assignment-at.ts';
import { rebalanceTimeline } from '../../../history/rebalances.ts';
import { taskHistory } from '../../../history/task-history.ts';
import type { SequencedEntry } from '../../../store/level/level-journal.ts';
import { HttpError } from '../../http-error.ts';
import type { ApiDependencies } from '../dependencies.ts';
import { RecentCache } from '../recent-cache.ts';
import { mapInSteps, type TimeSlicer } from '../time-slicer.ts';
import type { AssignmentResponse, RebalancesResponse, TaskHistoryResponse } from '../types.ts';

const ENTRIES_MAX = 10_000;
const CACHED_GROUPS_MAX = 8;
const CACHE_IDLE_MS = 60_000;

type Dependencies = Pick<ApiDependencies, 'journal' | 'coordinator' | 'clock'>;

/** Builds views from a group's latest journal entries. A refresh reads only the new entries. */
export class HistoryViews {
  readonly #dependencies: Dependencies;
  readonly #slicer: TimeSlicer;
  readonly #cache = new RecentCache<readonly SequencedEntry[]>(CACHED_GROUPS_MAX);
  #cancelExpiry: (() => void) | undefined;

  constructor(dependencies: Dependencies, slicer: TimeSlicer) {
    this.#dependencies = dependencies;
    this.#slicer = slicer;
  }

  /**
   * Returns a group's latest journal entries, which remain available after the group is deleted.
   */
  async entries(groupId: string): Promise<readonly JournalEntry[]> {
    const { coordinator, clock } = this.#dependencies;
    this.#cancelExpiry?.();
    this.#cancelExpiry = clock.after(CACHE_IDLE_MS, () => this.#cache.clear());
    const entries = await this.#cache.update(groupId, async (cached) =>
      this.#extend(groupId, (await cached) ?? []),
    );
    if (entries.length === 0 && coordinator.view(groupId) === undefined) {
      throw new HttpError(404, `Cannot find group "${groupId}" or any journal entries for it`);
    }
    return entries;
  }

  async rebalances(groupId: string): Promise<RebalancesResponse> {
    const entries = await this.entries(groupId);
    const nowMs = this.#dependencies.clock.nowMs();
    return {
      nowMs,
      rebalances: rebalanceTimeline(entries, nowMs),
      epochs: retainedEpochs(entries),
    };
  }

  async task(groupId: string, task: string): Promise<TaskHistoryResponse> {
    const entries = await this.entries(groupId);
    const events = await this.#slicer.run(
      mapInSteps(entries, (entry) => taskHistory([entry], task)),
    );
    return { task, events: events.flat() };
  }

  async assignment(groupId: string, epoch: number): Promise<AssignmentResponse> {
    const entries = await this.entries(groupId);
    const group = this.#dependencies.coordinator.view(groupId)?.group;
    const assignment = await this.#slicer.run(reconstructAssignment(entries, group, epoch));
    if (assignment !== undefined) return assignment;
    throw new HttpError(
      404,
      `Cannot find epoch ${epoch} in the recent journal of group "${groupId}"`,
    );
  }

  close(): void {
    this.#cancelExpiry?.();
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
