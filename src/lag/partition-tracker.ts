import { DeletionWatch, MARKERS_MAX, type OffsetRange } from './deletion-watch.ts';
import { NO_COMMIT, type Offset, type RecordSearch, type Unknown } from './ports.ts';
import type { PartitionLag, WaitingKind } from './types.ts';

/*
 * An at-least-once application commits every 30 s by default. Each limit lies a little below a
 * multiple of the default sampling interval, so that timer jitter does not postpone it by a sample.
 */
const SUSPECT_AFTER_MS = 25_000;
/** A record that has been readable for this long has missed a commit. */
export const COMMIT_DUE_MS = 40_000;
const STALLED_AFTER_MS = 70_000;
/** By default, the metadata shows a topic's new id within this time. */
const NEW_ID_KNOWN_MS = 10_000;

/**
 * What a partition holds for its task, in ascending order of precedence.
 *
 * - `old`: only records that predate the group's assignment, and there is no commit.
 * - `unclear`: offsets are overdue, but they may not be records.
 * - `held`: only records behind an open transaction. Once that has lasted, they are `blocked`.
 */
export const WAITS = [
  'nothing',
  'old',
  'unclear',
  'held',
  'waiting',
  'blocked',
  'overdue',
] as const;
export type Wait = (typeof WAITS)[number];

export type Moment = {
  /** Monotonic time. */
  readonly nowMs: number;
  readonly wallMs: number;
  /** `new` in the first sample of a stable assignment, and `settled` once that has lasted. */
  readonly assignment: 'changing' | 'new' | 'settled';
  readonly isGroupEmpty: boolean;
  /** Whether the group has been empty since the previous sample, which an offset reset requires. */
  readonly mayBeReset: boolean;
  /** The interval between commits that the group has shown, or 0. */
  readonly commitIntervalMs: number;
};

export type Reading = {
  readonly committed: Offset;
  /** Undefined if this sample has not asked for it. */
  readonly start: Offset | undefined;
  readonly end: Offset;
};

export type Change = {
  readonly input: number;
  readonly hasCommitted: boolean;
  readonly hasGoneBack: boolean;
};

/** What is known about offsets that have waited for a commit for suspiciously long. */
type Suspicion = {
  /** The last stable offset, or the high watermark if the application reads beyond that. */
  stableEnd: number;
  /** Since when an open transaction has held the last stable offset in its place. */
  heldSinceMs: number | undefined;
  /** The offsets before `readableEnd` have been readable since `readableAtMs`. */
  readableEnd: number;
  readableAtMs: number;
  /** When more offsets than markers can explain had become readable after `readableEnd`. */
  grewAtMs: number | undefined;
  search: 'pending' | 'failed' | 'found';
};

const UNCHANGED: Change = { input: 0, hasCommitted: false, hasGoneBack: false };

/** Follows a group's offsets in one partition, and tells waiting records from other offsets. */
export class PartitionTracker {
  /** Whether the application is known to start at the beginning of this partition's topic. */
  readsOldRecords: boolean;
  /** The offsets that the latest sample has found to be deleted before they were committed. */
  deleted: OffsetRange | undefined;
  /** The latest commit in this log. It is kept when the brokers expire it, so that it can be logged. */
  lastCommit = NO_COMMIT;
  /** Whether records waited in the last sample that showed `lastCommit`. */
  hadBacklog = false;
  /** If the committed offset is invalid, the latest end offset that lay below it. */
  exceededEndOffset: number | undefined;
  readonly #deletions = new DeletionWatch();
  readonly #isRepartition: boolean;
  /** The start of a repartition topic in the previous sample, if it lay beyond the commit. */
  #purgedTo: number | undefined;
  #committed = NO_COMMIT;
  /** NaN until the first sample. V8 updates a field in place only if it always holds a number. */
  #end = Number.NaN;
  /** The end in a sample that is at least `NEW_ID_KNOWN_MS` older than the latest one. */
  #earlierEnd = 0;
  /** The end that becomes `#earlierEnd` next, and when it was sampled. */
  #notedEnd = 0;
  #notedAtMs = Number.NEGATIVE_INFINITY;
  /** The log's start in the latest sample without a commit. */
  #startWhenUncommitted = Number.POSITIVE_INFINITY;
  #records: number | Unknown = 0;
  #position = 0;
  #endWhenAssigned = 0;
  /** Whether an assignment has excused part of the present backlog. */
  #wasExcused = false;
  #waitingSinceMs: number | undefined;
  #suspicion: Suspicion | undefined;
  #wait: Wait = 'nothing';

