import { at, isSet } from '../../buffer/layout.ts';
import { type SortScratch, sortByKey } from './counting-sort.ts';

/** Room to work in, dirty. Bins of one user share it: each lies in the same part of `item`, `low` and `behind`. */
export type LoadQueueScratch = SortScratch & {
  /** Items by bin, each bin by number. */
  readonly item: Int32Array;
  readonly window: Int32Array;
  readonly skipped: Int32Array;
  /** By item: who is marked with the mark asked for is passed over. */
  readonly marks: Int32Array;
  /** By item: 1 = was left behind. */
  readonly isSkipped: Uint8Array;
  /** By item: 1 = dropped, and stays so. */
  readonly dropped: Uint8Array;
};

/** What the bins of one user know of their items. */
export type LoadQueueItems = {
  /** By item. May rise at any time, and never falls. */
  readonly count: Int32Array;
  /** By item: which goes first of equal counts; equal ones go by number. */
  readonly order: Int32Array;
  /** How many items were dropped so far. */
  readonly drops: { count: number };
};

/**
 * Items that compare by their count alone; equal counts are told apart by an order that never changes.
 *
 * Water fills the bin level by level. The low window holds the items that were at the lowest count when it was made, in
 * their order, and is read from its head on. Who has risen meanwhile is passed over, so nobody needs to say that an item
 * rose. All in the window at the end of a level are the window of the next one, until those outside are reached. Who is
 * not wanted when all others have risen is left behind, and joins the window again when it has caught up; such are few.
 *
 * Source: assignors 9.4.
 */
export class LoadQueue {
  readonly #items: LoadQueueItems;
  readonly #scratch: LoadQueueScratch;
  readonly #count: Int32Array;
  readonly #dropped: Uint8Array;
  readonly #marks: Int32Array;
  readonly #window: Int32Array;
  /** Where the bin begins in the arrays. */
  readonly #from: number;
  readonly #to: number;
  /** The low window; before its head everybody has risen. */
  head: number;
  end: number;
  /** Nobody is below it but those left behind. */
  #level = -1;
  /** Nobody is below it but those in the low window and those left behind. */
  #outsideMin = 0;
  #skippedEnd: number;
  /** How many drops the low window has been told of. */
  #dropsSeen = 0;

  /** The bin that lies from `from` to `to` in the arrays. */
  constructor(items: LoadQueueItems, scratch: LoadQueueScratch, from: number, to: number) {
    this.#items = items;
    this.#scratch = scratch;
    this.#count = items.count;
    this.#dropped = scratch.dropped;
    this.#marks = scratch.marks;
    this.#window = scratch.window;
    this.#from = from;
    this.#to = to;
    this.head = from;
    this.end = from;
    this.#skippedEnd = from;
  }

  /**
   * Everybody at the lowest level, in {@link LoadQueueScratch.window} from {@link head} up to {@link end}. Each of them has to rise by
   * one, or to be dropped, before the next round is asked for. Who asks for rounds asks for nothing with a mark.
   *
   * @returns false when nobody is left.
   */
  nextRound(): boolean {
    return this.#firstInWindow(UNUSED_MARK) !== -1 || this.#advanceLevel();
  }

  /** The first of the lowest, or -1 when all are dropped. */
  first(): number {
    return this.firstUnmarked(UNUSED_MARK);
  }

  /** The first of the lowest that do not have the mark, or -1. */
  firstUnmarked(mark: number): number {
    if (this.#skippedEnd === this.#from) {
      const item = this.#firstInWindow(mark);
      if (item !== -1) return item;
    }
    return this.#searchUnmarked(mark);
  }

