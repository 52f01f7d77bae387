import type { Group } from '../../machines/model/group.ts';
import type { Work } from '../lib/time-slicer.ts';
import { type ChangelogSource, ChangelogWatch, type LateTasks } from './changelog-watch.ts';
import { DeletionLog } from './deletion-log.ts';
import type { SubtopologyInputs, UnreadTopic } from './inputs.ts';
import type { StartRequest } from './log-starts.ts';
import type { Moment } from './partition-tracker.ts';
import type { InputEnds, Unknown } from './ports.ts';
import type { RoundReader } from './round-reader.ts';
import {
  HISTORY_MINUTES,
  type Readings,
  SubtopologyTracker,
  TASKS_PER_STEP,
} from './subtopology-tracker.ts';
import { judgeThread, type ThreadTask } from './thread-progress.ts';
import { addLag, completeTotal, NO_LAG, unknownLag } from './totals.ts';
import type { LagResponse, LagSample, ProgressCounts } from './types.ts';
import { UnreadInputs } from './unread-inputs.ts';

const MINUTE_MS = 60_000;
const SETTLED_AFTER_MS = 25_000;
const COMMIT_INTERVAL_MAX_MS = 15 * MINUTE_MS;
/** A commit interval is forgotten if the group does not show it again for this long. */
const COMMIT_INTERVAL_MEMORY_MS = 60 * MINUTE_MS;

export type GroupStatus = Pick<Group, 'state' | 'groupEpoch'> & Partial<Pick<Group, 'topology'>>;

/** A sample that is being read. Readers see the previous one until it is applied. */
export type PendingSample = {
  readonly moment: Moment;
  readonly subtopologies: readonly SubtopologyTracker[];
  readonly unknown: Unknown | undefined;
  readonly topologyEpoch?: number | undefined;
};

/** Holds a group's latest sample and its history. */
export class GroupTracker {
  total: Omit<LagSample, 'tasks'> | undefined;
  readonly deletions = new DeletionLog();
  #subtopologies: ReadonlyMap<string, SubtopologyTracker> = new Map();
  #hasInputs = false;
  #sample: WeakRef<LagSample> | undefined;
  /** When each slot of the history was written. */
  readonly #historyAtMs = new Float64Array(HISTORY_MINUTES).fill(Number.NaN);
  #stable: { readonly groupEpoch: number; readonly sinceMs: number } | undefined;
  #commitInterval = { ms: 0, shownAtMs: 0 };
  /** Present only while a task has missed a commit. */
  #changelogs: ChangelogWatch | undefined;
  /** Present only while a partition has no reader. */
  #unread: UnreadInputs | undefined;
  /** Whether the group has been seen empty in or since the previous sample. */
  #hasBeenEmpty = false;

  taskCountOf(subtopologyId: string): number | undefined {
    return this.#subtopologies.get(subtopologyId)?.tasks.length;
  }

  /** Releases the state of the tasks, and with it the history. */
  clear(): void {
    this.#subtopologies = new Map();
    this.#historyAtMs.fill(Number.NaN);
  }

