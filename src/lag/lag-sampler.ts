import { getHeapStatistics } from 'node:v8';
import type { GroupCoordinator, GroupView } from '../../actors/group-coordinator.ts';
import type { Clock, Log, ShardWatcher, TopicsPort } from '../../actors/ports.ts';
import { errorMessage } from '../../machines/lib/error-message.ts';
import { rateLimitedWarnings } from '../lib/rate-limited-warnings.ts';
import { mapInSteps, TimeSlicer, type Work } from '../lib/time-slicer.ts';
import { type GroupStatus, GroupTracker } from './group-tracker.ts';
import {
  changelogsByName,
  countPartitions,
  inputsOf,
  selectSubject,
  threadsOf,
  unreadTopicsOf,
} from './inputs.ts';
import { type LogStarts, readLogStarts } from './log-starts.ts';
import type {
  ClassicSubject,
  ClassicSubjects,
  InputEnds,
  LagReader,
  OffsetSource,
} from './ports.ts';
import { RoundReader } from './round-reader.ts';
import type { Deletions, LagResponse, LagSample } from './types.ts';

const SCAN_INTERVAL_MS = 1_000;
/** Samples start in portions, so that their garbage is collected while it is still young. */
const PARTITIONS_PER_STEP = 4_000;
const STEP_INTERVAL_MS = 120;
/**
 * Keeps the sampler to about a seventh of the heap, at some 700 bytes per partition. A partition that
 * several groups read counts for each.
 */
const PARTITIONS_MAX = Math.min(250_000, Math.floor(getHeapStatistics().heap_size_limit / 5_000));
/** How long the history of a vanished group waits for it to return under the other protocol. */
const MIGRATION_GAP_MAX_MS = 300_000;

export type LagSamplerDependencies = {
  /** Undefined in standalone mode. */
  readonly source: OffsetSource | undefined;
  /** Lists only the groups of the shards that this instance owns. */
  readonly coordinator: Pick<GroupCoordinator, 'groupIds' | 'view'>;
  readonly classic?: ClassicSubjects | undefined;
  readonly topics: Pick<TopicsPort, 'view'> & Partial<Pick<TopicsPort, 'listAll'>>;
  /** 0 turns sampling off for the group. */
  readonly intervalMsOf: (groupId: string) => number;
  readonly onDeletions?: (groupId: string, deletions: Deletions) => void;
  readonly clock: Clock;
  readonly log: Log;
};

type Entry = {
  readonly tracker: GroupTracker;
  startedAtMs: number;
  isSampling: boolean;
  groupEpoch: number;
  isClassic: boolean;
  goneSinceMs: number | undefined;
  partitions: number;
};

type Round = {
  readonly source: OffsetSource;
  readonly reader: RoundReader;
  readonly nowMs: number;
  readonly wallMs: number;
};
type Listener = Parameters<LagReader['subscribe']>[0];

/**
 * Samples the lag of this instance's groups in the background. Groups with the same interval start
 * together, so that their requests can be batched, but none waits for another.
 */
export class LagSampler implements LagReader, ShardWatcher {
  readonly #deps: LagSamplerDependencies;
  readonly #slicer: TimeSlicer;
  readonly #warnings: Pick<Log, 'warn'>;
  readonly #entries = new Map<string, Entry>();
  readonly #listeners = new Set<Listener>();
  readonly #due = new Set<string>();
  #starts: LogStarts = new Map();
  #nextScanAtMs = 0;
  #partitions = 0;
  #isOff = false;
  #isStopped = false;
  #cancelTimer: (() => void) | undefined;

  constructor(deps: LagSamplerDependencies) {
    this.#deps = deps;
    this.#slicer = new TimeSlicer(deps.clock);
    this.#warnings = rateLimitedWarnings(deps.log, deps.clock);
  }

