import { NO_COMMIT, type Offset, type RecordSearch, type Unknown } from './ports.ts';
import type { PartitionLag } from './types.ts';

/*
 * An at-least-once application commits every 30 s by default. Each limit lies a little below a
 * multiple of the default sampling interval, so that timer jitter does not postpone it by a sample.
 */
const SUSPECT_AFTER_MS = 25_000;
/** A record that has been readable for this long has missed a commit. */
export const COMMIT_DUE_MS = 40_000;
const STALLED_AFTER_MS = 70_000;
/** This many offsets may be nothing but transaction markers. */
const MARKERS_MAX = 8;

/**
 * What a partition holds for its task, in ascending order of precedence.
 *
 * - `old`: only records that predate the group's assignment, and there is no commit.
 * - `unclear`: offsets are overdue, but they may not be records.
 */
export const WAITS = ['nothing', 'old', 'unclear', 'waiting', 'overdue'] as const;
export type Wait = (typeof WAITS)[number];

export type Moment = {
  /** Monotonic time. */
  readonly nowMs: number;
  readonly wallMs: number;
  /** `new` in the first sample of a stable assignment, and `settled` once that has lasted. */
  readonly assignment: 'changing' | 'new' | 'settled';
  readonly isGroupEmpty: boolean;
  /** The interval between commits that the group has shown, or 0. */
  readonly commitIntervalMs: number;
};

export type Reading = { readonly committed: Offset; readonly start: Offset; readonly end: Offset };

export type Change = {
  readonly input: number;
  readonly hasCommitted: boolean;
  readonly hasGoneBack: boolean;
};

/** What is known about offsets that have waited for a commit for suspiciously long. */
type Suspicion = {
  stableEnd: number;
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
  #committed = NO_COMMIT;
  /** NaN until the first sample. V8 updates a field in place only if it always holds a number. */
  #end = Number.NaN;
  #records: number | Unknown = 0;
  #position = 0;
  #endWhenAssigned = 0;
  #waitingSinceMs: number | undefined;
  #suspicion: Suspicion | undefined;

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

  get isUncommitted(): boolean {
    return typeof this.#records === 'number' && this.#committed === NO_COMMIT;
  }

  observe({ committed, start, end }: Reading, { nowMs, assignment }: Moment): Change {
    if (typeof end !== 'number') return this.#becomeUnknown(end);
    if (typeof committed !== 'number') return this.#becomeUnknown(committed);
    const from = committed === NO_COMMIT ? start : committed;
    if (typeof from !== 'number') return this.#becomeUnknown(from);
    const lastEnd = this.#end;
    const lastPosition = this.#position;
    const isMoved = committed !== this.#committed;
    const isTruncated = end < lastEnd;
    if (committed !== NO_COMMIT) {
      if (isMoved || isTruncated) this.#position = committed;
    } else if (Number.isNaN(lastEnd) || isMoved || isTruncated) {
      this.#position = this.#endWhenAssigned = end;
    } else if (assignment === 'new') this.#endWhenAssigned = end;
    else if (assignment === 'settled' && this.#endWhenAssigned > this.#position) {
      // Without a commit, an owner may have started at the end, as with `auto.offset.reset=latest`.
      // This excuses only an owner that stays, and not one that fails and rejoins over and over.
      this.#position = this.#endWhenAssigned;
      this.restartWait(nowMs);
    }
    this.#committed = committed;
    this.#end = end;
    this.#records = Math.max(0, end - from);
    if (isTruncated || this.backlog === 0 || this.#waitingSinceMs === undefined)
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

  /** Discounts the offsets that retention has deleted or an open transaction holds back. */
  inspect(start: number, stableEnd: number, { nowMs }: Moment): void {
    this.#suspicion ??= {
      stableEnd,
      readableEnd: stableEnd,
      readableAtMs: nowMs,
      grewAtMs: undefined,
      search: 'pending',
    };
    const suspicion = this.#suspicion;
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

  searched(result: RecordSearch | Unknown, { nowMs }: Moment): void {
    const suspicion = this.#suspicion;
    if (suspicion === undefined) return;
    if ('reason' in result) {
      suspicion.search = 'failed';
      return;
    }
    suspicion.search = result.isRecord ? 'found' : 'pending';
    this.#skipTo(result.offset, suspicion, nowMs);
  }

  wait(moment: Moment): Wait {
    const suspicion = this.#suspicion;
    const readable = suspicion === undefined ? this.backlog : suspicion.stableEnd - this.#position;
    if (readable <= 0) return this.isUncommitted && this.#records !== 0 ? 'old' : 'nothing';
    if (suspicion === undefined) return 'waiting';
    const { search, grewAtMs } = suspicion;
    if (search === 'failed' && readable <= MARKERS_MAX) return 'nothing';
    if (!this.#isOverdue(suspicion, moment)) return 'waiting';
    if (search === 'found') return 'overdue';
    // If the log cannot be read, only continued input shows that the offsets are records.
    if (search === 'pending' || grewAtMs === undefined) return 'unclear';
    const dueMs = Math.max(COMMIT_DUE_MS, 2 * moment.commitIntervalMs);
    return moment.nowMs - grewAtMs >= dueMs ? 'overdue' : 'waiting';
  }

  describe(topic: string, partition: number): PartitionLag {
    const records = this.#records;
    const isKnown = typeof records === 'number';
    return {
      topic,
      partition,
      committedOffset: isKnown && this.#committed !== NO_COMMIT ? this.#committed : null,
      endOffset: isKnown ? this.#end : null,
      records: isKnown ? records : null,
      unknownReason: isKnown ? null : records.reason,
    };
  }

  /** The application probably shares the outage, so its wait starts again afterwards. */
  #becomeUnknown(unknown: Unknown): Change {
    this.#records = unknown;
    this.#waitingSinceMs = undefined;
    this.#suspicion = undefined;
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

  #isOverdue({ readableAtMs }: Suspicion, { nowMs, commitIntervalMs }: Moment): boolean {
    const waitedMs = nowMs - (this.#waitingSinceMs ?? nowMs);
    return (
      nowMs - readableAtMs >= COMMIT_DUE_MS &&
      waitedMs >= Math.max(STALLED_AFTER_MS, 2 * commitIntervalMs)
    );
  }
}