  startRequests(): readonly StartRequest[] {
    return [...this.#subtopologies.values()].flatMap((each) => each.startRequests());
  }

  /**
   * Notes the group's state between samples. A partition without a commit needs a sample as soon as
   * it has a new owner. So does an application that starts, because its first commit hides whether
   * an operator has skipped its backlog or the backlog was deleted.
   */
  needsEarlySample(group: GroupStatus): boolean {
    if (group.state === 'Empty') this.#hasBeenEmpty = true;
    else if (this.#hasBeenEmpty) return true;
    return this.#isNewlyStable(group) && (this.total?.uncommittedPartitions ?? 0) > 0;
  }

  *prepare(
    group: GroupStatus,
    inputs: readonly SubtopologyInputs[] | Unknown,
    { nowMs, wallMs }: Pick<Moment, 'nowMs' | 'wallMs'>,
  ): Work<PendingSample> {
    const assignment = this.#followAssignment(group, nowMs);
    if (nowMs - this.#commitInterval.shownAtMs > COMMIT_INTERVAL_MEMORY_MS)
      this.#commitInterval = { ms: 0, shownAtMs: nowMs };
    const isGroupEmpty = group.state === 'Empty';
    const commitIntervalMs = isGroupEmpty ? 0 : this.#commitInterval.ms;
    const mayBeReset = this.#hasBeenEmpty || isGroupEmpty;
    this.#hasBeenEmpty = isGroupEmpty;
    const moment = { nowMs, wallMs, assignment, isGroupEmpty, mayBeReset, commitIntervalMs };
    if ('reason' in inputs) return { moment, subtopologies: [], unknown: inputs };
    const subtopologies: SubtopologyTracker[] = [];
    for (const input of inputs) {
      const known = this.#subtopologies.get(input.subtopologyId);
      subtopologies.push(
        known?.hasInputs(input) ? known : new SubtopologyTracker(input, known, moment),
      );
      yield;
    }
    return { moment, subtopologies, unknown: undefined, topologyEpoch: group.topology?.epoch };
  }

  /** Examines the changelogs of the tasks that had missed a commit in the previous sample. */
  readChangelogs(
    { moment, subtopologies }: PendingSample,
    source: ChangelogSource,
  ): Promise<void> | undefined {
    const late: LateTasks[] = [];
    for (const { subtopologyId, changelogs, tasks } of moment.isGroupEmpty ? [] : subtopologies) {
      const partitions: number[] = [];
      tasks.forEach(({ isCommitOverdue, isAwaitingTurn, isHeldBack }, partition) => {
        if (isCommitOverdue && !isAwaitingTurn && !isHeldBack) partitions.push(partition);
      });
      if (partitions.length > 0) late.push({ subtopologyId, changelogs, partitions });
    }
    this.#changelogs = late.length === 0 ? undefined : (this.#changelogs ?? new ChangelogWatch());
    return this.#changelogs?.read(late, source, moment.nowMs);
  }

  readUnread(
    groupId: string,
    topics: readonly UnreadTopic[],
    reader: RoundReader,
    { moment }: PendingSample,
  ): Promise<void> | undefined {
    this.#unread = topics.length === 0 ? undefined : (this.#unread ?? new UnreadInputs());
    return this.#unread?.read(groupId, topics, reader, moment);
  }

  /** @param threads The ids of each member's tasks. They are listed only if a task is behind. */
  *apply(
    pending: PendingSample,
    readings: readonly Readings[],
    threads: Iterable<readonly string[]>,
  ): Work<InputEnds> {
    const { moment, subtopologies, unknown } = pending;
    const slot = Math.floor(moment.wallMs / MINUTE_MS) % HISTORY_MINUTES;
    const ends = new Map<string, number>();
    const progress: ProgressCounts = {};
    let lag = unknown === undefined ? NO_LAG : unknownLag(unknown.reason);
    let uncommittedPartitions = 0;
    for (const [index, subtopology] of subtopologies.entries())
      yield* subtopology.update(readings[index] ?? [], moment, slot, ends);
    yield* judgeThreads(pending, threads);
    for (const subtopology of subtopologies) {
      for (const [count, task] of subtopology.tasks.entries()) {
        lag = addLag(lag, task.lag, task.progress);
        progress[task.progress] = (progress[task.progress] ?? 0) + 1;
        for (const { isUncommitted } of task.partitions) if (isUncommitted) uncommittedPartitions++;
        const ms = Math.min(task.shownCommitIntervalMs, COMMIT_INTERVAL_MAX_MS);
        if (ms > this.#commitInterval.ms) this.#commitInterval = { ms, shownAtMs: moment.nowMs };
        else if (ms >= 0.75 * this.#commitInterval.ms)
          this.#commitInterval.shownAtMs = moment.nowMs;
        if (count % TASKS_PER_STEP === 0) yield;
      }
    }
    // The inputs can be unknown for a while during a migration, which must not end the history.
    this.#hasInputs = unknown === undefined;
    if (this.#hasInputs) {
      this.#subtopologies = new Map(subtopologies.map((each) => [each.subtopologyId, each]));
      this.#historyAtMs[slot] = moment.wallMs;
    }
    const deleted = subtopologies.flatMap(({ deletions }) => deletions.splice(0));
    this.deletions.update(
      deleted.concat(this.#unread?.deletions ?? []),
      moment.nowMs,
      moment.wallMs,
    );
    this.total = {
      ...completeTotal(lag, progress),
      measuredAtMs: moment.wallMs,
      unknownSinceMs:
        lag.records === null ? (this.total?.unknownSinceMs ?? moment.wallMs) : undefined,
      uncommittedPartitions,
      progress,
      topologyEpoch: pending.topologyEpoch,
      unread: this.#unread?.waiting,
      deletions: this.deletions.current,
      deletedRecords: this.deletions.totalRecords,
    };
    this.#sample = undefined;
    return ends;
  }

  /** Returns the commits that have vanished since the previous call, if records waited behind any. */
  takeLostCommits(isGroupGone: boolean): readonly string[] {
    if (isGroupGone ? !this.#hasBeenEmpty : !this.total?.uncommittedPartitions) return [];
    const lost = [...this.#subtopologies.values()].flatMap((each) => [
      ...each.takeLostCommits(isGroupGone),
    ]);
    return lost.some(({ hadBacklog }) => hadBacklog) ? lost.map(({ row }) => row) : [];
  }

  /** The result is much larger than the state that it is built from, so it is held only weakly. */
  sample(): LagSample | undefined {
    const cached = this.#sample?.deref();
    if (cached !== undefined || this.total === undefined) return cached;
    const subtopologies = this.#hasInputs ? [...this.#subtopologies.values()] : [];
    const tasks = subtopologies.flatMap((each) => each.describe(this.#changelogs?.transactions));
    const sample = { ...this.total, tasks };
    this.#sample = new WeakRef(sample);
    return sample;
  }

  *history(tasks: ReadonlySet<string>): Work<LagResponse['history']> {
    const totals = new Float64Array(HISTORY_MINUTES);
    for (const subtopology of this.#subtopologies.values())
      yield* subtopology.addHistory(tasks, totals);
    const latestMs = this.total?.measuredAtMs ?? 0;
    return Array.from(totals, (records, slot) => ({
      atMs: this.#historyAtMs[slot] ?? Number.NaN,
      records: Number.isNaN(records) ? null : records,
    }))
      .filter(({ atMs }) => atMs <= latestMs && latestMs - atMs < HISTORY_MINUTES * MINUTE_MS)
      .sort((a, b) => a.atMs - b.atMs);
  }

  #isNewlyStable({ state, groupEpoch }: GroupStatus): boolean {
    return state === 'Stable' && groupEpoch !== this.#stable?.groupEpoch;
  }

  #followAssignment(group: GroupStatus, nowMs: number): Moment['assignment'] {
    if (this.#isNewlyStable(group)) {
      this.#stable = { groupEpoch: group.groupEpoch, sinceMs: nowMs };
      return 'new';
    }
    const stableMs = group.state === 'Stable' ? nowMs - (this.#stable?.sinceMs ?? nowMs) : 0;
    return stableMs >= SETTLED_AFTER_MS ? 'settled' : 'changing';
  }
}

function* judgeThreads(
  { moment, subtopologies }: PendingSample,
  threads: Iterable<readonly string[]>,
): Work<void> {
  const isNeeded = subtopologies.some(({ tasks }) => tasks.some((task) => task.dependsOnThread));
  if (moment.isGroupEmpty || !isNeeded) return;
  const tasks = new Map<string, ThreadTask>();
  for (const subtopology of subtopologies) yield* subtopology.addThreadTasks(tasks);
  for (const ids of threads) {
    judgeThread(
      ids.flatMap((id) => tasks.get(id) ?? []),
      moment,
    );
    yield;
  }
}