  start(): void {
    if (this.#deps.source !== undefined) this.#schedule(this.#deps.source, STEP_INTERVAL_MS);
  }

  stop(): void {
    this.#isStopped = true;
    this.#cancelTimer?.();
    this.#entries.clear();
  }

  total(groupId: string): Omit<LagSample, 'tasks'> | undefined {
    return this.#trackerOf(groupId)?.total;
  }

  sample(groupId: string): LagSample | undefined {
    return this.#trackerOf(groupId)?.sample();
  }

  unsampledReason(): string {
    if (this.#deps.source === undefined)
      return 'a standalone coordinator has no records to measure';
    return this.#isOff ? 'lag.sample.interval.ms is 0' : 'the group has not been sampled yet';
  }

  *history(groupId: string, tasks: ReadonlySet<string>): Work<LagResponse['history']> {
    const tracker = this.#trackerOf(groupId);
    return tracker === undefined ? [] : yield* tracker.history(tasks);
  }

  subscribe(listener: (groupId: string, ends: InputEnds) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  shardUnloaded(_: number, groupIds: readonly string[]): void {
    for (const groupId of groupIds) this.#forget(groupId);
  }

  #trackerOf(groupId: string): GroupTracker | undefined {
    const entry = this.#entries.get(groupId);
    return entry?.goneSinceMs === undefined ? entry?.tracker : undefined;
  }

  #subjectOf(groupId: string): GroupView | ClassicSubject | undefined {
    const { coordinator, classic } = this.#deps;
    return selectSubject(coordinator.view(groupId), () => classic?.subject(groupId));
  }

  #schedule(source: OffsetSource, delayMs: number): void {
    if (this.#isStopped) return;
    this.#cancelTimer = this.#deps.clock.after(delayMs, () => {
      void this.#slicer
        .run(this.#step(source))
        .catch((error: unknown) => {
          this.#warnings.warn({ reason: errorMessage(error) }, 'Cannot sample lag');
          return SCAN_INTERVAL_MS;
        })
        .then((nextMs) => this.#schedule(source, nextMs));
    });
  }

  /** Starts the next portion of the samples that are due, and returns the time until the next. */
  *#step(source: OffsetSource): Work<number> {
    const { clock } = this.#deps;
    if (this.#due.size === 0) {
      yield* this.#scan();
      const requests = yield* mapInSteps(
        this.#due,
        (groupId) => this.#entries.get(groupId)?.tracker.startRequests() ?? [],
      );
      this.#starts = readLogStarts(source, requests.flat(), clock.monotonicMs());
    }
    const nowMs = Math.floor(clock.monotonicMs());
    const reader = new RoundReader(source, this.#starts);
    const round = { source, reader, nowMs, wallMs: clock.nowMs() };
    let partitions = 0;
    for (const groupId of this.#due) {
      if (partitions >= PARTITIONS_PER_STEP) return STEP_INTERVAL_MS;
      this.#due.delete(groupId);
      const [subject, entry] = [this.#subjectOf(groupId), this.#entries.get(groupId)];
      if (subject === undefined || entry === undefined) continue;
      yield* this.#startSample(subject, entry, round);
      partitions += entry.partitions;
    }
    return Math.max(STEP_INTERVAL_MS, this.#nextScanAtMs - clock.monotonicMs());
  }

  /** Finds the groups that are due, and drops those that are gone. */
  *#scan(): Work<void> {
    const { coordinator, classic, intervalMsOf, clock } = this.#deps;
    const nowMs = Math.floor(clock.monotonicMs());
    let isOff = false;
    this.#nextScanAtMs = nowMs + SCAN_INTERVAL_MS;
    const groupIds = [...coordinator.groupIds(), ...(classic?.subjectIds() ?? [])];
    for (const groupId of new Set([...groupIds, ...this.#entries.keys()])) {
      if (this.#isStopped) break;
      const intervalMs = intervalMsOf(groupId);
      isOff ||= intervalMs === 0;
      const subject = this.#subjectOf(groupId);
      if (intervalMs === 0) this.#forget(groupId);
      else if (subject === undefined) this.#retire(groupId, nowMs);
      else {
        const { startedAtMs, isSampling, tracker } = this.#entryOf(subject);
        const periodStartMs = nowMs - (nowMs % intervalMs);
        this.#nextScanAtMs = Math.min(this.#nextScanAtMs, periodStartMs + intervalMs);
        const isDue = tracker.needsEarlySample(statusOf(subject)) || startedAtMs < periodStartMs;
        if (isDue && !isSampling) this.#due.add(groupId);
      }
      yield;
    }
    this.#isOff = isOff;
  }

  #retire(groupId: string, nowMs: number): void {
    const entry = this.#entries.get(groupId);
    if (entry === undefined) return;
    entry.goneSinceMs ??= nowMs;
    if (nowMs - entry.goneSinceMs >= MIGRATION_GAP_MAX_MS) this.#forgetDeleted(groupId, entry);
  }

  /** A streams group is deleted with its offsets, but Headgate may just have forgotten a classic one. */
  #forgetDeleted(groupId: string, { isClassic, tracker }: Entry): void {
    if (!isClassic) this.#logLostCommits(groupId, tracker.takeLostCommits(true));
    this.#forget(groupId);
  }

  /** The line is not rate-limited, because it is written once and may be the only copy of the offsets. */
  #logLostCommits(groupId: string, rows: readonly string[]): void {
    if (rows.length === 0) return;
    this.#deps.log.warn(
      { groupId, offsets: rows.join(' ') },
      'Committed offsets have expired or been deleted while records waited. If that was not intended, restore them before the next start, or auto.offset.reset skips or repeats records',
    );
  }

  #entryOf(subject: GroupView | ClassicSubject): Entry {
    const { groupId, groupEpoch } = statusOf(subject);
    const isClassic = 'inputs' in subject;
    const known = this.#entries.get(groupId);
    // A lower epoch means that the group has been deleted and created again since the last scan.
    const isRecreated =
      known?.isClassic === isClassic &&
      (groupEpoch < known.groupEpoch || known.goneSinceMs !== undefined);
    if (isRecreated) this.#forgetDeleted(groupId, known);
    const entry = this.#entries.get(groupId) ?? {
      tracker: new GroupTracker(),
      startedAtMs: Number.NEGATIVE_INFINITY,
      isSampling: false,
      groupEpoch,
      isClassic,
      goneSinceMs: undefined,
      partitions: 0,
    };
    entry.groupEpoch = groupEpoch;
    entry.isClassic = isClassic;
    entry.goneSinceMs = undefined;
    this.#entries.set(groupId, entry);
    return entry;
  }

  *#startSample(subject: GroupView | ClassicSubject, entry: Entry, round: Round): Work<void> {
    const status = statusOf(subject);
    const { groupId } = status;
    const { tracker } = entry;
    let inputs = inputsOf(subject, this.#deps.topics.view(), (id) => tracker.taskCountOf(id));
    this.#partitions -= entry.partitions;
    if (!('reason' in inputs)) entry.partitions = countPartitions(inputs);
    if (this.#partitions + entry.partitions > PARTITIONS_MAX) {
      inputs = { reason: `this instance samples at most ${PARTITIONS_MAX} partitions` };
      entry.partitions = 0;
      tracker.clear();
    }
    this.#partitions += entry.partitions;
    entry.startedAtMs = round.nowMs;
    const pending = yield* tracker.prepare(status, inputs, round);
    const unread = unreadTopicsOf(subject, inputs, this.#deps.topics.view());
    entry.isSampling = true;
    void Promise.all([
      Promise.all(
        pending.subtopologies.map((each) => each.read(groupId, round.reader, pending.moment)),
      ),
      tracker.readChangelogs(pending, {
        logOffsets: (...query) => round.source.logOffsets(...query),
        listChangelogs: () => this.#listChangelogs(groupId),
      }),
      tracker.readUnread(groupId, unread, round.reader, pending),
    ])
      .then(([readings]) => this.#slicer.run(tracker.apply(pending, readings, threadsOf(subject))))
      .then((ends) => {
        if (this.#entries.get(groupId) !== entry) return;
        const { toJournal } = tracker.deletions;
        if (toJournal !== undefined) this.#deps.onDeletions?.(groupId, toJournal);
        this.#logLostCommits(groupId, tracker.takeLostCommits(false));
        for (const listener of this.#listeners) listener(groupId, ends);
      })
      .catch((error: unknown) => {
        this.#warnings.warn({ groupId, reason: errorMessage(error) }, 'Cannot sample lag');
      })
      .finally(() => {
        entry.isSampling = false;
      });
  }

  async #listChangelogs(groupId: string): Promise<readonly string[]> {
    try {
      const list = await this.#deps.topics.listAll?.({ once: true });
      return changelogsByName(groupId, list?.names ?? [], this.#entries.keys());
    } catch (error) {
      const reason = errorMessage(error);
      this.#warnings.warn({ groupId, reason }, 'Cannot list the changelogs of a classic group');
      return [];
    }
  }

  #forget(groupId: string): void {
    this.#partitions -= this.#entries.get(groupId)?.partitions ?? 0;
    this.#entries.delete(groupId);
  }
}

function statusOf(subject: GroupView | ClassicSubject): GroupStatus & { readonly groupId: string } {
  return 'inputs' in subject ? subject : subject.group;
}
