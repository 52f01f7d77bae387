import type { GroupCoordinator, GroupView } from '../../actors/group-coordinator.ts';
import type { Clock, Log, TopicsPort } from '../../actors/ports.ts';
import { mayHaveDescription } from '../../machines/description/description-state.ts';
import { errorMessage } from '../../machines/lib/error-message.ts';
import { truncateList } from '../../machines/lib/truncate-list.ts';
import type { Group } from '../../machines/model/group.ts';
import type { Behaviour } from '../../machines/model/profile.ts';
import { guardsState } from '../../machines/topology/known-topics.ts';
import { rateLimitedWarnings } from '../lib/rate-limited-warnings.ts';
import { ITEMS_PER_TURN } from '../lib/time-slicer.ts';
import {
  type ConfigMismatch,
  checkInternalTopics,
  isUnsafe,
  mismatchText,
  type TopicConfigReader,
} from './internal-topic-check.ts';
import { type ExpiringTable, findExpiringTables } from './table-topics.ts';

const SCAN_INTERVAL_MS = 2_000;
/** Topic metadata does not reveal config changes, so they have to be polled. */
const RECHECK_INTERVAL_MS = 60_000;
const WARNINGS_PER_CHECK_MAX = 20;

export type InternalTopicMonitorDependencies = {
  readonly coordinator: Pick<GroupCoordinator, 'groupIds' | 'view' | 'journal'>;
  readonly topics: Pick<TopicsPort, 'view'>;
  readonly readTopicConfigs: TopicConfigReader;
  /** Absent if no topology descriptions are stored. */
  readonly readGlobalTopics?: ((groupId: string) => Promise<readonly string[]>) | undefined;
  readonly behaviour: Behaviour;
  readonly clock: Clock;
  readonly log: Log;
};

type TableCheck = {
  /** Changes whenever the group's description may have changed. */
  readonly revision: string;
  /** Undefined if the description could not be read. */
  readonly globalTopics: readonly string[] | undefined;
  readonly tables: readonly ExpiringTable[];
  readonly error: string | null;
};

type LastCheck = Pick<Group, 'topology' | 'metadataHash'> & {
  readonly atMs: number;
  /** The mismatches that have been logged and are not known to be repaired. */
  readonly warnings: ReadonlySet<string>;
  readonly unsafe: readonly ConfigMismatch[];
  readonly tableCheck: TableCheck;
};

/**
 * Warns when an internal topic's configuration differs from what the topology requests (KIP-1071).
 * Each mismatch is logged once, and another message follows when all are fixed. Groups are checked
 * one at a time in the background, so heartbeats are not affected.
 */
export class InternalTopicMonitor {
  readonly #deps: InternalTopicMonitorDependencies;
  readonly #failureLog: Pick<Log, 'warn'>;
  readonly #lastChecks = new Map<string, LastCheck>();
  /** The topic ids of the changelogs of each group that has members. */
  readonly #changelogIds = new Map<string, ReadonlyMap<string, string>>();
  #cancelTimer: (() => void) | undefined;
  #isStopped = false;

  constructor(deps: InternalTopicMonitorDependencies) {
    this.#deps = deps;
    this.#failureLog = rateLimitedWarnings(deps.log, deps.clock);
  }