  #firstInWindow(mark: number): number {
    const window = this.#window;
    const count = this.#count;
    const marks = this.#marks;
    const dropped = this.#dropped;
    const end = this.end;
    const level = this.#level;
    for (let i = this.head; i < end; i++) {
      const item = window[i] as number;
      if (count[item] !== level || dropped[item] === 1) {
        if (i === this.head) this.head++;
      } else if (marks[item] !== mark) {
        return item;
      }
    }
    return -1;
  }

  #searchUnmarked(mark: number): number {
    const count = this.#count;
    const skipped = this.#firstSkipped(mark);
    if (skipped !== -1 && at(count, skipped) < this.#level) return skipped;
    for (;;) {
      const item = this.#firstInWindow(mark);
      if (item !== -1) {
        return skipped === -1 || precedes(this.#items, item, skipped) ? item : skipped;
      }
      if (skipped !== -1 && at(count, skipped) === this.#level) return skipped;
      // Those who are still at the level have the mark.
      if (this.head < this.end) this.#moveToSkipped();
      if (!this.#advanceLevel()) return skipped;
    }
  }

  #firstSkipped(mark: number): number {
    const { skipped } = this.#scratch;
    let best = -1;
    for (let i = this.#from; i < this.#skippedEnd; i++) {
      const item = at(skipped, i);
      if (at(this.#marks, item) === mark || isSet(this.#dropped, item)) continue;
      if (best === -1 || precedes(this.#items, item, best)) best = item;
    }
    return best;
  }

  /** Takes those out of the low window that are still at the level. */
  #moveToSkipped(): void {
    const { skipped, isSkipped } = this.#scratch;
    let end = this.head;
    for (let i = this.head; i < this.end; i++) {
      const item = at(this.#window, i);
      if (at(this.#count, item) !== this.#level || isSet(this.#dropped, item)) {
        this.#window[end++] = item;
      } else {
        skipped[this.#skippedEnd++] = item;
        isSkipped[item] = 1;
      }
    }
    this.end = end;
  }

  /** All in the low window are above the level: goes on to the next one; false if nobody is left but those behind. */
  #advanceLevel(): boolean {
    this.head = this.#from;
    this.#level++;
    if (this.#level >= this.#outsideMin) return this.#rebuildWindow();
    if (this.#dropsSeen !== this.#items.drops.count) this.#removeDropped();
    if (this.#skippedEnd > this.#from) this.#reinsertSkipped();
    return this.end > this.#from || this.#rebuildWindow();
  }

  #removeDropped(): void {
    let end = this.#from;
    for (let i = this.#from; i < this.end; i++) {
      const item = at(this.#window, i);
      if (!isSet(this.#dropped, item)) this.#window[end++] = item;
    }
    this.end = end;
    this.#dropsSeen = this.#items.drops.count;
  }

  /** Those behind who are at the level now get their places in the low window. */
  #reinsertSkipped(): void {
    const { skipped, isSkipped } = this.#scratch;
    let skippedEnd = this.#from;
    for (let i = this.#from; i < this.#skippedEnd; i++) {
      const item = at(skipped, i);
      if (at(this.#count, item) !== this.#level) {
        skipped[skippedEnd++] = item;
        continue;
      }
      isSkipped[item] = 0;
      // Nobody would ever take it out of the window again.
      if (isSet(this.#dropped, item)) continue;
      let index = this.end++;
      for (; index > this.#from; index--) {
        const other = at(this.#window, index - 1);
        if (winsTie(this.#items, other, item)) break;
        this.#window[index] = other;
      }
      this.#window[index] = item;
    }
    this.#skippedEnd = skippedEnd;
  }

  /** Makes the low window of everybody who is not behind; false if nobody is left. */
  #rebuildWindow(): boolean {
    const { item: items, isSkipped } = this.#scratch;
    const window = this.#window;
    const count = this.#count;
    const dropped = this.#dropped;
    let level = INT32_MAX;
    let outsideMin = INT32_MAX;
    let end = this.#from;
    for (let i = this.#from; i < this.#to; i++) {
      const item = items[i] as number;
      const itemCount = count[item] as number;
      if (itemCount >= outsideMin || dropped[item] === 1 || isSkipped[item] === 1) continue;
      if (itemCount > level) {
        outsideMin = itemCount;
        continue;
      }
      if (itemCount < level) {
        outsideMin = level;
        level = itemCount;
        end = this.#from;
      }
      window[end++] = item;
    }
    sortByKey(window, this.#from, end, this.#items.order, this.#scratch);
    this.#dropsSeen = this.#items.drops.count;
    this.head = this.#from;
    this.end = end;
    this.#outsideMin = outsideMin;
    if (end === this.#from) return false;
    this.#level = level;
    if (this.#skippedEnd > this.#from) this.#reinsertSkipped();
    return true;
  }
}

/** By count, then by {@link winsTie}. */
function precedes(items: LoadQueueItems, a: number, b: number): boolean {
  const difference = at(items.count, a) - at(items.count, b);
  return difference === 0 ? winsTie(items, a, b) : difference < 0;
}

/** The order of items of one count. */
function winsTie({ order }: LoadQueueItems, a: number, b: number): boolean {
  const difference = at(order, a) - at(order, b);
  return difference === 0 ? a < b : difference < 0;
}

/** What nobody is marked with, and the mark of whoever has none. */
const UNUSED_MARK = -2;
export const UNMARKED = -1;

/** Above every count. */
const INT32_MAX = 2 ** 31 - 1;
