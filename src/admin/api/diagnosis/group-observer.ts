import type { GroupView } from '../../../../actors/group-coordinator.ts';
import type { Log, UnwordedEntry } from '../../../../actors/ports.ts';
import {
  descriptionState,
  mayHaveDescription,
} from '../../../../machines/description/description-state.ts';
import type { JournalEvent } from '../../../../machines/explain/events.ts';
import { errorMessage } from '../../../../machines/lib/error-message.ts';
import {
  SHARED_PROCESS_ADVICE,
  sharedProcessText,
} from '../../../../machines/membership/shared-process.ts';
import type { Group } from '../../../../machines/model/group.ts';
import type { Member } from '../../../../machines/model/member.ts';
import { taskKeys } from '../../../../machines/model/task-list.ts';
import { effectiveTopology } from '../../../../machines/topology/resolve-topology.ts';
import type { ConfigMismatch } from '../../../cluster/internal-topic-check.ts';
import type { ExpiringTable } from '../../../cluster/table-topics.ts';
import { storeNames } from '../../../description/describe-stores.ts';
import { readCurrentDescription } from '../../../description/history.ts';
import type { FailingInstance } from '../../../history/instance-failures.ts';
import type { Rejoiner, RejoinTracker } from '../../../history/rejoin-tracker.ts';
import type { LagSample, TaskLag } from '../../../lag/types.ts';
import { rateLimitedWarnings } from '../../../lib/rate-limited-warnings.ts';
import { ITEMS_PER_TURN, TimeSlicer, type Work } from '../../../lib/time-slicer.ts';
import {
  type AdminDependencies,
  type InspectedShard,
  type Outage,
  settingsInEffect,
  shardFor,
} from '../../dependencies.ts';
import { findFailing } from './failing-instance.ts';
import type { Draft } from './finding.ts';
import { departureIn, type LastDeparture, readDeparture } from './last-departure.ts';
import { checkLoad, type LoadCheck } from './load-findings.ts';
import { checkOutputTopics, descriptionRevision, type OutputTopics } from './output-topics.ts';
import { findSharedProcesses, type SharedProcesses } from './shared-processes.ts';
import { reportDelays } from './slow-threads.ts';
import { type StandbyWait, standbyWaits } from './standbys.ts';
import { hasWaitingRecords } from './stop-cause.ts';
import { type Move, type RecentMoves, recordMove, updateMoves } from './task-moves.ts';
import { tasksOfNote } from './task-verdicts.ts';
import { checkTopics, type TopicCheck } from './topic-findings.ts';

/** The default interval of the lag sampler. */
const SAMPLE_DELAY_MS = 15_000;
const SCAN_INTERVAL_MS = 10_000;
const LOOKUP_INTERVAL_MS = 2_000;
const OUTPUT_CHECK_INTERVAL_MS = 30_000;
const JOURNAL_RETRY_MS = 300_000;

/** What a diagnosis needs besides a group's state. Times are wall-clock times. */
export type Observations = {
  /** When the group became empty, got its first member, or was loaded. */
  readonly sinceMs: number;
  /** Undefined until the journal has been searched. */
  readonly departure: LastDeparture | undefined;
  /** The problem with its topics that would stop the next member of an empty group. */
  readonly topicFinding?: Draft | undefined;
  readonly lag: Omit<LagSample, 'tasks'> | undefined;
  /** Empty if no task can have a finding. */
  readonly tasks: readonly TaskLag[];
  readonly moves: ReadonlyMap<string, Move> | undefined;
  readonly reportDelayMs: (member: Member | undefined) => number;
  readonly standbyWaits: ReadonlyMap<string, StandbyWait> | undefined;
  readonly outage?: Outage | undefined;
  readonly failing?: readonly FailingInstance[] | undefined;
  readonly rejoiners: readonly Readonly<Rejoiner>[];
  /** The members that kept rejoining when the group became empty. */
  readonly lastRejoiners?: readonly Readonly<Rejoiner>[] | undefined;
  readonly sharedProcesses?: SharedProcesses | undefined;
  readonly missingOutputs: readonly string[];
  /** Undefined without a current topology description. */
  readonly storeNames?: readonly string[] | undefined;
  readonly unsafeChangelogs: readonly ConfigMismatch[];
  readonly expiringTables?: readonly ExpiringTable[] | undefined;
  readonly retentionFailure?: string | undefined;
  /** Whether Headgate lacks DESCRIBE_CONFIGS on a topic. */
  readonly areConfigsDenied?: ((topic: string) => boolean) | undefined;
  /** Whether Headgate lacks DESCRIBE_CONFIGS on the cluster. */
  readonly isRetentionDenied?: boolean | undefined;
  readonly load: LoadCheck | undefined;
};