  /** Kafka Streams reads a repartition topic from its start, whatever `auto.offset.reset` says. */
  constructor(isRepartition = false) {
    this.readsOldRecords = this.#isRepartition = isRepartition;
  }

  /** The task has nothing to process before this offset, which may lie beyond the committed one. */
  get position(): number {
    return this.#position;
  }

  get records(): number | Unknown {
    return this.#records;
  }

  get backlog(): number {
    return this.#end > this.#position ? this.#end - this.#position : 0;
  }

  /** The records that the task can read and has yet to commit. */
  get workRecords(): number {
    const isWork = this.#wait === 'waiting' || this.#wait === 'overdue';
    return isWork ? this.backlog - this.blockedRecords : 0;
  }

  get blockedRecords(): number {
    const suspicion = this.#suspicion;
    if (suspicion?.heldSinceMs === undefined) return 0;
    return Math.max(0, this.#end - Math.max(suspicion.stableEnd, this.#position));
  }

  get waitingSinceMs(): number | undefined {
    return this.#waitingSinceMs;
  }

  get heldSinceMs(): number | undefined {
    return this.#suspicion?.heldSinceMs;
  }

  get isUncommitted(): boolean {
    return typeof this.#records === 'number' && this.#committed === NO_COMMIT;
  }

  /**
   * Returns the waiting offsets that are lost if the log is cut back to `end`. The reset of an
   * application deletes its repartition topics on purpose.
   */
  lostAfter(end: number, { mayBeReset }: Moment, to = this.#end): OffsetRange | undefined {
    if (this.#isRepartition && mayBeReset) return undefined;
    const range = { from: Math.max(end, this.#position), to };
    return this.#deletions.mayHoldRecords(range) ? range : undefined;
  }

  /**
   * Returns the waiting offsets that are lost if the topic has been deleted. Offsets are read by name,
   * so the latest samples may already show the end of a new topic, whose records were not deleted.
   */
  lostWithTopic(moment: Moment): OffsetRange | undefined {
    return this.lostAfter(0, moment, Math.min(this.#end, this.#earlierEnd));
  }

  /** Whether the log's start is needed soon. The inspection of a suspect partition reads it anyway. */
  needsStart(isTaskBehind: boolean): boolean {
    return this.#deletions.hasJump || (isTaskBehind && this.#suspicion === undefined);
  }

  /** Whether these offsets would be reported as a deletion at once. */
  showsDeletion(committed: Offset | undefined, start: Offset | undefined, moment: Moment): boolean {
    if (typeof committed !== 'number' || typeof start !== 'number') return false;
    const isPassed = committed !== NO_COMMIT && start > committed;
    return isPassed && !this.#isRepartition && this.#deletions.hasGap(start, moment.mayBeReset);
  }

  /**
   * Whether a reading has the first commit, and that lies among the old records. The owner may have
   * started just before its assignment was sampled, so the input since then serves as a margin.
   */
  isFirstCommitOld({ committed, end }: Reading): boolean {
    if (typeof committed !== 'number' || typeof end !== 'number') return false;
    const margin = Math.max(0, end - this.#endWhenAssigned);
    return (
      this.isUncommitted && committed !== NO_COMMIT && committed < this.#endWhenAssigned - margin
    );
  }

  /** @param wasBehind Whether the task had a backlog in the previous sample. */
  observe({ committed, start, end }: Reading, moment: Moment, wasBehind: boolean): Change {
    const { nowMs, assignment } = moment;
    this.deleted = undefined;
    if (typeof end !== 'number') return this.#becomeUnknown(end);
    if (typeof committed !== 'number') return this.#becomeUnknown(committed);
    const from = committed === NO_COMMIT ? (start ?? 0) : committed;
    if (typeof from !== 'number') return this.#becomeUnknown(from);
    this.#validateCommit(committed, end, moment);
    const lastEnd = this.#end;
    const lastPosition = this.#position;
    const isMoved = committed !== this.#committed;
    const isTruncated = end < lastEnd;
    // The brokers delete a topic's commits with it, so a shorter log without a commit is a new one.
    const cut = isTruncated ? this.lostAfter(committed === NO_COMMIT ? 0 : end, moment) : undefined;
    if (committed !== NO_COMMIT) {
      if (isMoved || isTruncated) this.#position = committed;
    } else if (this.readsOldRecords) {
      if (Number.isNaN(lastEnd) || isMoved || isTruncated || this.#endWhenAssigned > 0) {
        this.#position = from;
        this.#waitingSinceMs = undefined;
        this.#endWhenAssigned = 0;
      }
    } else if (Number.isNaN(lastEnd) || isMoved || isTruncated) {
      this.#position = this.#endWhenAssigned = end;
    } else if (assignment === 'new') this.#endWhenAssigned = end;
    else if (
      assignment === 'settled' &&
      !this.#wasExcused &&
      this.#endWhenAssigned > this.#position
    ) {
      // Without a commit, an owner may have started at the end, as with `auto.offset.reset=latest`.
      // This excuses only the first owner that stays, and not a series of owners that fail.
      this.#position = this.#endWhenAssigned;
      this.restartWait(nowMs);
      this.#wasExcused = true;
    }
    this.#followCommit(committed, end, wasBehind, moment);
    this.#committed = committed;
    this.#end = end;
    this.#noteEnd(end, nowMs);
    if (committed === NO_COMMIT) this.#startWhenUncommitted = from;
    if (Number.isNaN(lastEnd) || isTruncated) this.#deletions.unsearchedTo = end;
    this.deleted = cut ?? this.#findDeletion(start, moment);
    const { deletedTo } = this.#deletions;
    this.#position = Math.max(this.#position, deletedTo);
    this.#records = Math.max(0, end - Math.max(from, deletedTo));
    if (committed !== NO_COMMIT || isTruncated) {
      this.lastCommit = committed;
      this.hadBacklog = this.backlog > 0;
    }
    if (isMoved || this.backlog === 0) this.#wasExcused = false;
    if (isMoved || isTruncated || this.backlog === 0 || this.#waitingSinceMs === undefined)
      this.restartWait(nowMs);
    if (Number.isNaN(lastEnd)) return UNCHANGED;
    return {
      input: Math.max(0, end - lastEnd),
      hasCommitted: isMoved && committed !== NO_COMMIT,
      hasGoneBack: isTruncated || this.#position < lastPosition,
    };
  }

  restartWait(nowMs: number): void {
    this.#waitingSinceMs = this.backlog > 0 ? nowMs : undefined;
    this.#suspicion = undefined;
  }

  /** Whether the partition needs {@link inspect}, given the committed offset that was just read. */
  isSuspect(committed: Offset | undefined, { nowMs }: Moment): boolean {
    if (committed !== this.#committed || this.#waitingSinceMs === undefined) return false;
    return this.#suspicion !== undefined || nowMs - this.#waitingSinceMs >= SUSPECT_AFTER_MS;
  }

  /** A commit beyond the last stable offset shows that the application reads uncommitted records. */
  readsBeyond(lastStable: number): boolean {
    return this.#committed > lastStable;
  }

  /** Discounts the offsets that retention has deleted, and notes those that a transaction holds back. */
  inspect(start: number, lastStable: number, end: number, { nowMs }: Moment): void {
    const stableEnd = this.readsBeyond(lastStable) ? end : lastStable;
    // The last stable offset never falls, so it has held these records since they were first seen.
    const isHeldFromStart = this.#suspicion === undefined && stableEnd <= this.#position;
    this.#suspicion ??= {
      stableEnd,
      heldSinceMs: isHeldFromStart ? this.#waitingSinceMs : undefined,
      readableEnd: stableEnd,
      readableAtMs: nowMs,
      grewAtMs: undefined,
      search: 'pending',
    };
    const suspicion = this.#suspicion;
    const heldSinceMs = stableEnd === suspicion.stableEnd ? suspicion.heldSinceMs : undefined;
    suspicion.heldSinceMs = stableEnd < end ? (heldSinceMs ?? nowMs) : undefined;
    suspicion.stableEnd = stableEnd;
    if (start > this.#position) suspicion.search = 'pending';
    this.#skipTo(start, suspicion, nowMs);
    if (stableEnd > suspicion.readableEnd + MARKERS_MAX) suspicion.grewAtMs ??= nowMs;
  }

  /** Reading the log is costly, so it waits until the answer matters or is likely to be small. */
  needsSearch(moment: Moment): boolean {
    const suspicion = this.#suspicion;
    if (suspicion === undefined || suspicion.search === 'found') return false;
    const readable = suspicion.stableEnd - this.#position;
    return readable > 0 && (readable <= MARKERS_MAX || this.#isOverdue(suspicion, moment));
  }

  searched(result: RecordSearch | Unknown, { nowMs, mayBeReset }: Moment): void {
    const suspicion = this.#suspicion;
    if (suspicion === undefined) return;
    if ('reason' in result) {
      suspicion.search = 'failed';
      this.#deletions.unsearchedTo = suspicion.stableEnd;
      return;
    }
    suspicion.search = result.isRecord ? 'found' : 'pending';
    this.#deletions.searched(this.#position, result, mayBeReset);
    this.#skipTo(result.offset, suspicion, nowMs);
  }

  /**
   * Decides what the partition holds after a sample.
   *
   * @param taskCommittedAtMs A task takes records in timestamp order, so one of its partitions may
   *   wait while another advances.
   */
  classify(moment: Moment, taskCommittedAtMs: number): Wait {
    const wait = this.#findWait(moment);
    const isExcused = wait === 'overdue' && moment.nowMs - taskCommittedAtMs < stallLimitMs(moment);
    this.#wait = isExcused ? 'waiting' : wait;
    return this.#wait;
  }

  /** @param hasTaskCommitted Whether any partition of the task has a committed offset. */
  describe(topic: string, partition: number, hasTaskCommitted: boolean): PartitionLag {
    const records = this.#records;
    const isKnown = typeof records === 'number';
    const lag: PartitionLag = {
      topic,
      partition,
      committedOffset: isKnown && this.#committed !== NO_COMMIT ? this.#committed : null,
      endOffset: isKnown ? this.#end : null,
      records: isKnown ? records : null,
      unknownReason: isKnown ? null : records.reason,
      waiting: isKnown ? kindOf(this.#wait, records, hasTaskCommitted) : 'unknown',
      blockedFromOffset: this.blockedRecords > 0 ? (this.#suspicion?.stableEnd ?? null) : null,
    };
    if (!isKnown) return records.isLeaderless ? { ...lag, isLeaderless: true } : lag;
    const { exceededEndOffset } = this;
    return exceededEndOffset === undefined ? lag : { ...lag, exceededEndOffset };
  }

  /**
   * A committed offset is invalid if it lies beyond the end in two samples. One sample is not enough,
   * because a commit can overtake the read of the end. In an empty group the offset stays invalid when
   * the log grows past it, because the application will still skip the records before it.
   */
  #validateCommit(committed: number, end: number, { isGroupEmpty }: Moment): void {
    const isSame = committed === this.#committed;
    if (isSame && committed > Math.max(end, this.#end)) this.exceededEndOffset = end;
    else if (!isSame || !isGroupEmpty) this.exceededEndOffset = undefined;
  }

  #followCommit(committed: number, end: number, wasBehind: boolean, { mayBeReset }: Moment): void {
    const deletions = this.#deletions;
    const isFirstCommit = this.#committed === NO_COMMIT && committed !== NO_COMMIT;
    // A new group has no claim to the old records that retention deletes before it gets to them.
    const origin = committed === NO_COMMIT && !this.#isRepartition ? end : this.#position;
    if (Number.isNaN(this.#end) || end < this.#end) deletions.restartAt(origin, false);
    else if (committed < this.#committed) deletions.restartAt(origin, true);
    else if (isFirstCommit)
      deletions.restartAt(committed, mayBeReset && committed < this.#startWhenUncommitted);
    else if (committed === NO_COMMIT) {
      if (this.#endWhenAssigned === this.#position) deletions.advanceTo(this.#position, false);
    } else deletions.advanceTo(committed, wasBehind && !mayBeReset && !this.#isRepartition);
  }

  #noteEnd(end: number, nowMs: number): void {
    if (nowMs - this.#notedAtMs < NEW_ID_KNOWN_MS) return;
    this.#earlierEnd = this.#notedEnd;
    this.#notedEnd = end;
    this.#notedAtMs = nowMs;
  }

  #findDeletion(start: Offset | undefined, { mayBeReset }: Moment): OffsetRange | undefined {
    const isPositionKnown = this.#committed !== NO_COMMIT || this.readsOldRecords;
    let passedTo = typeof start === 'number' ? start : undefined;
    if (this.#isRepartition) {
      // Kafka Streams purges what it has committed, and a transaction's offsets can become visible
      // after that. The start is therefore compared with the commit of the next sample.
      const next = passedTo !== undefined && passedTo > this.#committed ? passedTo : undefined;
      passedTo = this.#purgedTo ?? (next === undefined ? passedTo : undefined);
      this.#purgedTo = next;
    }
    if (passedTo === undefined) return undefined;
    return this.#deletions.check(passedTo, isPositionKnown, mayBeReset && !this.#isRepartition);
  }

  #findWait(moment: Moment): Wait {
    const suspicion = this.#suspicion;
    const readable = suspicion === undefined ? this.backlog : suspicion.stableEnd - this.#position;
    if (readable <= 0 || (suspicion?.search === 'failed' && readable <= MARKERS_MAX)) {
      const heldMs = moment.nowMs - (suspicion?.heldSinceMs ?? 0);
      if (this.blockedRecords > 0) return heldMs >= STALLED_AFTER_MS ? 'blocked' : 'held';
      return this.isUncommitted && !this.readsOldRecords && this.#records !== 0 ? 'old' : 'nothing';
    }
    if (suspicion === undefined || !this.#isOverdue(suspicion, moment)) return 'waiting';
    const { search, grewAtMs } = suspicion;
    if (search === 'found') return 'overdue';
    // If the log cannot be read, only continued input shows that the offsets are records.
    if (search === 'pending' || grewAtMs === undefined) return 'unclear';
    const dueMs = Math.max(COMMIT_DUE_MS, 2 * moment.commitIntervalMs);
    return moment.nowMs - grewAtMs >= dueMs ? 'overdue' : 'waiting';
  }

  #becomeUnknown(unknown: Unknown): Change {
    this.#records = unknown;
    return UNCHANGED;
  }

  /** If none of the offsets that have been waiting is left, the wait starts again for later ones. */
  #skipTo(offset: number, suspicion: Suspicion, nowMs: number): void {
    this.#position = Math.max(this.#position, offset);
    if (this.#position < suspicion.readableEnd) return;
    this.#waitingSinceMs = nowMs;
    suspicion.readableEnd = suspicion.stableEnd;
    suspicion.readableAtMs = nowMs;
    suspicion.grewAtMs = undefined;
  }

  #isOverdue({ readableAtMs }: Suspicion, moment: Moment): boolean {
    const { nowMs } = moment;
    const waitedMs = nowMs - (this.#waitingSinceMs ?? nowMs);
    return nowMs - readableAtMs >= COMMIT_DUE_MS && waitedMs >= stallLimitMs(moment);
  }
}

export function stallLimitMs({ commitIntervalMs }: Moment): number {
  return Math.max(STALLED_AFTER_MS, 2 * commitIntervalMs);
}

function kindOf(wait: Wait, records: number, hasTaskCommitted: boolean): WaitingKind {
  if (wait === 'waiting' || wait === 'overdue') return 'work';
  if (wait === 'held' || wait === 'blocked') return 'blocked';
  if (wait === 'nothing') return records === 0 ? 'none' : 'skipped';
  // A task that has committed elsewhere would have read these records first, because they are older.
  return wait === 'old' && hasTaskCommitted ? 'skipped' : 'unknown';
}
