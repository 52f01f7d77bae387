import { at, isSet } from '../../buffer/layout.ts';
import { type SortScratch, sortByKey } from './counting-sort.ts';

/** Storage shared by several queues. Each uses its own range of `item`, `window` and `skipped`. */
export type LoadQueueScratch = SortScratch & {
  /** The items of each queue, ascending. */
  readonly item: Int32Array;
  readonly window: Int32Array;
  readonly skipped: Int32Array;
  /** Per item: a query skips the item if this value equals the query's mark. */
  readonly marks: Int32Array;
  /** Per item: 1 if it is in the skipped list. */
  readonly isSkipped: Uint8Array;
  /** Per item: 1 if it has been removed permanently. */
  readonly dropped: Uint8Array;
};

/** The sort keys of the items, shared by all queues of one `LeastLoaded`. */
export type LoadQueueItems = {
  /** Per item: the primary key. It may increase at any time but must never decrease. */
  readonly count: Int32Array;
  /** Per item: a constant tie-break key. Remaining ties are broken by item number. */
  readonly order: Int32Array;
  /** The number of items dropped so far. */
  readonly drops: { count: number };
};

/**
 * A monotone bucket queue that returns the item with the lowest count.
 *
 * Only the lowest bucket, called the window, is materialized. It lists the items at the current
 * count (the level) in tie-break order. Items whose count has increased are ignored lazily, so
 * callers need not report updates. An exhausted window is reused for the next level. It is rebuilt,
 * in O(items), only when the level reaches the count of an item outside it.
 *
 * A query can exclude marked items. If only marked items remain at the level, they move to a short
 * skipped list so that the level can advance. Every query checks that list, and its items rejoin
 * the window when they reach the level.
 */
export class LoadQueue {
  readonly #items: LoadQueueItems;
  readonly #scratch: LoadQueueScratch;
  readonly #count: Int32Array;
  readonly #dropped: Uint8Array;
  readonly #marks: Int32Array;
  readonly #window: Int32Array;
  /** The range of the shared arrays that this queue uses. */
  readonly #from: number;
  readonly #to: number;
  /** The unread range of the window. Items before `head` are above the level or dropped. */
  head: number;
  end: number;
  /** A lower bound on the count of every item that is not in the skipped list. */
  #level = -1;
  /** A lower bound on the count of every item in neither the window nor the skipped list. */
  #outsideMin = 0;
  #skippedEnd: number;
  /** The value of `drops.count` when dropped items were last removed from the window. */
  #dropsSeen = 0;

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
   * Exposes the items with the lowest count as the range [head, end) of the window. Before the next
   * call, the caller must increment the count of each item or drop it. This method must not be
   * combined with {@link firstUnmarked}.
   *
   * @returns False if no items remain.
   */
  nextRound(): boolean {
    return this.#firstInWindow(UNUSED_MARK) !== -1 || this.#advanceLevel();
  }

  /** Returns the first item, or -1 if all have been dropped. */
  first(): number {
    return this.firstUnmarked(UNUSED_MARK);
  }

  /** Returns the first item that does not have the mark, or -1. */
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
      // All items that remain at this level are marked.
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

  /** Moves the items that are still at the level from the window to the skipped list. */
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

  /** Advances past an exhausted window. Returns false if only skipped items remain. */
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

  /** Inserts the skipped items that have reached the level into the window, in tie-break order. */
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
      // Do not reinsert a dropped item. #dropsSeen already counts it, so nothing would trigger its
      // removal from the window.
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

  /**
   * Scans the items outside the skipped list for the lowest count. Returns false if none remain.
   */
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

function precedes(items: LoadQueueItems, a: number, b: number): boolean {
  const difference = at(items.count, a) - at(items.count, b);
  return difference === 0 ? winsTie(items, a, b) : difference < 0;
}

function winsTie({ order }: LoadQueueItems, a: number, b: number): boolean {
  const difference = at(order, a) - at(order, b);
  return difference === 0 ? a < b : difference < 0;
}

/** No item has this mark, so a query with it excludes nothing. */
const UNUSED_MARK = -2;
export const UNMARKED = -1;

const INT32_MAX = 2 ** 31 - 1;