type Tracked = RecentMoves & {
  sinceMs: number;
  departure?: LastDeparture | undefined;
  lastRejoiners?: readonly Readonly<Rejoiner>[] | undefined;
  topicCheck?: TopicCheck | undefined;
  load?: LoadCheck | undefined;
  standbyWaits?: ReadonlyMap<string, StandbyWait> | undefined;
  sharedProcesses?: SharedProcesses | undefined;
  outputs?: OutputTopics | undefined;
  /** The names hold only for the topology with which they were read. */
  stores?: { readonly topology: Group['topology']; readonly names: readonly string[] } | undefined;
  /** The latest attempt, which may have failed. */
  outputCheck?: { readonly revision: string; readonly atMs: number } | undefined;
};

export type GroupObserverDependencies = Pick<
  AdminDependencies,
  | 'coordinator'
  | 'shards'
  | 'settings'
  | 'behaviour'
  | 'history'
  | 'journal'
  | 'topics'
  | 'descriptions'
  | 'lag'
  | 'classic'
  | 'outage'
  | 'clock'
  | 'log'
> & {
  readonly rejoins: Pick<RejoinTracker, 'repeated' | 'uncommitted' | 'committed'>;
  readonly unsafeChangelogs: (groupId: string) => readonly ConfigMismatch[];
  readonly expiringTables?: ((groupId: string) => readonly ExpiringTable[]) | undefined;
  readonly retentionFailure?: ((groupId: string) => string | undefined) | undefined;
  readonly areConfigsDenied?: Observations['areConfigsDenied'];
  readonly isRetentionDenied?: (() => boolean) | undefined;
};

/**
 * Gathers in the background what takes time or I/O to notice, so that a diagnosis never waits.
 * Timing and lookups run in separate loops, so a slow store or cluster delays only the lookups.
 */
export class GroupObserver {
  readonly #deps: GroupObserverDependencies;
  readonly #failureLog: Pick<Log, 'warn'>;
  readonly #groups = new Map<string, Tracked>();
  readonly #timers = new Map<number, () => void>();
  readonly #journalRetryAtMs = new Map<InspectedShard, number>();
  #isClosed = false;

