/**
 * Notices when records of one partition are deleted before a group has processed them.
 *
 * Kafka does not report this loss. The consumer resets its position and goes on committing, so its lag
 * even falls. Headgate has only periodic samples of the committed offset and of the log's start offset.
 *
 * - An offset is *accounted for* if the group has committed past it, a search has found that it holds no
 *   record, or its deletion has been reported.
 * - A *search* reads the log from the group's position, to find the first record that is waiting.
 * - A *gap* is the range from the first offset that is not accounted for to the log's start. A short gap
 *   may have held only transaction markers, so it counts only if a search had found a record in it.
 *   In a stopped group, a short gap also counts if it was deleted before it could be searched. A marker
 *   has the broker's time, so retention removes only records with old timestamps that soon.
 * - A *jump* is a commit that advanced unusually far. If the consumer skips a gap and commits between two
 *   samples, the jump is the only trace of that gap.
 *
 * For example, a group advances by 100 offsets per sample and has committed 1,000 when retention moves the
 * log's start to 5,000. If the next sample still shows 1,000, offsets 1,000 to 4,999 are a gap. If it shows
 * 5,100, there is no gap, but the advance of 4,100 is a jump. The part of the jump that lies below the
 * log's start is then reported, which is the same range.
 *
 * A jump is noticed only in a source topic, and only if the task was behind. In a source partition
 * without a commit, a gap of any length counts only if a record has been seen to wait there, and the
 * records that predate the task's assignment or the first sample never count.
 */

import type { RecordSearch } from './ports.ts';

/** A range of up to this many offsets may hold only transaction markers, and no records. */
export const MARKERS_MAX = 8;
/** An operator can delete an aborted record and its marker before they have been searched. */
const FRESH_MARKERS_MAX = 2;
/** A commit is a jump if it advances by more than this multiple of the previous advance. */
const JUMP_FACTOR = 1.5;
const NONE = -1;

/** The offsets from `from` up to, but not including, `to`. */
export type OffsetRange = { readonly from: number; readonly to: number };

export class DeletionWatch {
  /** The end of the latest range that was reported as deleted. */
  deletedTo = 0;
  /** The offsets below this may have waited long without a search, which failed or had not begun. */
  unsearchedTo = 0;
  /** The first offset that is not accounted for. */
  #accountedTo = 0;
  /** The offset at which a search last found a waiting record. */
  #recordSeenAt = NONE;
  /** The offset of a record found beyond a gap. It replaces `#recordSeenAt` once the gap is checked. */
  #nextRecordAt = NONE;
  #lastAdvance = NONE;
  /**
   * The offsets that a jump has covered. They are kept for two checks, because the log's start in the
   * first check may have been read before the commit.
   */
  #jump: { readonly range: OffsetRange; isNew: boolean } | undefined;
  #isGapExcused = false;

  get hasJump(): boolean {
    return this.#jump !== undefined;
  }

  /**
   * Discards what is known about the partition, and watches it from `offset` on.
   *
   * @param isGapExcused Whether the next check ignores a gap, because an operator may have reset the
   * group to an offset below the log's start.
   */
  restartAt(offset: number, isGapExcused: boolean): void {
    this.#accountedTo = offset;
    this.#isGapExcused = isGapExcused;
    this.#recordSeenAt = this.#nextRecordAt = NONE;
    this.#jump = undefined;
    this.deletedTo = 0;
    this.#lastAdvance = NONE;
  }

  /**
   * Accounts for the offsets below `offset`, which the group has passed, and notes a jump.
   *
   * @param mayHaveSkipped Whether a deletion could explain a large advance. If not, no jump is noted.
   */
  advanceTo(offset: number, mayHaveSkipped: boolean): void {
    const advance = offset - this.#accountedTo;
    if (advance <= 0) return;
    const isFast = this.#lastAdvance !== NONE && advance > JUMP_FACTOR * this.#lastAdvance;
    if (mayHaveSkipped && isFast) {
      const from = this.#jump?.range.from ?? this.#accountedTo;
      this.#jump = { range: { from, to: offset }, isNew: true };
    }
    this.#lastAdvance = advance;
    this.#accountedTo = offset;
  }

  /** Notes the result of a search that began at `from`. The offsets that it passed hold no record. */
  searched(from: number, { offset, isRecord }: RecordSearch, isStopped: boolean): void {
    // A search that begins beyond a gap has not read the gap, so it must not account for those offsets.
    if (this.hasGap(from, isStopped)) {
      if (isRecord) this.#nextRecordAt = offset;
      return;
    }
    this.#accountedTo = Math.max(this.#accountedTo, offset);
    if (isRecord) this.#recordSeenAt = offset;
  }

  /** @param isStopped Whether the group has been empty since the previous sample. */
  hasGap(start: number, isStopped: boolean): boolean {
    const fresh = start - Math.max(this.#accountedTo, this.unsearchedTo);
    if (isStopped && fresh > FRESH_MARKERS_MAX) return true;
    return this.mayHoldRecords({ from: this.#accountedTo, to: start });
  }

  mayHoldRecords(range: OffsetRange): boolean {
    return range.to - range.from > MARKERS_MAX || this.#hasSeenRecord(range);
  }

  /**
   * Returns the offsets that may have been deleted unprocessed since the previous check.
   *
   * @param start The log's start offset.
   * @param isPositionKnown Whether the group's position is known, for example from a commit. Otherwise
   * a range is reported only if a search had found a waiting record in it.
   */
  check(start: number, isPositionKnown: boolean, isStopped: boolean): OffsetRange | undefined {
    const jump = this.#jump;
    if (jump?.isNew) jump.isNew = false;
    else this.#jump = undefined;
    if (this.#isGapExcused) this.#accountedTo = Math.max(this.#accountedTo, start);
    this.#isGapExcused = false;
    const hasGap = this.hasGap(start, isStopped);
    const range = hasGap
      ? { from: this.#accountedTo, to: start }
      : jump && { from: jump.range.from, to: Math.min(jump.range.to, start) };
    if (range === undefined || !(hasGap || this.mayHoldRecords(range))) return undefined;
    this.#accountedTo = Math.max(this.#accountedTo, start);
    const isLoss = isPositionKnown || this.#hasSeenRecord(range);
    this.#recordSeenAt = this.#nextRecordAt;
    if (!isLoss) return undefined;
    this.deletedTo = range.to;
    this.#jump = undefined;
    this.#lastAdvance = 0;
    return { from: jump?.range.from ?? range.from, to: range.to };
  }

  #hasSeenRecord({ from, to }: OffsetRange): boolean {
    return from <= this.#recordSeenAt && this.#recordSeenAt < to;
  }
}
