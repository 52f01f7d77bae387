import { OldBacklog } from './old-backlog.ts';
import {
  COMMIT_DUE_MS,
  type Moment,
  type PartitionTracker,
  type Reading,
  WAITS,
  type Wait,
} from './partition-tracker.ts';
import type { RecentPoints } from './recent-points.ts';
import { withAgeFlags } from './totals.ts';
import { type Point, type Trend, trendOf } from './trend.ts';
import type { Lag, Progress } from './types.ts';

/** A stalled or slow task keeps its progress for this long while its offsets cannot be read. */
const GAP_MAX_MS = 60_000;
/** A gap that lasts is probably an outage that the application shares, so its wait starts again. */
const OUTAGE_AFTER_MS = 10_000;
/** A task is not healthy while its commits leave records behind that have waited this long. */
const OLD_BACKLOG_MS = 75_000;
/** What one partition can show about a task whose other partitions are unknown. */
const CONCLUSIVE: readonly Progress[] = ['stalled', 'stopped', 'fallingBehind'];

/** Derives a task's progress from its partitions. Unknown figures are NaN until they are reported. */
export class TaskTracker {
  readonly partitions: readonly PartitionTracker[];
  progress: Progress = 'unknown';
  progressSinceMs: number;
  /** The progress after the previous sample. */
  previousProgress: Progress = 'unknown';
  /** Whether an open transaction is why the task is stalled. */
  isBlocked = false;
  /** The shorter of the last two waits for a commit, so that a single stall does not count. */
  shownCommitIntervalMs = 0;
  /** Whether an open transaction holds back most of the backlog. */
  isHeldBack = false;
  /** Whether the task has more to process than the input between two commits, or may have. */
  isBehind = false;
  isAwaitingTurn = false;
  isCommitOverdue = false;
  commitSeenAtMs = Number.NEGATIVE_INFINITY;
  /** When the task's thread last committed part of a backlog. This time moves with the task. */
  threadBusyAtMs = Number.NEGATIVE_INFINITY;
  #previousSinceMs = 0;
  #records = Number.NaN;
  #workRecords = Number.NaN;
  #blockedRecords = Number.NaN;
  #unknownReason: string | null = null;
  #unknownSinceMs: number | undefined;
  #input = 0;
  #inputRate = Number.NaN;
  #processingRate = Number.NaN;
  #behindMs = Number.NaN;
  #catchUpMs = Number.NaN;
  #committedAtMs = Number.NaN;
  /** When the oldest waiting record arrived, in monotonic time. */
  #oldestAtMs = Number.NEGATIVE_INFINITY;
  /** The input that precedes the oldest waiting record. */
  #processed = Number.NaN;
  /** Present while `#oldestAtMs` is only a time by which that record had arrived. */
  #oldBacklog: OldBacklog | undefined;
  #isAgeBound = false;
  #hasOldBacklog = false;
  #waitingSinceMs: number | undefined;
  /** Whether the present wait has another cause than the commit interval. */
  #wasHeld = false;
  #waitedMs = 0;
  #previousWaitMs = 0;

  constructor(partitions: readonly PartitionTracker[], wallMs: number) {
    this.partitions = partitions;
    this.progressSinceMs = wallMs;
    const waits = partitions.flatMap(({ waitingSinceMs }) => waitingSinceMs ?? []);
    if (waits.length > 0) this.#waitingSinceMs = Math.min(...waits);
  }

  /** Whether the task's own offsets are not enough to judge it. */
  get dependsOnThread(): boolean {
    return this.isBehind || this.#waitedMs >= COMMIT_DUE_MS;
  }