  constructor(deps: GroupObserverDependencies) {
    this.#deps = deps;
    this.#failureLog = rateLimitedWarnings(deps.log, deps.clock);
    deps.history.subscribe((event, entry) => this.#record(event, entry));
    const slicer = new TimeSlicer(deps.clock);
    this.#repeat(SCAN_INTERVAL_MS, () => slicer.run(this.#scan()));
    this.#repeat(LOOKUP_INTERVAL_MS, () => this.#lookUpAll());
  }

  of(view: GroupView): Observations {
    const { group } = view;
    const { lag, classic, rejoins, topics, unsafeChangelogs, clock } = this.#deps;
    const { groupId } = group;
    const tracked = this.#track(groupId);
    const { sinceMs, departure, moves, standbyWaits, outputs, stores } = tracked;
    // The samples then belong to the classic group that has taken this id.
    const isReplaced = group.members.size === 0 && classic?.subject(groupId) !== undefined;
    const outage = this.#deps.outage?.();
    return {
      sinceMs,
      outage,
      failing: findFailing(
        this.#deps.history.failures(groupId),
        outage,

        clock.nowMs(),
      ),
      departure: departure?.groupEpoch === group.groupEpoch ? departure : undefined,
      topicFinding: isReplaced ? undefined : this.#checkTopics(view, tracked),
      lag: isReplaced ? undefined : lag.total(groupId),
      tasks: isReplaced ? [] : tasksOfNote(lag, groupId, moves),
      moves,
      reportDelayMs: reportDelays(() => lag.sample(groupId)?.tasks ?? [], clock.nowMs()),
      standbyWaits,
      rejoiners: rejoins.repeated(groupId, clock.nowMs()),
      lastRejoiners: tracked.lastRejoiners,
      sharedProcesses: tracked.sharedProcesses,
      missingOutputs: isReplaced
        ? []
        : (outputs?.missing.filter((name) => !topics.view().topic(name)) ?? []),
      storeNames:
        stores?.topology === group.topology && descriptionState(group) === 'stored'
          ? stores?.names
          : undefined,
      unsafeChangelogs: unsafeChangelogs(groupId),
      expiringTables: this.#deps.expiringTables?.(groupId),
      retentionFailure: isReplaced ? undefined : this.#deps.retentionFailure?.(groupId),
      areConfigsDenied: this.#deps.areConfigsDenied,
      isRetentionDenied: this.#deps.isRetentionDenied?.(),
      load: tracked.load,
    };
  }

  shardUnloaded(_: number, groupIds: readonly string[]): void {
    for (const groupId of groupIds) this.#groups.delete(groupId);
  }

  close(): void {
    this.#isClosed = true;
    for (const cancel of this.#timers.values()) cancel();
  }

  #track(groupId: string): Tracked {
    let tracked = this.#groups.get(groupId);
    if (tracked === undefined) {
      tracked = { sinceMs: this.#deps.clock.nowMs() };
      this.#groups.set(groupId, tracked);
    }
    return tracked;
  }

  #checkTopics({ group, transient }: GroupView, tracked: Tracked): Draft | undefined {
    const topology = group.members.size === 0 ? effectiveTopology(group, transient) : undefined;
    tracked.topicCheck =
      topology &&
      group.topology &&
      checkTopics(group.topology, topology, tracked.topicCheck, this.#deps);
    return tracked.topicCheck?.finding;
  }

  #record(event: JournalEvent, entry: UnwordedEntry): void {
    const { groupId, atMs, protocol } = entry;
    if (protocol === 'classic') return;
    if (event.type === 'stateChanged') {
      if (event.to === 'Dead') this.#groups.delete(groupId);
      else if (event.to === 'Empty' || event.from === 'Empty') {
        const tracked = this.#track(groupId);
        tracked.sinceMs = atMs;
        tracked.departure = departureIn(entry);
        const rejoiners = event.to === 'Empty' ? this.#deps.rejoins.repeated(groupId, atMs) : [];
        tracked.lastRejoiners = rejoiners.length > 0 ? rejoiners : undefined;
      }
    } else if (event.type === 'tasksChanged' && this.#deps.lag.total(groupId) !== undefined) {
      const tracked = this.#track(groupId);
      for (const task of event.added.active ?? []) recordMove(tracked, task, atMs);
    }
  }

  #repeat(intervalMs: number, round: () => Promise<void>): void {
    if (this.#isClosed) return;
    const cancel = this.#deps.clock.after(intervalMs, () => {
      void round()
        .catch((err: unknown) => this.#failureLog.warn({ err }, 'Failed to observe the groups'))
        .then(() => this.#repeat(intervalMs, round));
    });
    this.#timers.set(intervalMs, cancel);
  }

  *#views(): Iterable<GroupView> {
    const { coordinator } = this.#deps;
    for (const groupId of new Set([...coordinator.groupIds(), ...this.#groups.keys()])) {
      if (this.#isClosed) return;
      const view = coordinator.view(groupId);
      if (view === undefined) this.#groups.delete(groupId);
      else yield view;
    }
  }

  *#scan(): Work<void> {
    for (const view of this.#views()) {
      try {
        yield* this.#observe(view);
      } catch (err) {
        this.#failureLog.warn({ err, groupId: view.group.groupId }, 'Failed to observe a group');
      }
      yield;
    }
  }

  *#observe(view: GroupView): Work<void> {
    const tracked = this.#track(view.group.groupId);
    const nowMs = this.#deps.clock.nowMs();
    this.#noteDirectCommits(view);
    if (view.group.members.size > 0 || tracked.moves !== undefined)
      yield* updateMoves(view, tracked, this.of(view).tasks, nowMs);
    const settings = settingsInEffect(view.group, this.#deps);
    tracked.standbyWaits = yield* standbyWaits(view, settings, tracked.standbyWaits, nowMs);
    tracked.load = yield* checkLoad(view, tracked.load, this.#deps);
    yield* this.#checkProcessIds(view, tracked);
  }

  /** Headgate does not see the commits of a member in direct mode, but it samples their offsets. */
  #noteDirectCommits({ group, transient }: GroupView): void {
    const { lag, rejoins } = this.#deps;
    const { groupId } = group;
    for (const { memberId, atMs, isAway } of rejoins.uncommitted(groupId)) {
      const member = group.members.get(memberId);
      if (isAway || member === undefined || !transient.members.get(memberId)?.libraryRoute)
        continue;
      const owned = new Set(taskKeys(member.assigned.active, Number.POSITIVE_INFINITY));
      const tasks = lag.sample(groupId)?.tasks.filter(({ task }) => owned.has(task)) ?? [];
      // The first samples after the rejoin can show a commit of the task's previous owner.
      if (tasks.some(({ committedAtMs }) => (committedAtMs ?? 0) > atMs + SAMPLE_DELAY_MS))
        rejoins.committed(groupId, memberId);
    }
  }

  *#checkProcessIds({ group }: GroupView, tracked: Tracked): Work<void> {
    const known = tracked.sharedProcesses;
    tracked.sharedProcesses = yield* findSharedProcesses(group, known);
    for (const [processId, pair] of tracked.sharedProcesses ?? []) {
      if (known?.has(processId)) continue;
      this.#deps.log.warn(
        { groupId: group.groupId, reason: sharedProcessText(pair) },
        `Two live instances have one process id. ${SHARED_PROCESS_ADVICE}`,
      );
    }
  }

