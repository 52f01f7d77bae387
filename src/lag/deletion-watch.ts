import type { RecordSearch } from './ports.ts';

/** This many offsets may be nothing but transaction markers. */
export const MARKERS_MAX = 8;
/** A commit that advances by more than this multiple of the previous advance may have skipped records. */
const JUMP_FACTOR = 1.5;
const NONE = -1;

/** The offsets from `from` up to, but not including, `to`. */
export type OffsetRange = { readonly from: number; readonly to: number };

/** Notices when the start of one log passes offsets that a group has yet to process. */
export class DeletionWatch {
  /** The end of the latest range that was reported. */
  deletedTo = 0;
  /** Each earlier offset has been committed, has been reported as deleted, or holds no record. */
  #accountedTo = 0;
  #recordSeenAt = NONE;
  /** A record that was seen after a gap which has yet to be reported. */
  #nextRecordAt = NONE;
  #lastAdvance = NONE;
  /** What a commit has passed suspiciously fast. It is kept until the log's start has been read after it. */
  #jump: { readonly range: OffsetRange; isNew: boolean } | undefined;
  #isGapExcused = false;

  get hasJump(): boolean {
    return this.#jump !== undefined;
  }

  /** @param isGapExcused Whether the offset may have been set below the log's start on purpose. */
  restartAt(offset: number, isGapExcused: boolean): void {
    this.#accountedTo = offset;
    this.#isGapExcused = isGapExcused;
    this.#recordSeenAt = this.#nextRecordAt = NONE;
    this.#jump = undefined;
    this.deletedTo = 0;
    this.#lastAdvance = NONE;
  }

  /**
   * A consumer whose records are deleted continues after them, and may commit before a sample has
   * shown the gap. The size of that commit's advance is then the only trace.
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

  searched(from: number, { offset, isRecord }: RecordSearch): void {
    // A search that begins after a deleted range says nothing about that range.
    if (this.hasGap(from)) {
      if (isRecord) this.#nextRecordAt = offset;
      return;
    }
    this.#accountedTo = Math.max(this.#accountedTo, offset);
    if (isRecord) this.#recordSeenAt = offset;
  }

  hasGap(start: number): boolean {
    return this.mayHoldRecords({ from: this.#accountedTo, to: start });
  }

  mayHoldRecords(range: OffsetRange): boolean {
    return range.to - range.from > MARKERS_MAX || this.#hasSeenRecord(range);
  }

  /**
   * Returns the offsets that may have been deleted unprocessed since the previous call.
   *
   * @param isPositionKnown If it is not, only a record that was seen waiting shows a loss.
   */
  check(start: number, isPositionKnown: boolean): OffsetRange | undefined {
    const jump = this.#jump;
    if (jump?.isNew) jump.isNew = false;
    else this.#jump = undefined;
    if (this.#isGapExcused) this.#accountedTo = Math.max(this.#accountedTo, start);
    this.#isGapExcused = false;
    const range = this.hasGap(start)
      ? { from: this.#accountedTo, to: start }
      : jump && { from: jump.range.from, to: Math.min(jump.range.to, start) };
    if (range === undefined || !this.mayHoldRecords(range)) return undefined;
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