  get lag(): Lag {
    const lag = {
      records: orNull(this.#records),
      workRecords: orNull(this.#workRecords),
      blockedRecords: orNull(this.#blockedRecords),
      inputRate: orNull(this.#inputRate),
      processingRate: orNull(this.#processingRate),
      behindMs: orNull(Math.round(this.#behindMs)),
      catchUpMs: orNull(Math.round(this.#catchUpMs)),
      committedAtMs: orNull(this.#committedAtMs),
      unknownReason: this.#unknownReason,
    };
    return withAgeFlags(lag, this.#isAgeBound, this.#hasOldBacklog);
  }

  /** @param readings One for each partition. */
  update(readings: readonly Reading[], recent: RecentPoints, index: number, moment: Moment): void {
    this.previousProgress = this.progress;
    this.#previousSinceMs = this.progressSinceMs;
    const { hasCommitted, hasGoneBack } = this.#observe(readings, moment);
    this.isBehind = this.isAwaitingTurn = false;
    if (hasGoneBack) {
      recent.forgetBacklogs(index);
      this.#oldestAtMs = Number.NEGATIVE_INFINITY;
      this.#processed = Number.NaN;
      this.#oldBacklog = undefined;
    }
    const isComplete = this.#unknownReason === null;
    if (!isComplete && !this.partitions.some(isKnown)) {
      recent.set(index, Number.NaN, Number.NaN, false);
      this.shownCommitIntervalMs = 0;
      if (this.#becomeUnknown('unknown', hasCommitted, moment))
        this.#timeWait('nothing', false, moment);
      return;
    }
    let [backlog, deleted, rank] = [0, 0, 0];
    this.#workRecords = this.#blockedRecords = 0;
    for (const partition of this.partitions) {
      // An unknown partition keeps its last backlog, so that it does not disturb the trend.
      backlog += partition.backlog;
      if (partition.deleted) deleted += partition.deleted.to - partition.deleted.from;
      if (!isKnown(partition)) continue;
      rank = Math.max(rank, WAITS.indexOf(partition.classify(moment, this.commitSeenAtMs)));
      this.#workRecords += partition.workRecords;
      this.#blockedRecords += partition.blockedRecords;
    }
    const wait = WAITS[rank] as Wait;
    const wasOverdue = this.isCommitOverdue;
    this.#timeWait(wait, hasCommitted, moment);
    // A deletion that was confirmed late has left the backlog in an earlier sample.
    const vanished = Math.min(deleted, this.#input - backlog - this.#processed);
    if (vanished > 0) recent.discount(index, vanished);
    recent.set(index, this.#input, backlog, hasCommitted);
    const points = recent.of(index);
    const now = points.at(-1) as Point;
    const trend = trendOf(points, now, this.progress === 'fallingBehind');
    const isStopped = moment.isGroupEmpty && (wait === 'waiting' || wait === 'held');
    // A backlog that grows behind an open transaction says nothing about the task's speed.
    this.isHeldBack = this.#blockedRecords > this.#workRecords;
    const hasWork = wait === 'waiting' || wait === 'overdue';
    this.isBehind =
      wait === 'overdue' || (hasWork && (this.isCommitOverdue || trend.isBehind !== false));
    if (hasCommitted && !this.isHeldBack && (wasOverdue || (hasWork && trend.isBehind)))
      this.threadBusyAtMs = moment.nowMs;
    const progress = isStopped ? 'stopped' : progressOf(wait, trend, this.isHeldBack);
    if (isComplete || CONCLUSIVE.includes(progress)) this.isBlocked = wait === 'blocked';
    if (!isComplete) {
      this.#becomeUnknown(progress, hasCommitted, moment);
      return;
    }
    this.#unknownSinceMs = undefined;
    this.#enter(progress, moment);
    this.#estimateRates(trend, backlog);
    this.#estimateAge(wait, trend, points, now);
    this.#hasOldBacklog =
      this.isBehind &&
      trend.isBehind === true &&
      this.commitSeenAtMs - this.#oldestAtMs > OLD_BACKLOG_MS;
  }

  /** A thread commits all its tasks at once, so a wait beyond its commit shows no commit interval. */
  followThread(committedAtMs: number, busyAtMs: number): void {
    this.threadBusyAtMs = busyAtMs;
    if (committedAtMs > (this.#waitingSinceMs ?? committedAtMs)) this.#wasHeld = true;
  }

  /** Replaces the progress in the latest sample with that of the task's thread. */
  revise(progress: 'catchingUp' | 'fallingBehind', moment: Moment): void {
    this.isAwaitingTurn = this.commitSeenAtMs < this.threadBusyAtMs;
    if (this.progress !== progress) this.#catchUpMs = Number.NaN;
    this.progress = this.previousProgress;
    this.progressSinceMs = this.#previousSinceMs;
    const isShown = this.#unknownReason === null || CONCLUSIVE.includes(progress);
    this.#enter(isShown ? progress : 'unknown', moment);
  }

  #observe(
    readings: readonly Reading[],
    moment: Moment,
  ): { hasCommitted: boolean; hasGoneBack: boolean } {
    let [hasCommitted, hasGoneBack] = [false, false];
    const wasBehind = this.isBehind && this.progress !== 'unknown';
    this.#records = 0;
    this.#unknownReason = null;
    this.partitions.forEach((partition, index) => {
      const change = partition.observe(readings[index] as Reading, moment, wasBehind);
      this.#input += change.input;
      hasCommitted ||= change.hasCommitted;
      hasGoneBack ||= change.hasGoneBack;
      const { records } = partition;
      if (typeof records === 'number') this.#records += records;
      else this.#unknownReason ??= records.reason;
    });
    if (hasCommitted) {
      this.#committedAtMs = moment.wallMs;
      this.commitSeenAtMs = moment.nowMs;
    }
    return { hasCommitted, hasGoneBack };
  }

  /**
   * @param known The progress that the other partitions show.
   * @returns Whether the wait of the unknown partitions has started again.
   */
  #becomeUnknown(known: Progress, hasCommitted: boolean, moment: Moment): boolean {
    this.#records = this.#workRecords = this.#blockedRecords = Number.NaN;
    this.#inputRate = this.#processingRate = this.#behindMs = this.#catchUpMs = Number.NaN;
    this.#unknownSinceMs ??= moment.nowMs;
    const gapMs = moment.nowMs - this.#unknownSinceMs;
    const isLate =
      this.progress === 'fallingBehind' || (this.progress === 'stalled' && !hasCommitted);
    if (isLate && gapMs < GAP_MAX_MS) return false;
    const isOutage = gapMs >= OUTAGE_AFTER_MS || hasCommitted;
    for (const partition of this.partitions)
      if (isOutage && !isKnown(partition)) partition.restartWait(moment.nowMs);
    this.isBlocked &&= known === 'stalled';
    this.#enter(CONCLUSIVE.includes(known) ? known : 'unknown', moment);
    return isOutage;
  }

  #timeWait(wait: Wait, hasCommitted: boolean, { nowMs, commitIntervalMs }: Moment): void {
    // A wait for another producer's transaction is no sign of a long commit interval.
    const shownMs = this.#wasHeld ? 0 : this.#waitedMs;
    this.shownCommitIntervalMs = hasCommitted ? Math.min(shownMs, this.#previousWaitMs) : 0;
    if (hasCommitted) this.#previousWaitMs = shownMs;
    this.#wasHeld = wait === 'held' || wait === 'blocked' || (this.#wasHeld && !hasCommitted);
    if (wait === 'nothing' || wait === 'old' || wait === 'unclear')
      this.#waitingSinceMs = undefined;
    else if (hasCommitted || this.#waitingSinceMs === undefined) this.#waitingSinceMs = nowMs;
    this.#waitedMs = nowMs - (this.#waitingSinceMs ?? nowMs);
    // The margin over the commit interval allows for sampling, and is shorter than the wait after
    // which a task is stalled.
    this.isCommitOverdue = this.#waitedMs >= Math.max(COMMIT_DUE_MS, 1.5 * commitIntervalMs);
  }

  #enter(measured: Progress, { nowMs, wallMs }: Moment): void {
    // An invalid offset hides waiting records, so the lag can then show only that the task is late.
    const isInvalid = this.partitions.some((each) => each.exceededEndOffset !== undefined);
    const isLate = measured === 'stalled' || measured === 'fallingBehind';
    const progress = isInvalid && !isLate ? 'unknown' : measured;
    if (progress === this.progress) return;
    this.progress = progress;
    this.progressSinceMs = wallMs;
    if (progress !== 'stalled') return;
    // A blocked task may still commit its other input.
    const heldMs = this.partitions.map(({ heldSinceMs = nowMs }) => nowMs - heldSinceMs);
    this.progressSinceMs -= Math.max(this.#waitedMs, ...(this.isBlocked ? heldMs : []));
  }

  #estimateRates(trend: Trend, backlog: number): void {
    const { progress } = this;
    this.#inputRate = trend.inputRate;
    // Earlier commits say nothing about a task that may have hung since.
    if (this.isCommitOverdue || progress === 'stopped') {
      this.#processingRate = 0;
      this.#catchUpMs = Number.NaN;
      return;
    }
    const isCaughtUp = progress === 'idle' || (progress === 'keepingUp' && !trend.isBehind);
    // Commits reveal the processing rate only in steps. Without a backlog, it is the input rate.
    if (isCaughtUp && this.#waitedMs < COMMIT_DUE_MS) this.#processingRate = trend.inputRate;
    else this.#processingRate = trend.processingRate;
    // Between two batches, a backlog shrinks even if the task is too slow ever to catch up.
    if (progress === 'catchingUp' && this.#processingRate >= trend.inputRate)
      this.#catchUpMs = (1000 * backlog) / trend.shrinkRate;
    else this.#catchUpMs = isCaughtUp ? 0 : Number.NaN;
  }

  /** Nothing shows how long a record had waited before it was sampled, so that time never counts. */
  #estimateAge(wait: Wait, trend: Trend, points: readonly Point[], now: Point): void {
    const processed = now.input - now.backlog;
    const isSameRecord = processed === this.#processed;
    this.#processed = processed;
    if (wait === 'nothing' || wait === 'old') {
      this.#oldestAtMs = now.atMs;
      this.#oldBacklog = undefined;
      this.#isAgeBound = false;
      this.#behindMs = wait === 'nothing' ? 0 : Number.NaN;
      return;
    }
    if (Number.isFinite(trend.oldestAtMs)) {
      this.#oldestAtMs = Math.max(this.#oldestAtMs, trend.oldestAtMs);
      this.#oldBacklog = undefined;
      this.#isAgeBound = false;
    } else {
      // The marks of a stall date the records behind the oldest one, once the task commits again.
      const first = points.find(({ backlog }) => !Number.isNaN(backlog)) ?? now;
      this.#oldBacklog ??= new OldBacklog();
      const arrivedByMs = this.#oldBacklog.arrivedByMs(first, processed);
      // A measured arrival outlasts the recent points only until its record is processed.
      this.#isAgeBound ||= !isSameRecord;
      if (this.#isAgeBound) this.#oldestAtMs = arrivedByMs;
    }
    const ageMs = now.atMs - this.#oldestAtMs;
    const isUnknown = wait === 'unclear' || (this.#isAgeBound && ageMs === 0);
    this.#behindMs = isUnknown ? Number.NaN : ageMs;
  }
}

function progressOf(wait: Wait, trend: Trend, isHeldBack: boolean): Progress {
  const { isBehind, isFallingBehind, shrinkRate } = trend;
  if (wait === 'nothing') return 'idle';
  if (wait === 'old') return 'neverCommitted';
  if (wait === 'overdue' || wait === 'blocked') return 'stalled';
  if (wait === 'unclear' || isBehind === undefined) return 'unknown';
  if (isFallingBehind && !isHeldBack) return 'fallingBehind';
  return isBehind && shrinkRate > 0 ? 'catchingUp' : 'keepingUp';
}

function isKnown({ records }: PartitionTracker): boolean {
  return typeof records === 'number';
}

function orNull(value: number): number | null {
  return Number.isNaN(value) ? null : value;
}