  async #lookUpAll(): Promise<void> {
    const unexplained = new Map<InspectedShard, string[]>();
    let count = 0;
    for (const view of this.#views()) {
      const { groupId, groupEpoch, members } = view.group;
      const tracked = this.#track(groupId);
      // A gateway polls each topic that it looks up, so it leaves those of an idle, stopped group alone.
      if (members.size > 0 || hasWaitingRecords(this.#deps.lag.total(groupId))) {
        const check = this.#checkDescription(view, tracked);
        if (check !== undefined) await this.#succeeds(groupId, check);
      } else tracked.outputs = tracked.stores = tracked.outputCheck = undefined;
      if (members.size === 0 && tracked.departure?.groupEpoch !== groupEpoch) {
        const shard = shardFor(groupId, this.#deps.shards);
        if (!unexplained.has(shard)) unexplained.set(shard, []);
        unexplained.get(shard)?.push(groupId);
      }
      if (++count % ITEMS_PER_TURN === 0)
        await new Promise<void>((resolve) => this.#deps.clock.soon(resolve));
    }
    for (const [shard, groupIds] of unexplained) await this.#readDepartures(shard, groupIds);
  }

  /**
   * Reads from the journal how a shard's stopped groups have stopped, as each new owner of the shard must.
   * The Kafka store loads a shard's whole journal for a read, and caches only the latest shards.
   */
  async #readDepartures(shard: InspectedShard, groupIds: readonly string[]): Promise<void> {
    const { coordinator, journal, clock } = this.#deps;
    for (const groupId of groupIds) {
      if (this.#isClosed || clock.monotonicMs() < (this.#journalRetryAtMs.get(shard) ?? 0)) return;
      const group = coordinator.view(groupId)?.group;
      if (group === undefined) continue;
      const tracked = this.#track(groupId);
      const { departure } = tracked;
      const read = readDeparture(group, journal).then((found) => {
        // An event that arrived during the read is newer.
        if (tracked.departure === departure) tracked.departure = found;
      });
      if (!(await this.#succeeds(groupId, read)))
        this.#journalRetryAtMs.set(shard, clock.monotonicMs() + JOURNAL_RETRY_MS);
    }
  }

  async #succeeds(groupId: string, lookup: Promise<void>): Promise<boolean> {
    try {
      await lookup;
      return true;
    } catch (error) {
      this.#failureLog.warn(
        { groupId, reason: errorMessage(error) },
        'Cannot read the journal or the topology description for a diagnosis',
      );
      return false;
    } finally {
      // A lookup may do no I/O, so the loop has to yield to the event loop explicitly.
      await new Promise<void>((resolve) => this.#deps.clock.soon(resolve));
    }
  }

  #checkDescription(view: GroupView, tracked: Tracked): Promise<void> | undefined {
    const { descriptions, topics, clock } = this.#deps;
    const { group } = view;
    if (descriptions === undefined || !mayHaveDescription(group)) {
      tracked.outputs = tracked.stores = undefined;
      return undefined;
    }
    const [revision, atMs] = [descriptionRevision(view), clock.monotonicMs()];
    const last = tracked.outputCheck;
    const isCurrent = last?.revision === revision && atMs - last.atMs < OUTPUT_CHECK_INTERVAL_MS;
    if (isCurrent) return undefined;
    tracked.outputCheck = { revision, atMs };
    const read = async () => {
      const { groupId, topology } = group;
      const description = await readCurrentDescription(groupId, descriptions);
      tracked.stores = description && { topology, names: storeNames(description) };
      return description;
    };
    return checkOutputTopics(view, tracked.outputs, read, topics).then((outputs) => {
      tracked.outputs = outputs;
    });
  }
}