  start(): void {
    if (this.#isStopped) return;
    this.#cancelTimer = this.#deps.clock.after(SCAN_INTERVAL_MS, () => {
      void this.#scan().then(() => this.start());
    });
  }

  stop(): void {
    this.#isStopped = true;
    this.#cancelTimer?.();
  }

  /** Returns the mismatches through which the group can lose state, as of the latest check. */
  unsafeChangelogs(groupId: string): readonly ConfigMismatch[] {
    return this.#lastChecks.get(groupId)?.unsafe ?? [];
  }

  /** Returns the tables whose topics delete records, as of the latest check. */
  expiringTables(groupId: string): readonly ExpiringTable[] {
    return this.#lastChecks.get(groupId)?.tableCheck.tables ?? [];
  }

  async #scan(): Promise<void> {
    const { coordinator, clock } = this.#deps;
    let count = 0;
    for (const groupId of new Set([...coordinator.groupIds(), ...this.#lastChecks.keys()])) {
      if (++count % ITEMS_PER_TURN === 0) await new Promise<void>((resolve) => clock.soon(resolve));
      if (this.#isStopped) return;
      const view = coordinator.view(groupId);
      if (!view?.group.members.size) this.#changelogIds.delete(groupId);
      if (view === undefined) this.#lastChecks.delete(groupId);
      else if (this.#isDue(view)) {
        if (view.group.members.size > 0) this.#checkChangelogIds(view.group);
        await this.#check(view);
        // A standalone check does no I/O, so the scan has to yield to the event loop explicitly.
        await new Promise<void>((resolve) => clock.soon(resolve));
      }
    }
  }

  #isDue(view: GroupView): boolean {
    const { groupId, state, topology, metadataHash } = view.group;
    const last = this.#lastChecks.get(groupId);
    if (state === 'Empty' && !last?.warnings.size && !last?.tableCheck.tables.length) return false;
    return (
      last === undefined ||
      last.topology !== topology ||
      last.metadataHash !== metadataHash ||
      last.tableCheck.revision !== revisionOf(view) ||
      this.#deps.clock.monotonicMs() - last.atMs >= RECHECK_INTERVAL_MS
    );
  }

  /** In the profile `kafka`, a deleted changelog is created again, and nothing else shows the loss. */
  #checkChangelogIds({ groupId, topology }: Group): void {
    const { coordinator, topics, log } = this.#deps;
    const previous = this.#changelogIds.get(groupId);
    const current = new Map<string, string>();
    const lost = (topology?.subtopologies ?? []).flatMap(
      ({ subtopologyId, stateChangelogTopics }) =>
        stateChangelogTopics.flatMap(({ name }) => {
          const knownId = previous?.get(name);
          const topicId = topics.view().topic(name)?.topicId ?? knownId;
          if (topicId !== undefined) current.set(name, topicId);
          return knownId === undefined || knownId === topicId ? [] : [{ name, subtopologyId }];
        }),
    );
    if (current.size > 0) this.#changelogIds.set(groupId, current);
    if (lost.length === 0) return;
    const names = truncateList(lost.map(({ name }) => name));
    const ids = truncateList([...new Set(lost.map(({ subtopologyId }) => subtopologyId))]);
    const text = `A changelog was deleted and created again (${names}). The earlier state of the tasks of subtopology ${ids} now exists only on their current instances, and is lost if they restore it`;
    log.warn({ groupId }, text);
    coordinator.journal(groupId, 'topics deleted', text);
  }

  /** Keeps the previous result if nothing could be read, and logs each failure once. */
  async #checkTables(view: GroupView): Promise<TableCheck> {
    const { readGlobalTopics, readTopicConfigs, behaviour, topics } = this.#deps;
    const { group } = view;
    const { groupId } = group;
    const revision = revisionOf(view);
    if (!guardsState({ behaviour, topics: topics.view() }))
      return { revision, globalTopics: [], tables: [], error: null };
    const last = this.#lastChecks.get(groupId)?.tableCheck;
    let globalTopics = last?.revision === revision ? last.globalTopics : undefined;
    let result: Pick<TableCheck, 'tables' | 'error'>;
    try {
      globalTopics ??=
        readGlobalTopics && mayHaveDescription(group) ? await readGlobalTopics(groupId) : [];
      result = await findExpiringTables(group, globalTopics, readTopicConfigs);
    } catch (error) {
      result = { tables: last?.tables ?? [], error: errorMessage(error) };
    }
    if (result.error !== null && result.error !== last?.error) {
      const fields = { groupId, reason: result.error };
      this.#failureLog.warn(fields, 'Cannot check whether the topic of a table deletes records');
    }
    return { revision, globalTopics, ...result };
  }

  async #check(view: GroupView): Promise<void> {
    const { groupId, topology, metadataHash } = view.group;
    const { readTopicConfigs, clock, log } = this.#deps;
    const subtopologies = topology?.subtopologies ?? [];
    const { mismatches, error } = await checkInternalTopics(subtopologies, readTopicConfigs);
    const tableCheck = await this.#checkTables(view);
    if (this.#isStopped) return;
    const previous = this.#lastChecks.get(groupId)?.warnings ?? new Set<string>();
    const current = mismatches.map(mismatchText);
    const added = current.filter((text) => !previous.has(text)).slice(0, WARNINGS_PER_CHECK_MAX);
    for (const text of added) log.warn({ groupId }, text);
    if (error !== null) {
      this.#failureLog.warn(
        { groupId, reason: error },
        'Cannot check the configuration of internal topics',
      );
    } else if (current.length === 0 && previous.size > 0) {
      log.info({ groupId }, 'Internal topics no longer differ from the topology');
    }
    // Keep the previous warnings after a failed check, because the mismatches may still exist.
    const hasFailed = error !== null && current.length === 0;
    const remaining = hasFailed ? previous : current.filter((text) => previous.has(text));
    const unsafe = hasFailed
      ? this.unsafeChangelogs(groupId)
      : mismatches.filter((mismatch) => isUnsafe(mismatch, subtopologies));
    const warnings = new Set([...remaining, ...added]);
    const atMs = clock.monotonicMs();
    this.#lastChecks.set(groupId, { topology, metadataHash, atMs, warnings, unsafe, tableCheck });
  }
}

function revisionOf({ group, transient }: GroupView): string {
  return `${group.storedDescriptionTopologyEpoch} ${transient.lastPush?.atMs}`;
}
